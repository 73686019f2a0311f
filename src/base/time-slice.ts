import { type Clock, nextPoll } from "./clock.ts";

/** Max time that long-running work may block the event loop before it yields. */
export const SLICE_MS = 5;

type SliceClock = Pick<Clock, "nowMs" | "afterPoll">;

/**
 * Cooperative time slicing for one long task: `if (slice.isOver) await slice.next()` yields to the
 * event loop.
 */
export class TimeSlice {
  readonly #clock: SliceClock;
  #startMs: number;

  constructor(clock: SliceClock) {
    this.#clock = clock;
    this.#startMs = clock.nowMs();
  }

  get isOver(): boolean {
    return this.#clock.nowMs() - this.#startMs >= SLICE_MS;
  }

  async next(): Promise<void> {
    await nextPoll(this.#clock);
    this.#startMs = this.#clock.nowMs();
  }
}

/**
 * A time budget that many short tasks share within one event loop tick. It starts at the first
 * `isOver` check in the tick.
 */
export class TickBudget {
  readonly #clock: SliceClock;
  /** When the budget was first checked in this tick, or null if it has not been. */
  #startMs: number | null = null;

  constructor(clock: SliceClock) {
    this.#clock = clock;
  }

  get isOver(): boolean {
    const nowMs = this.#clock.nowMs();
    if (this.#startMs !== null) return nowMs - this.#startMs >= SLICE_MS;
    this.#startMs = nowMs;
    this.#clock.afterPoll(() => {
      this.#startMs = null;
    });
    return false;
  }

  next(): Promise<void> {
    return nextPoll(this.#clock);
  }
}

/**
 * Starts `map` for each item, yielding to the event loop every few milliseconds, and resolves with
 * the results in order. The calls overlap, so `map` must not reject.
 */
export async function mapInSlices<T, R>(
  clock: Clock,
  items: readonly T[],
  map: (item: T) => Promise<R>,
): Promise<R[]> {
  const results: Promise<R>[] = [];
  const slice = new TimeSlice(clock);
  for (const item of items) {
    if (slice.isOver) await slice.next();
    results.push(map(item));
  }
  return await Promise.all(results);
}
