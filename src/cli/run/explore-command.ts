import { Command, InvalidArgumentError, Option } from "commander";
import type { Shard } from "../../harness/report/exploration/types.ts";
import type { ExploreOptions } from "../../harness/engine/explore/options.ts";
import { addRunOptions, collectNames, type Flags, runOptionsOf } from "./command.ts";
import { parseDuration } from "./quantities.ts";

const DEFAULT_REPORT_DIRECTORY = "holdfast-exploration";

type ExploreFlags = Flags &
  Pick<ExploreOptions, "report" | "jobs" | "depth" | "shard" | "bail" | "fresh"> & {
    readonly budget?: number;
  };

/** Builds `holdfast explore`. */
export function exploreCommand(): Command {
  const explorer = new Command("explore")
    .summary("Search for the faults under which an application loses data")
    .description(
      "Try each kind of request that a command sends with each outcome that Kafka can give it, and shrink " +
        "every failure to a minimal plan for holdfast replay. An unfinished exploration resumes. " +
        "It reads the application and the cluster from holdfast.yaml too.",
    );
  const report = reportOption(
    "Where to write the reports, the failures and the state from which to resume",
  );
  return addRunOptions(explorer, addSearchOptions, report).action(explore);
}

/** Builds `holdfast merge`. */
export function mergeCommand(): Command {
  return new Command("merge")
    .summary("Combine the shards of an exploration into one report")
    .description(
      "Combine the results of holdfast explore --shard into one report. The exit code is that of the whole exploration.",
    )
    .argument("<directories...>", "The --report directory of each shard")
    .addOption(reportOption("Where to write the combined reports and failures"))
    .option("--json", "Print the report as JSON")
    .action(merge);
}

function addSearchOptions(command: Command): void {
  command
    .option(
      "--budget <time>",
      "Begin no fault after this time, such as 90s, 1h or unlimited (default: 10m)",
      parseDuration,
    )
    .option(
      "--jobs <count>",
      "Runs at a time, each with its own cluster (default: at most 4, as the cores and the memory allow, or 1 if they would share a port, file, sink or cluster)",
      parseJobs,
    )
    .option(
      "--depth <1|2>",
      "1 tries single faults; 2 also adds a second fault during the recovery (default: 2)",
      parseDepth,
    )
    .option(
      "--shard <I/N>",
      "Try only part I of N, counted from 1; holdfast merge combines the parts",
      parseShard,
    )
    .option("--bail", "End once the first failure has been shrunk")
    .option("--fresh", "Discard an unfinished exploration instead of resuming it")
    .option(
      "--faults <names>",
      "Try only these comma-separated APIs, outcomes and scenarios, such as Produce, lost-response or leader-crash (default: all)",
      collectNames,
    );
}

async function explore(
  command: readonly string[],
  flags: ExploreFlags,
  explorer: Command,
): Promise<void> {
  const { budget: budgetMs, jobs, depth, shard, bail, fresh, faults, report, ...shared } = flags;
  // In holdfast.yaml, these describe the plan of `holdfast run`. Its `faults` and `report` are replaced below.
  const {
    plan: _plan,
    seed: _seed,
    durationMs: _durationMs,
    ...options
  } = await runOptionsOf(command, shared, explorer);
  const { exploreInTerminal } = await import("./execute.ts");
  await exploreInTerminal(
    { ...options, budgetMs, jobs, depth, shard, bail, fresh, faults, report },
    flags.json === true,
  );
}

async function merge(
  directories: readonly string[],
  { report, json }: Pick<ExploreFlags, "report" | "json">,
): Promise<void> {
  const { mergeInTerminal } = await import("./execute.ts");
  await mergeInTerminal(directories, report, json === true);
}

function reportOption(description: string): Option {
  return new Option("--report <directory>", description).default(DEFAULT_REPORT_DIRECTORY);
}

function parseJobs(text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new InvalidArgumentError("Expected an integer above 0.");
  return Number(text);
}

function parseDepth(text: string): 1 | 2 {
  if (text !== "1" && text !== "2") throw new InvalidArgumentError("Expected 1 or 2.");
  return text === "1" ? 1 : 2;
}

function parseShard(text: string): Shard {
  const [index = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(text)?.slice(1).map(Number) ?? [];
  if (index >= 1 && index <= count) return { index, count };
  const hint = text.startsWith("0/")
    ? " Add 1 to an index that starts at 0, such as JOB_COMPLETION_INDEX."
    : "";
  throw new InvalidArgumentError(`Expected I/N with I from 1 to N, such as 1/4.${hint}`);
}
