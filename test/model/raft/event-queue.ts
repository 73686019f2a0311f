/**
 * A queue of events in virtual time. Events that are due at the same time run in insertion order.
 */
export class EventQueue {
  readonly #events: { readonly atMs: number; readonly run: () => void }[] = [];
  nowMs = 0;

  after(delayMs: number, run: () => void): void {
    const atMs = this.nowMs + delayMs;
    let low = 0;
    let high = this.#events.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#events[middle]!.atMs > atMs) low = middle + 1;
      else high = middle;
    }
    // The array is sorted in descending order, so the last element runs next.
    this.#events.splice(low, 0, { atMs, run });
  }

  /** Runs all events that are due by `endMs`. */
  runUntil(endMs: number): void {
    for (;;) {
      const next = this.#events.at(-1);
      if (next === undefined || next.atMs > endMs) break;
      this.#events.pop();
      this.nowMs = next.atMs;
      next.run();
    }
    this.nowMs = endMs;
  }
}
