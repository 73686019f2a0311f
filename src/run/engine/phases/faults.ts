// The second phase: the points of a strategy.
import { ignore } from "../../../base/ignore.ts";
import type { LikelyFindings } from "../../../audit/checks/trial/likely-findings.ts";
import { TIMES } from "../../../audit/checks/common/times.ts";
import type { PlanStep } from "../../../faults/model/plan.ts";
import { PlanPlayer, type PlayerDependencies } from "../../../faults/player.ts";
import { mayRedeliver, stageOfStep } from "../../../faults/selection.ts";
import { stepNameOf } from "../../../faults/target-limits.ts";
import type { TargetSession } from "../../../faults/model/fault-target.ts";
import type { ScenarioResult } from "../../../faults/model/types.ts";
import type { EventSink } from "../../../timeline/writer.ts";
import type { RunConfig } from "../config/config.ts";
import { expectsFirstCommit, type Point, type Strategy } from "../strategies/strategy.ts";
import type { LiveState } from "./monitor.ts";
import type { Recovery } from "./recovery.ts";
import { observationsOf } from "./observations.ts";
import { StepLog } from "./step-log.ts";
import type { Finding } from "../../../audit/report/model/types.ts";
import { failedStepsOf, type StepSpan } from "../config/failed-steps.ts";

export interface FaultPhaseDependencies extends Omit<PlayerDependencies, "scenarios"> {
  readonly timeline: EventSink;
  readonly state: LiveState;
  readonly recovery: Recovery;
  readonly strategy: Strategy;
  readonly likely: Pick<LikelyFindings, "current">;
  /** Resolves with whether the option `check` passes, if there is one. */
  readonly waitForCheck: (signal: AbortSignal) => Promise<boolean>;
}

/** Injects the faults of a run, and lets the application make progress between them. */
export class FaultPhase {
  /** The names of the faults and scenarios that the run can inject. */
  readonly names: readonly string[];
  /** The results of the steps, except those that the end of the run has cancelled. */
  readonly results: ScenarioResult[] = [];
  readonly #dependencies: FaultPhaseDependencies;
  readonly #config: RunConfig;
  readonly #player: PlanPlayer;
  readonly #stopped = new AbortController();
  readonly #log: StepLog;
  readonly #spans: StepSpan[] = [];
  /** The points that have been taken from the strategy, and that `play` begins next. */
  #upcoming: readonly Point[] = [];
  /** The session of `holdWrites`. */
  #hold: TargetSession | null = null;
  /** The first point, if it begins before the application. */
  #armed: Promise<void> | null = null;
  #endMs: number | undefined;
  /** Whether `play` has ended for lack of points, and not because of harm. */
  #hasRunOut = false;
  /** Whether a step has been played since the end of the last stage, whose harm a restart would cure. */
  #hasCurableStep = false;

  constructor(dependencies: FaultPhaseDependencies, config: RunConfig) {
    const { scenarios, skip, schedule, coversServers } = config;
    const { strategy, timeline } = dependencies;
    this.#dependencies = dependencies;
    this.#config = config;
    this.#player = new PlanPlayer({
      ...dependencies,
      application: dependencies.application && {
        ...dependencies.application,
        ...observationsOf(dependencies, dependencies.application.output, this.#stopped.signal),
      },
      scenarios,
      onNext: (names) => {
        timeline.append({ kind: "step-begin", names });
        dependencies.onNext(names);
      },
      onResult: (result) => this.#onResult(result),
    });
    const named = strategy.named.map(stepNameOf);
    const { fromSets } = strategy;
    this.names = [...named, ...fromSets];
    this.#log = new StepLog(timeline);
    const isLastFailed = schedule.kind === "plan" && schedule.failedPlan !== undefined;
    const chosen = { named, fromSets, skipped: skip, isLastFailed, coversServers };
    timeline.append({ kind: "faults-chosen", ...chosen });
    this.recordPlan();
  }

  /** The steps that have begun. As a plan, they repeat this run. */
  get played(): readonly PlanStep[] {
    return this.#replayOf(this.#player.played);
  }

  /** Returns those of `played` that may have caused these errors, each at the strength that it had. */
  stepsBehind(errors: readonly Finding[]): readonly PlanStep[] {
    const failed = new Set(failedStepsOf(this.#spans, errors));
    const { played, withStrength } = this.#player;
    // `#replayOf` replaces or drops an excused step, and would not recognize a copy of it.
    const stated = (step: PlanStep): PlanStep =>
      this.#log.isExcused(step) ? step : (withStrength.get(step) ?? step);
    return this.#replayOf(played.filter((step) => failed.has(step)).map(stated));
  }

  /** The names of the steps that have not begun, as far as they are known. */
  get upcoming(): readonly string[] {
    const taken = this.isArmed ? [] : this.#upcoming.flatMap(({ steps }) => steps.map(stepNameOf));
    return [...taken, ...(this.#dependencies.strategy.upcoming ?? [])];
  }

  /** When the option `durationMs` lets the faults end. Undefined until they have begun. */
  get endMs(): number | undefined {
    return this.#endMs;
  }

  /** Whether the strategy has found new points since `play` ran out of them. */
  get hasMore(): boolean {
    return this.#hasRunOut && this.upcoming.length > 0;
  }

  /** Rejects with INVALID_ARGUMENT if the target cannot inject one of the faults. */
  check(): Promise<void> {
    const { named, fromSets } = this.#dependencies.strategy;
    return this.#player.check([...named, ...fromSets.map((scenario) => ({ scenario }))]);
  }

  /** Call it before the application starts. Begins the first points now if one `isEarly`, and otherwise keeps them for `play`. */
  async arm(isEarly: (point: Point) => boolean): Promise<void> {
    this.#upcoming = this.#takePoints();
    if (!this.#upcoming.some(isEarly)) return;
    await new Promise<void>((onArmed) => {
      this.#armed = this.#begin(this.#upcoming, onArmed);
      this.#armed.catch(ignore);
    });
  }

  /** Whether `arm` has begun steps, which hit the application while it starts. */
  get isArmed(): boolean {
    return this.#armed !== null;
  }

  /** Resolves when the steps that `arm` has begun have ended. */
  async waitForArmedSteps(): Promise<void> {
    await this.#armed;
  }

  /** Holds the application's writes until the first point of `play` takes them over. */
  async holdWrites(): Promise<Pick<TargetSession, "next">> {
    return (this.#hold = await this.#dependencies.target.open({
      scenario: null,
      apis: ["Produce"],
    }));
  }

  /**
   * Plays until the strategy has no more points and the duration is over, or until `signal` aborts, or until the application
   * does not work even after a restart. Rejects if a step fails. A later call goes on with the next point.
   *
   * A service that works then gets the final catch-up, for all input so far while the feed still runs. Once the feed has stopped,
   * stranded input looks the same as a window that only later input would close.
   */
  async play(signal: AbortSignal): Promise<void> {
    const { recovery } = this.#dependencies;
    await this.#playAll(signal);
    if (this.#config.situation.isService && recovery.liveness.hasRecovered && !signal.aborted)
      await recovery.waitFor("catch-up", signal);
  }

  /** Starts no further step, and resolves when the cluster has been restored. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    await Promise.all([this.#player.stop(), this.#releaseWrites()]);
    await this.#armed;
  }

  /** Keeps the step in progress from injecting its remaining faults. Call `stop` too. */
  abort(): Promise<void> {
    return this.#dependencies.target.abort();
  }

  /** Records how the plan has changed since the last call. Call it after the application's last request too. */
  recordPlan(): void {
    const { strategy, timeline } = this.#dependencies;
    this.#log.plan(strategy.planned());
    const leftOut = strategy.leftOutByQuick?.();
    if (leftOut) timeline.append({ kind: "quick-set", leftOut });
  }

  async #playAll(signal: AbortSignal): Promise<void> {
    const { strategy, state, recovery } = this.#dependencies;
    const until = (condition: (nowMs: number) => boolean) => state.until(condition, signal);
    const endMs = (this.#endMs ??= state.nowMs + this.#config.durationMs);
    this.#hasRunOut = false;
    // A stall that needs no fault must not be blamed on the first step.
    const isSuspect = !this.isArmed && recovery.liveness.hasSilentPartition;
    if (isSuspect && !(await this.#waitOrRestart("recovery", signal))) return;
    if (this.#config.catchUp) await this.#warmUp(signal);
    do {
      if (!(await this.#playKnownPoints(signal))) return;
      await this.#releaseWrites();
    } while (!signal.aborted && (await strategy.waitForMore?.(until, endMs)) === true);
    await until((nowMs) => nowMs >= endMs);
    this.#hasRunOut = true;
  }

  /** Plays the points that the strategy has for now, with a wait after each. Resolves with whether the faults go on. */
  async #playKnownPoints(signal: AbortSignal): Promise<boolean> {
    const { likely } = this.#dependencies;
    const { bails, catchUp } = this.#config;
    while (!signal.aborted) {
      const points = (this.#upcoming = this.#takePoints());
      if (points.length === 0) break;
      const steps = points.flatMap((point) => point.steps);
      if (this.#mayHideHarm(steps) && !(await this.#endStage(signal))) return false;
      this.#hasCurableStep = steps.some(
        (step) => stageOfStep(step, this.#config.scenarios) !== "restarting",
      );
      await this.#play(points);
      if (!(await this.#waitOrRestart("recovery", signal))) return false;
      // An output cannot be taken back, but a missing input may still arrive.
      if (bails && likely.current && likely.current.kind !== "missing") return this.#bail();
      if (catchUp && !(await this.#endStage(signal))) return false;
    }
    return true;
  }

  async #play(points: readonly Point[]): Promise<void> {
    this.#upcoming = [];
    const playing = this.#armed ?? this.#begin(points, ignore);
    this.#armed = null;
    // The sessions of the points have queued up by now, so they take over the held writes.
    await Promise.all([playing, this.#releaseWrites()]);
    for (const step of points.flatMap(({ steps }) => steps)) {
      const substitute = this.#player.substitutes.get(step);
      if (substitute !== undefined) this.#dependencies.strategy.noteSubstitute?.(step, substitute);
    }
  }

  #begin(points: readonly Point[], onArmed: () => void): Promise<void> {
    this.recordPlan();
    this.#log.begin(points);
    const { state } = this.#dependencies;
    const span = {
      steps: points.flatMap(({ steps }) => steps),
      startMs: state.nowMs,
      endMs: Infinity,
    };
    this.#spans.push(span);
    return this.#player.play(span.steps, onArmed).finally(() => (span.endMs = state.nowMs));
  }

  #replayOf(steps: readonly PlanStep[]): readonly PlanStep[] {
    const { strategy } = this.#dependencies;
    const effective = steps.map((step) => this.#player.substitutes.get(step) ?? step);
    return strategy.replayOf?.(effective, (step) => this.#log.isExcused(step)) ?? steps;
  }

  /**
   * Whether the harm of all earlier steps must be known before these (rule `harm-stays`):
   * - Any step may crash the application, whose next start would deliver the input that it has left behind.
   * - An irreversible step may block it for good, and an input that waits for its retry then looks the same as a lost one.
   * - A restart would also cure the harm that no sink shows, but only the option `check`.
   */
  #mayHideHarm(steps: readonly PlanStep[]): boolean {
    const { scenarios, situation } = this.#config;
    const mayHide = (step: PlanStep): boolean =>
      this.#dependencies.recovery.liveness.hasLeftInputBehind ||
      stageOfStep(step, scenarios) === "irreversible" ||
      (this.#hasCurableStep && mayRedeliver(step, scenarios));
    return situation.isService && !this.isArmed && steps.some(mayHide);
  }

  /** Ends a stage: waits for all input so far. The feed goes on, because a batch may need more input to be written. */
  async #endStage(signal: AbortSignal): Promise<boolean> {
    this.#hasCurableStep = false;
    const mayGoOn = await this.#waitOrRestart("catch-up", signal);
    return mayGoOn && (await this.#dependencies.waitForCheck(signal)) && !signal.aborted;
  }

  /** Waits, and restarts the application if it has stalled (rule `harm-stays`). Resolves with whether the faults go on. */
  async #waitOrRestart(goal: "recovery" | "catch-up", signal: AbortSignal): Promise<boolean> {
    const { recovery } = this.#dependencies;
    const { bails, catchUp } = this.#config;
    const { liveness } = recovery;
    // A wait within the step may have run out already.
    const works = liveness.hasRecovered && (await recovery.waitFor(goal, signal));
    if (catchUp && liveness.expiredWaitCount > 0) return false;
    if (bails && liveness.hasFailed) return works && this.#bail();
    return works || (await recovery.restart(signal));
  }

  #bail(): false {
    this.#dependencies.timeline.append({ kind: "obstacle", code: "bailed" });
    return false;
  }

  #takePoints(): readonly Point[] {
    const { strategy, recovery } = this.#dependencies;
    return this.#upcoming.length > 0
      ? this.#upcoming
      : strategy.next(recovery.liveness.stepTimeoutMs);
  }

  /**
   * Waits for the first commits, so that a step meets the same state at the start of a plan as later in it. A plan
   * without steps waits for longer, in order to see every request that recurs.
   */
  async #warmUp(signal: AbortSignal): Promise<void> {
    const { state } = this.#dependencies;
    const endMs = state.nowMs + TIMES.usualFirstCommitMs;
    const isEmpty = this.#upcoming.length === 0;
    await state.until(
      (nowMs) =>
        isEmpty
          ? nowMs > endMs && !expectsFirstCommit(state.traffic, nowMs)
          : nowMs > endMs || !expectsFirstCommit(state.traffic, nowMs),
      signal,
    );
  }

  async #releaseWrites(): Promise<void> {
    const session = this.#hold;
    this.#hold = null;
    await session?.close();
  }

  #onResult(result: ScenarioResult): void {
    // A step that was cancelled while it waited says nothing about the application's requests.
    const isCancelled = this.#player.isStopped && !result.metTraffic && result.steps.length === 0;
    this.#log.end(isCancelled ? null : result);
    if (isCancelled) return;
    // A scenario that has run out of time may go on logging.
    const copy = { ...result, steps: [...result.steps] };
    this.results.push(copy);
    this.#dependencies.onResult(copy);
  }
}
