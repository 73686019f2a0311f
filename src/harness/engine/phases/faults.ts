// The second phase: a plan, or rounds of the scenarios that apply to the application's traffic.
import { SystemClock } from "../../../base/clock.ts";
import { ignore } from "../../../base/ignore.ts";
import { sleep } from "../../../client/wait.ts";
import type { RunProgress } from "../../report/reporter.ts";
import { type PlanStep, withoutSteps } from "../../faults/plan.ts";
import { splitAtPauses, PlanPlayer, type PlayerDependencies } from "../../faults/player.ts";
import { Rounds, selectScenarios } from "../../faults/rounds.ts";
import { stepNameOf } from "../../faults/target-limits.ts";
import type { TargetSession } from "../../faults/target.ts";
import type { ScenarioResult } from "../../faults/types.ts";
import type { StepIdentity, StepOutcome } from "../../timeline/run-events.ts";
import type { EventSink } from "../../timeline/writer.ts";
import type { RunConfig } from "../config.ts";
import type { Guide } from "./guide.ts";
import type { LiveState } from "./monitor.ts";
import type { Recovery, Setback } from "./recovery.ts";

/** How long a group may take to commit for the first time. Kafka Streams commits every 30 seconds. */
const FIRST_COMMIT_MS = 35_000;
/** How long a plan with `catchUp` first lets the application work. Most clients commit every 5 seconds. */
const WARM_UP_MS = 6_500;
/** How long to wait for a command between faults. Unlike a service, it may have nothing more to send. */
const COMMAND_PROGRESS_MS = 15_000;
/** The max time for which a slow recovery extends the pause after it. */
const MAX_EXTRA_PAUSE_MS = 10_000;
/** How long a command must have fetched without writing to count as a consumer. */
const CONSUMER_ONLY_MS = 1_500;
const FIRST_WRITE_POLL_MS = 200;
/** The max time limit that a plan can state. */
const MAX_STEP_TIMEOUT_MS = 2 ** 31 - 1;

const clock = new SystemClock();

export interface FaultPhaseDependencies extends Omit<PlayerDependencies, "scenarios"> {
  readonly timeline: EventSink;
  readonly state: LiveState;
  readonly recovery: Recovery;
  readonly guide: Guide | undefined;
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
  /** Null for a plan. */
  readonly #rounds: Rounds | null = null;
  /** The bursts of a plan that have not begun. */
  readonly #bursts: (readonly PlanStep[])[] = [];
  /** The session that holds a command's first write until its first scenario takes over. */
  #firstWrite: TargetSession | null = null;
  /** The first burst of a plan, if it begins before the application. */
  #armed: Promise<void> | null = null;
  #current: readonly string[] = [];
  /** The ids of the planned steps. */
  readonly #plannedIds = new Set<string>();
  /** The steps that have begun and not ended, oldest first. */
  readonly #playing: { readonly id: string; readonly step: PlanStep }[] = [];
  /** The number of the plan's steps that have begun. */
  #begunCount = 0;
  readonly #withNothingToTest = new Set<PlanStep>();
  #endMs: number | undefined;

  constructor(dependencies: FaultPhaseDependencies, config: RunConfig) {
    const { schedule, scenarios, situation, startTimeoutMs } = config;
    const { skip: skipped = [] } = config.options;
    this.#dependencies = dependencies;
    this.#config = config;
    this.#player = new PlanPlayer({
      ...dependencies,
      application: dependencies.application && {
        ...dependencies.application,
        waitUntilServed: (request) =>
          dependencies.recovery.waitUntilServed(request, this.#stopped.signal),
      },
      scenarios,
      onNext: (names) => {
        dependencies.timeline.append({ kind: "step-begin", names });
        dependencies.onNext((this.#current = names));
      },
      onResult: (result) => this.#onResult(result),
    });
    if (schedule.kind === "plan") {
      this.#bursts.push(...splitAtPauses(withPatience(schedule.plan.steps, startTimeoutMs)));
      this.names = schedule.plan.steps.map(stepNameOf);
    } else {
      const selected = selectScenarios(schedule.names, scenarios, situation).filter(
        ({ name }) => !config.unsupportedScenarios.includes(name) && !skipped.includes(name),
      );
      this.#rounds = new Rounds(selected, scenarios, dependencies.state.traffic, schedule.seed);
      this.names = selected.map(({ name }) => name);
    }
    const isNamed = (name: string) => schedule.kind === "plan" || schedule.names.includes(name);
    const [named, fromSets] = [
      this.names.filter(isNamed),
      this.names.filter((name) => !isNamed(name)),
    ];
    dependencies.timeline.append({ kind: "faults-chosen", named, fromSets, skipped });
    this.recordPlan();
  }

  /** The steps that have begun. As a plan, they repeat this run. */
  get played(): readonly PlanStep[] {
    const { isService, startTimeoutMs } = this.#config;
    if (this.#rounds === null) return this.#player.played;
    // A plan that names a scenario with nothing to test is inconclusive.
    const played = withoutSteps(this.#player.played, (step) => this.#withNothingToTest.has(step));
    const [first, ...rest] = played;
    // In a replay, the first scenario also waits for the command to start.
    if (isService || first === undefined || !("scenario" in first)) return played;
    return withPatience([{ ...first, timeoutMs: undefined }, ...rest], startTimeoutMs);
  }

  get step(): RunProgress["step"] {
    const [name] = this.#current;
    const position = this.#rounds?.position ?? {
      index: this.#player.played.length,
      count: this.names.length,
    };
    return name === undefined ? null : { name, ...position };
  }

  /** Whether new traffic has made another scenario apply. */
  get hasMore(): boolean {
    return this.#rounds !== null && !this.#isOverdue() && this.#rounds.hasNext;
  }

  /** Rejects with INVALID_ARGUMENT if the target cannot inject one of the faults. */
  check(): Promise<void> {
    const { schedule } = this.#config;
    return this.#player.check(
      schedule.kind === "plan" ? schedule.plan.steps : this.names.map((scenario) => ({ scenario })),
    );
  }

  /**
   * Call it before the application starts. A command may be short, so it gets no baseline: its first write
   * meets a fault. For a service, only a step that aims at its first start begins now.
   */
  async arm(): Promise<void> {
    const { isService } = this.#config;
    const burst = this.#nextBurst();
    if (burst !== null && isService && !isAtStartup(burst)) this.#bursts.unshift(burst);
    else if (burst !== null) {
      await new Promise<void>((onArmed) => {
        this.#armed = this.#begin(this.#numbered(burst), onArmed);
        this.#armed.catch(ignore);
      });
    } else if (!isService && this.names.length > 0) {
      this.#firstWrite = await this.#dependencies.target.open({
        scenario: null,
        apis: ["Produce"],
      });
    }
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
   * Plays until the plan or the rounds are complete, or until `signal` aborts. Resolves with the setback if a
   * service does not work again after a fault. Rejects if a step fails. It may be called again if `hasMore`.
   */
  async play(signal: AbortSignal): Promise<Setback | null> {
    this.#endMs ??= clock.wallMs() + this.#config.durationMs;
    if (this.#config.catchUp && this.#config.isService) await this.#warmUp(signal);
    while (!signal.aborted) {
      const playing = this.#armed ?? this.#playNext();
      this.#armed = null;
      await this.#releaseFirstWrite();
      if (playing === null) {
        if (await this.#waitForMore(signal)) continue;
        return null;
      }
      await playing;
      const setback = await this.#waitForProgress(signal);
      if (setback !== null) return setback;
    }
    return null;
  }

  /** Starts no further step, and resolves when the cluster has been restored. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    await Promise.all([this.#player.stop(), this.#releaseFirstWrite()]);
    await this.#armed;
  }

  /** Records the steps that have been planned since the last call. Call it after the application's last request too. */
  recordPlan(): void {
    const { isService, options } = this.#config;
    // With a sink, the ids show what the application is for. Without one, any request may be its only work.
    const planned: readonly StepIdentity[] =
      this.#rounds?.planned(isService && (options.expect ?? []).length > 0) ??
      this.names.map((name, index) => ({ id: String(index), name }));
    for (const step of planned) {
      if (this.#plannedIds.has(step.id)) continue;
      this.#plannedIds.add(step.id);
      this.#dependencies.timeline.append({ kind: "step-planned", ...step });
    }
  }

  #numbered(steps: readonly PlanStep[]): { id: string; step: PlanStep }[] {
    return steps.map((step) => ({ id: String(this.#begunCount++), step }));
  }

  #begin(steps: readonly { id: string; step: PlanStep }[], onArmed: () => void): Promise<void> {
    this.recordPlan();
    this.#playing.push(...steps);
    return this.#player.play(
      steps.map(({ step }) => step),
      onArmed,
    );
  }

  /** Begins the next burst. Returns null if there is none for now. */
  #playNext(): Promise<void> | null {
    const { isService, options } = this.#config;
    const isHurried = !isService && options.repeat !== true;
    const maxPatienceMs = this.#dependencies.recovery.timeoutMs;
    const burst = this.#isOverdue()
      ? []
      : (this.#rounds?.next({ isHurried, maxPatienceMs, outageMs: options.outageMs }) ??
        this.#numbered(this.#nextBurst() ?? []));
    if (burst.length === 0) return null;
    const playing = this.#begin(burst, ignore);
    playing.catch(ignore);
    return playing;
  }

  #nextBurst(): readonly PlanStep[] | null {
    return this.#bursts.shift() ?? this.#dependencies.guide?.nextSteps() ?? null;
  }

  /**
   * Waits for the first commits, so that a step meets the same state at the start of a plan as later in it. A plan
   * without steps waits for longer, in order to see every request that recurs.
   */
  async #warmUp(signal: AbortSignal): Promise<void> {
    const { state } = this.#dependencies;
    const endMs = state.nowMs + WARM_UP_MS;
    const isEmpty = this.#bursts.length === 0 && this.#armed === null;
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

  /** The sessions of the first burst have queued up by now, so they take over the write. */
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
      await state.until((nowMs) => rounds.hasNext || !this.#expectsCommit(nowMs), signal);
      if (rounds.hasNext) return true;
    }
    if (!this.#hasTimeLeft()) return false;
    rounds?.beginRound();
    await state.until(() => this.hasMore || !this.#hasTimeLeft(), signal);
    return this.#hasTimeLeft();
  }

  async #waitForProgress(signal: AbortSignal): Promise<Setback | null> {
    const { isService } = this.#config;
    const startMs = clock.nowMs();
    const setback = await this.#dependencies.recovery.waitForProgress(
      signal,
      isService ? undefined : COMMAND_PROGRESS_MS,
    );
    if (isService && setback !== null) return setback;
    if (isService && this.#config.catchUp)
      return this.#dependencies.recovery.waitUntilCaughtUp(signal);
    // A client that backs off further after each fault would otherwise get ever less done.
    if ((this.#rounds?.count ?? 0) > 0)
      await sleep(Math.min(clock.nowMs() - startMs, MAX_EXTRA_PAUSE_MS), signal);
    return null;
  }

  /** Only the first round is played to its end after the duration. */
  #isOverdue(): boolean {
    return (this.#rounds?.count ?? 0) > 0 && !this.#hasTimeLeft();
  }

  #hasTimeLeft(): boolean {
    return clock.wallMs() < (this.#endMs ?? 0);
  }

  #onResult(result: ScenarioResult): void {
    this.#current = this.#current.slice(1);
    this.#rounds?.onResult(result);
    const keptCount = this.#playing.findIndex(
      ({ step }) => "scenario" in step || step.keep !== true,
    );
    const ended = this.#playing.splice(0, keptCount + 1);
    // A step that was cancelled while it waited says nothing about the application's requests.
    if (this.#player.isStopped && !result.metTraffic && result.steps.length === 0) return;
    // A scenario that has run out of time may go on logging.
    const copy = { ...result, steps: [...result.steps] };
    this.results.push(copy);
    if (result.isSkipped === true) for (const { step } of ended) this.#withNothingToTest.add(step);
    this.#dependencies.timeline.append({
      kind: "step-end",
      name: result.name,
      steps: ended.map(({ id, step }) => ({ id, name: stepNameOf(step) })),
      outcome: outcomeOf(result),
    });
    this.#dependencies.onResult(copy);
  }
}

function outcomeOf({ metTraffic, isSkipped }: ScenarioResult): StepOutcome {
  if (isSkipped === true) return "nothing-to-test";
  return metTraffic ? "hit" : "missed";
}

/** Lets a first scenario without a time limit of its own wait for the application to start. */
function withPatience(steps: readonly PlanStep[], startTimeoutMs: number): PlanStep[] {
  const timeoutMs = Math.min(Math.ceil(startTimeoutMs), MAX_STEP_TIMEOUT_MS);
  return steps.map((step, index) =>
    index === 0 && "scenario" in step && step.timeoutMs === undefined
      ? { ...step, timeoutMs }
      : step,
  );
}

function isAtStartup([first]: readonly PlanStep[]): boolean {
  return first !== undefined && "fault" in first && first.trigger?.during === "startup";
}
