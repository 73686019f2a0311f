import { type Random, randomBelow, SeededRandom } from "../base/random.ts";
import { SCENARIO_NAMES, type ScenarioName } from "./types.ts";

/** The names that `--faults` accepts besides those of the scenarios. */
export const SHORT_NAMES: ReadonlyMap<string, readonly ScenarioName[]> = new Map<
  string,
  readonly ScenarioName[]
>([
  [
    "default",
    [
      "lost-ack",
      "retriable-errors",
      "unreplicated-tail",
      "power-loss-all",
      "leader-crash",
      "coordinator-failover",
    ],
  ],
  ["kill", ["unreplicated-tail", "leader-crash"]],
  ["power-off", ["power-loss-all", "isr-shrink-power-loss"]],
  ["partition", ["zombie-leader"]],
  ["app-kill", ["application-crash"]],
  ["all", SCENARIO_NAMES],
  ["none", []],
]);

/** The scenarios that take only a few requests, and after which a client needs no time to recover. */
const BRIEF_SCENARIOS: readonly ScenarioName[] = ["lost-ack", "retriable-errors"];
const [MIN_PAUSE_MS, MAX_PAUSE_MS] = [1_000, 2_500];

export interface PlannedScenario {
  readonly name: ScenarioName;
  readonly seed: number;
}

/** Scenarios that follow each other without a gap, and the fault-free time after them. */
export interface Burst {
  readonly scenarios: readonly PlannedScenario[];
  readonly pauseMs: number;
}

/**
 * Yields the fault plan, which is endless unless there are no names. The first round has the given
 * order and no pause after a brief scenario, so that a short-lived command meets as many as possible.
 * Later rounds are shuffled.
 */
export function* planOf(names: readonly ScenarioName[], seed: number): Generator<Burst> {
  const random = new SeededRandom(seed);
  for (let round = 0; names.length > 0; round += 1) {
    const scenarios: PlannedScenario[] = [];
    for (const [index, name] of (round === 0 ? names : shuffled(names, random)).entries()) {
      scenarios.push({ name, seed: random.uint32() });
      if (round === 0 && BRIEF_SCENARIOS.includes(name) && index < names.length - 1) continue;
      const pauseMs = MIN_PAUSE_MS + randomBelow(random, MAX_PAUSE_MS - MIN_PAUSE_MS);
      yield { scenarios: scenarios.splice(0), pauseMs };
    }
  }
}

function shuffled<T>(items: readonly T[], random: Random): T[] {
  const remaining = [...items];
  return items.flatMap(() => remaining.splice(randomBelow(random, remaining.length), 1));
}
