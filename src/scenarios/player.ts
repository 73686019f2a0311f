import { must } from "../base/assert.ts";
import { ignore } from "../base/ignore.ts";
import { ClusterError } from "../client/errors.ts";
import { sleep } from "../client/wait.ts";
import type { ApplicationControl } from "./application.ts";
import { capabilityFor, playFaultSteps } from "./fault-steps.ts";
import type { Capability } from "./faults.ts";
import type { FaultStep, PlanStep, ScenarioStep } from "./plan.ts";
import { playScenario, type Stage } from "./play.ts";
import type { Scenarios } from "./rounds.ts";
import type { Target, TriggerApi } from "./target.ts";
import type { ScenarioResult } from "./types.ts";

/** How long a scenario waits for a request. Clients commit offsets automatically every 5 seconds. */
const PATIENCE_MS = 6_000;

export interface PlayerDependencies {
  readonly target: Target;
  readonly scenarios: Scenarios;
  /** Null if the caller cannot inject faults into the application. */
  readonly application: ApplicationControl | null;
  /** Called with the names of the scenarios and faults that follow next, without a gap. */
  readonly onNext: (names: readonly string[]) => void;
  /** Called when one of them has ended, in the order of the plan. */
  readonly onResult: (result: ScenarioResult) => void;
}

/** The steps that share a session: one scenario, or faults that stay in force together. */
interface Act {
  readonly name: string;
  readonly scenario: string | null;
  readonly steps: readonly PlanStep[];
  /** The APIs whose requests are held from the start. */
  readonly apis: readonly TriggerApi[];
  /** Resolves with whether every request that it aims at has arrived. */
  play(stage: Stage): Promise<boolean>;
}

/** Plays the steps of a plan against a target. */
export class PlanPlayer {
  /** The steps that have begun. As a plan, they repeat this run. */
  readonly played: PlanStep[] = [];
  readonly #dependencies: PlayerDependencies;
  readonly #stopped = new AbortController();

  constructor(dependencies: PlayerDependencies) {
    this.#dependencies = dependencies;
  }

  /** Whether `stop` has been called or a step has failed. The steps that still wait are cancelled then. */
  get isStopped(): boolean {
    return this.#stopped.signal.aborted;
  }

  /** Rejects with INVALID_ARGUMENT if a step names an unknown scenario, or needs what the target cannot do. */
  async check(steps: readonly PlanStep[]): Promise<void> {
    const { target, scenarios, application } = this.#dependencies;
    const capabilities = new Set<Capability>(await target.capabilities());
    if (application !== null) capabilities.add("application");
    for (const step of steps) {
      const name = "scenario" in step ? step.scenario : step.fault.kind;
      const needs = "scenario" in step ? scenarios.get(name)?.needs : [capabilityFor(step.fault)];
      if (needs === undefined) {
        const choices = [...scenarios.keys()].join(", ");
        throw new ClusterError(
          "INVALID_ARGUMENT",
          `Unknown scenario "${name}" in the plan. The choices are ${choices}.`,
        );
      }
      const missing = needs.find((each) => !capabilities.has(each));
      if (missing === undefined) continue;
      throw new ClusterError(
        "INVALID_ARGUMENT",
        `${name} needs the capability "${missing}", but the target has only ${[...capabilities].join(", ")}. Leave it out of the faults.`,
      );
    }
  }

  /**
   * Plays steps that have passed `check`. Calls `onArmed` once the first
   * step is certain to see the next request, which is when to start the application. Resolves at the end
   * of the steps or after `stop`, when the cluster is healthy. Rejects if a step fails.
   */
  async play(steps: Iterable<PlanStep>, onArmed: () => void): Promise<void> {
    const { signal } = this.#stopped;
    let isArmed = false;
    const arm = (): void => {
      if (!isArmed) onArmed();
      isArmed = true;
    };
    try {
      for (const burst of burstsOf(steps)) {
        if (signal.aborted) return;
        const acts = this.#actsOf(burst);
        this.#dependencies.onNext(acts.map(({ name }) => name));
        // All sessions queue up now, so that each takes over the requests that its predecessor holds.
        const outcomes = await Promise.allSettled(acts.map((act) => this.#play(act, arm)));
        for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
        await sleep(burst.at(-1)?.pauseMs ?? 0, signal);
      }
    } finally {
      arm();
    }
  }

  /** Starts no further step, and resolves when the one in progress has restored the cluster. */
  stop(): Promise<void> {
    this.#stopped.abort();
    return this.#dependencies.target.cancel();
  }

  async #play(act: Act, onOpen: () => void): Promise<void> {
    const { target, application, onResult } = this.#dependencies;
    const session = await target.open({ scenario: act.scenario, apis: act.apis });
    onOpen();
    const steps: string[] = [];
    // If the act fails, some of its faults may have been injected, so it does not count as unused.
    let metTraffic = true;
    try {
      if (!this.#stopped.signal.aborted) this.played.push(...act.steps);
      const log = (sentence: string): void => void steps.push(sentence);
      metTraffic = await act.play({ session, application, log });
    } catch (error) {
      this.#stopped.abort();
      // The sessions behind this one are cancelled at once, but close only after it.
      void target.cancel().catch(ignore);
      throw error;
    } finally {
      onResult({ name: act.name, metTraffic, steps });
      await session.close();
    }
  }

  #actsOf(burst: readonly PlanStep[]): Act[] {
    const kept: FaultStep[] = [];
    return burst.flatMap((step) => {
      if ("scenario" in step) return this.#scenarioAct(step);
      kept.push(step);
      return step.keep === true ? [] : faultAct(kept.splice(0));
    });
  }

  #scenarioAct(step: ScenarioStep): Act {
    const scenario = must(
      this.#dependencies.scenarios.get(step.scenario),
      "the scenario must exist",
    );
    const timeoutMs = step.timeoutMs ?? PATIENCE_MS;
    return {
      name: step.scenario,
      scenario: step.scenario,
      steps: [step],
      apis: scenario.apis,
      play: (stage) => playScenario(scenario, { ...step, timeoutMs }, stage),
    };
  }
}

function faultAct(steps: readonly FaultStep[]): Act {
  const api = steps[0]?.trigger?.api;
  return {
    name: steps.map(({ fault }) => fault.kind).join("+"),
    scenario: null,
    steps,
    apis: api === undefined ? [] : [api],
    play: (stage) => playFaultSteps(steps, stage),
  };
}

/** Splits the steps after each one that has a pause. */
export function* burstsOf(steps: Iterable<PlanStep>): Generator<readonly PlanStep[]> {
  const burst: PlanStep[] = [];
  for (const step of steps) {
    burst.push(step);
    if (step.pauseMs !== undefined) yield burst.splice(0);
  }
  if (burst.length > 0) yield burst;
}
