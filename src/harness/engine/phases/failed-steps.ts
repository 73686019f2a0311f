// Chooses the steps that `--last-failed` plays again. One too many costs seconds, but one too few lets the bug pass.
import type { Plan, PlanStep } from "../../faults/plan.ts";
import { BUILT_IN_SCENARIOS } from "../../faults/scenarios/built-in.ts";
import { stageOfStep, STAGES } from "../../faults/selection.ts";
import type { RunReport } from "../../report/reporter.ts";
import type { Finding } from "../../report/types.ts";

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
