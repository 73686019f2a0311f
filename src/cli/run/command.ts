import { Command, InvalidArgumentError, Option } from "commander";
import { errorBodyOf } from "../../client/errors.ts";
import { SCENARIO_NAMES, SCENARIOS } from "../../scenarios/built-in.ts";
import { SCENARIO_SETS, selectScenarios } from "../../scenarios/rounds.ts";
import { collectPair, collectTopic, parseInteger, profileOption } from "../common/arguments.ts";
import { failOnOption, processedOption } from "../common/audit.ts";
import { addSecurityOptions } from "../common/security.ts";
import type { RunOptions } from "../../run/run.ts";

const FAULT_NAMES = [...SCENARIO_SETS.keys(), ...SCENARIO_NAMES].join(", ");
const UNITS_MS: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000 };

/** Builds `holdfast run`. */
export function runCommand(): Command {
  const runner = new Command("run")
    .summary("Run an application under faults, and report whether it loses data")
    .description(
      "Start a cluster, run a command with KAFKA_BOOTSTRAP_SERVERS set, aim faults at its traffic, " +
        "and report the records that were lost, duplicated, abandoned or skipped.",
    )
    .usage("[options] -- <command...>")
    .argument("<command...>", "The application's program and its arguments")
    .addOption(
      new Option("--faults <names>", `Comma-separated scenarios to inject: ${FAULT_NAMES}`)
        .argParser(parseFaults)
        .default(parseFaults("default"), "default"),
    )
    .option("--seed <seed>", "Chooses the fault plan (default: random)", parseInteger)
    .addOption(
      new Option(
        "--duration <time>",
        "Stop the command this long after its first write, such as 90s, 5m or unlimited",
      )
        .argParser(parseDuration)
        .default(25_000, "25s"),
    )
    .addOption(profileOption())
    .option("--config <key=value>", "Set a broker config; may be repeated", collectPair)
    .option("--topic <name[:partitions]>", "Create a topic; may be repeated", collectTopic)
    .addOption(failOnOption())
    .addOption(processedOption())
    .option(
      "--report <directory>",
      "Where to write report.html, report.json and junit.xml",
      "holdfast-report",
    )
    .option("--json", "Print the report as JSON; the command's stdout goes to stderr");
  return addSecurityOptions(runner).action(async (command: string[], options: RunOptions) => {
    const { run } = await import("../../run/run.ts");
    process.exitCode = await run(command, options);
  });
}

/** Expands a list of scenarios and their sets. */
export function parseFaults(text: string): string[] {
  try {
    return selectScenarios(
      text.split(",").map((name) => name.trim()),
      new Map(Object.entries(SCENARIOS)),
    );
  } catch (error) {
    throw new InvalidArgumentError(errorBodyOf(error).message);
  }
}

/** Returns a duration in milliseconds. A number without a unit is in seconds. */
export function parseDuration(text: string): number {
  if (text === "unlimited") return Infinity;
  const [, amount, unit = "s"] = /^(\d*\.?\d+)(ms|s|m|h)?$/.exec(text) ?? [];
  const durationMs = Number(amount) * (UNITS_MS[unit] ?? 0);
  if (durationMs > 0) return durationMs;
  throw new InvalidArgumentError('Expected a time above 0 such as 90s, 5m or 1h, or "unlimited".');
}
