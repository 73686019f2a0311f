import type { TargetLimit } from "../faults/target-limits.ts";
import type { TargetInfo } from "../timeline/source.ts";
import type { Obstacle } from "../timeline/run-events.ts";
import type { AggregateDoubt } from "./aggregate.ts";
import type { DeliveryDoubt } from "./deliveries.ts";
import type { LivenessDoubt } from "./liveness/types.ts";

/** A reason why neither a pass nor harm is shown. report/doubts.ts has the words for each code. */
export type CodedDoubt =
  | LivenessDoubt
  | DeliveryDoubt
  | AggregateDoubt
  | Obstacle
  | {
      readonly code: "unsupported-faults";
      readonly target: TargetInfo;
      readonly limit: TargetLimit;
      /** The source that has named the faults. `whole-plan` is a plan or a replay that has no other step. */
      readonly origin: "option" | "plan" | "replay" | "whole-plan";
    }
  | { readonly code: "fault-missed"; readonly names: readonly string[] }
  | { readonly code: "nothing-to-test"; readonly names: readonly string[] }
  | { readonly code: "no-fault-hit" }
  | {
      readonly code: "dependency-unused";
      readonly name: string;
      readonly origin: "variable" | "placeholder";
    }
  | { readonly code: "incomplete-evidence"; readonly problem: string }
  | {
      readonly code: "abandoned-writes" | "unresolved-writes";
      readonly count: number;
    }
  | {
      readonly code: "equal-records";
      readonly kinds: readonly string[];
      readonly topics: readonly string[];
    }
  | { readonly code: "order-hidden"; readonly topics: readonly string[] }
  | { readonly code: "commit-maybe-lost"; readonly group: string }
  | { readonly code: "timeline-cut-short" }
  | { readonly code: "no-traffic" }
  | { readonly code: "nothing-received" };
