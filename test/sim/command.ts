import { Command } from "commander";
import { parseNumber } from "../../src/cli/common/arguments.ts";

/** The options of `npm run sim`, as given on the command line. */
export interface SimOptions {
  readonly workload: string;
  readonly once?: boolean;
  readonly jobs?: string;
  readonly seed?: string;
  readonly seeds?: string;
  /** The time after which no further seed starts, in seconds. */
  readonly maxSeconds?: number;
  readonly replay?: string;
  readonly verbose?: boolean;
  readonly json?: boolean;
}

const WORKLOADS_HELP = `
Workloads:
  audit         An audit is compared with what safe and careless clients know
  data          Clients produce and consume on 3 or 5 nodes
  groups        A KIP-848 consumer group changes and migrates on 3 nodes
  load          Like data, with 500 operations per second
  node          Clients produce and consume on a single node
  quorum        Clients change the metadata of 3 or 5 nodes
  share         A share group consumes on 3 nodes, in both profiles
  transactions  Clients write and process transactions on 3 or 5 nodes`;

/** Declares the options of `npm run sim`, without an action. */
export function simCommand(): Command {
  return new Command("sim")
    .description(
      "Run whole clusters on a virtual clock, disk and network, and inject faults. " +
        "The same seed always produces the same run.",
    )
    .option("--workload <name>", "The workload to run under random faults", "data")
    .option("--once", "Run each seed once, not twice: skips the determinism check")
    .option("--jobs <count>", "Number of parallel processes (default: number of CPUs)")
    .option("--seed <seed>", "Run one seed")
    .option("--seeds <range>", "Run seeds 1 to N, or FROM-TO")
    .option("--max-seconds <seconds>", "Start no further seed after this time", parseNumber)
    .option("--replay <seed>", "Run one seed and print every event")
    .option("--verbose", "Print every event of every seed")
    .option("--json", "Print the report as JSON")
    .addHelpText("after", WORKLOADS_HELP);
}
