// Follow the error path: if a failing output provokes a new kind of write, such as one to a retry topic, a dead letter or
// a compensating call, the step is repeated, and that write fails too.
import type { Write } from "../../../faults/model/plan.ts";
import { type AnyScenario, isWrite } from "../../../faults/selection.ts";
import type { RunEvent } from "../../../timeline/run-events.ts";
import type { EventReader } from "../../../timeline/writer.ts";
import type { ScenarioPoint } from "./strategy.ts";

/** An application that names a topic after each failed input would otherwise never run out of error paths. */
const MAX_POINT_COUNT = 6;

/** Learns from a timeline which writes the steps provoke, and makes the points that fail them. */
export class ErrorPaths implements EventReader {
  /** The kinds of write that came before the first step, or in a step that fails an output, as JSON. */
  readonly #known = new Set<string>();
  #hasBegun = false;
  /** The new points, by the id of the point that has provoked their last writes. */
  readonly #points = new Map<string, ScenarioPoint>();
  /** The point in progress, if it fails an output. One that restarts would deliver the abandoned input again. */
  #cause: ScenarioPoint | null = null;

  begin(point: ScenarioPoint, scenario: AnyScenario): void {
    const failsOutput =
      "state" in scenario && (scenario.state.failsOutput ?? scenario.fault.subject === "output");
    this.#cause = failsOutput && scenario.stage !== "restarting" ? point : null;
    this.#hasBegun = true;
  }

  read(event: RunEvent): void {
    if (event.kind === "step-end") this.#cause = null;
    // Any fault may provoke such a write, as a hold that outlasts a timeout does. That must not make it an ordinary one.
    if (this.#hasBegun && this.#cause === null) return;
    for (const write of writesIn(event)) {
      const key = JSON.stringify(write);
      if (!this.#known.has(key) && this.#cause !== null) this.#follow(this.#cause, write);
      this.#known.add(key);
    }
  }

  /** Returns the points that repeat a scenario. */
  pointsOf(scenario: string): ScenarioPoint[] {
    return [...this.#points.values()].filter(({ steps: [step] }) => step.scenario === scenario);
  }

  #follow(cause: ScenarioPoint, write: Write): void {
    const known = this.#points.get(cause.id);
    if (known === undefined && this.#points.size >= MAX_POINT_COUNT) return;
    const [step] = (known ?? cause).steps;
    const errorPath = [...(step.errorPath ?? []), write];
    this.#points.set(cause.id, {
      id: `${cause.id} and its error path`,
      steps: [{ ...step, errorPath }],
    });
  }
}

function writesIn(event: RunEvent): Write[] {
  if (event.kind === "request" && event.request.api === "Produce")
    return event.request.topics.map(({ topic }) => ({ topic }));
  if (event.kind !== "dependency-call") return [];
  const { endpoint, operation } = event;
  return operation !== "connect" && isWrite(operation) ? [{ endpoint, operation }] : [];
}
