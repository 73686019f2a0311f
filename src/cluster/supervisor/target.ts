import { KeyedMutex } from "../../base/keyed-mutex.ts";
import type { ScenarioAim, ScenarioName, ScenarioResult } from "../../scenarios/types.ts";
import { type ScenarioDependencies, ScenarioRun } from "./target-session.ts";
import { SCENARIOS } from "../../scenarios/built-in.ts";

/**
 * Runs scenarios one at a time, in the order of the calls. A scenario takes over the requests that
 * its predecessor still holds, so a short-lived application cannot finish between the two.
 */
export class ScenarioQueue {
  /** The scenario that is injecting faults, if any. */
  current: ScenarioName | null = null;
  readonly #dependencies: ScenarioDependencies;
  readonly #mutex = new KeyedMutex();
  #unfinishedCount = 0;
  #cancellation = new AbortController();

  constructor(dependencies: ScenarioDependencies) {
    this.#dependencies = dependencies;
  }

  async run(name: ScenarioName, aim: ScenarioAim): Promise<ScenarioResult> {
    const run = new ScenarioRun(this.#dependencies, aim, this.#cancellation.signal);
    this.#unfinishedCount += 1;
    try {
      await this.#mutex.run("scenario", () => this.#play(name, run));
      return { name, metTraffic: run.steps.length > 0, steps: run.steps };
    } finally {
      this.#unfinishedCount -= 1;
      if (this.#unfinishedCount === 0) this.#dependencies.gate.open();
    }
  }

  /** Ends all waits for a request, and resolves when the scenario in progress has restored the cluster. */
  cancel(): Promise<void> {
    this.#cancellation.abort();
    this.#cancellation = new AbortController();
    return this.#mutex.settled();
  }

  async #play(name: ScenarioName, run: ScenarioRun): Promise<void> {
    const { apis, isRequestOnly = false, play } = SCENARIOS[name];
    const target = await run.next(apis);
    if (target === null) return;
    this.current = name;
    try {
      await play(run, target);
    } finally {
      this.current = null;
      await run.removeFaults();
      if (!isRequestOnly) await run.restoreCluster();
    }
  }
}
