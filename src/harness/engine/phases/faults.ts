// The second phase: the points of a strategy.
import { ignore } from "../../../base/ignore.ts";
import { sleep } from "../../../client/wait.ts";
import type { LikelyFindings } from "../../checks/likely-findings.ts";
import type { RunProgress } from "../../report/reporter.ts";
import type { PlanStep } from "../../faults/plan.ts";
import { PlanPlayer, type PlayerDependencies } from "../../faults/player.ts";
import { stepNameOf } from "../../faults/target-limits.ts";
import type { TargetSession } from "../../faults/target.ts";
import type { ScenarioResult } from "../../faults/types.ts";
import type { EventSink } from "../../timeline/writer.ts";
import type { RunConfig } from "../config.ts";
import { expectsFirstCommit, type Point, type Strategy } from "../strategies/strategy.ts";
import type { LiveState } from "./monitor.ts";
import type { Recovery } from "./recovery.ts";
import { StepLog } from "./step-log.ts";

/** How long a plan with `catchUp` first lets the application work. Most clients commit every 5 seconds. */
const WARM_UP_MS = 6_500;

export interface FaultPhaseDependencies extends Omit<PlayerDependencies, "scenarios"> {
  readonly timeline: EventSink;
  readonly state: LiveState;
  readonly recovery: Recovery;
  readonly strategy: Strategy;
  readonly likely: Pick<LikelyFindings, "current">;
  /** Resolves with whether the option `check` passes, if there is one. */
  readonly waitForCheck?: (signal: AbortSignal) => Promise<boolean>;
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
  /** The points that `arm` has taken from the strategy, and that wait for the baseline. */
  #upcoming: readonly Point[] = [];
  /** The session of `holdWrites`. */
  #hold: TargetSession | null = null;
  /** The first point, if it begins before the application. */
  #armed: Promise<void> | null = null;
  #current: readonly string[] = [];
  #endMs: number | undefined;
  /** Whether `play` has ended for lack of points, and not because of harm. */
  #hasRunOut = false;

  constructor(dependencies: FaultPhaseDependencies, config: RunConfig) {
    const { scenarios, skip } = config;
    const { strategy, timeline } = dependencies;
    this.#dependencies = dependencies;
    this.#config = config;
    this.#player = new PlanPlayer({
      ...dependencies,
      application: dependencies.application && {
        ...dependencies.application,
        calls: dependencies.state.traffic.calls,
        writes: dependencies.state.traffic.processes,
        timeouts: () => ({
          ...dependencies.state.traffic.memberTimeouts,
          recoveryMs: dependencies.recovery.timeoutMs,
        }),
        waitUntilServed: (request, downMs) =>
          dependencies.recovery.waitUntilServed(request, downMs, this.#stopped.signal),
        unblock: () => dependencies.recovery.unblock(this.#stopped.signal),
      },
      scenarios,
      onNext: (names) => {
        timeline.append({ kind: "step-begin", names });
        dependencies.onNext((this.#current = names));
      },
      onResult: (result) => this.#onResult(result),
    });
    const [named, { fromSets }] = [strategy.named.map(stepNameOf), strategy];
    this.names = [...named, ...fromSets];
    this.#log = new StepLog(timeline);
    timeline.append({ kind: "faults-chosen", named, fromSets, skipped: skip });
    this.recordPlan();
  }

  /** The steps that have begun. As a plan, they repeat this run. */
  get played(): readonly PlanStep[] {
    const [{ played }, { strategy }] = [this.#player, this.#dependencies];
    return strategy.replayOf?.(played, (step) => this.#log.isExcused(step)) ?? played;
  }

  get step(): RunProgress["step"] {
    const [name, ...queued] = this.#current;
    if (name === undefined) return null;
    const { progress } = this.#dependencies.strategy;
    return progress === undefined
      ? { name, index: this.#player.played.length, count: this.names.length }
      : { name, index: progress.begun - queued.length, count: progress.begun + progress.left };
  }

  /** Whether the strategy has found new points since `play` ran out of them. */
  get hasMore(): boolean {
    return this.#hasRunOut && this.#dependencies.strategy.hasLatePoints === true;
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
      this.#armed = this.#begin(this.#takePoints(), onArmed);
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
   * does not recover from a fault. Rejects if a step fails. A later call goes on with the next point.
   */
  async play(signal: AbortSignal): Promise<void> {
    const { strategy, state } = this.#dependencies;
    const until = (condition: (nowMs: number) => boolean) => state.until(condition, signal);
    const endMs = (this.#endMs ??= state.nowMs + this.#config.durationMs);
    this.#hasRunOut = false;
    if (this.#config.catchUp) await this.#warmUp(signal);
    do {
      while (await this.#playNext(signal))
        if (!(await this.#waitForRecovery(signal)) || (await this.#bails(signal))) return;
    } while (!signal.aborted && (await strategy.waitForMore?.(until, endMs)) === true);
    await until((nowMs) => nowMs >= endMs);
    this.#hasRunOut = true;
  }

  /** Starts no further step, and resolves when the cluster has been restored. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    await Promise.all([this.#player.stop(), this.#releaseWrites()]);
    await this.#armed;
  }

  /** Records how the plan has changed since the last call. Call it after the application's last request too. */
  recordPlan(): void {
    this.#log.plan(this.#dependencies.strategy.planned());
  }

  /** Plays the next points, and resolves with whether there were any. */
  async #playNext(signal: AbortSignal): Promise<boolean> {
    if (signal.aborted) return false;
    const playing = this.#armed ?? this.#beginNext(signal);
    this.#armed = null;
    // The sessions of the points have queued up by now, so they take over the held writes.
    await Promise.all([playing, this.#releaseWrites()]);
    return playing !== null;
  }

  #beginNext(signal: AbortSignal): Promise<void> | null {
    const points = this.#takePoints();
    if (points.length === 0) return null;
    return points.some(({ steps }) => steps.some((step) => this.#mayBlock(step)))
      ? this.#beginIfRight(points, signal)
      : this.#begin(points, ignore);
  }

  #begin(points: readonly Point[], onArmed: () => void): Promise<void> {
    this.recordPlan();
    this.#log.begin(points);
    return this.#player.play(
      points.flatMap(({ steps }) => steps),
      onArmed,
    );
  }

  #mayBlock(step: PlanStep): boolean {
    return "scenario" in step && this.#config.scenarios.get(step.scenario)?.mayBlock === true;
  }

  /** A block may end the run at once, and makes inputs uncertain, so the harm of earlier faults must be known first. */
  async #beginIfRight(points: readonly Point[], signal: AbortSignal): Promise<void> {
    const { recovery, waitForCheck } = this.#dependencies;
    await recovery.waitForLeftBehind(signal);
    if ((await waitForCheck?.(signal)) !== false) await this.#begin(points, ignore);
  }

  /** The option `bail`: waits for the inputs that were left behind, and resolves with whether the faults end here. */
  async #bails(signal: AbortSignal): Promise<boolean> {
    const { recovery, likely, timeline } = this.#dependencies;
    if (!this.#config.bails) return false;
    await recovery.waitForLeftBehind(signal, ({ mayBeExcused }) => !mayBeExcused);
    if (likely.current === null) return false;
    timeline.append({ kind: "obstacle", code: "bailed" });
    return true;
  }

  #takePoints(): readonly Point[] {
    const { strategy, recovery } = this.#dependencies;
    const points = this.#upcoming.length > 0 ? this.#upcoming : strategy.next(recovery.timeoutMs);
    this.#upcoming = [];
    return points;
  }

  /**
   * Waits for the first commits, so that a step meets the same state at the start of a plan as later in it. A plan
   * without steps waits for longer, in order to see every request that recurs.
   */
  async #warmUp(signal: AbortSignal): Promise<void> {
    const { state } = this.#dependencies;
    const endMs = state.nowMs + WARM_UP_MS;
    const isEmpty = this.#upcoming.length === 0 && this.#armed === null;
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

  /** Resolves with whether the next fault may follow. */
  async #waitForRecovery(signal: AbortSignal): Promise<boolean> {
    const { state, strategy, recovery, waitForCheck } = this.#dependencies;
    const [{ catchUp, situation }, startMs] = [this.#config, state.nowMs];
    if (!(await recovery.waitAfterFault(catchUp, signal))) return false;
    // A fatal exit excuses the piped input since the last pass, which must not hide the harm of earlier faults.
    const mustPass = catchUp || !situation.survivesKill;
    if (mustPass && (await waitForCheck?.(signal)) === false) return false;
    await sleep(strategy.pauseMsAfter?.(state.nowMs - startMs) ?? 0, signal);
    return true;
  }

  #onResult(result: ScenarioResult): void {
    this.#current = this.#current.slice(1);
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
