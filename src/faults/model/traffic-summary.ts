import type { DependencyProtocol } from "./dependency.ts";

/** The application's calls to one dependency so far. */
export interface CallSummary {
  readonly name: string;
  readonly protocol: DependencyProtocol;
  readonly interval: Interval;
  /** Whether the server has responded to no call, as one that collects logs or metrics. */
  readonly isSilent: boolean;
  /** Those that recur while input flows, unlike the ones of a start-up. The most frequent first. */
  readonly operations: readonly OperationSummary[];
}

/** The calls to a dependency that have one HTTP method, or one first keyword of SQL. */
export interface OperationSummary {
  readonly name: string;
  /** Whether one of them has carried the id of an input. */
  readonly carriesInput: boolean;
  readonly interval: Interval;
}

/** When and how often the application sends some kind of request. */
export interface Interval {
  readonly lastMs: number;
  /** The longest pause, without the time in which a fault has kept the application from working. */
  readonly maxGapMs: number;
  /** Whether the requests have recurred, unlike those of a start-up. */
  readonly isSteady: boolean;
}

/** The Produce requests of one instance. A held request is among them only once it has been released. */
export interface WriteSummary {
  /** `errors` is null without a response. */
  readonly lastWrite: {
    readonly timestampMs: number;
    readonly errors: readonly string[] | null;
  } | null;
}

/** The Fetch requests for one topic so far. */
export interface FetchSummary {
  /** The max bytes that any has asked for from one partition. */
  readonly maxBytes: number;
  /** Whether all had the isolation level `read_committed`. */
  readonly isReadCommitted: boolean;
}
