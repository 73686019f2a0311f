import { Command } from "commander";
import { ClusterError } from "../../client/errors.ts";
import type { OptionTable } from "../../run/engine/option-table/definition.ts";
import {
  APPLICATION_OPTIONS,
  CLUSTER_OPTIONS,
  FAULT_OPTIONS,
  PLAN_OPTIONS,
  REPORT_OPTIONS,
  RUN_OPTIONS,
  TARGET_OPTIONS,
  TIME_LIMIT_OPTIONS,
} from "../../run/engine/option-table/run.ts";
import type { RunOptions } from "../../run/engine/options/options.ts";
import { addFlags, givenFlags } from "../common/flags.ts";
import { printDiagnostic, printResult } from "../common/output.ts";
import { SECURITY_FLAGS } from "../common/security.ts";
import { mergeFlags, optionsOf, REPLAY_DIRECTORY, RUN_FLAGS, type RunFlags } from "./flags.ts";

/** The flags that are not options of a run. */
export interface CliFlags {
  readonly file?: string;
  readonly json?: true;
  readonly verbose?: true;
}

const FILE_FLAG = [
  "--file <file>",
  "A YAML file with options (default: holdfast.yaml, if it exists)",
] as const;
const JSON_FLAG = ["--json", "Print the report as JSON"] as const;
const VERBOSE_FLAG = [
  "--verbose",
  "Show what each step does, and the application's output (also in evidence/output.log); with --json, on stderr",
] as const;

const EXAMPLES = `Examples:
  # A pipeline from topic to topic
  holdfast run --feed topic:orders --expect topic:invoices -- java -jar app.jar
  # An HTTP gateway in a Compose file
  holdfast run --compose compose.yaml --feed http://localhost:8080/orders \\
    --expect topic:orders
  # A consumer that writes to a database
  holdfast run --feed topic:orders --dependency DATABASE_URL \\
    --expect 'exec:psql $DATABASE_URL -Atc "select id from t"' -- python sink.py

"holdfast init -- COMMAND" drafts such options for your application.
`;

/** The options that suffice to describe most applications. The help lists them first. */
const MAIN_OPTIONS: readonly (keyof typeof APPLICATION_OPTIONS)[] = [
  "feed",
  "value",
  "accepted",
  "expect",
  "orExpect",
  "check",
  "guarantee",
  "dependencies",
  "compose",
  "instances",
];

/** Builds `holdfast run`. */
export function runCommand(): Command {
  const runner = new Command("run")
    .summary("Run an application under faults, and report whether it loses data")
    .description(
      "Start a cluster, run a command with KAFKA_BOOTSTRAP_SERVERS set, aim faults at its traffic, " +
        "and report the records that were lost, duplicated, abandoned or skipped. " +
        "holdfast.yaml can hold the same options, and the flags override it.",
    )
    .addHelpText("before", EXAMPLES);
  return addRunFlags(runner, { ...PLAN_OPTIONS, report: RUN_OPTIONS.report })
    .option(...VERBOSE_FLAG)
    .option(
      "--last-failed",
      "Play only the steps that failed in the last run, three times each, to check a fix",
    )
    .option("--list", "Print the steps that would be played, and start nothing")
    .action(run);
}

/** Adds the argument and the flags that `run` and `explore` share, around those of a command's own options. */
export function addRunFlags(command: Command, { report, ...own }: OptionTable): Command {
  command
    .usage("[options] -- <command...>")
    .argument("[command...]", "The application's program and its arguments; {brokers} is replaced");
  const main = Object.fromEntries(MAIN_OPTIONS.map((name) => [name, APPLICATION_OPTIONS[name]]));
  const more = Object.entries(APPLICATION_OPTIONS).filter(([name]) => !(name in main));
  const sections = {
    "Describing the application:": main,
    "More about the application:": Object.fromEntries(more),
    "Faults and time limits:": { ...own, ...FAULT_OPTIONS },
    "The cluster:": { ...TARGET_OPTIONS, ...CLUSTER_OPTIONS, ...SECURITY_FLAGS },
    "The report:": { ...REPORT_OPTIONS, ...(report && { report }) },
  };
  for (const [title, table] of Object.entries(sections))
    addFlags(command.optionsGroup(title), table);
  return command
    .option(...JSON_FLAG)
    .optionsGroup("Options:")
    .option(...FILE_FLAG);
}

/** Builds `holdfast replay`. */
export function replayCommand(): Command {
  const { report, target, config, security, headers, dependencies, schemaRegistry, allow } =
    RUN_OPTIONS;
  const command = new Command("replay")
    .summary("Run a saved run's command again, under the same faults")
    .description(
      "Run the command that a run has saved, in the current directory, with its options and its plan. " +
        "With --target kafka, it says whether Apache Kafka reproduces the saved run's failure. " +
        "Replay only directories that you trust. The options below supply what was not saved.",
    )
    .argument("<directory>", "The --report directory of the run, or a failure of an exploration");
  const timeLimits = Object.entries(TIME_LIMIT_OPTIONS).map(
    ([name, option]) =>
      [name, { ...option, default: undefined, defaultHelp: "that of the saved run" }] as const,
  );
  return addFlags(command, {
    report: { ...report, help: "Where to write the new report", default: REPLAY_DIRECTORY },
    ...TARGET_OPTIONS,
    target: { ...target, defaultHelp: "that of the saved run" },
    ...Object.fromEntries(timeLimits),
    config,
    security,
    headers,
    dependencies,
    allow: { ...allow, help: "Accept these risks besides those that the saved run has allowed" },
    schemaRegistry: {
      ...schemaRegistry,
      defaultHelp: "that of the saved run, unless it had a login",
    },
  })
    .option(
      "--skip-unsupported",
      "Leave out the steps that the target cannot do; the replay can then fail, but not pass",
    )
    .option(...FILE_FLAG)
    .option(...JSON_FLAG)
    .option(...VERBOSE_FLAG)
    .action(replay);
}

/** Combines the command and the flags that were given with holdfast.yaml. Rejects if neither has a command. */
export async function runOptionsOf(
  command: readonly string[],
  runner: Command,
): Promise<RunOptions> {
  const given = { ...givenFlags(runner, RUN_FLAGS), ...(command.length > 0 && { command }) };
  const options = optionsOf(mergeFlags(await flagsInFile(runner.opts<CliFlags>().file), given));
  if ((options.command ?? options.processes ?? options.compose) === undefined) {
    throw new ClusterError(
      "INVALID_ARGUMENT",
      'There is no command to run. Pass it after "--", pass --compose, or set command or processes in holdfast.yaml.',
    );
  }
  const { checkConfig, settingsOf } = await import("../../kit/targets/nodes/node-config.ts");
  checkConfig(settingsOf(options.config), { target: options.target, caller: "cli" });
  return options;
}

async function run(
  command: readonly string[],
  { list, lastFailed, ...flags }: CliFlags & { readonly list?: true; readonly lastFailed?: true },
  runner: Command,
): Promise<void> {
  const { report = RUN_OPTIONS.report.default, ...given } = await runOptionsOf(command, runner);
  const options = { ...given, report, lastFailed };
  if (list) {
    const { listSteps } = await import("./list.ts");
    printResult(listSteps(options), flags.json === true);
    return;
  }
  const { runInTerminal } = await import("./execute.ts");
  await runInTerminal(options, flags);
}

async function replay(
  directory: string,
  { file, skipUnsupported, ...flags }: CliFlags & { readonly skipUnsupported?: true },
  replayer: Command,
): Promise<void> {
  const inFile = await flagsInFile(file);
  const { env, processes, feed, headers, dependencies, schemaRegistry, setup } = inFile;
  const { replayInTerminal } = await import("./execute.ts");
  const given = mergeFlags(
    { env, processes, feed, headers, dependencies, schemaRegistry, setup },
    givenFlags(replayer, RUN_FLAGS),
  );
  await replayInTerminal(directory, optionsOf(given), {
    ...flags,
    inFile,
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
