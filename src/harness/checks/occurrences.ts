import { TIMES } from "./times.ts";

/** Requests of one API are steady once there have been this many, over `TIMES.steadySpanMs`. */
const STEADY_COUNT = 5;

/** How often something has happened. Times are in ms since the epoch. */
export class Occurrences {
  count = 0;
  firstMs = Infinity;
  lastMs = -Infinity;
  /** The longest time between two occurrences, on the `WorkClock`. */
  maxGapMs = 0;
  #lastWorkMs = -Infinity;

  get isSteady(): boolean {
    return this.count >= STEADY_COUNT && this.lastMs - this.firstMs >= TIMES.steadySpanMs;
  }

  /** `workMs` is the same time on the `WorkClock`. */
  add(timeMs: number, workMs = timeMs): void {
    if (this.count > 0) this.maxGapMs = Math.max(this.maxGapMs, workMs - this.#lastWorkMs);
    this.#lastWorkMs = Math.max(this.#lastWorkMs, workMs);
    this.count += 1;
    this.firstMs = Math.min(this.firstMs, timeMs);
    this.lastMs = Math.max(this.lastMs, timeMs);
  }
}
