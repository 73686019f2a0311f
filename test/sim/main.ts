// The entry point of the simulator's process. `npm run sim` (scripts/sim.mjs) bundles and starts it.
import { availableParallelism } from "node:os";
import { must } from "../../src/base/assert.ts";
import { disableFastApiCalls } from "../../src/base/fast-api-calls.ts";
import { ClusterError } from "../../src/client/errors.ts";
import { InlineOffload } from "../../src/server/process/offload.ts";
import { runNodeSeed } from "./workloads/node/run.ts";
import { seedRange } from "../../src/cli/common/arguments.ts";
import { EXIT_CODES } from "../../src/cli/common/exit-codes.ts";
import { ignoreClosedOutput } from "../../src/cli/common/output.ts";
import { runCommandLine } from "../../src/cli/common/run.ts";
import { serveTasks } from "../../src/cli/common/worker-pool.ts";
import { simCommand, type SimOptions } from "./command.ts";
import { checkSeed, runSeeds, WORKER } from "./run-seeds.ts";
import { WORKLOADS } from "./workloads.ts";

/** Checks the options, and returns the work that they select. Throws ClusterError if they are invalid. */
function selectWork(options: SimOptions) {
  const workload = WORKLOADS[options.workload];
  if (workload === undefined) {
    const names = Object.keys(WORKLOADS).join(", ");
    throw invalid(`Unknown workload "${options.workload}". Valid workloads: ${names}`);
  }
  const jobCount = Number(options.jobs ?? availableParallelism());
  if (!(jobCount >= 1)) {
    throw invalid(`Invalid --jobs "${options.jobs ?? ""}": expected a positive number`);
  }
  return { workload, jobCount, seeds: seedsOf(options, workload.defaultSeeds) };
}

async function simulate(options: SimOptions): Promise<void> {
  const { workload, jobCount, seeds } = selectWork(options);
  const isVerbose = options.verbose === true || options.replay !== undefined;
  // Most errors are expected error responses. Capturing their stack traces took a quarter of the
  // run time.
  if (!isVerbose) Error.stackTraceLimit = 0;
  const hasPassed = await runSeeds(options.workload, seeds, {
    isOnce: options.once === true,
    jobCount,
    budgetMs: (options.maxSeconds ?? Infinity) * 1000,
    isVerbose,
    isJson: options.json === true,
    requiredCoverage: workload.requiredCoverage,
  });
  if (!hasPassed) process.exitCode = EXIT_CODES.failure;
}

/** Runs as a worker process: executes the seeds that the parent process sends. */
function serve([workloadName = "data", once]: readonly string[]): void {
  const workload = must(
    WORKLOADS[workloadName],
    "the parent process has checked the workload's name",
  );
  const options = { offload: new InlineOffload(), isOnce: once === "true" };
  // Warm up first. Otherwise lazily loaded modules would take real time in the first run only.
  const isWarm = runNodeSeed({ seed: 0, offload: options.offload });
  serveTasks(({ seed }: { seed: number }) => isWarm.then(() => checkSeed(workload, seed, options)));
}

/** Returns the selected seeds. `seeds` is a range `FROM-TO` or a count. */
function seedsOf(options: SimOptions, defaultSeeds: string): number[] {
  const { replay, seed = replay, seeds = defaultSeeds } = options;
  const selected = seedRange(seed === undefined ? seeds : `${seed}-${seed}`);
  if (selected !== null) return selected;
  throw invalid(`Invalid seeds "${seed ?? seeds}": expected a number or a range FROM-TO`);
}

function invalid(message: string): ClusterError {
  return new ClusterError("INVALID_ARGUMENT", message);
}

disableFastApiCalls();
ignoreClosedOutput();
const [role, ...work] = process.argv.slice(2);
if (role === WORKER) serve(work);
else await runCommandLine(simCommand().action(simulate), process.argv.slice(2));
