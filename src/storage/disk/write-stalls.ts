/** A synchronous write that takes longer than this counts as a stall. */
const SLOW_WRITE_MS = 10;
/** The disk counts as blocking for one window once the stalls of a window add up to this. */
const MAX_STALLED_MS = 100;
const WINDOW_MS = 500;

/**
 * Detects that kernel writeback blocks synchronous writes, which should then use the thread pool.
 *
 * One slow write proves nothing. On a busy machine the process is often preempted during one of its
 * thousands of writes per second, and the thread pool would need even more CPU time.
 */
export class WriteStalls {
  #windowStartMs = -Infinity;
  #stalledMs = 0;
  #blockingUntilMs = -Infinity;

  isBlocking(nowMs: number): boolean {
    return nowMs < this.#blockingUntilMs;
  }

  /** Records the start and end of a synchronous write. */
  record(startMs: number, endMs: number): void {
    if (endMs - startMs <= SLOW_WRITE_MS) return;
    if (startMs - this.#windowStartMs >= WINDOW_MS) {
      this.#windowStartMs = startMs;
      this.#stalledMs = 0;
    }
    this.#stalledMs += endMs - startMs;
    if (this.#stalledMs >= MAX_STALLED_MS) this.#blockingUntilMs = endMs + WINDOW_MS;
  }
}
