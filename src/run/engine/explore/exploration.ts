import type { Clock } from "../../../base/clock.ts";
import { TIMES } from "../../../audit/checks/common/times.ts";
import { RunViews } from "../../../audit/checks/trial/views.ts";
import type { ExplorationProgress, PointState } from "../../../audit/report/model/exploration.ts";
import { describeDoubt } from "../../../audit/report/findings/doubts.ts";
import {
  doubtLaterStarts,
  describeRemark,
  type Remark,
} from "../../../audit/report/exploration/doubts.ts";
import type { RunReport } from "../../../audit/report/model/reporter.ts";
import { breakdownsIn, errorsIn } from "../../../audit/report/summary/verdict.ts";
import type { TrialContext, TrialResult } from "../trial/trial.ts";
import { FixedPlan } from "../strategies/fixed-plan.ts";
import { type Attempt, Attempts } from "./attempts.ts";
import { type ExploreConfig, withoutChangedFiles } from "./config.ts";
import type { ExplorationDirectory } from "./directory.ts";
import { Failures, type Play } from "./failures.ts";
import { Attribution, playedOf, resultOf, signatureOf, stepResultsOf } from "./attribution.ts";
import { stateOf } from "./point.ts";
import { faultPointOf, totalAfter } from "./report.ts";
import { Search } from "./search.ts";
import type { State } from "./state.ts";
import { SurveyReader } from "./survey.ts";
import { JOBS_WARNING, withoutRisks } from "../../../audit/report/combine.ts";
import { Scheduler, type SchedulerDependencies } from "../jobs/scheduler.ts";
import type { PlanStep } from "../../../faults/model/plan.ts";

/** The time that a run needs besides its points, as a factor. */
const OVERHEAD = 1.25;
/** The job that begins with the long outages. With fewer jobs, that would delay the likely points too much. */
const LONG_JOB = 3;
/** The number of runs in a row that may break before their first fault. */
const MAX_FALSE_STARTS = 3;

export interface ExplorationDependencies extends SchedulerDependencies {
  readonly directory: Pick<ExplorationDirectory, "path" | "save" | "runPathOf" | "keepAsFailure">;
  readonly clock: Pick<Clock, "nowMs" | "wallMs">;
}

/** A trial that has played points. */
interface PointsTrial {
  readonly attempts: readonly Attempt[];
  readonly report: RunReport;
}

/** One call of `explore`: gives the jobs points from the search, and the failures to shrink. */
export class Exploration {
  readonly warnings: string[] = [];
  readonly #dependencies: ExplorationDependencies;
  readonly #config: ExploreConfig;
  readonly #state: State;
  readonly #search: Search;
  readonly #failures: Failures;
  /** The activities of the busy jobs, by job. */
  readonly #activities = new Map<number, string>();
  readonly #startMs: number;
  readonly #earlierMs: number;
  readonly #scheduler: Scheduler;
  /** The jobs that have played points before. */
  readonly #startedJobs = new Set<number>();
  #falseStartCount = 0;

  constructor(dependencies: ExplorationDependencies, config: ExploreConfig, state: State) {
    this.#dependencies = dependencies;
    this.#config = config;
    this.#state = state;
    this.#search = new Search(state);
    this.#failures = new Failures(state, { ...dependencies, scenarios: config.run.scenarios });
    this.#startMs = dependencies.clock.nowMs();
    this.#earlierMs = state.elapsedMs;
    this.#scheduler = new Scheduler(dependencies, config.run, config.signal);
  }

  get progress(): ExplorationProgress {
    const { points, open } = this.#search;
    const counts: Record<PointState, number> = {
      survived: 0,
      known: 0,
      failed: 0,
      inconclusive: 0,
      "not-reached": 0,
      untried: 0,
    };
    for (const point of points) counts[stateOf(point, this.#state)] += 1;
    const workMs = open.reduce((sum, { estimatedMs }) => sum + estimatedMs, 0);
    return {
      activities: [...this.#activities.values()],
      counts,
      failureCount: this.#state.failures.length,
      elapsedMs: this.#elapsedMs,
      remainingMs:
        points.length === 0 ? null : Math.round((OVERHEAD * workMs) / this.#config.run.jobCount),
      budgetMs: this.#config.budgetMs,
    };
  }

  notify(warning: Remark): void {
    const sentence = describeRemark(warning);
    this.warnings.push(sentence);
    this.#dependencies.reporters.emit((each) => each.onWarning?.(sentence));
  }

  /** Resolves when the state is final and saved. If a run rejects, it saves the state and rejects too. */
  async run(): Promise<void> {
    const state = this.#state;
    state.end = "interrupted";
    try {
      if (this.#config.unsupported !== null) {
        [state.end, state.doubts] = ["unsupported", [describeDoubt(this.#config.unsupported)]];
        return;
      }
      if (state.survey === null) await this.#as(1, "the run without faults", () => this.#survey());
      if (state.survey === null) return;
      if (this.#config.run.jobCount > 1) this.warnings.push(JOBS_WARNING);
      await this.#scheduler.run((job) => this.#takeWork(job));
      state.end = this.#endOf();
    } catch (error) {
      if (error !== this.#config.signal.reason) throw error;
    } finally {
      await this.#save();
    }
  }

  get #elapsedMs(): number {
    return this.#dependencies.clock.nowMs() - this.#startMs;
  }

  /** Whether no further run or fault may begin. */
  get #isOver(): boolean {
    return (
      this.#scheduler.signal.aborted ||
      this.#elapsedMs >= this.#config.budgetMs ||
      this.#state.doubts.length > 0
    );
  }

  get #takesPoints(): boolean {
    return !this.#isOver && !(this.#config.bail && this.#state.failures.length > 0);
  }

  get #hasPoints(): boolean {
    return this.#takesPoints && this.#search.open.length > 0;
  }

  #endOf(): State["end"] {
    if (this.#state.doubts.length > 0) return "broke";
    if (this.#search.open.length === 0 && this.#failures.areShrunk) return "complete";
    if (this.#config.signal.aborted) return "interrupted";
    return this.#config.bail && this.#state.failures.length > 0 ? "bail" : "budget";
  }

  /** Runs the application without faults. Unless it passes, the state gets no survey. */
  async #survey(): Promise<void> {
    const state = this.#state;
    const views = new RunViews();
    const reader = new SurveyReader(views.traffic);
    const result = await this.#trial(1, {
      views,
      strategy: this.#fixedPlan([]),
      readers: [reader],
    });
    const { verdict, doubts, run } = result.report;
    if (verdict === "passed") {
      // A file that a run changes, such as a database, is not a part of the program.
      state.fingerprint = withoutChangedFiles(state.fingerprint);
      state.survey = reader.surveyOf(
        this.#config.run,
        result.capabilities,
        state.settings.names ?? [],
      );
      this.#search.update();
    } else if (verdict === "failed") {
      state.end = "failed-without-faults";
      await this.#addFailureWithoutFaults(1, result.report);
    } else if (!run.isInterrupted) {
      state.end = breakdownsIn(result.report).length > 0 ? "broke" : "failed-without-faults";
      state.doubts = doubts;
    }
  }

  #takeWork(job: number): Promise<void> | null {
    if (this.#isOver) return null;
    const hasPoints = this.#hasPoints;
    // A failing run waits out the recovery timeout. With all jobs on that, one failure would hide the others.
    const task = hasPoints && this.#failures.isBusy ? null : this.#failures.takeTask();
    if (task !== null) return this.#as(job, task.name, () => task.run(this.#playerOf(job)));
    return hasPoints ? this.#as(job, "starting a run", () => this.#playPoints(job)) : null;
  }

  /** Lists a job as busy during `work`, and saves the state afterwards. */
  async #as(job: number, activity: string, work: () => Promise<void>): Promise<void> {
    this.#activities.set(job, activity);
    try {
      await work();
      this.#search.update();
      await this.#save();
    } finally {
      this.#activities.delete(job);
    }
  }

  async #playPoints(job: number): Promise<void> {
    const trialMs = this.#startedJobs.has(job) ? TIMES.trialMs.later : TIMES.trialMs.first;
    this.#startedJobs.add(job);
    const { clock } = this.#dependencies;
    const views = new RunViews();
    const strategy = new Attempts(views.liveness, (attempts) => {
      const isLongEnough = clock.wallMs() - (attempts[0]?.startMs ?? Infinity) > trialMs;
      const [first] = attempts;
      const shouldEnd = isLongEnough || !this.#takesPoints;
      if (first !== undefined && (shouldEnd || this.#search.needsOwnRun(first.point))) return null;
      const point = this.#search.take({
        isFirstOfRun: attempts.length === 0,
        prefersLong: job === LONG_JOB,
      });
      if (point !== null) this.#activities.set(job, point.id);
      return point;
    });
    const attempts = strategy.all;
    try {
      const { report } = await this.#trial(job, { views, strategy });
      if (isFalseStart({ attempts, report })) this.#onFalseStart(report);
      else await this.#record(job, { attempts, report });
    } finally {
      this.#search.release(attempts.map(({ point }) => point));
    }
  }

  #onFalseStart({ run, doubts: [doubt] }: RunReport): void {
    if (!run.isInterrupted && ++this.#falseStartCount >= MAX_FALSE_STARTS)
      this.#state.doubts = [doubtLaterStarts(doubt)];
  }

  /** Gives the points of a trial their results. */
  async #record(job: number, { attempts, report }: PointsTrial): Promise<void> {
    const { results } = this.#state;
    const attribution = new Attribution(attempts, report, this.#config.run.catchUp);
    this.#falseStartCount = 0;
    if (report.verdict === "failed" && playedOf(attempts).length === 0)
      await this.#addFailureWithoutFaults(job, report);
    for (const attempt of attempts) {
      const share = attribution.shareOf(attempt);
      const history = attempts.slice(0, attempts.indexOf(attempt) + 1);
      // The state may be saved at any time, so a failed point must not get there before its failure.
      if (share.state === "failed") {
        await this.#failures.add({
          signature: signatureOf(share.findings, attempt.point),
          findings: share.findings,
          played: playedOf(history),
          events: stepResultsOf(history, attempts, report).flatMap(({ steps }) => steps),
          foundAfterMs: this.#earlierMs + this.#elapsedMs,
          runPath: this.#dependencies.directory.runPathOf(job),
        });
      }
      const { id } = attempt.point;
      if (share.state !== "unknown") results[id] = resultOf(attempt, share, results[id]);
    }
    for (const { point } of attempts) {
      const reported = faultPointOf(point, this.#state);
      if (reported.state !== "untried")
        this.#dependencies.reporters.emit((each) => each.onPoint?.(reported));
    }
  }

  #addFailureWithoutFaults(job: number, report: RunReport): Promise<void> {
    return this.#failures.add({
      signature: "without faults",
      findings: errorsIn(report),
      played: [],
      events: [],
      foundAfterMs: this.#earlierMs + this.#elapsedMs,
      runPath: this.#dependencies.directory.runPathOf(job),
    });
  }

  #playerOf(job: number): Play {
    const runPath = this.#dependencies.directory.runPathOf(job);
    return async (plan) => {
      if (this.#isOver) return null;
      const { report } = await this.#trial(job, {
        views: new RunViews(),
        strategy: this.#fixedPlan(plan.steps),
      });
      if (report.run.isInterrupted && report.verdict !== "failed") return null;
      return { report, runPath, elapsedMs: this.#earlierMs + this.#elapsedMs };
    };
  }

  #fixedPlan(steps: readonly PlanStep[]): FixedPlan {
    return new FixedPlan(steps, this.#config.run.startTimeoutMs);
  }

  async #trial(job: number, context: TrialContext): Promise<TrialResult> {
    const path = this.#dependencies.directory.runPathOf(job);
    this.#state.runCount += 1;
    const result = await this.#scheduler.play(job, { ...context, path });
    const report = withoutRisks(result.report);
    this.#state.total = totalAfter(this.#state, report);
    return { ...result, report };
  }

  #save(): Promise<void> {
    this.#state.elapsedMs = this.#earlierMs + this.#elapsedMs;
    return this.#dependencies.directory.save(this.#state, this.warnings);
  }
}

/** Whether a run has ended before any fault, although there was one to play. */
function isFalseStart({ attempts, report }: PointsTrial): boolean {
  if (playedOf(attempts).length > 0) return false;
  if (report.verdict === "failed") return false;
  if (attempts.length === 0) return false;
  // A command's first step begins before the command does.
  if (attempts[0]?.startMs === null) return true;
  return report.run.isInterrupted || breakdownsIn(report).length > 0;
}
