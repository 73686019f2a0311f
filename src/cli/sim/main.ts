// The entry point of the simulator's process, for both `holdfast sim` and `npm run sim`.
import { availableParallelism } from "node:os";
import { must } from "../../base/assert.ts";
import { ClusterError } from "../../client/errors.ts";
import { holdfastCommand } from "../../harness/report/command.ts";
import { InlineOffload } from "../../server/process/offload.ts";
import { runNodeSeed } from "../../sim/workloads/node/run.ts";
import { seedRange } from "../common/arguments.ts";
import { EXIT_CODES } from "../common/exit-codes.ts";
import { ignoreClosedOutput } from "../common/output.ts";
import { runCommandLine } from "../common/run.ts";
import { serveTasks } from "../common/worker-pool.ts";
import { simCommand, type SimOptions } from "./command.ts";
import { checkSeed, runSeeds, WORKER } from "./run-seeds.ts";
import { WORKLOADS } from "./workloads.ts";

/**
 * How the simulator was started: the command that replay hints repeat, and its exit code for a
 * violation. `npm run sim` builds its own bundle from the current sources, and exits with 1, like
 * the project's other test programs.
 */
const LAUNCHER = import.meta.url.endsWith("/dist/bin/simulator.js")
  ? { command: `${holdfastCommand()} sim`, violationCode: EXIT_CODES.violation }
  : { command: "npm run sim --", violationCode: EXIT_CODES.failure };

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
    command: LAUNCHER.command,
    requiredCoverage: workload.requiredCoverage,
  });
  if (!hasPassed) process.exitCode = LAUNCHER.violationCode;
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

ignoreClosedOutput();
const [role, ...work] = process.argv.slice(2);
if (role === WORKER) await serve(work);
else await runCommandLine(simCommand().action(simulate), process.argv.slice(2));
