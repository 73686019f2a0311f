// The second phase: the points of a strategy.
import { SystemClock } from "../../../base/clock.ts";
import { ignore } from "../../../base/ignore.ts";
import { sleep } from "../../../client/wait.ts";
import type { LikelyFindings } from "../../checks/likely-findings.ts";
import type { RunProgress } from "../../report/reporter.ts";
import { isFatalStep } from "../../faults/outcomes/catalogue.ts";
import { isFaultStep, type PlanStep, withoutSteps } from "../../faults/plan.ts";
import { PlanPlayer, type PlayerDependencies } from "../../faults/player.ts";
import { stepNameOf } from "../../faults/target-limits.ts";
import type { TargetSession } from "../../faults/target.ts";
import type { ScenarioResult } from "../../faults/types.ts";
import type { StepOutcome } from "../../timeline/run-events.ts";
import type { EventSink } from "../../timeline/writer.ts";
import type { RunConfig } from "../config.ts";
import { withStartTimeout } from "../strategies/fixed-plan.ts";
import { Rounds } from "../strategies/rounds.ts";
import { identifiedStepsOf, type Point, type Strategy } from "../strategies/strategy.ts";
import type { LiveState } from "./monitor.ts";
import type { Recovery } from "./recovery.ts";

/** How long a group may take to commit for the first time. Kafka Streams commits every 30 seconds. */
const FIRST_COMMIT_MS = 35_000;
/** How long a plan with `catchUp` first lets the application work. Most clients commit every 5 seconds. */
const WARM_UP_MS = 6_500;
/** The max time for which a slow recovery extends the pause after it. */
const MAX_EXTRA_PAUSE_MS = 10_000;
/** How long a command must have fetched without writing to count as a consumer. */
const CONSUMER_ONLY_MS = 1_500;
const FIRST_WRITE_POLL_MS = 200;

const clock = new SystemClock();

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
  /** The strategy, if it is the one whose points depend on the traffic and the duration. */
  readonly #rounds: Rounds | null;
  /** The points that `arm` has taken from the strategy, and that wait for the baseline. */
  #upcoming: readonly Point[] = [];
  /** The session that holds a command's first write until its first scenario takes over. */
  #firstWrite: TargetSession | null = null;
  /** The first point, if it begins before the application. */
  #armed: Promise<void> | null = null;
  #current: readonly string[] = [];
  /** The names of the steps that the timeline has as planned, by id. */
  #planned = new Map<string, string>();
  /** The steps that have begun and not ended, oldest first. */
  readonly #playing: ReturnType<typeof identifiedStepsOf> = [];
  /** The steps that have ended, each with its id. A second try or a later round has the same id. */
  readonly #ended = new Map<PlanStep, { readonly id: string; readonly outcome: StepOutcome }>();
  #endMs: number | undefined;
  #hasBailed = false;

  constructor(dependencies: FaultPhaseDependencies, config: RunConfig) {
    const { scenarios, options } = config;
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
    this.#rounds = strategy instanceof Rounds ? strategy : null;
    timeline.append({ kind: "faults-chosen", named, fromSets, skipped: options.skip ?? [] });
    this.recordPlan();
  }

  /** The steps that have begun. As a plan, they repeat this run. */
  get played(): readonly PlanStep[] {
    const { isService, startTimeoutMs } = this.#config;
    if (this.#rounds === null) return this.#player.played;
    const played = withoutSteps(this.#player.played, (step) => this.#isExcused(step));
    const [first, ...rest] = played;
    // In a replay, the first scenario also waits for the command to start.
    if (isService || first === undefined || !("scenario" in first)) return played;
    return withStartTimeout([{ ...first, timeoutMs: undefined }, ...rest], startTimeoutMs);
  }

  get step(): RunProgress["step"] {
    const [name] = this.#current;
    const { begun, left } = this.#rounds?.progress ?? { begun: null, left: 0 };
    const position =
      begun === null
        ? { index: this.#player.played.length, count: this.names.length }
        : { index: begun - (this.#current.length - 1), count: begun + left };
    return name === undefined ? null : { name, ...position };
  }

  /** Whether new traffic has made another scenario apply. */
  get hasMore(): boolean {
    return !this.#hasBailed && !this.#isOverdue() && (this.#rounds?.progress.left ?? 0) > 0;
  }

  /** Rejects with INVALID_ARGUMENT if the target cannot inject one of the faults. */
  check(): Promise<void> {
    const { named, fromSets } = this.#dependencies.strategy;
    return this.#player.check([...named, ...fromSets.map((scenario) => ({ scenario }))]);
  }

  /**
   * Call it before the application starts. A command may be short, so it gets no baseline: its first write
   * meets a fault. For a service, only a step that aims at its first start begins now.
   */
  async arm(): Promise<void> {
    const { isService } = this.#config;
    const points = this.#nextPoints();
    if (isService && !points.some(isAtStartup)) this.#upcoming = points;
    else if (points.length > 0) {
      await new Promise<void>((onArmed) => {
        this.#armed = this.#begin(points, onArmed);
        this.#armed.catch(ignore);
      });
    } else if (!isService && this.names.length > 0) {
      this.#firstWrite = await this.#dependencies.target.open({
        scenario: null,
        apis: ["Produce"],
      });
    }
  }

  /** Whether `arm` has begun steps, which hit the application while it starts. */
  get isArmed(): boolean {
    return this.#armed !== null;
  }

  /** Waits until the steps that `arm` has begun have ended, and resolves with the time that this took in ms. */
  async waitForArmedSteps(): Promise<number> {
    const startMs = clock.nowMs();
    await this.#armed;
    return clock.nowMs() - startMs;
  }

  /** Resolves when a command has written, or has shown that it only consumes, or when the time is up. */
  async waitForFirstRequest(deadlineMs: number, signal: AbortSignal): Promise<void> {
    const { traffic } = this.#dependencies.state;
    const isConsumer = (): boolean =>
      clock.wallMs() > Math.min(...traffic.firstFetchesMs.values()) + CONSUMER_ONLY_MS;
    while (
      this.#firstWrite !== null &&
      !signal.aborted &&
      !isConsumer() &&
      clock.wallMs() < deadlineMs
    ) {
      const write = await this.#firstWrite.next({
        apis: ["Produce"],
        timeoutMs: FIRST_WRITE_POLL_MS,
      });
      if (write === null) continue;
      const { topic, isAcksAll } = write;
      this.#dependencies.state.append({ kind: "write-held", topic, isAcksAll });
      return;
    }
  }

  /**
   * Plays until the plan or the rounds are complete, or until `signal` aborts, or until the application
   * does not recover from a fault. Rejects if a step fails. It may be called again if `hasMore`.
   */
  async play(signal: AbortSignal): Promise<void> {
    this.#endMs ??= clock.wallMs() + this.#config.durationMs;
    if (this.#config.catchUp && this.#config.isService) await this.#warmUp(signal);
    while (!signal.aborted) {
      const playing = this.#armed ?? this.#playNext(signal);
      this.#armed = null;
      await this.#releaseFirstWrite();
      if (playing === null) {
        if (await this.#waitForMore(signal)) continue;
        if (this.#rounds?.beginLast() === true) continue;
        return;
      }
      await playing;
      if (!(await this.#waitForRecovery(signal)) || (await this.#bails(signal))) return;
    }
  }

  /** Starts no further step, and resolves when the cluster has been restored. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    await Promise.all([this.#player.stop(), this.#releaseFirstWrite()]);
    await this.#armed;
  }

  /** Records how the plan has changed since the last call. Call it after the application's last request too. */
  recordPlan(): void {
    const { strategy, timeline } = this.#dependencies;
    const steps = strategy.planned().flatMap(identifiedStepsOf);
    const planned = new Map(steps.map(({ id, name }) => [id, name]));
    for (const [id, name] of planned)
      if (!this.#planned.has(id)) timeline.append({ kind: "step-planned", id, name });
    for (const [id, name] of this.#planned)
      if (!planned.has(id)) timeline.append({ kind: "step-withdrawn", id, name });
    this.#planned = planned;
  }

  /** Whether a step has not hit, and the run can pass even so. A plan that names such a step is inconclusive. */
  #isExcused(step: PlanStep): boolean {
    const end = this.#ended.get(step);
    if (end?.outcome !== "missed") return end?.outcome === "nothing-to-test";
    return (
      !this.#planned.has(end.id) ||
      [...this.#ended.values()].some(({ id, outcome }) => id === end.id && outcome !== "missed")
    );
  }

  #begin(points: readonly Point[], onArmed: () => void): Promise<void> {
    this.recordPlan();
    this.#playing.push(...points.flatMap(identifiedStepsOf));
    return this.#player.play(
      points.flatMap(({ steps }) => steps),
      onArmed,
    );
  }

  /** Begins the next points. Returns null if there are none for now. */
  #playNext(signal: AbortSignal): Promise<void> | null {
    const points = this.#isOverdue() ? [] : this.#nextPoints();
    if (points.length === 0) return null;
    const playing = points.some(({ steps }) => steps.some((step) => this.#mayBlock(step)))
      ? this.#beginIfRight(points, signal)
      : this.#begin(points, ignore);
    playing.catch(ignore);
    return playing;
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
    if (this.#config.options.bail !== true) return false;
    await recovery.waitForLeftBehind(signal, ({ mayBeExcused }) => !mayBeExcused);
    if (likely.current === null) return false;
    timeline.append({ kind: "obstacle", code: "bailed" });
    this.#hasBailed = true;
    return true;
  }

  #nextPoints(): readonly Point[] {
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
          ? nowMs > endMs && !this.#expectsCommit(nowMs)
          : nowMs > endMs || !this.#expectsCommit(nowMs),
      signal,
    );
  }

  #expectsCommit(nowMs: number): boolean {
    const { uncommittedGroups } = this.#dependencies.state.traffic;
    return uncommittedGroups.some(({ firstMs }) => nowMs < firstMs + FIRST_COMMIT_MS);
  }

  /** The sessions of the first point have queued up by now, so they take over the write. */
  async #releaseFirstWrite(): Promise<void> {
    const session = this.#firstWrite;
    this.#firstWrite = null;
    await session?.close();
  }

  /** At the end of a round, waits for traffic that is still to be expected. Resolves with whether to go on. */
  async #waitForMore(signal: AbortSignal): Promise<boolean> {
    const { state } = this.#dependencies;
    const rounds = this.#rounds;
    if (rounds?.count === 0 && this.names.length > 0) {
      await state.until((nowMs) => this.hasMore || !this.#expectsCommit(nowMs), signal);
      if (this.hasMore) return true;
    }
    if (!this.#hasTimeLeft()) return false;
    rounds?.beginRound();
    await state.until(() => this.hasMore || !this.#hasTimeLeft(), signal);
    return this.#hasTimeLeft();
  }

  /** Resolves with whether the next fault may follow. */
  async #waitForRecovery(signal: AbortSignal): Promise<boolean> {
    const [{ catchUp, isService, situation }, startMs] = [this.#config, clock.nowMs()];
    const { recovery, waitForCheck } = this.#dependencies;
    if (!(await recovery.waitAfterFault(catchUp && isService, signal))) return false;
    // A fatal exit excuses the piped input since the last pass, which must not hide the harm of earlier faults.
    const mustPass = catchUp || !situation.survivesKill;
    if (mustPass && (await waitForCheck?.(signal)) === false) return false;
    // A client that backs off further after each fault would otherwise get ever less done.
    if ((this.#rounds?.count ?? 0) > 0)
      await sleep(Math.min(clock.nowMs() - startMs, MAX_EXTRA_PAUSE_MS), signal);
    return true;
  }

  /** Only the first round, and the scenarios that follow the last, are played to their end after the duration. */
  #isOverdue(): boolean {
    return this.#rounds?.isOver === false && this.#rounds.count > 0 && !this.#hasTimeLeft();
  }

  #hasTimeLeft(): boolean {
    return clock.wallMs() < (this.#endMs ?? 0);
  }

  #onResult(result: ScenarioResult): void {
    this.#current = this.#current.slice(1);
    const keptCount = this.#playing.findIndex(
      ({ step }) => !isFaultStep(step) || step.keep !== true,
    );
    const ended = this.#playing.splice(0, keptCount + 1);
    // A step that was cancelled while it waited says nothing about the application's requests.
    if (this.#player.isStopped && !result.metTraffic && result.steps.length === 0) return;
    // A scenario that has run out of time may go on logging.
    const copy = { ...result, steps: [...result.steps] };
    this.results.push(copy);
    const outcome = outcomeOf(result);
    for (const { id, step } of ended) this.#ended.set(step, { id, outcome });
    this.#dependencies.timeline.append({
      kind: "step-end",
      name: result.name,
      steps: ended.map(({ id, name }) => ({ id, name })),
      outcome,
      isFatal: ended.some(({ step }) => isFatalStep(step)),
    });
    this.#dependencies.onResult(copy);
  }
}

function outcomeOf({ metTraffic, isSkipped }: ScenarioResult): StepOutcome {
  if (isSkipped === true) return "nothing-to-test";
  return metTraffic ? "hit" : "missed";
}

function isAtStartup({ steps: [first] }: Point): boolean {
  return first !== undefined && isFaultStep(first) && first.trigger?.during === "startup";
}
