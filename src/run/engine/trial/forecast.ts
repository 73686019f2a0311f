import type { LikelyFindings } from "../../../audit/checks/trial/likely-findings.ts";
import type { Liveness } from "../../../audit/checks/liveness/liveness.ts";
import type { Steps } from "../../../audit/checks/verdict/steps.ts";
import { estimatedMsOf } from "../../../faults/selection.ts";
import type { RunProgress } from "../../../audit/report/model/reporter.ts";
import type { RunConfig } from "../config/config.ts";
import type { FaultPhase } from "../phases/faults.ts";

/**
 * The forecast scales typical durations by the ratio of real to typical time in the steps so far. Both sums start at
 * this value, so the ratio starts at 1, and one unusually slow or quick early step does not swing the estimate.
 */
const PRIOR_MS = 20_000;

export interface ForecastDependencies {
  readonly steps: Pick<Steps, "ended" | "running">;
  readonly faults: Pick<FaultPhase, "upcoming" | "endMs">;
  readonly likely: Pick<LikelyFindings, "current">;
  readonly liveness: Pick<Liveness, "wait" | "goalName" | "expiredWaitCount">;
}

type ForecastConfig = Pick<RunConfig, "scenarios" | "outageMs" | "durationMs" | "bails">;

/** Tells how far a trial has come, and estimates how long its faults will go on. */
export class Forecast {
  readonly #dependencies: ForecastDependencies;
  readonly #config: ForecastConfig;

  constructor(dependencies: ForecastDependencies, config: ForecastConfig) {
    this.#dependencies = dependencies;
    this.#config = config;
  }

  get step(): RunProgress["step"] {
    const { ended, running } = this.#dependencies.steps;
    const [name] = running.names;
    return name === undefined ? null : { name, number: ended.length + 1 };
  }

  /** Null for a run with a duration, which plays as many rounds as fit. */
  get stepCount(): number | null {
    const { steps, faults } = this.#dependencies;
    if (this.#config.durationMs > 0) return null;
    return steps.ended.length + steps.running.names.length + faults.upcoming.length;
  }

  /** Null for a run without a time limit. */
  remainingMsAt(nowMs: number): number | null {
    const { steps, faults } = this.#dependencies;
    const { names, startMs } = steps.running;
    const waitMs = this.#waitMsAt(nowMs);
    if (waitMs > 0 && this.#config.bails) return waitMs;
    const runningMs = Math.max(0, this.#totalMsOf(names) - (nowMs - startMs));
    const stepsMs = runningMs + this.#totalMsOf(faults.upcoming) + waitMs;
    const remainingMs = Math.max(stepsMs, (faults.endMs ?? nowMs) - nowMs);
    return remainingMs === Infinity ? null : remainingMs;
  }

  /** The records of a likely finding cost a whole recovery timeout, once. */
  #waitMsAt(nowMs: number): number {
    const { likely, liveness } = this.#dependencies;
    const awaited = likely.current?.awaited;
    if (awaited === undefined || liveness.expiredWaitCount > 0) return 0;
    const wait = liveness.goalName === "catch-up" ? liveness.wait : null;
    return wait === null ? awaited.timeoutMs : Math.max(0, wait.deadlineMs - nowMs);
  }

  /** Scales the typical durations by the speed of the application so far. An outage lasts as long for every application. */
  #totalMsOf(names: readonly string[]): number {
    const { scenarios, outageMs } = this.#config;
    const scaledMsOf = (name: string): number => estimatedMsOf(scenarios.get(name), 0);
    const fixedMsOf = (name: string): number =>
      estimatedMsOf(scenarios.get(name), outageMs) - scaledMsOf(name);
    let realMs = PRIOR_MS;
    let typicalMs = PRIOR_MS;
    for (const { name, startMs, endMs } of this.#dependencies.steps.ended) {
      realMs += Math.max(0, endMs - startMs - fixedMsOf(name));
      typicalMs += scaledMsOf(name);
    }
    const factor = realMs / typicalMs;
    return names.reduce((sum, name) => sum + fixedMsOf(name) + factor * scaledMsOf(name), 0);
  }
}
