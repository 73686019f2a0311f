// Explores one twin from its description alone, and decides whether a failure is the reported bug.
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { PlanStep, Reporter, RunReport } from "../../../../src/index.ts";
import type {
  DistinctFailure,
  ExplorationProgress,
  ExplorationDetails,
  FaultPoint,
  PointState,
} from "../../../../src/harness/report/exploration/types.ts";
import type { ExploreOptions } from "../../../../src/harness/engine/explore/options.ts";
import { type Case, commandOf, optionsOf, type Twin } from "./cases.ts";
import { holdfast } from "./library.ts";
import { processTreeRssMiB } from "./memory.ts";
import type { Candidate, Result } from "./results.ts";
import { runOnce } from "./single-run.ts";
import { type CheckedRun, hasHarm, TruthReporter } from "./truth.ts";

const WITHOUT_FAULTS = "Without faults";
const PAUSE_MS = 1_000;
const MEMORY_INTERVAL_MS = 3_000;
const PROGRESS_INTERVAL_MS = 30_000;
/** How long the fixed twin may go on checking failures after the exploration has ended. */
const OVERTIME_MS = 300_000;
/** A twin can escape by chance a harm that it shares with the buggy one, so it must pass a quick point repeatedly. */
const TWIN_RUNS = { maxCount: 3, repeatWithinMs: 90_000 };

export interface MeasurementOptions extends Pick<ExploreOptions, "budgetMs" | "jobs" | "depth"> {
  readonly directory: string;
  /** Whether to wait until the failure that shows the bug has been shrunk and replayed. */
  readonly shrinks: boolean;
  readonly signal: AbortSignal;
  readonly log: (sentence: string) => void;
}

export class Measurement implements Reporter {
  readonly #case: Case;
  readonly #twin: Twin;
  readonly #options: MeasurementOptions;
  readonly #folder: string;
  /** Ends the exploration and the fixed twin's runs. */
  readonly #end = new AbortController();
  readonly #signal: AbortSignal;
  readonly #failedRuns: (CheckedRun & { readonly log: string })[] = [];
  readonly #candidates: Candidate[] = [];
  readonly #failures = new Map<number, DistinctFailure>();
  /** The fixed twin runs one point at a time, in the order of the failures. */
  #twinRuns: Promise<void> = Promise.resolve();
  #isTwinRunning = false;
  #found: Candidate | undefined;
  #runCount = 0;
  #peakRssMiB = 0;
  #startMs = 0;
  #loggedMs = 0;

  constructor(subject: Case, twin: Twin, options: MeasurementOptions) {
    this.#case = subject;
    this.#twin = twin;
    this.#options = options;
    this.#folder = join(options.directory, `${subject.name}.${twin}`);
    this.#signal = AbortSignal.any([this.#end.signal, options.signal]);
  }

  async run(): Promise<Result> {
    const { budgetMs, jobs, depth } = this.#options;
    const application = await optionsOf(this.#case.name, this.#twin);
    // The installation must not count as time of the exploration.
    await commandOf(this.#case.name, "fixed");
    rmSync(this.#folder, { recursive: true, force: true });
    mkdirSync(this.#folder, { recursive: true });
    this.#startMs = performance.now();
    const sampling = setInterval(() => void this.#sampleMemory(), MEMORY_INTERVAL_MS);
    try {
      const report = await holdfast.explore({
        ...application,
        budgetMs,
        jobs,
        depth,
        report: join(this.#folder, "report"),
        reporters: [this],
        signal: this.#signal,
      });
      const seconds = this.#seconds;
      setTimeout(() => this.#end.abort(), OVERTIME_MS).unref();
      await this.#twinRuns;
      return this.#resultOf(report, seconds);
    } finally {
      clearInterval(sampling);
      this.#end.abort();
    }
  }

  onRun(): Reporter {
    const log = join(this.#folder, `run-${++this.#runCount}.log`);
    return new TruthReporter(this.#case.options, log, (run) => {
      if (run.report.verdict !== "failed") return;
      this.#failedRuns.push({ ...run, log });
      this.#log(`A run failed: ${log}. The truth is ${JSON.stringify(run.truth)}`);
    });
  }

  onExplorationProgress({ elapsedMs, counts, activities }: ExplorationProgress): void {
    if (elapsedMs < this.#loggedMs + PROGRESS_INTERVAL_MS) return;
    this.#loggedMs = elapsedMs;
    this.#log(`${JSON.stringify(counts)} ${activities.join("; ")}`);
  }

  onPoint({ id, state, steps, note }: FaultPoint): void {
    if (state !== "survived") this.#log(`${id} is ${state}. ${note ?? ""}`);
    if (state === "failed") this.#consider(id, steps);
  }

  onFailure(failure: DistinctFailure): void {
    this.#failures.set(failure.number, failure);
    if (failure.plan.steps.length === 0) this.#consider(WITHOUT_FAULTS, []);
    this.#endIfComplete();
  }

  #consider(point: string, steps: readonly PlanStep[]): void {
    if (this.#twin === "fixed" || this.#candidates.some((each) => each.point === point)) return;
    const harms = this.#runOf(steps)?.confirmed ?? [];
    const state = harms.length === 0 ? "unconfirmed" : "unchecked";
    const candidate: Candidate = { point, seconds: this.#seconds, harms, state };
    this.#candidates.push(candidate);
    if (state === "unchecked")
      this.#twinRuns = this.#twinRuns.then(() => this.#checkWithTwin(candidate, steps));
  }

  /** A point is reported soon after the run in which it failed, but another job's run may end in between. */
  #runOf(steps: readonly PlanStep[]): CheckedRun | undefined {
    const names = steps.map((step) => ("scenario" in step ? step.scenario : step.fault.kind));
    const hasPlayed = ({ report }: CheckedRun): boolean =>
      names.every((name) =>
        report.run.scenarios.some((each) => each.name.split("+").includes(name)),
      );
    return this.#failedRuns.findLast(hasPlayed) ?? this.#failedRuns.at(-1);
  }

  async #checkWithTwin(candidate: Candidate, steps: readonly PlanStep[]): Promise<void> {
    if (this.#found !== undefined || this.#signal.aborted) return;
    const endMs = performance.now() + TWIN_RUNS.repeatWithinMs;
    this.#isTwinRunning = true;
    try {
      let state = await this.#runTwin(candidate, steps);
      for (let count = 1; count < TWIN_RUNS.maxCount; count++) {
        if (state !== "found" || performance.now() > endMs) break;
        state = await this.#runTwin(candidate, steps);
      }
      candidate.state = state;
      if (state === "found") this.#found = candidate;
      this.#endIfComplete();
    } catch (error) {
      this.#log(`The fixed twin could not run. ${String(error)}`);
    } finally {
      this.#isTwinRunning = false;
      this.#log(`${candidate.point}: ${candidate.state}`);
    }
  }

  async #runTwin(candidate: Candidate, steps: readonly PlanStep[]): Promise<Candidate["state"]> {
    const log = join(this.#folder, `twin-${this.#candidates.indexOf(candidate) + 1}.log`);
    const paused = steps.map((step) =>
      step === steps.at(-1) ? { ...step, pauseMs: step.pauseMs ?? PAUSE_MS } : step,
    );
    const { report, truth } = await runOnce(this.#case.name, "fixed", log, {
      plan: { version: 1, steps: paused, catchUp: true },
      signal: this.#signal,
    });
    const wasHit = report.run.scenarios.every(({ metTraffic }) => metTraffic);
    candidate.twin = { verdict: report.verdict, wasHit, log };
    // A twin that never worked, or was stopped early, shows nothing.
    if (truth === null || truth.accepted === 0 || report.run.isInterrupted) return "unchecked";
    const isUnharmed = report.ok || candidate.harms.some((harm) => !hasHarm(truth, harm));
    return isUnharmed ? "found" : "twin-fails-too";
  }

  #endIfComplete(): void {
    if (this.#found === undefined) return;
    const isShrinking = this.#options.shrinks && this.#foundFailure?.replays.count === 0;
    if (!isShrinking) this.#end.abort();
  }

  /** The failure that the found point was the first to show. An earlier point's plan says nothing about the bug. */
  get #foundFailure(): DistinctFailure | undefined {
    return [...this.#failures.values()].find(
      ({ points }) => (points[0] ?? WITHOUT_FAULTS) === this.#found?.point,
    );
  }

  #resultOf(
    report: RunReport & { readonly exploration: ExplorationDetails },
    seconds: number,
  ): Result {
    const points: Partial<Record<PointState, number>> = {};
    for (const { state } of report.exploration.points) points[state] = (points[state] ?? 0) + 1;
    const firstMs = report.exploration.failures[0]?.foundAfterMs;
    return {
      name: this.#case.name,
      twin: this.#twin,
      found: this.#foundResult(),
      firstFailureSeconds: firstMs === undefined ? null : Math.round(firstMs / 1000),
      seconds,
      verdict: report.verdict,
      end: report.exploration.end,
      runCount: report.exploration.runCount,
      points,
      candidates: this.#candidates,
      unconfirmed: this.#failedRuns
        .filter(({ unconfirmed }) => unconfirmed.length > 0)
        .map(({ log, unconfirmed }) => ({ log, harms: unconfirmed })),
      peakRssMiB: this.#peakRssMiB,
    };
  }

  #foundResult(): Result["found"] {
    if (this.#found === undefined) return null;
    const { point, seconds } = this.#found;
    const failure = this.#foundFailure;
    return failure?.isShrunk === true
      ? { point, seconds, stepCount: failure.plan.steps.length, replays: failure.replays }
      : { point, seconds, stepCount: null, replays: null };
  }

  async #sampleMemory(): Promise<void> {
    if (this.#isTwinRunning) return;
    const rssMiB = await processTreeRssMiB();
    this.#peakRssMiB = Math.max(this.#peakRssMiB, rssMiB);
  }

  get #seconds(): number {
    return Math.round((performance.now() - this.#startMs) / 1000);
  }

  #log(sentence: string): void {
    this.#options.log(`${this.#case.name} ${this.#twin} ${this.#seconds} s: ${sentence}`);
  }
}
