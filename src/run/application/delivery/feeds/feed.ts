import type { InputEvent, InputVariant } from "../../../../timeline/run-events.ts";
import type { Endpoint, EndpointContext } from "../common/endpoint.ts";
import type { RequestStep } from "../common/request-step.ts";
import type { Inputs } from "./inputs.ts";

/** The position at which an input was accepted, its variant, and how long that took. */
export type Receipt = Pick<
  InputEvent,
  "partition" | "offset" | "variant" | "latencyMs" | "response" | "failure"
>;

/** A parsed `feed` option, with the traits of its kind. */
export interface FeedSpec extends Endpoint {
  /** The form of an input. A record has a key and headers, and a request has headers. */
  readonly carries: "record" | "request" | "line";
  /** Whether an accepted input lies in a pipe or socket of one process, and is lost if that process is killed. */
  readonly isPiped: boolean;
  /** Whether it writes to the stdin of the application's processes. */
  readonly usesStdin?: true;
  /** How long it must pause before a graceful shutdown, for the application to read what was written. */
  readonly drainMs?: number;
  /** Set for a list of requests, which have their own bodies and no variants. */
  readonly requests?: readonly RequestStep[];
  /** Set if the application assigns the id that must arrive: its JSON Pointer in a response. */
  readonly idPointer?: string | undefined;
  /** `acceptedBody` is the option of that name, for a feed of requests. */
  open(inputs: Inputs, context: EndpointContext, acceptedBody?: RegExp): Feed;
}

/** A way to supply input to the application. */
export interface Feed {
  /** Max calls of `send` that may be unsettled at once. */
  readonly maxInFlight: number;
  /** The variants that `send` can make. Default: none. */
  readonly variants?: readonly InputVariant[];
  /** The keys that the feed has chosen itself, by id. */
  readonly chosenKeys?: ReadonlyMap<string, string>;
  /** The number of partitions that it writes to, if it is a topic. */
  readonly partitionCount?: number;
  /** Runs before the application starts. */
  prepare?(): Promise<void>;
  /**
   * Sends one input. Resolves when it is accepted, and rejects otherwise. An id always gives the same bytes. A feed with partitions
   * sends it to the partition of the id `beside`, unless other inputs have its key.
   */
  send(id: string, variant?: InputVariant, beside?: string): Promise<Receipt>;
  /** Returns the id that must arrive for the input with a fed id, or null if no response had one. Default: the fed id. */
  idOf?(id: string): string | null;
  /** Returns the body of the last request that has one, for a feed that does not send the option `value`. */
  bodyOf?(id: string): string;
  /** Releases the connections. Inputs in flight are not accepted. */
  close?(): void;
}
