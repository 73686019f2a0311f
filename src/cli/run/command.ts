import { Command, InvalidArgumentError, Option } from "commander";
import type { RunOptions } from "../../run/options.ts";
import { SCENARIO_NAMES } from "../../scenarios/built-in.ts";
import { SCENARIO_SETS } from "../../scenarios/rounds.ts";
import { collectPair, collectTopic, parseInteger, profileOption } from "../common/arguments.ts";
import { failOnOption, processedOption } from "../common/audit.ts";
import {
  addSecurityOptions,
  type SecurityFlags,
  securityFileOption,
  securityOf,
} from "../common/security.ts";

const FAULT_NAMES = [...SCENARIO_SETS.keys(), ...SCENARIO_NAMES].join(", ");
const UNITS_MS: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000 };
const UNITS_BYTES: Readonly<Record<string, number>> = {
  B: 1,
  KiB: 1024,
  MiB: 1024 ** 2,
  GiB: 1024 ** 3,
};

/** The options that `run` and `replay` share. */
interface SharedFlags extends Pick<RunOptions, "config">, SecurityFlags {
  readonly scenario?: readonly string[];
  readonly json?: true;
}

interface RunFlags
  extends SharedFlags, Pick<RunOptions, "faults" | "seed" | "profile" | "failOn" | "processed"> {
  readonly plan?: string;
  readonly duration: number;
  readonly scenarioTimeout?: number;
  readonly topic?: RunOptions["topics"];
  readonly report: string;
  readonly maxEvidence?: number;
}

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
      new Option(
        "--faults <names>",
        `Comma-separated scenarios to inject: ${FAULT_NAMES} (default: those of --scenario, or else default)`,
      ).argParser((text) => text.split(",").map((name) => name.trim())),
    )
    .addOption(
      new Option(
        "--plan <file>",
        "Play the steps of this JSON file once, instead of rounds of --faults",
      ).conflicts(["faults", "seed"]),
    )
    .addOption(scenarioOption())
    .option(
      "--scenario-timeout <time>",
      "How long a scenario of your own may take (default: 2m)",
      parseDuration,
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
    .addOption(configOption())
    .option("--topic <name[:partitions]>", "Create a topic; may be repeated", collectTopic)
    .addOption(failOnOption())
    .addOption(processedOption())
    .option(
      "--report <directory>",
      "Where to write report.html, report.json and junit.xml, and to save the run",
      "holdfast-report",
    )
    .option(
      "--max-evidence <size>",
      "Save the evidence only up to this size, such as 1GiB or 0 (default: 256MiB)",
      parseSize,
    )
    .addOption(jsonOption());
  return addSecurityOptions(runner).action(run);
}

/** Builds `holdfast replay`. */
export function replayCommand(): Command {
  return new Command("replay")
    .summary("Run a saved run's command again, under the same faults")
    .description(
      "Run the command that a run has saved, in the current directory, with its options and its plan. " +
        "Replay only directories that you trust. The options below supply what was not saved.",
    )
    .argument("<directory>", "The --report directory of the run")
    .option("--report <directory>", "Where to write the new report (default: holdfast-replay)")
    .addOption(scenarioOption())
    .addOption(configOption())
    .addOption(securityFileOption())
    .addOption(jsonOption())
    .action(async (directory: string, flags: SharedFlags & Pick<RunOptions, "report">) => {
      const { replayInTerminal } = await import("./execute.ts");
      const { report, scenario: scenarios, config, security, json = false } = flags;
      await replayInTerminal(directory, { report, scenarios, config, security }, json);
    });
}

/** Returns a size in bytes. */
export function parseSize(text: string): number {
  const [, amount, unit = "B"] = /^(\d+)(B|KiB|MiB|GiB)?$/.exec(text) ?? [];
  if (amount !== undefined) return Number(amount) * (UNITS_BYTES[unit] ?? 1);
  throw new InvalidArgumentError("Expected a size such as 4096, 64KiB, 500MiB or 2GiB.");
}

/** Returns a duration in milliseconds. A number without a unit is in seconds. */
export function parseDuration(text: string): number {
  if (text === "unlimited") return Infinity;
  const [, amount, unit = "s"] = /^(\d*\.?\d+)(ms|s|m|h)?$/.exec(text) ?? [];
  const durationMs = Number(amount) * (UNITS_MS[unit] ?? 0);
  if (durationMs > 0) return durationMs;
  throw new InvalidArgumentError('Expected a time above 0 such as 90s, 5m or 1h, or "unlimited".');
}

async function run(command: readonly string[], flags: RunFlags): Promise<void> {
  const { runInTerminal } = await import("./execute.ts");
  const { faults, seed, plan, profile, config, failOn, processed, report, json = false } = flags;
  const options = {
    command,
    faults,
    seed,
    plan,
    scenarios: flags.scenario,
    scenarioTimeoutMs: flags.scenarioTimeout,
    durationMs: flags.duration,
    profile,
    config,
    topics: flags.topic,
    security: securityOf(flags),
    failOn,
    processed,
    report,
    maxEvidenceBytes: flags.maxEvidence,
  };
  await runInTerminal(options, json);
}

function scenarioOption(): Option {
  return new Option(
    "--scenario <file>",
    "Load scenarios of your own from this JavaScript module; may be repeated",
  ).argParser((file, files: readonly string[] | undefined) => [...(files ?? []), file]);
}

function configOption(): Option {
  return new Option("--config <key=value>", "Set a broker config; may be repeated").argParser(
    collectPair,
  );
}

function jsonOption(): Option {
  return new Option("--json", "Print the report as JSON; the command's stdout goes to stderr");
}
