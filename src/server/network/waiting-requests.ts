import { must } from "../../base/assert.ts";
import type { MemoryBudget } from "../../base/memory-budget.ts";

/** The FIFO queue of one connection's requests that have been read but not started. */
export class WaitingRequests {
  readonly #budget: MemoryBudget;
  #frames: Buffer[] = [];
  /**
   * The number of frames already taken from the front. The array is compacted when half is taken,
   * because `shift` is O(n).
   */
  #takenCount = 0;

  constructor(budget: MemoryBudget) {
    this.#budget = budget;
  }

  get next(): Buffer | undefined {
    return this.#frames[this.#takenCount];
  }

  get isEmpty(): boolean {
    return this.#takenCount === this.#frames.length;
  }

  /** Queues a frame and charges its bytes to the memory budget. */
  add(frame: Buffer): void {
    this.#budget.take(frame.length);
    this.#frames.push(frame);
  }

  /**
   * Removes and returns the next frame. The caller must release its bytes from the memory budget.
   */
  take(): Buffer {
    const frame = must(this.next, "the request queue must not be empty");
    this.#takenCount += 1;
    if (this.#takenCount * 2 >= this.#frames.length) {
      this.#frames = this.#frames.slice(this.#takenCount);
      this.#takenCount = 0;
    }
    return frame;
  }

  /** Discards all queued frames and releases their bytes. */
  drop(): void {
    const frames = this.#frames.slice(this.#takenCount);
    this.#frames = [];
    this.#takenCount = 0;
    for (const frame of frames) this.#budget.release(frame.length);
  }
}
