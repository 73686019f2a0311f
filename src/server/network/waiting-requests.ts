import { must } from "../../base/assert.ts";
import type { MemoryBudget } from "../../base/memory-budget.ts";

/** The requests of one connection that were read and are not started yet, in their order. */
export class WaitingRequests {
  readonly #budget: MemoryBudget;
  #frames: Buffer[] = [];
  /** Those of them that were taken; cut off by the half, as each shift costs the array's length. */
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

  /** Its bytes count for the node's budget from now on. */
  add(frame: Buffer): void {
    this.#budget.take(frame.length);
    this.#frames.push(frame);
  }

  /** The next; whoever takes it gives its bytes back to the budget. */
  take(): Buffer {
    const frame = must(this.next, "a request waits");
    this.#takenCount += 1;
    if (this.#takenCount * 2 >= this.#frames.length) {
      this.#frames = this.#frames.slice(this.#takenCount);
      this.#takenCount = 0;
    }
    return frame;
  }

  /** None of them will be started. */
  drop(): void {
    const frames = this.#frames.slice(this.#takenCount);
    this.#frames = [];
    this.#takenCount = 0;
    for (const frame of frames) this.#budget.release(frame.length);
  }
}
