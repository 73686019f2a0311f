import { TIMES } from "../../../audit/checks/common/times.ts";
import type { ObservedTraffic } from "../../../audit/checks/processes/process-traffic.ts";
import type { PlanStep, ScenarioStep } from "../../../faults/model/plan.ts";
import { stepNameOf } from "../../../faults/target-limits.ts";
import type { StepIdentity } from "../../../timeline/run-events.ts";
import type { EventReader } from "../../../timeline/writer.ts";

/** Waits until a condition holds or the trial ends. */
export type Until = (condition: (nowMs: number) => boolean) => Promise<unknown>;

/** A fault point: a few steps that follow each other without a gap, and are tested as one. */
export interface Point {
  readonly id: string;
  readonly steps: readonly PlanStep[];
}

/** A point of a run's round, which is one scenario with its aim. */
export type ScenarioPoint = Point & { readonly steps: readonly [ScenarioStep] };

/**
 * Chooses the points of a trial: `Rounds` for a run, `FixedPlan` for a replay or a plan, and `Attempts` for an
 * exploration. A strategy learns about the application only from the trial's timeline.
 */
export interface Strategy extends EventReader {
  /** The steps that the user has asked for by name. */
  readonly named: readonly PlanStep[];
  /** The other scenarios that it may play, as members of a set such as `default`. */
  readonly fromSets: readonly string[];
  /** Returns the points that must hit, as far as they are known (rule `stated-scope`). */
  planned(): readonly Point[];
  /** Returns the ids of the points that the set `default` has for the traffic so far, and a quick run lacks. Null for any other run. */
  leftOutByQuick?(): readonly string[] | null;
  /**
   * Returns the points to play next, or none if it has none for now. It is called before the application starts, and
   * whenever it has recovered. A step waits at most `stepTimeoutMs` for a request to aim at.
   */
  next(stepTimeoutMs: number): readonly Point[];
  /** Called when `next` has no points. Resolves with whether to call it again. The run's duration is over at `endMs`. */
  waitForMore?(until: Until, endMs: number): Promise<boolean>;
  /** The names of the steps that have not begun, as far as they are known. */
  readonly upcoming?: readonly string[];
  /** Called for a step of the latest points that had nothing to test, but has disturbed the application as `substitute` would. */
  noteSubstitute?(step: PlanStep, substitute: PlanStep): void;
  /** Returns the plan that repeats the played steps with the same verdict. Default: those steps. */
  replayOf?(played: readonly PlanStep[], isExcused: (step: PlanStep) => boolean): PlanStep[];
}

/** Whether a group has not committed yet, and may still do so. */
export function expectsFirstCommit({ uncommittedGroups }: ObservedTraffic, nowMs: number): boolean {
  return uncommittedGroups.some(({ firstMs }) => nowMs < firstMs + TIMES.maxFirstCommitMs);
}

/** Returns the steps of a point, each with its identity on the timeline. */
export function identifiedStepsOf({
  id,
  steps,
}: Point): (StepIdentity & { readonly step: PlanStep })[] {
  return steps.map((step, index) => ({ id: `${id} #${index + 1}`, name: stepNameOf(step), step }));
}
