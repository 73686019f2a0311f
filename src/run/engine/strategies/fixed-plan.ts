import type { PlanStep } from "../../../faults/model/plan.ts";
import { splitAtPauses } from "../../../faults/player.ts";
import { stepNameOf } from "../../../faults/target-limits.ts";
import type { Point, Strategy } from "./strategy.ts";

/** The max time limit that a plan can state. */
const MAX_STEP_TIMEOUT_MS = 2 ** 31 - 1;

/** The strategy of a replay and of `--plan`: plays the given steps once. Each pause ends a point. */
export class FixedPlan implements Strategy {
  readonly named: readonly PlanStep[];
  readonly fromSets = [];
  readonly #points: readonly Point[];
  #playedCount = 0;

  constructor(steps: readonly PlanStep[], startTimeoutMs: number) {
    this.named = withStartTimeout(steps, startTimeoutMs);
    this.#points = Array.from(splitAtPauses(this.named), (each, index) => ({
      id: `point ${index + 1}`,
      steps: each,
    }));
  }

  get upcoming(): readonly string[] {
    return this.#points.slice(this.#playedCount).flatMap(({ steps }) => steps.map(stepNameOf));
  }

  read(): void {
    // The plan does not depend on what happens.
  }

  planned(): readonly Point[] {
    return this.#points;
  }

  next(): readonly Point[] {
    return this.#points.slice(this.#playedCount, ++this.#playedCount);
  }
}

/** Lets a first scenario without a time limit of its own wait for the application to start. */
export function withStartTimeout(steps: readonly PlanStep[], startTimeoutMs: number): PlanStep[] {
  const timeoutMs = Math.min(Math.ceil(startTimeoutMs), MAX_STEP_TIMEOUT_MS);
  return steps.map((step, index) =>
    index === 0 && "scenario" in step && step.timeoutMs === undefined
      ? { ...step, timeoutMs }
      : step,
  );
}
