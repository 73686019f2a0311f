import { COMBINATIONS } from "../combinations/table.ts";
import type { AnyScenario, Scenarios } from "../selection.ts";
import { IRREGULAR_INPUT_SCENARIOS } from "./irregular-input.ts";
import { SCENARIOS } from "./table.ts";

/** Everything that `--faults` and the steps of a plan can name. */
export const BUILT_IN_SCENARIOS: Scenarios = new Map<string, AnyScenario>([
  ...Object.entries(SCENARIOS),
  ...COMBINATIONS,
  ...IRREGULAR_INPUT_SCENARIOS,
]);
