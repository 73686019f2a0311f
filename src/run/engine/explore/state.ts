// The state of an exploration. It is plain JSON, from which the fault points, the order of the search and the
// report all follow. It is therefore all that must be saved to resume an exploration or to merge its shards.
import type { Doubt } from "../../../audit/report/model/types.ts";
import type {
  DistinctFailure,
  ExplorationDetails,
  PointState,
} from "../../../audit/report/model/exploration.ts";
import type { RequestTraits } from "../../outcomes/types.ts";
import type { PlanStep } from "../../../faults/model/plan.ts";
import type { Point } from "../strategies/strategy.ts";
import type { Survey } from "./survey.ts";
import type { RunReport, Shard } from "../../../audit/report/model/reporter.ts";

/** The options that decide which points an exploration has. */
export interface Settings {
  readonly depth: 1 | 2;
  /** The option `faults`, or null for all points. */
  readonly names: readonly string[] | null;
  readonly shard: Shard | null;
  readonly seed: number;
  readonly outageMs?: number | undefined;
  readonly skip?: readonly string[] | undefined;
}

/** Identifies an application. The results for one say nothing about another. */
export interface Fingerprint {
  /** A hash of the options that describe it and its cluster. */
  readonly options: string;
  /** The hashes of the files that its commands name, by path. */
  readonly files: Readonly<Record<string, string>>;
}

/** The result of trying a point. */
export interface PointResult {
  /** `untried` if it is to be tried again. */
  readonly state: PointState;
  readonly note: string | null;
  /** Why its last attempt was inconclusive. */
  readonly doubt?: Doubt | undefined;
  /** The number of attempts so far. */
  readonly attemptCount: number;
  /** The time until the application had recovered from the last attempt, in milliseconds. Null if it has not. */
  readonly durationMs: number | null;
  /** The steps of the last attempt. */
  readonly steps: readonly PlanStep[];
  /** The occasional requests that the application sent in its recovery. */
  readonly provoked: readonly RequestTraits[];
  /** The signature of its failure, if it has failed. */
  readonly signature: string | null;
}

/** A failure, and how far its shrinking has come. */
export interface Failure extends Pick<
  DistinctFailure,
  "number" | "findings" | "events" | "foundAfterMs"
> {
  replays: DistinctFailure["replays"];
  /** Equal for failures that are reported as one. */
  readonly signature: string;
  /** The shortest sequence of points that has failed in this way. */
  readonly played: readonly Point[];
  /** `exhausted` if the max number of trials came before the end of the search, so that a shorter plan may exist. */
  shrinking: "open" | "minimal" | "exhausted";
  /** The arguments with which `holdfast replay` confirms it on Apache Kafka, if Kafka can do its faults. */
  readonly confirmationFlags?: string | null | undefined;
}

export interface State {
  fingerprint: Fingerprint;
  settings: Settings;
  /** The sum of its trials, without their errors and doubts, which belong to the points. */
  total: RunReport;
  /** Null until the application has passed the run without faults. */
  survey: Survey | null;
  /** By the id of a point. A point that has never been played has none. */
  readonly results: Record<string, PointResult>;
  readonly failures: Failure[];
  /** Why the application could not be explored. */
  doubts: readonly Doubt[];
  /** `interrupted` while it runs, because that is true if its process is killed. */
  end: ExplorationDetails["end"];
  elapsedMs: number;
  runCount: number;
}

/** Returns the state of an exploration that has not begun. */
export function initialState(
  fingerprint: Fingerprint,
  settings: Settings,
  total: RunReport,
): State {
  return {
    fingerprint,
    settings,
    total,
    survey: null,
    results: {},
    failures: [],
    doubts: [],
    end: "interrupted",
    elapsedMs: 0,
    runCount: 0,
  };
}
