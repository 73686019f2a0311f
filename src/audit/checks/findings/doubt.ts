import type { NoRelayReason, Obstacle } from "../../../timeline/run-events.ts";
import type { AggregateDoubt } from "../inputs/aggregate.ts";
import type { Coded } from "../results/cause.ts";
import type { DeliveryDoubt } from "../inputs/deliveries.ts";
import type { LivenessDoubt } from "../results/liveness.ts";

/** A question that the checks could not decide, and that prevents a pass. report/findings/doubts.ts has the message for each code. */
export type CodedDoubt =
  | LivenessDoubt
  | DeliveryDoubt
  | AggregateDoubt
  | Obstacle
  | Coded<{
      /** `idle` has the scenarios that were played, but had nothing to test. */
      "fault-missed": { names: readonly string[]; idle?: readonly string[] };
      /** No fault has hit this dependency or, without one, any part of the application. */
      "no-fault-hit": { dependency?: MissedDependency };
      /** `hasFetched` is whether the consumers of a run have waited for records. */
      "no-traffic": { hasFetched: boolean };
      /** `topics` are those of the option `topics` that have no checked record. It is empty without that option. */
      "nothing-checked": { topics: readonly string[] };
      /** The first offset that was acknowledged for two writes, and lies below the log start offset. */
      "loss-removed": { topic: string; partition: number; offset: number };
      /** `fault` describes a fault that can have lost acknowledged records of the topic before it was deleted. */
      "deleted-after-fault": { topic: string; fault: string };
      "share-consumer": { groups: readonly string[] };
      "ended-by-known": object;
      "incomplete-evidence": { problem: string };
      /** `mayRetry` is whether their producers were still running at the audit. */
      "failed-writes": { count: number; mayRetry: boolean };
      /** The audit has found another number of failed writes than the option `failedWrites` states. */
      "failed-writes-differ": { count: number; expectedCount: number };
      /** The brokers alone cannot tell retries from new records, which the checks for these kinds of finding need. */
      "ambiguous-retries": {
        kinds: readonly string[];
        topics: readonly string[];
        areRecordsEqual: boolean;
      };
    }>;

/**
 * Whether a run with several jobs or shards drops this doubt from its parts. A part may get no scenario that applies, so only
 * the whole run must hit the application and each dependency. No check may rely on such a doubt to prevent a pass.
 */
export function isAboutWholeRun({ code }: { code?: string | undefined }): boolean {
  return code === "no-fault-hit";
}

/** A dependency that had to get a fault, or at least a call, and has not. */
export interface MissedDependency {
  readonly name: string;
  /** How the run has learned of it: from `--dependency VARIABLE`, `--dependency NAME=ADDRESS` or a Compose file. */
  readonly origin: "variable" | "placeholder" | "compose";
  /** Whether the run was to break every dependency. Otherwise a call through its relay would have been enough. */
  readonly needsFault: boolean;
  readonly wasCalled: boolean;
  readonly noRelay?: NoRelayReason | undefined;
}
