import { Command, InvalidArgumentError, Option } from "commander";
import { GUARANTEES } from "../../harness/checks/types.ts";
import { ClusterError } from "../../client/errors.ts";
import type { RunOptions } from "../../harness/engine/options.ts";
import { SCENARIO_NAMES } from "../../harness/faults/scenarios/table.ts";
import { SCENARIO_SETS } from "../../harness/faults/rounds.ts";
import {
  collectPair,
  collectTopic,
  parseInteger,
  parseNumber,
  profileOption,
} from "../common/arguments.ts";
import { failOnOption } from "../common/audit.ts";
import { printDiagnostic } from "../common/output.ts";
import { addSecurityOptions, securityFileOption } from "../common/security.ts";
import { addTargetOptions } from "../common/target.ts";
import { mergeFlags, optionsOf, type RunFlags } from "./flags.ts";
import { parseDuration, parseSize } from "./quantities.ts";

const FAULT_NAMES = [...SCENARIO_SETS.keys(), ...SCENARIO_NAMES].join(", ");
const DEFAULT_REPORT_DIRECTORY = "holdfast-report";

/** The flags, including those that holdfast.yaml cannot hold. */
export type Flags = RunFlags & { readonly file?: string; readonly json?: true };

/** Builds `holdfast run`. */
export function runCommand(): Command {
  const runner = new Command("run")
    .summary("Run an application under faults, and report whether it loses data")
    .description(
      "Start a cluster, run a command with KAFKA_BOOTSTRAP_SERVERS set, aim faults at its traffic, " +
        "and report the records that were lost, duplicated, abandoned or skipped. " +
        "holdfast.yaml can hold the same options, and the flags override it.",
    );
  const report = new Option(
    "--report <directory>",
    "Where to write report.html, report.json, report.md and junit.xml, and to save the run",
  ).default(DEFAULT_REPORT_DIRECTORY);
  return addRunOptions(runner, addFaultOptions, report).action(run);
}

/** Adds the argument and the options that `run` and `explore` share, around those in which they differ. */
export function addRunOptions(
  command: Command,
  addOwnOptions: (command: Command) => void,
  report: Option,
): Command {
  command
    .usage("[options] -- <command...>")
    .argument("[command...]", "The application's program and its arguments; {brokers} is replaced")
    .addOption(fileOption());
  addApplicationOptions(command.optionsGroup("Describing the application:"));
  addOwnOptions(command.optionsGroup("Faults and time limits:"));
  addSharedFaultOptions(command);
  addClusterOptions(command.optionsGroup("The cluster:"));
  return command
    .optionsGroup("The report:")
    .addOption(failOnOption())
    .addOption(report)
    .option(
      "--max-evidence <size>",
      "Save the evidence only up to this size, such as 1GiB or 0 (default: 256MiB)",
      parseSize,
    )
    .addOption(jsonOption())
    .optionsGroup("Options:");
}

/** Builds `holdfast replay`. */
export function replayCommand(): Command {
  const command = new Command("replay")
    .summary("Run a saved run's command again, under the same faults")
    .description(
      "Run the command that a run has saved, in the current directory, with its options and its plan. " +
        "With --target kafka, it says whether Apache Kafka reproduces the saved run's failure. " +
        "Replay only directories that you trust. The options below supply what was not saved.",
    )
    .argument("<directory>", "The --report directory of the run, or a failure of an exploration")
    .option("--report <directory>", "Where to write the new report (default: holdfast-replay)");
  return addTargetOptions(command, "that of the saved run, unless it was a HOST:PORT")
    .option(
      "--skip-unsupported",
      "Leave out the steps that the target cannot do; the replay can then fail, but not pass",
    )
    .addOption(scenarioOption())
    .addOption(configOption())
    .addOption(securityFileOption())
    .addOption(headerOption())
    .addOption(fileOption())
    .addOption(jsonOption())
    .action(replay);
}

function addApplicationOptions(command: Command): void {
  command
    .option(
      "--compose <file>",
      "Instead of a command, run this Compose file, and stand in for its Kafka service; may be repeated",
      collect,
    )
    .option(
      "--feed <source>",
      "Supply numbered input: topic:NAME, an HTTP URL, file:PATH, stdin or tcp:PORT",
    )
    .option("--key <template>", "The key of an input, with {id} (default: the id)")
    .option("--value <template>", 'The value of an input, with {id} (default: {"id":{id}})')
    .addOption(headerOption())
    .option("--rate <count>", "Inputs per second (default: 20)", parseNumber)
    .option(
      "--accepted <from>",
      "Instead of --feed, the ids that the application has accepted: stdout:REGEX or file:PATH",
    )
    .option(
      "--expect <sink>",
      "Where each id must arrive: topic:NAME, file:PATH, stdout:REGEX, exec:COMMAND or an HTTP URL; if repeated, any one suffices",
      collect,
    )
    .option(
      "--guarantee <list>",
      `What the application promises, comma-separated: ${GUARANTEES.join(", ")} (default: at-least-once)`,
      collectNames,
    )
    .option(
      "--instances <count>",
      "Copies of the command, each with HOLDFAST_INSTANCE",
      parseInteger,
    )
    .option(
      "--service",
      "The command runs until it is stopped, and may be restarted; implied by --feed and --instances",
    )
    .option("--repeat", "Run a short command again until the plan is complete")
    .option("--reset <command>", "A shell command that clears outside state before the run");
}

function addFaultOptions(command: Command): void {
  command
    .option(
      "--faults <names>",
      `Comma-separated scenarios to inject: ${FAULT_NAMES} (default: those of --scenario, or else default)`,
      collectNames,
    )
    .addOption(
      new Option(
        "--plan <file>",
        "Play the steps of this JSON file once, instead of rounds of --faults",
      ).conflicts(["faults", "seed"]),
    )
    .option("--seed <seed>", "Chooses the fault plan (default: random)", parseInteger)
    .option(
      "--duration <time>",
      "Add rounds of faults for this long, such as 90s, 5m or unlimited (default: one round)",
      parseDuration,
    );
}

function addSharedFaultOptions(command: Command): void {
  command
    .option(
      "--skip <scenarios>",
      "Comma-separated scenarios to leave out, because you accept their risk",
      collectNames,
    )
    .option(
      "--outage <time>",
      "How long the scenarios of a long outage last (default: 130s)",
      parseDuration,
    )
    .addOption(scenarioOption())
    .option(
      "--scenario-timeout <time>",
      "How long a scenario of your own may take (default: 2m)",
      parseDuration,
    )
    .option(
      "--start-timeout <time>",
      "How long the application may take to be ready and to send a request (default: 1m)",
      parseDuration,
    )
    .option(
      "--recovery-timeout <time>",
      "How long it may make no progress on a healthy cluster (default: beyond its clients' timeouts, at least 30s)",
      parseDuration,
    )
    .option(
      "--timeout <time>",
      "How long a command that is not a service may run on after the recovery (default: 1m)",
      parseDuration,
    );
}

function addClusterOptions(command: Command): void {
  addTargetOptions(command)
    .addOption(profileOption())
    .addOption(configOption())
    .option("--topic <name[:partitions]>", "Create a topic; may be repeated", collectTopic)
    .option(
      "--data-dir <directory>",
      "Keep the cluster's data and logs in this directory (default: a temporary one)",
    )
    .option(
      "--base-port <port>",
      "Client port of the first node; each further node adds 100 (default: free ports)",
      parseInteger,
    )
    .option("--host <host>", "The address on which brokers accept clients (default: 127.0.0.1)")
    .option(
      "--advertise <id=host:port>",
      "The address that a broker advertises to clients; may be repeated",
      collectPair,
    );
  addSecurityOptions(command);
}

async function run(command: readonly string[], flags: Flags, runner: Command): Promise<void> {
  const options = await runOptionsOf(command, flags, runner);
  const { runInTerminal } = await import("./execute.ts");
  await runInTerminal(
    { ...options, report: options.report ?? DEFAULT_REPORT_DIRECTORY },
    flags.json === true,
  );
}

/** Combines the command and the flags that were given with holdfast.yaml. Rejects if neither has a command. */
export async function runOptionsOf(
  command: readonly string[],
  { file, json: _json, ...flags }: Flags,
  runner: Command,
): Promise<RunOptions> {
  const given: RunFlags = Object.fromEntries(
    Object.entries(flags).filter(([name]) => runner.getOptionValueSource(name) !== "default"),
  );
  const options = optionsOf(
    mergeFlags(await flagsInFile(file), command.length === 0 ? given : { ...given, command }),
  );
  if ((options.command ?? options.processes ?? options.compose) === undefined) {
    throw new ClusterError(
      "INVALID_ARGUMENT",
      'There is no command to run. Pass it after "--", pass --compose, or set command or processes in holdfast.yaml.',
    );
  }
  return options;
}

async function replay(
  directory: string,
  { file, json, skipUnsupported, ...flags }: Flags & { readonly skipUnsupported?: true },
): Promise<void> {
  const { env, processes, header } = await flagsInFile(file);
  const { replayInTerminal } = await import("./execute.ts");
  const given = optionsOf(mergeFlags({ env, processes, header }, flags));
  await replayInTerminal(directory, given, {
    isJson: json === true,
    skipsUnsupported: skipUnsupported === true,
  });
}

async function flagsInFile(given: string | undefined): Promise<RunFlags> {
  const { findRunFile, readRunFile } = await import("./run-file.ts");
  const path = findRunFile(given);
  if (path === undefined) return {};
  if (given === undefined) printDiagnostic(`holdfast: Using ${path}`);
  return readRunFile(path);
}

function collect(text: string, texts: readonly string[] = []): string[] {
  return [...texts, text];
}

export function collectNames(text: string, names: readonly string[] = []): string[] {
  return [...names, ...text.split(",").map((name) => name.trim())];
}

/** Accepts `NAME: VALUE`, as curl does, and `NAME=VALUE`, as kcat does. */
export function collectHeader(
  text: string,
  headers: Readonly<Record<string, string>> = {},
): Record<string, string> {
  const [, name, value = ""] = /^([^\s:=]+)\s*[:=]\s*(.*)$/s.exec(text) ?? [];
  if (name === undefined) throw new InvalidArgumentError('Expected NAME=VALUE or "NAME: VALUE".');
  return { ...headers, [name]: value };
}

function headerOption(): Option {
  return new Option(
    "--header <name=template>",
    "A record header or HTTP header of an input; may be repeated",
  ).argParser(collectHeader);
}

function fileOption(): Option {
  return new Option(
    "--file <file>",
    "A YAML file with options (default: holdfast.yaml, if it exists)",
  );
}

function scenarioOption(): Option {
  return new Option(
    "--scenario <file>",
    "Load scenarios of your own from this JavaScript module; may be repeated",
  ).argParser(collect);
}

function configOption(): Option {
  return new Option("--config <key=value>", "Set a broker config; may be repeated").argParser(
    collectPair,
  );
}

function jsonOption(): Option {
  return new Option("--json", "Print the report as JSON; the command's stdout goes to stderr");
}
