// What a run has seen of the application from the outside. The audit combines it with the brokers' ledger, and
// it is saved with the evidence. All times are in ms since the epoch.
import type { Doubt } from "../checks/types.ts";

/** The client id of the run's feed. Its requests are in the ledger, but they are not the application's. */
export const FEED_CLIENT_ID = "holdfast-feed";

/** The observations of one run. */
export interface Observations {
  /** The run's own reasons why it cannot pass, such as a step that its target cannot play. */
  readonly doubts: readonly Doubt[];
}

/** A line that a process of the application has written. */
export interface OutputLine {
  readonly timeMs: number;
  readonly process: string;
  readonly stream: "stdout" | "stderr";
  readonly text: string;
}
