import { TIMES } from "./times.ts";

/** The min number of occurrences, spread over at least `TIMES.steadySpanMs`, that count as steady traffic rather than one burst. */
const STEADY_COUNT = 5;

/** How often something has happened. Times are in ms since the epoch. */
export class Occurrences {
  count = 0;
  firstMs = Infinity;
  lastMs = -Infinity;
  /** The longest time between two occurrences. It excludes outages if `add` is given `workMs`. */
  maxGapMs = 0;
  #lastWorkMs = -Infinity;

  get isSteady(): boolean {
    return this.count >= STEADY_COUNT && this.lastMs - this.firstMs >= TIMES.steadySpanMs;
  }

  /**
   * Records one occurrence. `workMs` is `timeMs` on the `WorkClock`, which pauses during an outage, so that a fault does
   * not increase `maxGapMs`.
   */
  add(timeMs: number, workMs = timeMs): void {
    if (this.count > 0) this.maxGapMs = Math.max(this.maxGapMs, workMs - this.#lastWorkMs);
    this.#lastWorkMs = Math.max(this.#lastWorkMs, workMs);
    this.count += 1;
    this.firstMs = Math.min(this.firstMs, timeMs);
    this.lastMs = Math.max(this.lastMs, timeMs);
  }
}
