import type { Clock, Timer } from "./clock.ts";
import { must } from "./assert.ts";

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
  readonly #heap: Entry[] = [];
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
    return this.#heap.length;
  }

  /** Runs `callback` once, at least `delayMs` from now. */
  after(delayMs: number, callback: () => void): Timer {
    const entry: Entry = {
      dueMs: this.#clock.nowMs() + Math.max(0, delayMs),
      order: this.#nextOrder++,
      callback,
      isDone: false,
    };
    push(this.#heap, entry);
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
    this.#heap.length = 0;
    this.#cancelledCount = 0;
    this.#armed?.timer.cancel();
    this.#armed = null;
  }

  #dropCancelled(): void {
    while (this.#heap[0]?.isDone === true) this.#pop();
    // Compact the heap. Every heartbeat reschedules a session timeout, and the cancelled entries
    // would otherwise stay until they are due.
    if (2 * this.#cancelledCount > this.#heap.length) {
      for (const entry of this.#heap.splice(0)) if (!entry.isDone) push(this.#heap, entry);
      this.#cancelledCount = 0;
    }
    if (this.#heap.length === 0) {
      this.#armed?.timer.cancel();
      this.#armed = null;
    }
  }

  #pop(): void {
    if (pop(this.#heap).isDone) this.#cancelledCount -= 1;
  }

  #arm(): void {
    const first = this.#heap[0];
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
      while (this.#heap.length > 0) {
        const first = must(this.#heap[0], "Timer heap is empty");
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

function isBefore(a: Entry, b: Entry): boolean {
  return a.dueMs < b.dueMs || (a.dueMs === b.dueMs && a.order < b.order);
}

function push(heap: Entry[], entry: Entry): void {
  let index = heap.length;
  heap.push(entry);
  while (index > 0) {
    const parentIndex = (index - 1) >> 1;
    const parent = must(heap[parentIndex], "Timer heap entry has no parent");
    if (!isBefore(entry, parent)) break;
    heap[index] = parent;
    index = parentIndex;
  }
  heap[index] = entry;
}

function pop(heap: Entry[]): Entry {
  const last = must(heap.pop(), "Timer heap is empty");
  const [first] = heap;
  if (first === undefined) return last;
  let index = 0;
  for (;;) {
    let child = 2 * index + 1;
    if (child >= heap.length) break;
    const right = heap[child + 1];
    if (right !== undefined && isBefore(right, must(heap[child], "Timer heap has no left child")))
      child += 1;
    const smallest = must(heap[child], "Timer heap has no such child");
    if (!isBefore(smallest, last)) break;
    heap[index] = smallest;
    index = child;
  }
  heap[index] = last;
  return first;
}
