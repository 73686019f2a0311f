// What a run has seen of the application from the outside. The audit combines it with the brokers' ledger, and
// it is saved with the evidence. All times are in ms since the epoch.
import type { Doubt } from "../checks/types.ts";

/** The client id of the run's feed. Its requests are in the ledger, but they are not the application's. */
export const FEED_CLIENT_ID = "holdfast-feed";

/** The observations of one run. */
export interface Observations {
  /** Null if the run had no `expect`. */
  readonly delivery: Delivery | null;
  /** The run's own reasons why it cannot pass, such as a baseline in which nothing arrived. */
  readonly doubts: readonly Doubt[];
}

/** Which ids the application has accepted, and which have arrived. The lists are parallel, to stay small. */
export interface Delivery {
  /** The `feed` or `accepted` option, such as `topic:orders`. */
  readonly source: string;
  /** The topic of a `topic:` feed. */
  readonly inputTopic: string | null;
  /** The distinct ids, in the order of acceptance. */
  readonly ids: readonly string[];
  readonly acceptedMs: readonly number[];
  /**
   * Ids with the same lane were accepted in a defined order: those of one input partition, of one process's
   * output, or of one file or connection. -1 for an id that overlapped with others, as concurrent HTTP requests do.
   */
  readonly lanes: readonly number[];
  /** For a `topic:` feed, the offset of each input. Its partition is its lane. Otherwise empty. */
  readonly offsets: readonly number[];
  readonly sinks: readonly SinkContents[];
}

/** The accepted ids in one sink, with an element for each record or line that has one, in the sink's order. */
export interface SinkContents {
  /** The `expect` option, such as `topic:invoices`. */
  readonly name: string;
  /** The topic of a `topic:` sink. */
  readonly topic: string | null;
  /** Why the sink could not be read in the end, as a sentence. No id counts as missing then. */
  readonly error: string | null;
  /** Indexes into `Delivery.ids`. */
  readonly indexes: readonly number[];
  /**
   * Elements with the same lane are in a defined order: those of one partition, process or file. -1 if the
   * sink has no order, as the output of a query.
   */
  readonly lanes: readonly number[];
  /** For a `topic:` sink, the offset of each record. Its partition is its lane. Otherwise empty. */
  readonly offsets: readonly number[];
}

/** A line that a process of the application has written. */
export interface OutputLine {
  readonly timeMs: number;
  readonly process: string;
  readonly stream: "stdout" | "stderr";
  readonly text: string;
}
