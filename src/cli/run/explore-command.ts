import { Command } from "commander";
import { EXPLORE_OPTIONS } from "../../run/engine/explore/option-table.ts";
import { PLAN_OPTIONS } from "../../run/engine/option-table/run.ts";
import { addFlags, givenFlags } from "../common/flags.ts";
import { addRunFlags, type CliFlags, runOptionsOf } from "./command.ts";

type Flags = CliFlags & { readonly report: string };

/** Builds `holdfast explore`. */
export function exploreCommand(): Command {
  const explorer = new Command("explore")
    .summary("Search for the faults under which an application loses data")
    .description(
      "Try each kind of request that a command sends with each outcome that Kafka can give it, and shrink " +
        "every failure to a minimal plan for holdfast replay. An unfinished exploration resumes. " +
        "It reads the application and the cluster from holdfast.yaml too.",
    );
  return addRunFlags(explorer, EXPLORE_OPTIONS).action(explore);
}

/** Builds `holdfast merge`. */
export function mergeCommand(): Command {
  const help = "Where to write the combined report and the saved runs";
  const merger = new Command("merge")
    .summary("Combine the shards of a run or an exploration into one report")
    .description(
      "Combine the results of holdfast run --shard or holdfast explore --shard into one report. It fails if any shard has failed, and cannot pass if one is missing.",
    )
    .argument("<directories...>", "The --report directory of each shard");
  return addFlags(merger, {
    report: { ...EXPLORE_OPTIONS.report, help, default: "holdfast-merged" },
  })
    .option("--json", "Print the report as JSON")
    .action(merge);
}

async function explore(
  command: readonly string[],
  { report, json }: Flags,
  explorer: Command,
): Promise<void> {
  // holdfast.yaml may also have the plan and the report directory of `holdfast run`.
  const shared = Object.entries(await runOptionsOf(command, explorer)).filter(
    ([name]) => !(name in PLAN_OPTIONS),
  );
  const { exploreInTerminal } = await import("./execute.ts");
  await exploreInTerminal(
    { ...Object.fromEntries(shared), ...givenFlags(explorer, EXPLORE_OPTIONS), report },
    json === true,
  );
}

async function merge(directories: readonly string[], { report, json }: Flags): Promise<void> {
  const { mergeInTerminal } = await import("./execute.ts");
  await mergeInTerminal(directories, report, json === true);
}
