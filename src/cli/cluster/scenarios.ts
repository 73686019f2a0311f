import { SCENARIO_NAMES, type ScenarioName } from "../../scenarios/built-in.ts";
import type { ScenarioAim } from "../../scenarios/types.ts";
import { parseInteger } from "../common/arguments.ts";
import { type Define, timeoutOption } from "./define.ts";

/** Defines the commands that run and cancel named scenarios. */
export function defineScenarioCommands(define: Define): void {
  define(
    "scenario",
    "Aim a sequence of faults at the clients' traffic, then restore the cluster",
    async (cluster, name: ScenarioName, aim: ScenarioAim) => {
      const json = await cluster.call("scenario", { name, ...aim });
      const text = json.steps.join("\n") || "No request to aim at arrived; nothing was injected";
      return { json, text };
    },
  )
    .argument("<name>", SCENARIO_NAMES.join(", "))
    .option("--topic <topic>", "Aim only at this topic")
    .option("--group <group>", "Aim only at this consumer group")
    .option("--seed <seed>", "Chooses the details (default: 1)", parseInteger)
    .addOption(timeoutOption());

  define("cancel-scenarios", "Stop the scenarios that wait for traffic", async (cluster) => ({
    json: await cluster.call("cancelScenarios", {}),
    text: "No scenario is running",
  }));
}
