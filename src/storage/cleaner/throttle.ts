import type { Clock, Timer } from "../../base/clock.ts";
import { TimeSlice } from "../../base/time-slice.ts";

/**
 * Thrown to abort a cleaning round because its log was truncated, deleted or failed, or because the
 * broker is shutting down.
 */
export class CleaningAbortedError extends Error {
  override readonly name = "CleaningAbortedError";
}

/** Limits the cleaner's disk bandwidth and makes it yield to the event loop regularly. */
export class CleanerThrottle {
  readonly #clock: Clock;
  readonly #options: { readonly maxBytesPerSecond: number };
  #slice: TimeSlice;
  /** The time at which the I/O done so far is back within the rate limit. */
  #paidAtMs = 0;
  #waiting: { readonly timer: Timer; readonly resolve: () => void } | null = null;
  #isStopped = false;

  /** `options` is read on each use, so the limit can change at runtime. */
  constructor(clock: Clock, options: { readonly maxBytesPerSecond: number }) {
    this.#clock = clock;
    this.#options = options;
    this.#slice = new TimeSlice(clock);
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  /** Ends the current wait, and makes all later waits return at once. */
  stop(): void {
    this.#isStopped = true;
    this.wake();
  }

  /** Ends the current wait. */
  wake(): void {
    this.#waiting?.timer.cancel();
    this.#waiting?.resolve();
    this.#waiting = null;
  }

  /**
   * Yields to the event loop if the time slice is used up. Call it often. Throws
   * CleaningAbortedError after `stop`.
   */
  async maybeYield(): Promise<void> {
    if (this.#isStopped) throw new CleaningAbortedError("the log cleaner is shutting down");
    if (this.#slice.isOver) await this.#slice.next();
  }

  /** Accounts for bytes read or written, and sleeps as long as the rate limit requires. */
  async spend(byteCount: number): Promise<void> {
    const { maxBytesPerSecond } = this.#options;
    if (maxBytesPerSecond === Infinity || this.#isStopped) return;
    const nowMs = this.#clock.nowMs();
    this.#paidAtMs = Math.max(this.#paidAtMs, nowMs) + (byteCount * 1000) / maxBytesPerSecond;
    await this.wait(this.#paidAtMs - nowMs);
    this.#slice = new TimeSlice(this.#clock);
  }

  /** Sleeps for `delayMs`, or until `wake` or `stop`. Only one wait may be pending at a time. */
  async wait(delayMs: number): Promise<void> {
    if (this.#isStopped) return;
    await new Promise<void>((resolve) => {
      const timer = this.#clock.after(delayMs, () => {
        this.#waiting = null;
        resolve();
      });
      this.#waiting = { timer, resolve };
    });
  }
}
