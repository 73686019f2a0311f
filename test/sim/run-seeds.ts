import { must } from "../../src/base/assert.ts";
import { SystemClock } from "../../src/base/clock.ts";
import type { Offload } from "../../src/base/offload.ts";
import type { WorldRunResult, SeedOptions } from "../../src/sim/cluster/drive.ts";
import { print, showProgress } from "../../src/cli/common/output.ts";
import { WorkerPool } from "../../src/cli/common/worker-pool.ts";

/** The first argument of a worker process. The workload and `isOnce` follow it. */
export const WORKER = "--worker";

/** The command-line options for running a workload. */
export interface CommandOptions extends Pick<Workload<SeedResult>, "requiredCoverage"> {
  readonly isJson: boolean;
  readonly isVerbose: boolean;
  /** Whether to run each seed only once, which skips the determinism check. */
  readonly isOnce: boolean;
  /** The number of worker processes that run seeds in parallel. */
  readonly jobCount: number;
  /** The wall-clock time after which no further seed starts. */
  readonly budgetMs: number;
}

/** The fields that the results of all workloads share. */
export interface SeedResult extends WorldRunResult {
  readonly faultyMs: number;
  readonly faults: Readonly<Record<string, number>>;
  /** How often each situation that the workload aims for occurred. The summary prints the totals. */
  readonly coverage?: Readonly<Record<string, number>>;
}

/** A workload that `--workload` can select: how to run a seed and summarize its result. */
export interface Workload<Result extends SeedResult> {
  /** The seeds to run if none are given, chosen to take a minute or two. */
  readonly defaultSeeds: string;
  run(options: SeedOptions): Promise<Result>;
  /** Returns a one-line summary of a run, printed after the seed and its hash. */
  describe(result: Result): string;
  /**
   * Returns named counts of the work done in a run. The summary prints the minimum of each over all
   * seeds.
   */
  countsOf(result: Result): Readonly<Record<string, number>>;
  /** The entries of `coverage` that must occur in a run of at least `minSeeds` seeds. */
  readonly requiredCoverage?:
    | { readonly names: readonly string[]; readonly minSeeds: number }
    | undefined;
}

/** The result of one seed, as a worker process sends it to the parent. */
export interface SeedOutcome extends Pick<
  SeedResult,
  "virtualMs" | "faultyMs" | "faults" | "coverage"
> {
  readonly seed: number;
  readonly hash: string;
  readonly description: string;
  readonly counts: Readonly<Record<string, number>>;
  readonly events: readonly string[];
  /** Invariant violations and determinism failures. Empty if the seed passed. */
  readonly problems: readonly string[];
  /** The CPU time of one run. */
  readonly cpuSeconds: number;
}

/** The number of most recent events that are printed for a failed seed. */
const LAST_EVENTS = 40;

/**
 * Runs a seed and collects its violations. Unless `isOnce` is set, runs it again to check
 * determinism.
 */
export async function checkSeed<Result extends SeedResult>(
  workload: Workload<Result>,
  seed: number,
  { offload, isOnce }: { readonly offload: Offload; readonly isOnce: boolean },
): Promise<SeedOutcome> {
  const run = (keepsLines: boolean) => workload.run({ seed, offload, keepsLines });
  const started = process.cpuUsage();
  const first = await run(false);
  const second = isOnce ? first : await run(false);
  const { user, system } = process.cpuUsage(started);
  const { hash, virtualMs, faultyMs, faults, events } = first;
  return {
    seed,
    hash,
    virtualMs,
    faultyMs,
    faults,
    events,
    ...(first.coverage && { coverage: first.coverage }),
    description: workload.describe(first),
    counts: { faults: faultCountOf(first), ...workload.countsOf(first) },
    problems: [
      ...first.findings.map(({ rule, detail }) => `${rule}: ${detail}`),
      ...(await differencesOf(first, second, () => run(true))),
    ],
    cpuSeconds: (user + system) / 1_000_000 / (isOnce ? 1 : 2),
  };
}

/**
 * Runs the seeds of a workload in parallel and prints their results in seed order. Returns whether
 * all seeds passed, and together had the required coverage.
 */
export async function runSeeds(
  workloadName: string,
  seeds: readonly number[],
  options: CommandOptions,
): Promise<boolean> {
  const { isOnce, isJson, isVerbose, jobCount, budgetMs } = options;
  const clock = new SystemClock();
  const startMs = clock.nowMs();
  const outcomes: SeedOutcome[] = [];
  const processes = new WorkerPool<{ seed: number }, SeedOutcome>(
    Math.min(jobCount, seeds.length),
    {
      script: must(process.argv[1], "process.argv must include the script path"),
      args: [WORKER, workloadName, String(isOnce)],
      execArgv: [...process.execArgv, `--stack-trace-limit=${Error.stackTraceLimit}`],
    },
  );
  const runs = startSeeds(seeds, (seed) => processes.run({ seed }), {
    jobCount,
    hasTimeLeft: () => clock.nowMs() - startMs < budgetMs,
  });
  try {
    for (const running of runs) {
      showProgress(`${outcomes.length} of ${seeds.length} seeds done`);
      const outcome = withEventsToShow(withHashCheck(await running, outcomes), isVerbose);
      if (!isJson) report(workloadName, outcome);
      outcomes.push(isJson ? outcome : { ...outcome, events: [] });
    }
  } finally {
    processes.close();
  }
  const seconds = (clock.nowMs() - startMs) / 1000;
  const failedCount = outcomes.filter(({ problems }) => problems.length > 0).length;
  const uncovered = uncoveredBy(outcomes, options);
  if (isJson) {
    const summary = {
      workload: workloadName,
      seeds: outcomes.length,
      seconds,
      failed: failedCount,
      uncovered,
    };
    print(JSON.stringify({ summary, seeds: outcomes }, null, 1));
  } else {
    for (const line of summaryOf(outcomes, seconds * (isOnce ? 1 : 0.5))) print(line);
    for (const name of uncovered) print(`VIOLATION coverage: "${name}" occurred in no seed`);
    const howOften = isOnce ? "" : " twice";
    print(`${outcomes.length} seeds${howOften} in ${seconds.toFixed(1)} s, ${failedCount} failed`);
  }
  return failedCount === 0 && uncovered.length === 0;
}

/** Returns the required situations that no seed of a long run has reached. */
export function uncoveredBy(
  outcomes: readonly Pick<SeedOutcome, "coverage">[],
  { requiredCoverage: required }: Pick<CommandOptions, "requiredCoverage">,
): string[] {
  if (required === undefined || outcomes.length < required.minSeeds) return [];
  return required.names.filter((name) => outcomes.every(({ coverage }) => !coverage?.[name]));
}

/**
 * Starts the first `jobCount` seeds, and another one whenever a seed finishes and time is left.
 * Returns the runs in seed order. The array grows before a run resolves, so a loop that awaits each
 * run visits all of them.
 */
export function startSeeds<Outcome>(
  seeds: readonly number[],
  run: (seed: number) => Promise<Outcome>,
  { jobCount, hasTimeLeft }: { readonly jobCount: number; readonly hasTimeLeft: () => boolean },
): readonly Promise<Outcome>[] {
  const runs: Promise<Outcome>[] = [];
  const startNext = (): void => {
    const seed = seeds[runs.length];
    if (seed === undefined) return;
    const running = run(seed).then((outcome) => {
      if (hasTimeLeft()) startNext();
      return outcome;
    });
    // The caller reports only the first failure. The others must not become unhandled rejections.
    void Promise.allSettled([running]);
    runs.push(running);
  };
  while (runs.length < Math.min(jobCount, seeds.length)) startNext();
  return runs;
}

/**
 * Adds a problem if an earlier seed had the same trace hash, which would mean that the seed does
 * not drive the run.
 */
function withHashCheck(outcome: SeedOutcome, earlier: readonly SeedOutcome[]): SeedOutcome {
  const duplicate = earlier.find(({ hash }) => hash === outcome.hash);
  if (duplicate === undefined) return outcome;
  return {
    ...outcome,
    problems: [...outcome.problems, `the trace hash equals that of seed ${duplicate.seed}`],
  };
}

/** Keeps all events if verbose, and otherwise only the last ones of a failed seed. */
function withEventsToShow(outcome: SeedOutcome, isVerbose: boolean): SeedOutcome {
  if (isVerbose) return outcome;
  const { events, problems } = outcome;
  return { ...outcome, events: problems.length > 0 ? events.slice(-LAST_EVENTS) : [] };
}

function report(workloadName: string, outcome: SeedOutcome): void {
  const { seed, hash, description, events, problems } = outcome;
  print(`seed ${seed} ${hash.slice(0, 16)}: ${description}`);
  for (const problem of problems) print(`  VIOLATION ${problem}`);
  for (const event of events) print(`    ${event}`);
  if (problems.length === 0) return;
  print(`  Replay with: npm run sim -- --workload ${workloadName} --replay ${seed}`);
}

/** Returns the summary lines. `seconds` is the wall-clock time that one run of all seeds took. */
function summaryOf(outcomes: readonly SeedOutcome[], seconds: number): readonly string[] {
  const sum = (of: (outcome: SeedOutcome) => number): number =>
    outcomes.reduce((total, outcome) => total + of(outcome), 0);
  const min = (of: (outcome: SeedOutcome) => number | undefined): number =>
    Math.min(...outcomes.map((outcome) => of(outcome) ?? 0));
  const names = Object.keys(outcomes[0]?.counts ?? {});
  const counts = names.map((name) => `${min((outcome) => outcome.counts[name])} ${name}`);
  const virtualSeconds = sum(({ virtualMs }) => virtualMs) / 1000;
  const times = (realSeconds: number): string => (virtualSeconds / realSeconds).toFixed(0);
  const coverage = totalsText(outcomes.map((outcome) => outcome.coverage ?? {}));
  return [
    `faults: ${totalsText(outcomes.map(({ faults }) => faults))}`,
    ...(coverage === "" ? [] : [`coverage: ${coverage}`]),
    `minimum per seed: ${Math.floor(min(({ faultyMs }) => faultyMs) / 1000)} s of faults, ${counts.join(", ")}`,
    `speed: ${times(seconds)}x real time (${times(sum(({ cpuSeconds }) => cpuSeconds))}x per CPU)`,
  ];
}

/** Returns the total number of faults injected in a run. */
export function faultCountOf({ faults }: Pick<SeedResult, "faults">): number {
  return Object.values(faults).reduce((sum, count) => sum + count, 0);
}

function totalsText(countsBySeed: readonly Readonly<Record<string, number>>[]): string {
  const kinds = new Map<string, number>();
  for (const counts of countsBySeed) {
    for (const [name, count] of Object.entries(counts)) {
      kinds.set(name, (kinds.get(name) ?? 0) + count);
    }
  }
  return [...kinds].map(([name, count]) => `${name} ${count}`).join(", ");
}

/**
 * Describes the first difference between two runs of a seed, if their hashes differ. `run` repeats
 * the seed and keeps its trace.
 */
async function differencesOf(
  first: WorldRunResult,
  second: WorldRunResult,
  run: () => Promise<WorldRunResult>,
): Promise<string[]> {
  if (first.hash === second.hash) return [];
  const { lines: one } = await run();
  const { lines: two } = await run();
  const at = one.findIndex((line, index) => line !== two[index]);
  const message = `the run is not deterministic: trace hashes ${first.hash} and ${second.hash} differ`;
  if (at < 0) return [message];
  const before = one.slice(Math.max(0, at - 5), at).join("\n    ");
  return [`${message}\n    ${before}\n  - ${one[at] ?? ""}\n  + ${two[at] ?? "(end of trace)"}`];
}
