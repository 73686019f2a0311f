import { SystemClock } from "../base/clock.ts";
import { errorBodyOf } from "../client/errors.ts";
import type { ScenarioName, ScenarioResult } from "./types.ts";
import type { Cluster } from "../cluster/client/cluster.ts";
import type { Burst, PlannedScenario } from "./rounds.ts";

/** How long a scenario waits for a request. Clients commit offsets automatically every 5 seconds. */
const PATIENCE_MS = 6_000;
const UNLIMITED_MS = 2 ** 31 - 1;
/** The scenarios whose requests a working application may never send. */
const COORDINATOR_SCENARIOS: readonly ScenarioName[] = ["coordinator-failover", "rebalance-storm"];

const clock = new SystemClock();

export interface InjectionDependencies {
  readonly cluster: Cluster;
  readonly crash: () => void;
  readonly log: (text: string) => void;
}

/** Runs a fault plan against a cluster, until it is stopped. */
export class Injection {
  /** The scenarios that have ended, in the order of the plan. */
  readonly results: (PlannedScenario & ScenarioResult)[] = [];
  readonly #dependencies: InjectionDependencies;
  readonly #stopped = new AbortController();
  #hasBegun = false;

  constructor(dependencies: InjectionDependencies) {
    this.#dependencies = dependencies;
  }

  /** Resolves after `stop`, when the cluster is healthy. Rejects if a scenario cannot restore it. */
  async run(plan: Iterable<Burst>): Promise<void> {
    const { signal } = this.#stopped;
    for (const { scenarios, pauseMs } of plan) {
      if (signal.aborted) return;
      this.#dependencies.log(`Next: ${scenarios.map(({ name }) => name).join(", ")}`);
      await Promise.all(scenarios.map((scenario) => this.#runScenario(scenario)));
      await sleep(pauseMs, signal);
    }
    await sleep(Infinity, signal);
  }

  /** Starts no further scenario, and resolves when the one in progress has restored the cluster. */
  stop(): Promise<void> {
    this.#stopped.abort();
    return this.#dependencies.cluster.cancelScenarios();
  }

  async #runScenario({ name, seed }: PlannedScenario): Promise<void> {
    const { cluster, crash, log } = this.#dependencies;
    // The first scenario waits for the application to start, so that the plan begins with its first write.
    const waitsForStart = !this.#hasBegun && !COORDINATOR_SCENARIOS.includes(name);
    this.#hasBegun = true;
    const timeoutMs = waitsForStart ? UNLIMITED_MS : PATIENCE_MS;
    const result = await cluster
      .scenario(name, { seed, timeoutMs, crash })
      .catch((error: unknown) => {
        // Some of its faults may have been injected, so the report must not list it as unused.
        this.results.push({ seed, name, metTraffic: true, steps: [errorBodyOf(error).message] });
        throw error;
      });
    this.results.push({ seed, ...result });
    if (result.metTraffic) log(`${name}: ${result.steps.join(" ")}`);
    else if (!this.#stopped.signal.aborted) log(`${name}: No request to aim at arrived.`);
  }
}

/** Resolves after `delayMs`, which may be infinite, or as soon as `signal` aborts. */
export function sleep(delayMs: number, signal: AbortSignal): Promise<void> {
  if (signal.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const end = (): void => {
      timer.cancel();
      signal.removeEventListener("abort", end);
      resolve();
    };
    const timer = clock.after(delayMs, end);
    signal.addEventListener("abort", end);
  });
}
