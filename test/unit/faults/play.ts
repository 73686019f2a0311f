import { vi } from "vitest";
import { playCombination } from "../../../src/faults/play-combination.ts";
import type { ScenarioStep } from "../../../src/faults/model/plan.ts";
import { playScenario } from "../../../src/faults/play.ts";
import { BUILT_IN_SCENARIOS } from "../../../src/faults/scenarios/built-in.ts";
import type { StepContext } from "../../../src/faults/step-context.ts";

/** Plays a built-in scenario or a combination to its end on fake timers. Resolves with whether it counts as played. */
export async function playStep(step: ScenarioStep, context: StepContext): Promise<boolean> {
  const scenario = BUILT_IN_SCENARIOS.get(step.scenario)!;
  const playing =
    "state" in scenario
      ? playCombination(scenario, step, context)
      : playScenario(scenario, step, context);
  const [hasPlayed] = await Promise.all([playing, vi.runAllTimersAsync()]);
  return hasPlayed;
}
