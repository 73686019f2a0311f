import type { Clock, Timer } from "../../src/base/clock.ts";

export interface ManualClockOptions {
  /** Initial value of `nowMs()`. Defaults to 0. */
  readonly startMs?: number;
  /** `wallMs()` is this plus `nowMs()`. Defaults to `WALL_ORIGIN_MS`. */
  readonly wallOriginMs?: number;
  /**
   * When `afterPoll` callbacks run.
   * - "eventLoop" (the default): on the next real event loop tick.
   * - "microtask": as soon as possible, for tests that cannot afford a tick each time.
   * - "manual": only in `runPolls`, `runUntilIdle` and `advance`, so that the test can act first.
   */
  readonly polls?: "eventLoop" | "microtask" | "manual";
}

interface PendingTimer {
  readonly dueMs: number;
  readonly callback: () => void;
}

/** The default wall-clock time of a ManualClock when `nowMs()` is 0. */
export const WALL_ORIGIN_MS = 1_800_000_000_000;

/** The fake Clock for tests. Time moves only when the test moves it. */
export class ManualClock implements Clock {
  /** Milliseconds that each `nowMs()` call takes. Set it to simulate a slow machine. */
  tickMs = 0;

  readonly #wallOriginMs: number;
  readonly #pollMode: NonNullable<ManualClockOptions["polls"]>;
  #nowMs: number;
  #timers: PendingTimer[] = [];
  readonly #polls: (() => void)[] = [];

  constructor({
    startMs = 0,
    wallOriginMs = WALL_ORIGIN_MS,
    polls = "eventLoop",
  }: ManualClockOptions = {}) {
    this.#nowMs = startMs;
    this.#wallOriginMs = wallOriginMs;
    this.#pollMode = polls;
  }

  /** Number of timers that have neither run nor been cancelled. */
  get pendingCount(): number {
    return this.#timers.length;
  }

  /** Number of queued `afterPoll` callbacks in "manual" mode. */
  get pollCount(): number {
    return this.#polls.length;
  }

  nowMs(): number {
    this.#nowMs += this.tickMs;
    return this.#nowMs;
  }

  wallMs(): number {
    return this.#wallOriginMs + Math.floor(this.#nowMs);
  }

  after(delayMs: number, callback: () => void): Timer {
    const timer = { dueMs: this.#nowMs + Math.max(0, delayMs), callback };
    this.#timers.push(timer);
    return { cancel: () => this.#remove(timer) };
  }

  afterPoll(callback: () => void): void {
    if (this.#pollMode === "manual") this.#polls.push(callback);
    else if (this.#pollMode === "microtask") queueMicrotask(callback);
    else setImmediate(callback);
  }

  /** Advances time, running each timer at its due time along with the work that follows from it. */
  async advance(ms: number): Promise<void> {
    const endMs = this.#nowMs + ms;
    await this.runUntilIdle();
    while (this.#runNextTimer(endMs)) await this.runUntilIdle();
    this.#nowMs = Math.max(this.#nowMs, endMs);
  }

  /** Advances time, running each timer at its due time, but no promise callbacks or polls. */
  advanceSync(ms: number): void {
    const endMs = this.#nowMs + ms;
    while (this.#runNextTimer(endMs));
    this.#nowMs = Math.max(this.#nowMs, endMs);
  }

  /**
   * Simulates a stalled process: time jumps, and then all expired timers run late and in order.
   * Promise callbacks and polls do not run.
   */
  stall(ms: number): void {
    this.#nowMs += ms;
    while (this.#runNextTimer(this.#nowMs));
  }

  /** Like `stall`, but also waits for the work that follows, such as in-memory disk I/O. */
  async jump(ms: number): Promise<void> {
    this.stall(ms);
    this.runPolls();
    await settle();
  }

  /** Runs promise callbacks, due timers and queued polls until none is left. Time does not move. */
  async runUntilIdle(): Promise<void> {
    for (;;) {
      await drained();
      if (this.#runNextTimer(this.#nowMs)) continue;
      if (this.#polls.length === 0) return;
      for (const poll of this.#polls.splice(0)) {
        poll();
        await drained();
      }
    }
  }

  /** Runs the currently queued polls in "manual" mode. Returns whether there were any. */
  runPolls(): boolean {
    const polls = this.#polls.splice(0);
    for (const poll of polls) poll();
    return polls.length > 0;
  }

  /** Runs the earliest timer that is due by `endMs`, oldest first on a tie. Returns false if none is. */
  #runNextTimer(endMs: number): boolean {
    let next: PendingTimer | undefined;
    for (const timer of this.#timers) {
      if (timer.dueMs <= endMs && (next === undefined || timer.dueMs < next.dueMs)) next = timer;
    }
    if (next === undefined) return false;
    this.#remove(next);
    this.#nowMs = Math.max(this.#nowMs, next.dueMs);
    next.callback();
    return true;
  }

  #remove(timer: PendingTimer): void {
    this.#timers = this.#timers.filter((other) => other !== timer);
  }
}

/** Waits for one event loop tick, by which time all pending promise callbacks have run. */
export function drained(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

/** Waits for 20 event loop ticks, which is enough for work that yields to the loop a few times. */
export async function settle(): Promise<void> {
  for (let tick = 0; tick < 20; tick += 1) await drained();
}
