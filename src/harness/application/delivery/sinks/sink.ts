import type { OutputLine } from "../../../timeline/observations.ts";

/** Receives a record or line. `SinkContents` in src/harness/timeline/observations.ts defines the lane and the offset. */
export type Visit = (text: string, lane: number, offset?: number) => void;

/** A reason why an id that was not found in a sink may have arrived nevertheless. */
export interface Caveat {
  /** A sentence with the remedy. */
  readonly reason: string;
  /** The caveat concerns the ids in these texts. Default: all ids. */
  readonly texts?: readonly string[];
}

/** A place where ids arrive. Calls do not overlap, and reject if the sink cannot be read. */
export interface Sink {
  /** Runs before the application starts, to exclude what the sink already holds. */
  prepare?(): Promise<void>;
  /** Set for a sink whose every read visits all contents: the lines that it held before the run. */
  readonly oldLines?: readonly string[];
  onOutput?(line: OutputLine): void;
  /** Visits what is new since the last read. `signal` aborts once, before `readFinal`. */
  read(visit: Visit, signal: AbortSignal): Promise<void>;
  /** Makes the next read start from the beginning. */
  rewind?(): void;
  /** Visits the final contents from the beginning. `lastAcceptedMs` is the wall-clock time of the last acceptance. */
  readFinal(visit: Visit, lastAcceptedMs: number): Promise<readonly Caveat[]>;
  close?(): void;
}

/** The time limit of a command or request that lists a sink's contents. */
export const QUERY_TIMEOUT_MS = 15_000;

/** Visits the lines of a query's result, which have no defined order. */
export function visitLines(text: string, visit: Visit): void {
  for (const line of text.split("\n")) visit(line, -1);
}
