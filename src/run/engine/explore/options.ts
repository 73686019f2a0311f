import type { RunOptions } from "../options/options.ts";

/** The options of {@link explore}: those of a run that describe the application and the cluster, and these. */
export interface ExploreOptions extends Omit<
  RunOptions,
  "cwd" | "plan" | "lastFailed" | "faults" | "durationMs" | "stdio" | "report" | "signal"
> {
  /** The directory for the reports, the failures and the state from which a later call resumes. */
  readonly report: string;
  /** Limits the points to these APIs, outcomes and scenarios, by name. Default: all. */
  readonly faults?: readonly string[] | undefined;
  /** The time after which no further fault begins, in milliseconds. May be `Infinity`. Default: 600,000. */
  readonly budgetMs?: number | undefined;
  /** 1 tries single faults only. 2 also adds a second fault during the recovery from the first. Default: 2. */
  readonly depth?: 1 | 2 | undefined;
  /** Whether to end once the first failure has been shrunk. */
  readonly bail?: boolean | undefined;
  /** Whether to discard an unfinished exploration in `report`, instead of resuming it. */
  readonly fresh?: boolean | undefined;
  /** Ends the exploration early. It still reports what it has found, and a later call resumes it. */
  readonly signal?: AbortSignal | undefined;
}
