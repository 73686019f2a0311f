import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { must } from "../../base/assert.ts";
import { InlineOffload } from "../../server/process/offload.ts";
import { selectCells } from "../../sim/workloads/matrix/grid.ts";
import { runNodeSeed } from "../../sim/workloads/node/run.ts";
import { runMatrix } from "./matrix.ts";
import { checkSeed, runSeeds } from "./run-seeds.ts";
import { serveSeeds, WORKER } from "./seed-processes.ts";
import { WORKLOADS } from "./workloads.ts";

const USAGE = `Usage: npm run sim -- [--workload NAME] [OPTIONS]
       npm run sim -- --matrix [--cell NAME] [OPTIONS]

Runs whole clusters on a virtual clock, disk and network, and injects faults.
The same seed always produces the same run.

Random faults:
  --workload data     Clients produce and consume on 3 or 5 nodes (the default)
  --workload load     Like data, with 500 operations per second
  --workload node     Clients produce and consume on a single node
  --workload quorum   Clients change the metadata of 3 or 5 nodes
  --once              Run each seed once, not twice: skips the determinism check
  --jobs N            Number of parallel processes (default: number of CPUs)

Durability matrix (see docs/guide/durability.md):
  --matrix            Compare simulated runs with the predicted outcomes
  --cell NAME         Run only CONFIG/FAULT, CONFIG or FAULT, for example
                      acks=all,min-isr=2,flush=never/power-loss-all
  --json              Print the report as JSON

Options:
  --seed N            Run seed N
  --seeds N|FROM-TO   Run seeds 1 to N, or a range
  --replay N          Run seed N and print every event
  --verbose           Print every event of every seed
  --help              Print this help

Exit codes: 0 if all runs pass, 1 on a violation, 2 on invalid arguments.`;

/** Parses the command line. Throws a TypeError with a message for the user if it is invalid. */
function parseOptions(args: readonly string[]) {
  const { values } = parseArgs({
    args: [...args],
    options: {
      workload: { type: "string", default: "data" },
      seed: { type: "string" },
      replay: { type: "string" },
      seeds: { type: "string" },
      once: { type: "boolean" },
      jobs: { type: "string", default: String(availableParallelism()) },
      verbose: { type: "boolean" },
      matrix: { type: "boolean" },
      cell: { type: "string" },
      json: { type: "boolean" },
      help: { type: "boolean" },
    },
  });
  const workload = WORKLOADS[values.workload];
  if (workload === undefined) {
    const names = Object.keys(WORKLOADS).join(", ");
    throw new TypeError(`Unknown workload "${values.workload}". Valid workloads: ${names}`);
  }
  const isMatrix = values.matrix === true;
  if (!isMatrix && values.cell !== undefined) throw new TypeError("--cell requires --matrix");
  const jobCount = Number(values.jobs);
  if (!(jobCount >= 1)) {
    throw new TypeError(`Invalid --jobs "${values.jobs}": expected a positive number`);
  }
  const seeds = seedsOf(values, isMatrix ? "20" : workload.defaultSeeds);
  return { values, isMatrix, jobCount, seeds, cells: selectCells(values.cell) };
}

/** Runs the simulator with the given command-line arguments. Returns the exit code. */
async function main(args: readonly string[]): Promise<number> {
  let options: ReturnType<typeof parseOptions>;
  try {
    options = parseOptions(args);
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    console.error(`sim: ${error.message}\nRun "npm run sim -- --help" for usage.`);
    return 2;
  }
  const { values, isMatrix, jobCount, seeds, cells } = options;
  if (values.help === true) {
    console.log(USAGE);
    return 0;
  }
  const offload = await InlineOffload.open();
  const isVerbose = values.verbose === true || values.replay !== undefined;
  // Most errors are expected error responses. Capturing their stack traces took a quarter of the
  // run time.
  if (!isVerbose) Error.stackTraceLimit = 0;
  if (isMatrix) {
    const hasColours = process.stdout.isTTY;
    return runMatrix(cells, seeds, {
      offload,
      isJson: values.json === true,
      isVerbose,
      hasColours,
    });
  }
  return runSeeds(values.workload, seeds, { isOnce: values.once === true, isVerbose, jobCount });
}

/** Runs as a worker process: executes the seeds that the parent process sends. */
async function serve([workloadName = "data", once]: readonly string[]): Promise<void> {
  const workload = must(
    WORKLOADS[workloadName],
    "the parent process has checked the workload's name",
  );
  const options = { offload: await InlineOffload.open(), isOnce: once === "true" };
  // Warm up first. Otherwise lazily loaded modules would take real time in the first run only.
  const isWarm = runNodeSeed({ seed: 0, offload: options.offload });
  serveSeeds((seed) => isWarm.then(() => checkSeed(workload, seed, options)));
}

/** Returns the selected seeds. `seeds` is a range `FROM-TO` or a count. */
function seedsOf(
  values: { readonly seed?: string; readonly replay?: string; readonly seeds?: string },
  defaultSeeds: string,
): number[] {
  const { replay, seed = replay, seeds = defaultSeeds } = values;
  const range = seed === undefined ? seeds.replace(/^\d+$/, "1-$&") : `${seed}-${seed}`;
  const match = /^(\d+)-(\d+)$/.exec(range);
  const [from, to] = [Number(match?.[1] ?? NaN), Number(match?.[2] ?? NaN)];
  if (!(from <= to)) {
    throw new TypeError(`Invalid seeds "${seed ?? seeds}": expected a number or a range FROM-TO`);
  }
  return Array.from({ length: to - from + 1 }, (_, index) => from + index);
}

const [role, ...work] = process.argv.slice(2);
if (role === WORKER) await serve(work);
else process.exitCode = await main(process.argv.slice(2));
