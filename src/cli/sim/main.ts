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

const USAGE = `usage: npm run sim -- [--workload data|load|node|quorum] [--seed N | --seeds FROM-TO | --replay N] [--once] [--jobs N] [--verbose]
       npm run sim -- --matrix [--cell A8/power-all | A8 | power-all] [--replay N | --seeds N | FROM-TO] [--json]

Runs whole brokers in virtual time, while all goes wrong:
  data    three to five nodes replicate partitions; clients produce and consume
  load    as data, with 500 operations a second
  node    one node is killed and loses power; clients produce and consume
  quorum  three to five nodes share their metadata; clients change it
Each seed runs twice (--once: once), and both runs must have the same hash over all port calls and response bytes.
--jobs says how many processes run seeds beside each other (as many as there are processors).

--matrix holds what each setting promises under each fault (docs/reliability.md, section 2) against runs.

--replay runs one seed and tells all of it, --verbose tells all of each. Exits 1 on a violation, with the command that
repeats it.`;

/** Runs the simulator with the given command-line arguments. Returns the exit code. */
async function main(args: readonly string[]): Promise<number> {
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
  const isMatrix = values.matrix === true;
  const defaultSeeds = isMatrix ? "20" : WORKLOADS[values.workload]?.defaultSeeds;
  const seeds = seedsOf(values, defaultSeeds);
  const cells = selectCells(values.cell);
  const jobCount = Number(values.jobs);
  const isKnown = defaultSeeds !== undefined && cells.length > 0 && jobCount >= 1;
  if (values.help === true || seeds === null || !isKnown) {
    console.log(USAGE);
    return values.help === true ? 0 : 2;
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

/**
 * Returns the selected seeds, or null if the value is invalid. `seeds` is a range `FROM-TO` or a
 * count.
 */
function seedsOf(
  values: { readonly seed?: string; readonly replay?: string; readonly seeds?: string },
  defaultSeeds = "",
): number[] | null {
  const { replay, seed = replay, seeds = defaultSeeds } = values;
  const range = seed === undefined ? seeds.replace(/^\d+$/, "1-$&") : `${seed}-${seed}`;
  const match = /^(\d+)-(\d+)$/.exec(range);
  const [from, to] = [Number(match?.[1] ?? NaN), Number(match?.[2] ?? NaN)];
  if (!(from <= to)) return null;
  return Array.from({ length: to - from + 1 }, (_, index) => from + index);
}

const [role, ...work] = process.argv.slice(2);
if (role === WORKER) await serve(work);
else process.exitCode = await main(process.argv.slice(2));
