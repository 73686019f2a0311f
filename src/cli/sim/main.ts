import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { SystemClock } from "../../base/clock.ts";
import type { Offload } from "../../base/offload.ts";
import { InlineOffload } from "../../server/process/offload.ts";
import { differencesOf, judgeSeed, runSeeds, type SeedOutcome } from "./run-seeds.ts";
import { DATA_WORKLOAD, LOAD_WORKLOAD } from "./data.ts";
import { runMatrix } from "./matrix.ts";
import { selectCells } from "../../sim/workloads/matrix/grid.ts";
import { QUORUM_WORKLOAD } from "./quorum.ts";
import { type RunResult, runSeed } from "../../sim/workloads/node/run.ts";
import { serveSeeds, WORKER } from "./seed-processes.ts";

/** With the seeds that run if none are given: a minute or two. */
const WORKLOADS: Readonly<Record<string, string>> = {
  data: "1-20",
  load: "1-5",
  node: "1-100",
  quorum: "1-20",
};

const USAGE = `usage: npm run sim -- [--workload data|load|node|quorum] [--seed N | --seeds FROM-TO | --replay N] [--once] [--jobs N] [--verbose]
       npm run sim -- --matrix [--cell A8/power-all | A8 | power-all] [--replay N | --seeds N | FROM-TO] [--json]

Runs whole brokers in virtual time, while all goes wrong:
  data    three to five nodes replicate partitions; clients produce and consume
  load    as data, with 500 operations a second
  node    one node is killed and loses power; clients produce and consume
  quorum  three to five nodes share their metadata; clients change it
Each seed runs twice (--once: once), and both runs must have the same hash over all port calls and response bytes.
--jobs says how many processes run seeds of several nodes beside each other (as many as there are processors).

--matrix holds what each setting promises under each fault (docs/reliability.md, section 2) against runs.

--replay runs one seed and tells all of it, --verbose tells all of each. Exits 1 on a violation, with the command that
repeats it.`;

/** Runs seeds as the command line asks. Returns the exit code. */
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
  const usualSeeds = isMatrix ? "20" : WORKLOADS[values.workload];
  const seeds = seedsOf(values, usualSeeds);
  const cells = selectCells(values.cell);
  const jobCount = Number(values.jobs);
  const isKnown = usualSeeds !== undefined && cells.length > 0 && jobCount >= 1;
  if (values.help === true || seeds === null || !isKnown) {
    console.log(USAGE);
    return values.help === true ? 0 : 2;
  }
  const offload = await InlineOffload.open();
  const isVerbose = values.verbose === true || values.replay !== undefined;
  // Most errors are answers that clients expect; noting where each was made took a quarter of the time.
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
  const isOnce = values.once === true;
  if (values.workload === "node") return runNode(seeds, { offload, isOnce, isVerbose });
  return runSeeds(values.workload, seeds, { isOnce, isVerbose, jobCount });
}

/** For the process that has started this one. */
async function serve([workloadName = "data", once]: readonly string[]): Promise<void> {
  const options = { offload: await InlineOffload.open(), isOnce: once === "true" };
  const run = (seed: number): Promise<SeedOutcome> => {
    if (workloadName === "quorum") return judgeSeed(QUORUM_WORKLOAD, seed, options);
    return judgeSeed(workloadName === "load" ? LOAD_WORKLOAD : DATA_WORKLOAD, seed, options);
  };
  // Modules that are loaded at first use would take real time in the first run only.
  const isWarm = judgeSeed(DATA_WORKLOAD, 0, { ...options, isOnce: true });
  serveSeeds((seed) => isWarm.then(() => run(seed)));
}

async function runNode(
  seeds: readonly number[],
  options: { readonly offload: Offload; readonly isOnce: boolean; readonly isVerbose: boolean },
): Promise<number> {
  const { offload, isOnce, isVerbose } = options;
  const clock = new SystemClock();
  const startMs = clock.nowMs();
  // Modules that are loaded at first use would take real time in the first run only.
  await runSeed({ seed: 0, offload });
  const hashes = new Map<string, number>();
  const totals = { failed: 0, acked: 0, lost: 0, crashes: 0, events: 0 };
  for (const seed of seeds) {
    const first = await runSeed({ seed, offload });
    const second = isOnce ? first : await runSeed({ seed, offload });
    const run = (): Promise<RunResult> => runSeed({ seed, offload, keepsLines: true });
    const problems = [...problemsOf(first), ...(await differencesOf(first, second, run))];
    const other = hashes.get(first.hash);
    if (other !== undefined) problems.push(`the hash is the same as that of seed ${other}`);
    hashes.set(first.hash, seed);
    report(first, problems, isVerbose);
    if (problems.length > 0) totals.failed += 1;
    totals.acked += first.ackedCount;
    totals.lost += first.lostCount;
    totals.events += first.eventCount;
    totals.crashes += sum(Object.values(first.crashes));
  }
  const seconds = ((clock.nowMs() - startMs) / 1000).toFixed(1);
  console.log(
    `${seeds.length} seeds${isOnce ? "" : " twice"} in ${seconds} s: ${totals.crashes} crashes, ` +
      `${totals.acked} records acked, ${totals.lost} of them lost where that is the expected result ` +
      `(no fsync and a power cut), ${totals.failed} seeds failed`,
  );
  return totals.failed === 0 ? 0 : 1;
}

function report(result: RunResult, problems: readonly string[], isVerbose: boolean): void {
  const { seed, hash, plan, crashes, groups } = result;
  const loss = plan.mayLose ? `, lost ${result.lostCount} (expected)` : "";
  console.log(
    `seed ${seed} ${hash.slice(0, 16)} flush ${plan.flush}: ${result.eventCount} events, ` +
      `${crashes.kill} kills, ${crashes.power} power cuts, ${crashes.stop} stops; sent ${result.sentCount}, ` +
      `acked ${result.ackedCount}, polled ${result.polledCount}, in the log ${result.logCount}${loss}; ` +
      `groups: ${groups.generations} generations, ${groups.acked} offsets acked, ` +
      `${groups.refused} refused, ${groups.reads} looked at`,
  );
  if (isVerbose) console.log(JSON.stringify({ plan, virtualMs: result.virtualMs, hash }));
  for (const problem of problems) console.log(`  VIOLATION ${problem}`);
  if (problems.length > 0)
    console.log(`  repeat it with: npm run sim -- --workload node --replay ${seed}`);
}

function problemsOf(result: RunResult): string[] {
  return result.findings.map(({ rule, detail }) => `${rule}: ${detail}`);
}

/** `seeds`: a range, or the first N. Null when they are none. */
function seedsOf(
  asked: { readonly seed?: string; readonly replay?: string; readonly seeds?: string },
  usualSeeds = "",
): number[] | null {
  const { replay, seed = replay, seeds = usualSeeds } = asked;
  const range = seed === undefined ? seeds.replace(/^\d+$/, "1-$&") : `${seed}-${seed}`;
  const match = /^(\d+)-(\d+)$/.exec(range);
  const [from, to] = [Number(match?.[1] ?? NaN), Number(match?.[2] ?? NaN)];
  if (!(from <= to)) return null;
  return Array.from({ length: to - from + 1 }, (_, index) => from + index);
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}

const [role, ...work] = process.argv.slice(2);
if (role === WORKER) await serve(work);
else process.exitCode = await main(process.argv.slice(2));
