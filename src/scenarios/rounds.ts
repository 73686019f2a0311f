import { must } from "../base/assert.ts";
import { randomBelow, SeededRandom, shuffled } from "../base/random.ts";
import { ClusterError } from "../client/errors.ts";
import type { ScenarioStep } from "./plan.ts";
import type { Scenario } from "./types.ts";

/** The names of sets of scenarios, which `--faults` accepts besides those of the scenarios. */
export const SCENARIO_SETS: ReadonlyMap<string, (scenario: Scenario) => boolean> = new Map([
  ["default", ({ isDefault }: Scenario) => isDefault !== undefined && isDefault !== false],
  ["all", () => true],
  ["none", () => false],
]);

const [MIN_PAUSE_MS, MAX_PAUSE_MS] = [1_000, 2_500];

/** Scenarios by name. */
export type Scenarios = ReadonlyMap<string, Scenario>;

/** Expands the names of sets, and drops repetitions. Throws INVALID_ARGUMENT for an unknown name. */
export function selectScenarios(names: readonly string[], scenarios: Scenarios): string[] {
  const selected = names.flatMap((name) => {
    const isMember = SCENARIO_SETS.get(name);
    if (isMember !== undefined)
      return [...scenarios].flatMap(([each, scenario]) => (isMember(scenario) ? each : []));
    if (scenarios.has(name)) return name;
    const choices = [...SCENARIO_SETS.keys(), ...scenarios.keys()].join(", ");
    throw new ClusterError(
      "INVALID_ARGUMENT",
      `Unknown scenario "${name}". The choices are ${choices}.`,
    );
  });
  return [...new Set(selected)];
}

/**
 * Yields rounds of the named scenarios, without end unless there are none. The first round has the given
 * order and no pause after a brief scenario, so that a short-lived command meets as many as possible.
 * Later rounds are shuffled.
 */
export function* roundsOf(
  names: readonly string[],
  scenarios: Scenarios,
  seed: number,
): Generator<ScenarioStep> {
  const random = new SeededRandom(seed);
  for (let round = 0; names.length > 0; round += 1) {
    for (const [index, scenario] of (round === 0 ? names : shuffled(random, names)).entries()) {
      const step = { scenario, seed: random.uint32() };
      const { isBrief = false } = must(scenarios.get(scenario), "the scenario must exist");
      if (round === 0 && isBrief && index < names.length - 1) yield step;
      else
        yield { ...step, pauseMs: MIN_PAUSE_MS + randomBelow(random, MAX_PAUSE_MS - MIN_PAUSE_MS) };
    }
  }
}
