// What the report of an exploration has beyond that of a run.
import type { SavedTrial } from "./types.ts";
import type { Plan, PlanStep } from "../../../faults/model/plan.ts";

/** The points that an exploration has tried, and the failures that it has found. */
export interface ExplorationDetails {
  /**
   * Why it ended: all points were tried, the budget ran out, a signal came, the option `bail` met a failure,
   * the application failed or broke without any fault, or the option `faults` names one that the target cannot do.
   */
  readonly end:
    | "complete"
    | "budget"
    | "interrupted"
    | "bail"
    | "failed-without-faults"
    | "broke"
    | "unsupported";
  /** The max number of faults in one point. */
  readonly depth: 1 | 2;
  /** The time of all calls so far, in milliseconds. */
  readonly elapsedMs: number;
  readonly runCount: number;
  /** The points of one subject are adjacent. A shard lists only its own. */
  readonly points: readonly FaultPoint[];
  /** In the order in which they were found. */
  readonly failures: readonly DistinctFailure[];
}

/**
 * `survived`: the fault hit and did no harm. `failed`: it did harm. `inconclusive`: it hit, and neither is shown.
 * `not-reached`: the application did not send the request. `untried`: the exploration ended first.
 * `known`: it did only harm that the option `known` lists.
 */
export type PointState = (typeof POINT_STATES)[number];
export const POINT_STATES = [
  "survived",
  "failed",
  "known",
  "inconclusive",
  "not-reached",
  "untried",
] as const;

/** One kind of request with one outcome, or a scenario, or one of those followed by a second fault. */
export interface FaultPoint {
  /** `SUBJECT: OUTCOME`. It is the same in every call and in every shard. */
  readonly id: string;
  /** The row of the coverage map, such as "Produce to orders", "JoinGroup at startup" or "Scenario". */
  readonly subject: string;
  /** The name of an outcome or of a scenario, such as `lost-response`, `NOT_COORDINATOR` or `leader-crash`. */
  readonly outcome: string;
  /** A sentence that says what happens. */
  readonly description: string;
  /** The place in Apache Kafka, or the event, that has this outcome. Null for a scenario. */
  readonly source: string | null;
  /** A routine event that only provokes the request, such as a restart, does not count. */
  readonly faultCount: 1 | 2;
  readonly steps: readonly PlanStep[];
  readonly state: PointState;
  /** The number of its failure, if it has failed. */
  readonly failure: number | null;
  /** A sentence about the state, such as the reason why it is inconclusive. */
  readonly note: string | null;
}

/** The harm that one or more points have done in the same way. */
export interface DistinctFailure extends SavedTrial {
  /** Counted from 1. */
  readonly number: number;
  /** For example "12 accepted records missing". */
  readonly title: string;
  /** The shortest plan that has failed in this way. It has no step if the application fails without faults. */
  readonly plan: Plan;
  /** The events of that plan in the saved run, as sentences. */
  readonly events: readonly string[];
  /** Whether shrinking has ended by itself, so that the plan is minimal. False if it ran out of time or trials. */
  readonly isShrunk: boolean;
  /** How often that plan was run again after shrinking, and how many of those runs failed. */
  readonly replays: { readonly count: number; readonly failed: number };
  /** Whether none of those runs has failed. The harm was seen, so it is a failure all the same. */
  readonly isRare: boolean;
  /** The ids of the points that have failed in this way. */
  readonly points: readonly string[];
  /** The time from the start of the exploration to the end of the first run that showed it, in milliseconds. */
  readonly foundAfterMs: number;
}

/** How far an exploration has come. The number of points grows as it learns of new requests. */
export interface ExplorationProgress {
  /** The activity of each job, such as "the run without faults", a point's id, or "shrinking failure 1". */
  readonly activities: readonly string[];
  readonly counts: Readonly<Record<PointState, number>>;
  readonly failureCount: number;
  /** The time of this call, in milliseconds. */
  readonly elapsedMs: number;
  /** The estimated time for the untried points, in milliseconds. Null before there are any points. */
  readonly remainingMs: number | null;
  readonly budgetMs: number;
}
