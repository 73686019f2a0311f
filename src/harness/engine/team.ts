import { ignore } from "../../base/ignore.ts";
import { messageOf } from "../../client/errors.ts";
import type { Resources } from "../application/processes/application.ts";
import { processesOf } from "../application/processes/spec.ts";
import { Coverage } from "../checks/coverage.ts";
import { DependencyUse } from "../checks/dependency-use.ts";
import type { LikelyFinding } from "../checks/likely-findings.ts";
import { JOB_WORDS } from "../report/jobs.ts";
import type { Reporter } from "../report/reporter.ts";
import type { RunConfig } from "./config.ts";
import { configOfJob } from "./jobs.ts";
import { jobPathOf } from "./saved-run.ts";
import { Claims, Rounds } from "./strategies/rounds.ts";
import type { TrialContext, TrialResult } from "./trial.ts";
import type { EventStream } from "./event-stream.ts";

/** The system chooses the ports from here on, so each copy of a program gets another. */
const FIRST_EPHEMERAL_PORT = 32_768;

/**
 * The job that begins with the last scenario of a set. That supplies invalid input, at which an application may exit many
 * times, and the run would otherwise end with that wait. Of fewer jobs, none can be spared.
 */
const LAST_SCENARIO_JOB = 4;

/** A round of scenarios, whose names may be those of sets, and the number of jobs that share it. */
export interface Split {
  readonly names: readonly string[];
  readonly seed: number;
  readonly jobCount: number;
}

export interface TeamDependencies {
  readonly trial: (config: RunConfig, context: TrialContext) => Promise<TrialResult>;
  readonly stream: EventStream;
  /** Receives a sentence about the progress of the run. */
  readonly inform: (sentence: string) => void;
  readonly warn: (sentence: string) => void;
}

/** A trial that shares its plan with others. */
export class Job {
  readonly number: number;
  readonly coverage = new Coverage();
  readonly stop = new AbortController();
  /** Whether it has passed its baseline, and so counts for the verdict. Job 1 always does. */
  hasJoined: boolean;
  /** The finding for which all jobs were stopped. */
  likely: LikelyFinding | null = null;
  /** Null until its trial has ended, and if that has rejected with `error`. */
  result: TrialResult | null = null;
  error: unknown;
  /** Whether it was stopped for a reason that makes its result useless. */
  isDiscarded = false;

  constructor(number: number) {
    this.number = number;
    this.hasJoined = number === 1;
  }

  /** Ends its trial without a grace period or an audit. */
  discard(): void {
    this.isDiscarded = true;
    this.stop.abort("SIGKILL");
  }
}

/** Plays one round in several jobs, until all have passed or one of them may not. */
export class Team {
  readonly first = new Job(1);
  /** The job that has made all stop. */
  suspect: Job | null = null;
  /** The undescribed servers, ports and files that the copies share. Only the option `jobs` allows that. */
  shared: readonly string[] = [];
  readonly #dependencies: TeamDependencies;
  readonly #config: RunConfig;
  readonly #split: Split;
  readonly #copies: readonly Job[];
  readonly #claims = new Claims();
  readonly #servers = new DependencyUse();
  /** Resolves when the copies may start their applications, or have been dismissed. */
  readonly #decision: Promise<void>;
  #onDecision: () => void = ignore;
  #hasDropped = false;

  /** `config` is that of job 1. */
  constructor(dependencies: TeamDependencies, config: RunConfig, split: Split) {
    this.#dependencies = dependencies;
    this.#config = config;
    this.#split = split;
    this.#copies = Array.from({ length: split.jobCount - 1 }, (_, index) => new Job(index + 2));
    this.#decision = new Promise((resolve) => (this.#onDecision = resolve));
  }

  /** Whether a second copy of the application may have been started. */
  get isShared(): boolean {
    return this.#claims.isShared;
  }

  /** The jobs that count for the verdict. */
  get jobs(): Job[] {
    return [this.first, ...this.#copies].filter(
      ({ hasJoined, isDiscarded, result }) => hasJoined && (!isDiscarded || result !== null),
    );
  }

  /** Resolves when all trials have ended. Never rejects. */
  async play(): Promise<void> {
    let copies: Promise<void>[] = [];
    // Their clusters start during the baseline of job 1, which mostly waits.
    await this.#play(this.first, () => (copies = this.#copies.map((job) => this.#play(job))));
    this.#dismissCopies();
    await Promise.all(copies);
  }

  async #play(job: Job, onBegin: () => void = ignore): Promise<void> {
    const signal = AbortSignal.any([job.stop.signal, this.#config.options.signal ?? []].flat());
    try {
      const config = await this.#configOf(job, signal, onBegin);
      job.result = await this.#dependencies.trial(config, {
        strategy: this.#strategyOf(job, config),
        readers: job === this.first ? [job.coverage, this.#servers] : [job.coverage],
        beforeApplication: async () => {
          if (job !== this.first) await this.#decision;
          signal.throwIfAborted();
        },
        afterBaseline: (resources) => {
          job.hasJoined ||= !signal.aborted;
          if (job === this.first && !signal.aborted) this.#decide(resources);
        },
        beforeAudit: () => {
          if (job.isDiscarded) throw new Error(`Job ${job.number} was discarded`);
        },
      });
    } catch (error) {
      job.error = error;
    }
    if (signal.aborted) return;
    if (!job.hasJoined) this.#onDropped(job);
    else if (job.result?.report.ok !== true) this.#stopAll(job);
  }

  #strategyOf({ number }: Job, config: RunConfig): Rounds {
    const { names, seed } = this.#split;
    const rounds = new Rounds(names, seed + number - 1, config, this.#claims);
    if (number === LAST_SCENARIO_JOB) rounds.keepOnlyLast();
    return rounds;
  }

  /** Job 1 has the run's own directory and terminal, because it may stay the only one. */
  async #configOf(job: Job, signal: AbortSignal, onBegin: () => void): Promise<RunConfig> {
    const { report, stdio } = this.#config.options;
    const isFirst = job === this.first;
    const role = {
      isOnly: () => isFirst && !this.isShared,
      isShown: () => job.hasJoined && this.suspect === null,
    };
    const own: Reporter = {
      onBegin,
      onPhase: (phase) => {
        // No point is left for a copy that is still starting.
        if (phase === "recovery" && job.hasJoined) this.#dismissCopies();
      },
      onLikelyFinding: (finding) => {
        if (finding !== null && job.hasJoined && this.#stopAll(job)) job.likely = finding;
      },
    };
    const reporters = [this.#dependencies.stream.reporterOf(role, isFirst ? "pipe" : stdio), own];
    const config = isFirst ? this.#config : await configOfJob(this.#config, job.number);
    const ofCopy = { stdio: "pipe", report: report && jobPathOf(report, job.number) } as const;
    return {
      ...config,
      options: { ...config.options, reporters, signal, ...(!isFirst && ofCopy) },
    };
  }

  #decide(resources: Resources): void {
    const { options, jobs } = this.#config;
    const servers = (this.#servers.scope?.undescribed ?? []).map((each) => `the server at ${each}`);
    // A user of `{job}` has given each copy its own ports and files, and with the option `jobs` also its own database.
    const usesJob = JSON.stringify(jobs.description).includes("{job}");
    const local = usesJob ? [] : localResourcesOf(this.#config, resources);
    const [obstacle] = options.jobs === undefined ? [...servers, ...local] : [];
    if (obstacle === undefined) {
      if (!usesJob) this.shared = [...servers, ...local];
      this.#claims.isShared = true;
      this.#onDecision();
    } else {
      this.#dependencies.inform(JOB_WORDS.stayingAlone(obstacle));
      this.#dismissCopies();
    }
  }

  #onDropped({ result, error }: Job): void {
    if (this.#hasDropped) return;
    this.#hasDropped = true;
    const reason = result === null ? messageOf(error) : result.report.doubts[0]?.reason;
    this.#dependencies.warn(JOB_WORDS.dropped(reason));
  }

  /** Stops the copies that have not passed their baseline. */
  #dismissCopies(): void {
    for (const job of this.#copies) if (!job.hasJoined) job.discard();
    this.#onDecision();
  }

  /** Returns whether this call has stopped them. A job that has had no company goes on, and confirms its own finding. */
  #stopAll(suspect: Job): boolean {
    if (!this.isShared || this.suspect !== null) return false;
    this.suspect = suspect;
    suspect.stop.abort();
    for (const job of [this.first, ...this.#copies]) if (job !== suspect) job.discard();
    return true;
  }
}

/** Names the fixed ports and the files that the application has used in its baseline. */
function localResourcesOf({ options, job }: RunConfig, { ports, files }: Resources): string[] {
  const ownCount = Math.max(...processesOf(options).map(([, { instances = 1 }]) => instances));
  const fixed = ports.filter(
    (port) => port < FIRST_EPHEMERAL_PORT && (port < job.port || port >= job.port + ownCount),
  );
  const names = [
    ...fixed.map((port) => `port ${port}`),
    ...files.map((path) => `the file ${path}`),
  ];
  return [...new Set(names)];
}
