// The result of an exploration, and the interface through which it tells its progress.
import type { Verdict } from "../../checks/types.ts";
import type { Doubt, AuditReport, Breakage, Finding } from "../types.ts";
import type { Plan, PlanStep } from "../../faults/plan.ts";
import type { TargetInfo } from "../../faults/target.ts";
import type { Reporter } from "../reporter.ts";

/** The result of {@link explore}, and the content of its report.json. */
export interface ExplorationReport {
  /** `failed` if there is a failure, or else `inconclusive` if there is a doubt, such as an exhausted budget. */
  readonly verdict: Verdict;
  /** Whether the verdict is `passed`. */
  readonly ok: boolean;
  readonly scope: AuditReport["scope"];
  /** The parts of the system that its faults have hit, and those that they have not. Absent before the first run. */
  readonly breakage?: Breakage | undefined;
  readonly doubts: readonly Doubt[];
  /** The brokers on which the application ran. */
  readonly target: TargetInfo;
  /** The scenarios that the target cannot do. They have no points, nor have the outcomes that it cannot cause. */
  readonly unsupportedScenarios: readonly string[];
  /** The scenarios that the option `skip` has left out. */
  readonly skipped: readonly string[];
  /** The application's program and arguments. Of several processes, the first one's. */
  readonly command: readonly string[];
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
  /** Null for a whole exploration, and for merged shards. */
  readonly shard: Shard | null;
  /** The time of all calls so far, in milliseconds. */
  readonly elapsedMs: number;
  readonly runCount: number;
  /** The points of one subject are adjacent. A shard lists only its own. */
  readonly points: readonly FaultPoint[];
  /** In the order in which they were found. */
  readonly failures: readonly DistinctFailure[];
  /** Events that do not change the verdict, such as that an earlier exploration was resumed. Each is a sentence. */
  readonly warnings: readonly string[];
}

/** Part `index`, counted from 1, of an exploration that is split into `count` parts. */
export interface Shard {
  readonly index: number;
  readonly count: number;
}

/**
 * `survived`: the fault hit and did no harm. `failed`: it did harm. `inconclusive`: it hit, and neither is shown.
 * `not-reached`: the application did not send the request. `untried`: the exploration ended first.
 */
export type PointState = (typeof POINT_STATES)[number];
export const POINT_STATES = [
  "survived",
  "failed",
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
export interface DistinctFailure {
  /** Counted from 1. */
  readonly number: number;
  /** For example "12 accepted records missing". */
  readonly title: string;
  /** The errors of the saved run. */
  readonly findings: readonly Finding[];
  /** The shortest plan that has failed in this way. It has no step if the application fails without faults. */
  readonly plan: Plan;
  /** The events of that plan in the saved run, as sentences. */
  readonly events: readonly string[];
  /** Whether shrinking has ended by itself, so that the plan is minimal. False if it ran out of time or trials. */
  readonly isShrunk: boolean;
  /** How often that plan was run again after shrinking, and how many of those runs failed. */
  readonly replays: { readonly count: number; readonly failed: number };
  /** The ids of the points that have failed in this way. */
  readonly points: readonly string[];
  /** The time from the start of the exploration to the end of the first run that showed it, in milliseconds. */
  readonly foundAfterMs: number;
  /** The saved run, relative to the exploration's directory, such as `failures/1`. It has its own report.html. */
  readonly directory: string;
  /** The shell command line that repeats it. */
  readonly replay: string;
  /** The one that repeats it on Apache Kafka, if it was found on Holdfast under faults that Kafka can do. */
  readonly replayOnKafka?: string | undefined;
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

/** Receives the events of an exploration. Every method is optional, and only `onEnd` is awaited. */
export interface ExplorationReporter {
  /** Called about once a second. */
  onProgress?(progress: ExplorationProgress): void;
  /** Something has happened that `ExplorationReport.warnings` will list. */
  onWarning?(sentence: string): void;
  /** A run begins. The reporter that this returns receives its events, such as the application's output. */
  onRun?(plan: Plan): Reporter | undefined;
  /** A point has got its final state. */
  onPoint?(point: FaultPoint): void;
  /** A new failure was found. Called again when it has been shrunk. */
  onFailure?(failure: DistinctFailure): void;
  onEnd?(report: ExplorationReport): void | Promise<void>;
}
