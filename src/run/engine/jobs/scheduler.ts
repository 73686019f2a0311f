import type { Reporter } from "../../../audit/report/model/reporter.ts";
import { configOfJob, type RunConfig } from "../config/config.ts";
import type { Reporters } from "../trial/reporters.ts";
import type { TrialContext, TrialResult } from "../trial/trial.ts";

export interface SchedulerDependencies {
  readonly trial: (config: RunConfig, context: TrialContext) => Promise<TrialResult>;
  readonly reporters: Reporters;
}

/** A trial to play, and the directory in which it is saved. A part of a run names its `scenarios`. */
export interface TrialRequest extends TrialContext {
  readonly path: string | undefined;
  readonly scenarios?: readonly string[];
  /** It gets the report even if the trial rejects after its audit. */
  readonly reporter?: Reporter;
}

/** Begins the next piece of work in a job, which is counted from 1. Returns null if there is none for it now. */
export type TakeWork = (job: number) => Promise<void> | null;

/** Plays the trials of `run` and `explore` in jobs. Each job has one cluster and one copy of the application at a time. */
export class Scheduler {
  /** Ends the trials in progress: when the call is interrupted, or when the work of one job has rejected. */
  readonly signal: AbortSignal;
  readonly #dependencies: SchedulerDependencies;
  readonly #config: RunConfig;
  readonly #broken = new AbortController();

  constructor(dependencies: SchedulerDependencies, config: RunConfig, interrupted: AbortSignal) {
    this.#dependencies = dependencies;
    this.#config = config;
    this.signal = AbortSignal.any([this.#broken.signal, interrupted]);
  }

  /**
   * Offers work to the idle jobs each time a job finishes, because a result may create more work. It settles only when
   * all jobs are idle, so no process is left, and rejects with the first error of any work.
   */
  async run(take: TakeWork): Promise<void> {
    const busy = new Map<number, Promise<void>>();
    for (;;) {
      for (let job = 1; job <= this.#config.jobCount && !this.signal.aborted; job += 1) {
        const work = busy.has(job) ? null : take(job);
        if (work === null) continue;
        const ended = work.catch((error: unknown) => this.#broken.abort(error));
        busy.set(
          job,
          ended.finally(() => busy.delete(job)),
        );
      }
      if (busy.size === 0) break;
      await Promise.race(busy.values());
    }
    this.#broken.signal.throwIfAborted();
  }

  /** Plays one trial with the job's values of `{job}` and `{port}`. */
  async play(
    job: number,
    { path, scenarios, reporter = {}, ...context }: TrialRequest,
  ): Promise<TrialResult> {
    const config = await configOfJob(this.#config, job);
    const reporters = [reporter];
    this.#dependencies.reporters.emit((each) =>
      reporters.push(each.onRun?.({ job, scenarios }) ?? {}),
    );
    return await this.#dependencies.trial(
      { ...config, reportPath: path, reporters, signal: this.signal },
      context,
    );
  }
}
