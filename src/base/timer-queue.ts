import type { Clock, Timer } from "./clock.ts";
import { DeadlineHeap } from "./deadline-heap.ts";

interface Entry {
  readonly dueMs: number;
  readonly order: number;
  readonly callback: () => void;
  /** Whether the entry has already run or was cancelled. */
  isDone: boolean;
}

/**
 * Multiplexes many deadlines (sessions, delayed requests, flush intervals) onto one clock timer.
 * Entries run in order of due time, then insertion. Adding costs O(log n), and cancelling O(1) on
 * average.
 */
export class TimerQueue {
  readonly #clock: Clock;
  readonly #heap = new DeadlineHeap<Entry>();
  /** Number of cancelled entries still in the heap. */
  #cancelledCount = 0;
  #armed: { readonly dueMs: number; readonly timer: Timer } | null = null;
  #nextOrder = 0;
  #isClosed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Number of entries in memory, including cancelled ones. At most twice the number of pending
   * entries.
   */
  get entryCount(): number {
    return this.#heap.size;
  }

  /** Runs `callback` once, at least `delayMs` from now. */
  after(delayMs: number, callback: () => void): Timer {
    const entry: Entry = {
      dueMs: this.#clock.nowMs() + Math.max(0, delayMs),
      order: this.#nextOrder++,
      callback,
      isDone: false,
    };
    this.#heap.push(entry);
    this.#arm();
    return {
      cancel: () => {
        if (entry.isDone) return;
        entry.isDone = true;
        this.#cancelledCount += 1;
        this.#dropCancelled();
      },
    };
  }

  /** Drops all pending entries. No callback runs afterwards. */
  close(): void {
    this.#isClosed = true;
    this.#heap.removeWhere(() => true);
    this.#cancelledCount = 0;
    this.#armed?.timer.cancel();
    this.#armed = null;
  }

  #dropCancelled(): void {
    while (this.#heap.peek()?.isDone === true) this.#pop();
    // Compact the heap. Every heartbeat reschedules a session timeout, and the cancelled entries
    // would otherwise stay until they are due.
    if (2 * this.#cancelledCount > this.#heap.size) {
      this.#heap.removeWhere(({ isDone }) => isDone);
      this.#cancelledCount = 0;
    }
    if (this.#heap.size === 0) {
      this.#armed?.timer.cancel();
      this.#armed = null;
    }
  }

  #pop(): void {
    if (this.#heap.pop()?.isDone === true) this.#cancelledCount -= 1;
  }

  #arm(): void {
    const first = this.#heap.peek();
    if (first === undefined || this.#isClosed) return;
    if (this.#armed !== null) {
      if (this.#armed.dueMs <= first.dueMs) return;
      this.#armed.timer.cancel();
    }
    const timer = this.#clock.after(first.dueMs - this.#clock.nowMs(), () => {
      this.#armed = null;
      this.#runDue();
    });
    this.#armed = { dueMs: first.dueMs, timer };
  }

  #runDue(): void {
    const nowMs = this.#clock.nowMs();
    try {
      for (let first = this.#heap.peek(); first !== undefined; first = this.#heap.peek()) {
        if (!first.isDone && first.dueMs > nowMs) break;
        this.#pop();
        if (!first.isDone) {
          first.isDone = true;
          first.callback();
        }
      }
    } finally {
      // Re-arm even if a callback throws, or the remaining deadlines would be lost.
      this.#arm();
    }
  }
}
