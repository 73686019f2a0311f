import { isFaultStep, type PlanStep } from "../../../faults/model/plan.ts";
import type { ScenarioResult } from "../../../faults/model/types.ts";
import type { StepOutcome } from "../../../timeline/run-events.ts";
import type { EventSink } from "../../../timeline/writer.ts";
import { identifiedStepsOf, type Point } from "../strategies/strategy.ts";

/** Records on the timeline which steps are planned, and how each has ended (rule `stated-scope`). */
export class StepLog {
  readonly #timeline: EventSink;
  /** The names of the steps that the timeline has as planned, by id. */
  #planned = new Map<string, string>();
  /** The steps that have begun and not ended, oldest first. */
  readonly #playing: ReturnType<typeof identifiedStepsOf> = [];
  /** The steps that have ended, each with its id. A second try or a later round has the same id. */
  readonly #ended = new Map<PlanStep, { readonly id: string; readonly outcome: StepOutcome }>();

  constructor(timeline: EventSink) {
    this.#timeline = timeline;
  }

  /** Records how the plan has changed since the last call. */
  plan(points: readonly Point[]): void {
    const steps = points.flatMap(identifiedStepsOf);
    const planned = new Map(steps.map(({ id, name }) => [id, name]));
    for (const [id, name] of planned)
      if (!this.#planned.has(id)) this.#timeline.append({ kind: "step-planned", id, name });
    for (const [id, name] of this.#planned)
      if (!planned.has(id)) this.#timeline.append({ kind: "step-withdrawn", id, name });
    this.#planned = planned;
  }

  begin(points: readonly Point[]): void {
    this.#playing.push(...points.flatMap(identifiedStepsOf));
  }

  /** Ends the oldest step, and those whose faults it keeps in force. The result is null if the step was cancelled. */
  end(result: ScenarioResult | null): void {
    const keptCount = this.#playing.findIndex(
      ({ step }) => !isFaultStep(step) || step.keep !== true,
    );
    const ended = this.#playing.splice(0, keptCount + 1);
    if (result === null) return;
    const outcome = outcomeOf(result);
    for (const { id, step } of ended) this.#ended.set(step, { id, outcome });
    this.#timeline.append({
      kind: "step-end",
      name: result.name,
      steps: ended.map(({ id, name }) => ({ id, name })),
      outcome,
      ...(outcome === "nothing-to-test" && { skipReason: result.steps.at(-1) }),
    });
  }

  /** Whether a step has not hit, and the run can pass even so. A plan that names such a step is inconclusive. */
  isExcused(step: PlanStep): boolean {
    const end = this.#ended.get(step);
    if (end?.outcome !== "missed") return end?.outcome === "nothing-to-test";
    return (
      !this.#planned.has(end.id) ||
      [...this.#ended.values()].some(({ id, outcome }) => id === end.id && outcome !== "missed")
    );
  }
}

function outcomeOf({ metTraffic, isSkipped }: ScenarioResult): StepOutcome {
  if (isSkipped === true) return "nothing-to-test";
  return metTraffic ? "hit" : "missed";
}
