import { must } from "../../../../base/assert.ts";
import { ClusterError, messageOf } from "../../../../client/errors.ts";
import { DEFAULT_TIMEOUT_MS } from "../../../../client/wait.ts";
import { CANCELLED, isCancellation } from "../../../../faults/cancellation.ts";
import { playCombination } from "../../../../faults/play-combination.ts";
import { playScenario } from "../../../../faults/play.ts";
import { BUILT_IN_SCENARIOS } from "../../../../faults/scenarios/built-in.ts";
import type { AnyScenario } from "../../../../faults/selection.ts";
import type { StepContext } from "../../../../faults/step-context.ts";
import { CALLER } from "../state/caller.ts";
import { Outage } from "./outage.ts";
import type { Target, TargetSession } from "../../../../faults/model/fault-target.ts";
import type { ScenarioAim } from "../../../../faults/model/types.ts";
import type { StartedScenario } from "../../../control/api/active-faults.ts";
import type { InputOf, OutputOf } from "../../../control/api/operations.ts";
import type { RecordedFault } from "../../../../timeline/source.ts";

type Cluster = { readonly target: Target; readonly faultHistory: readonly RecordedFault[] };
type ScenarioResult = OutputOf<"scenario">;

/** The scenarios that were started through the control API, with their results. Ids count from 1. */
export class StartedScenarios {
  /** The last scenario, and those that had not ended when it was started. */
  listed: readonly StartedScenario[] = [];
  readonly #outages: Outage[] = [];
  readonly #results: Promise<ScenarioResult>[] = [];

  onCancel(): void {
    for (const started of this.listed) started.isCancelled = true;
  }

  /** Resolves with the scenario's id once earlier scenarios have ended and the brokers hold the requests that trigger it. */
  async start(
    cluster: Cluster,
    { waitsForCaller, ...input }: InputOf<"startScenario">,
  ): Promise<number> {
    const { name } = input;
    const outage = new Outage();
    const scenario = must(BUILT_IN_SCENARIOS.get(name), "the name has been validated");
    const opening = cluster.target.open({ scenario: name, apis: scenario.apis });
    let firstFault = Infinity;
    const started: StartedScenario = {
      ...input,
      // A scenario logs a step when it is complete, so only the timeline knows what has happened so far.
      get faults() {
        const own = cluster.faultHistory.slice(firstFault).filter((each) => each.scenario === name);
        return own.map(({ description }) => `${description}.`);
      },
    };
    const playIn = async (session: TargetSession): Promise<ScenarioResult> => {
      firstFault = cluster.faultHistory.length;
      const killed: Pick<ScenarioResult, "victim"> = {};
      const caller: StepContext["caller"] = {
        onCrash: ({ node, clientPort, partitions }) =>
          Object.assign(killed, { victim: { node, clientPort, partitions } }),
        whileDown: waitsForCaller === true ? (...args) => outage.hold(session, ...args) : undefined,
      };
      const ending = [CANCELLED];
      const close = () =>
        session.close().catch((error: unknown) => {
          if (started.isCancelled !== true) throw error;
          ending.push(messageOf(error));
        });
      const steps = await play({ session, caller }, scenario, input).finally(close);
      if (steps !== null && ending.length === 1)
        return { name, metTraffic: true, steps, ...killed };
      const { faults } = started;
      return { name, metTraffic: false, steps: faults.length === 0 ? [] : [...faults, ...ending] };
    };
    // The user starts a scenario, but its faults are not the user's.
    const playing = CALLER.exit(() => opening.then(playIn));
    playing.then(
      (result) => (started.result = result),
      (error: unknown) => (started.error = messageOf(error)),
    );
    this.listed = [...this.listed.filter(({ result, error }) => !(result ?? error)), started];
    this.#outages.push(outage);
    const id = this.#results.push(playing);
    await opening;
    return id;
  }

  /** Waits until a scenario keeps a node down, and renews or ends that. Resolves with the node's partitions, or null if it is over. */
  async keepDown(id: number, isDone: boolean): Promise<readonly string[] | null> {
    const outage = this.#outages[id - 1];
    await Promise.race([this.resultOf(id), ...(outage ? [outage.begun.promise] : [])]);
    outage?.renew(isDone);
    return outage?.led ?? null;
  }

  /** Resolves when the scenario has restored the cluster. Rejects with `NOT_FOUND` for an unknown id. */
  resultOf(id: number): Promise<ScenarioResult> {
    const message = `No scenario has the id ${id}. Pass an id that start-scenario has returned.`;
    return this.#results[id - 1] ?? Promise.reject(new ClusterError("NOT_FOUND", message));
  }
}

/** Resolves with a scenario's steps, or with null if it was cancelled. Rejects with `INVALID_STATE` if it has tested nothing. */
async function play(
  parts: Pick<StepContext, "session" | "caller">,
  scenario: AnyScenario,
  { name, ...aim }: InputOf<"scenario">,
): Promise<string[] | null> {
  const steps: string[] = [];
  const skipReasons: string[] = [];
  const log = (sentence: string, isSkipped?: boolean): void => {
    (isSkipped === true ? skipReasons : steps).push(sentence);
  };
  try {
    const context = { ...parts, application: null, log };
    const metTraffic = await ("state" in scenario
      ? playCombination(scenario, { scenario: name, ...aim }, context)
      : playScenario(scenario, aim, context));
    if (await parts.session.isCancelled()) return null;
    if (metTraffic && skipReasons.length === 0) return steps;
    const problem = metTraffic
      ? `had nothing to test. ${[...steps, ...skipReasons].join(" ")}`
      : describeMiss(scenario, aim);
    throw new ClusterError("INVALID_STATE", `The scenario ${name} ${problem}`);
  } catch (error) {
    if (isCancellation(error)) return null;
    throw error;
  }
}

function describeMiss({ apis }: AnyScenario, aim: ScenarioAim): string {
  const { topic, group, timeoutMs = DEFAULT_TIMEOUT_MS } = aim;
  const scope = `${topic === undefined ? "" : ` for topic ${topic}`}${group === undefined ? "" : ` of group ${group}`}`;
  return (
    `met no request to aim at, so it has tested nothing. It waited ${timeoutMs} ms for ${apis.join(" or ")} requests${scope}. ` +
    "Keep a client of this cluster running during the scenario, check the topic and the group, or raise the timeout."
  );
}
