import { ignore } from "../../../base/ignore.ts";
import { ClusterError } from "../../../client/errors.ts";
import { isCrashScenario, SCENARIOS } from "../../faults/scenarios/table.ts";
import { playScenario } from "../../faults/play.ts";
import type { Target, TargetSession } from "../../faults/target.ts";
import type { InputOf, OutputOf } from "../../control/api/operations.ts";

type ScenarioResult = OutputOf<"scenario">;

/** The scenarios that were started through the control API, with their results. Ids count from 1. */
export class StartedScenarios {
  readonly #results: Promise<ScenarioResult>[] = [];

  /** Resolves with the scenario's id once earlier scenarios have ended and the brokers hold the requests that trigger it. */
  async start(target: Target, input: InputOf<"scenario">): Promise<number> {
    const { name } = input;
    const { needs, apis } = SCENARIOS[name];
    if (needs.includes("application") && !isCrashScenario(name)) {
      throw new ClusterError(
        "INVALID_ARGUMENT",
        `scenario: ${name} must control the application's processes or its input. Use it with "holdfast run".`,
      );
    }
    const result = play(await target.open({ scenario: name, apis }), input);
    // The caller may never ask for the result.
    result.catch(ignore);
    return this.#results.push(result);
  }

  /** Resolves when the scenario has restored the cluster. Rejects with `NOT_FOUND` for an unknown id. */
  resultOf(id: number): Promise<ScenarioResult> {
    const message = `No scenario has the id ${id}. Pass an id that start-scenario has returned.`;
    return this.#results[id - 1] ?? Promise.reject(new ClusterError("NOT_FOUND", message));
  }
}

async function play(
  session: TargetSession,
  { name, ...aim }: InputOf<"scenario">,
): Promise<ScenarioResult> {
  const steps: string[] = [];
  const skip: { isSkipped?: true } = {};
  const log = (sentence: string, isSkipped?: boolean): void => {
    steps.push(sentence);
    if (isSkipped === true) skip.isSkipped = true;
  };
  try {
    const context = { session, application: null, log };
    const metTraffic = await playScenario(SCENARIOS[name], aim, context);
    return { name, metTraffic, steps, ...skip };
  } finally {
    await session.close();
  }
}
