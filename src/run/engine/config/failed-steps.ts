// Chooses the steps that `--last-failed` plays again. One too many costs seconds, but one too few lets the bug pass.
import type { Plan, PlanStep } from "../../../faults/model/plan.ts";
import { splitAtPauses } from "../../../faults/player.ts";
import { BUILT_IN_SCENARIOS } from "../../../faults/scenarios/built-in.ts";
import { stageOfStep, STAGES } from "../../../faults/selection.ts";
import type { RunReport } from "../../../audit/report/model/reporter.ts";
import type { Finding } from "../../../audit/report/model/types.ts";

/** How often `--last-failed` plays a step. A race that has failed once may well pass the next time. */
const PLAY_COUNT = 3;

/** Steps that were played without a gap, and their time in ms since the epoch. */
export interface StepSpan {
  readonly steps: readonly PlanStep[];
  readonly startMs: number;
  endMs: number;
}

type Harm = Pick<Finding, "startMs" | "endMs" | "fault" | "trace">;

/** Returns the steps during which the records of these errors were in flight. */
export function failedStepsOf(spans: readonly StepSpan[], errors: readonly Harm[]): PlanStep[] {
  return spans.flatMap((span, index) => {
    const withGaps = {
      startMs: spans[index - 1]?.endMs ?? -Infinity,
      endMs: spans[index + 1]?.startMs ?? Infinity,
    };
    // Unless a fault is named, harm between two steps may come from either of them.
    const hasHarmed = (error: Harm): boolean =>
      overlap(flightOf(error), error.fault === null ? withGaps : span);
    return errors.some(hasHarmed) ? span.steps : [];
  });
}

/** Joins the plans of a run's failed parts. The stages keep their order, because a restart can cure earlier harm. */
export function failedPlanOfParts(reports: readonly RunReport[]): Plan | undefined {
  const plans = reports.flatMap(({ verdict, run }) =>
    verdict === "failed" ? [run.failedPlan] : [],
  );
  const [first] = plans;
  if (first === undefined || plans.includes(undefined)) return undefined;
  const steps = plans.flatMap((plan) => plan?.steps ?? []);
  return { ...first, steps: steps.sort((a, b) => stageOf(a) - stageOf(b)) };
}

/**
 * Returns the plan that plays each scenario several times in a row, which keeps the order of the stages. A scenario that
 * cannot be undone comes once, and so does a single fault, whose trigger may be a request that does not recur.
 */
export function withRepetitions(plan: Plan): Plan {
  const isRepeatable = (step: PlanStep): boolean =>
    "scenario" in step && stageOfStep(step, BUILT_IN_SCENARIOS) !== "irreversible";
  const steps = [...splitAtPauses(plan.steps)].flatMap((point) => {
    if (!point.every(isRepeatable)) return point;
    // The run waits for the application to recover only at a pause.
    const paused = point.map((step, index) =>
      index === point.length - 1 ? { ...step, pauseMs: step.pauseMs ?? 0 } : step,
    );
    // A run tells its steps apart by their identity, so each play needs its own copy.
    return Array.from({ length: PLAY_COUNT }, () => paused.map((step) => ({ ...step }))).flat();
  });
  return { ...plan, steps };
}

type Interval = Pick<StepSpan, "startMs" | "endMs">;

/** The records were in flight until the fault that touched them, or else for as long as their trace goes on. */
function flightOf({ startMs, endMs, fault, trace }: Harm): Interval {
  const others = fault === null ? trace.steps.map(({ timeMs }) => timeMs) : [fault.startMs];
  return { startMs: Math.min(startMs, ...others), endMs: Math.max(endMs, ...others) };
}

function overlap(a: Interval, b: Interval): boolean {
  return a.startMs <= b.endMs && b.startMs <= a.endMs;
}

function stageOf(step: PlanStep): number {
  return STAGES.indexOf(stageOfStep(step, BUILT_IN_SCENARIOS));
}
