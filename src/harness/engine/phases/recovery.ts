// Waits for the application after a fault. Slow is not stalled: a wait lasts as long as there is progress.
import { isExternal } from "../../targets/external/options.ts";
import type { HeldRequest } from "../../faults/target.ts";
import type { RunOptions } from "../options.ts";
import { waitUntilServed } from "./client-failover.ts";
import type { LiveState } from "./monitor.ts";
import { ApplicationProgress, type Mark } from "./progress.ts";
import { type Setback, SetbackExplainer } from "./setback.ts";

export type { Setback };

/** The default recovery timeout exceeds the clients' own timeouts by the margin, and is at least the minimum. */
const RECOVERY_TIMEOUT = { marginMs: 15_000, minMs: 30_000, maxMs: 15 * 60_000 };
/**
 * The default of `group.consumer.session.timeout.ms`. A member of the consumer protocol (KIP-848) announces no session
 * timeout, and on an external cluster nothing removes a killed member sooner.
 */
const BROKER_SESSION_TIMEOUT_MS = 45_000;
/** Once some ids are overdue, a sink is final when it has been quiet for this long and the groups have caught up. */
const QUIET_MS = 3_000;

/** Waits until a service has recovered, and reports a setback if it does not. */
export class Recovery {
  readonly #state: LiveState;
  readonly #options: Pick<RunOptions, "recoveryTimeoutMs" | "target">;
  readonly #progress: ApplicationProgress;
  readonly #setbacks: SetbackExplainer;
  /** The end of the last fault. */
  #healed: Mark | null = null;
  /** The setback of an application that has waited for a node that was down. It outlasts the node's return. */
  #missedFailover: Setback | null = null;

  constructor(
    state: LiveState,
    options: Pick<RunOptions, "feed" | "expect" | "recoveryTimeoutMs" | "target">,
  ) {
    this.#state = state;
    this.#options = options;
    this.#progress = new ApplicationProgress(state, options);
    this.#setbacks = new SetbackExplainer(state, this.#progress, options.feed);
  }

  /** How long the application may make no progress. */
  get timeoutMs(): number {
    const { marginMs, minMs, maxMs } = RECOVERY_TIMEOUT;
    const { traffic } = this.#state;
    const waitsForSessions =
      isExternal(this.#options) && traffic.intervalOf(["ConsumerGroupHeartbeat"]) !== null;
    const clientMs = Math.max(
      traffic.maxTimeoutMs,
      waitsForSessions ? BROKER_SESSION_TIMEOUT_MS : 0,
    );
    const announcedMs = Math.min(clientMs + marginMs, maxMs);
    return this.#options.recoveryTimeoutMs ?? Math.max(announcedMs, minMs);
  }

  /**
   * After a fault, waits until the application works again. Resolves with null then, or when `signal` aborts.
   * Without this wait, the next fault would hit the same retry, or a restart would hide a deadlock.
   */
  async waitForProgress(signal: AbortSignal, timeoutMs?: number): Promise<Setback | null> {
    const mark = await this.#mark(signal);
    this.#healed = mark;
    const lastProgressMs = await this.#wait(
      mark,
      () => this.#progress.hasResumed(mark),
      // A gateway may reject input for as long as it works off its backlog.
      () => (this.#progress.isFed ? String(this.#progress.usefulArrivals) : ""),
      signal,
      timeoutMs,
    );
    return lastProgressMs === null
      ? this.#missedFailover
      : this.#setbackOf(mark, lastProgressMs, false);
  }

  /**
   * While the node that held a request is down, waits until another has served one like it, and resolves with
   * whether it has. If work is stuck instead, the next `waitForProgress` resolves with that setback.
   */
  async waitUntilServed(held: HeldRequest, signal: AbortSignal): Promise<boolean> {
    const { traffic, nowMs: lastProgressMs } = this.#state;
    // A client may leave a failed commit to its next regular one.
    const gapMs = held.groups.length > 0 ? (traffic.intervalOf([held.api])?.maxGapMs ?? 0) : 0;
    const stuck = await waitUntilServed(this.#state, held, this.timeoutMs + gapMs, signal);
    if (stuck === null || signal.aborted) return stuck === null;
    this.#missedFailover =
      this.#setbacks.ofFailover(held, stuck, lastProgressMs) ?? this.#missedFailover;
    return false;
  }

  /** After `waitForProgress`, waits until all input from before the end of the fault has arrived. Resolves like it. */
  async waitUntilCaughtUp(signal: AbortSignal): Promise<Setback | null> {
    const mark = this.#healed ?? (await this.#mark(signal));
    // New input keeps arriving, so only the older ids and a replay show progress.
    const progress = (): string =>
      [
        this.#state.countPending(mark.delivery.accepted),
        this.#progress.usefulArrivals - this.#state.delivery.arrived,
      ].join();
    const lastProgressMs = await this.#wait(
      mark,
      () => this.#progress.isComplete(mark),
      progress,
      signal,
    );
    return lastProgressMs === null ? null : { stalls: [], doubts: [], hasOverdueIds: true };
  }

  /**
   * With the input stopped, waits until the sink is complete and the groups have caught up. Resolves like
   * `waitForProgress`. `earlier` is the setback that has ended the faults, if any.
   */
  async waitUntilDrained(
    signal: AbortSignal,
    earlier: Setback | null = null,
  ): Promise<Setback | null> {
    if (earlier?.hasOverdueIds === true) return this.#waitUntilQuiet(signal);
    if (earlier?.hasNodeReturned === true) return this.#drainAfter(earlier, signal);
    // Without a feed, a doubt about one process says nothing about the ids that the others still deliver.
    if (
      earlier !== null &&
      (this.#progress.isFed || !this.#progress.hasSink || earlier.stalls.length > 0)
    )
      return earlier;
    return this.#drain(signal, earlier);
  }

  async #drain(signal: AbortSignal, earlier: Setback | null): Promise<Setback | null> {
    const mark = await this.#mark(signal);
    const isDrained = (): boolean =>
      this.#progress.isComplete(mark) && this.#progress.laggingGroups(mark).length === 0;
    const lastProgressMs = await this.#wait(
      mark,
      isDrained,
      () => this.#progress.fingerprint(mark),
      signal,
    );
    if (lastProgressMs === null) return earlier;
    const setback = this.#setbackOf(mark, lastProgressMs, true);
    return { ...setback, doubts: earlier?.doubts ?? setback.doubts };
  }

  /** Lets the ids arrive that have waited for a node, and keeps the setback. */
  async #drainAfter(earlier: Setback, signal: AbortSignal): Promise<Setback> {
    const later = (await this.#drain(signal, null)) ?? { stalls: [], doubts: [] };
    const [stalls, doubts] = [
      [...earlier.stalls, ...later.stalls],
      [...earlier.doubts, ...later.doubts],
    ];
    return { ...later, stalls, doubts };
  }

  /** Lets the newest ids arrive, without a second wait for the overdue ones. */
  async #waitUntilQuiet(signal: AbortSignal): Promise<Setback | null> {
    const mark = await this.#mark(signal);
    await this.#wait(
      mark,
      () => this.#progress.isComplete(mark),
      () => this.#progress.fingerprint(mark),
      signal,
      QUIET_MS,
    );
    const hasCommitted = (): boolean => this.#progress.laggingGroups(mark).length === 0;
    const lastProgressMs = await this.#wait(
      mark,
      hasCommitted,
      () => this.#progress.fingerprint(mark),
      signal,
    );
    const isFinal = lastProgressMs === null && this.#state.delivery.sinkError === null;
    return isFinal ? null : this.#setbackOf(mark, lastProgressMs ?? mark.timeMs, true);
  }

  #setbackOf(mark: Mark, lastProgressMs: number, isDraining: boolean): Setback {
    const healed = this.#healed ?? mark;
    return this.#setbacks.ofWait({
      mark,
      healed,
      lastProgressMs,
      timeoutMs: this.timeoutMs,
      isDraining,
    });
  }

  /** Takes the state from polls that began after this call. */
  async #mark(signal: AbortSignal): Promise<Mark> {
    const [state, timeMs] = [this.#state, this.#state.nowMs];
    await state.until(() => state.delivery.timeMs >= timeMs, signal);
    return { timeMs, delivery: state.delivery, lags: new Map() };
  }

  /** Resolves with null once `isDone`, or with the time of the last change of `progress` if that is too long ago. */
  async #wait(
    mark: Mark,
    isDone: () => boolean,
    progress: () => string,
    signal: AbortSignal,
    timeoutMs?: number,
  ): Promise<number | null> {
    // A process may block until its client's timeout and then exit, so the restart needs its own time. Only the
    // first one counts, because a crash loop is a stall.
    const { restartCount } = this.#state;
    const current = (): string =>
      [progress(), this.#state.restartCount > restartCount, this.#state.backlogProgress].join();
    let [last, lastMs] = [current(), this.#state.nowMs];
    await this.#state.until((nowMs) => {
      for (const [name, lag] of this.#state.lags)
        if (lag.timeMs >= mark.timeMs && !mark.lags.has(name)) mark.lags.set(name, lag);
      if (current() !== last) [last, lastMs] = [current(), nowMs];
      return isDone() || nowMs - lastMs > (timeoutMs ?? this.timeoutMs);
    }, signal);
    return isDone() || signal.aborted ? null : lastMs;
  }
}
