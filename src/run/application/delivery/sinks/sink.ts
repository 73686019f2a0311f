import type { Content } from "../../../../audit/checks/evidence/id-matcher.ts";
import type { OutputLine, SinkGap } from "../../../../timeline/run-events.ts";
import type { Endpoint, EndpointContext } from "../common/endpoint.ts";
import type { SchemaFetcher } from "./schema-fetcher.ts";

/** A parsed `expect` or `orExpect` option. */
export interface SinkSpec extends Endpoint {
  /** Set if the run is the server at which the outputs arrive: the variable in which the application gets its URL. */
  readonly webhook?: string;
  open(context: EndpointContext, schemas: SchemaFetcher): Sink;
}

/** Receives a record or line. `SinkContentsEvent` defines the partition and the offset. */
export type Visit = (content: Content, partition: number, offset?: number) => void;

/** Returns the numbers of the inputs whose ids are in these records. */
export type InputsIn = (records: readonly Content[]) => number[];

/** A place where ids arrive. Calls do not overlap, and reject if the sink cannot be read. */
export interface Sink {
  /** Runs before the application starts, to exclude what the sink already holds. */
  prepare?(): Promise<void>;
  /** Whether it is a topic that `prepare` has not found. */
  readonly wasMissing?: boolean;
  /** Creates the topic, unless it exists by now. */
  create?(partitionCount: number): Promise<void>;
  /**
   * Whether every read visits all contents, also those from before the run. It does so in one call, with a field for each
   * page of the result, and the partition -1. For a file, each read may change it.
   */
  readonly isQuery?: boolean;
  /** Set for a sink that skips its old contents only as long as they stay in place: whether they have moved. */
  readonly showsOldContents?: boolean;
  onOutput?(line: OutputLine): void;
  /**
   * Visits what is new since the last read. `signal` aborts once, before `readFinal`. With `mayLag`, the sink may leave its
   * newest outputs to the next read, if that is cheaper.
   */
  read(visit: Visit, signal: AbortSignal, mayLag?: boolean): Promise<void>;
  /** Makes the next read start from the beginning. */
  rewind?(): void;
  /** Visits the final contents from the beginning, and resolves with the reasons why it may have missed some. */
  readFinal(visit: Visit, inputsIn: InputsIn): Promise<readonly SinkGap[]>;
  close?(): void;
}

/** The time limit of a command or request that lists a sink's contents. */
export const QUERY_TIMEOUT_MS = 15_000;
