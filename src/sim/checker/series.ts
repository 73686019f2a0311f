import type { Point } from "./report.ts";

/** The number of points at which a `Series` halves its resolution. */
export const MAX_POINTS = 1024;

/**
 * A time series of bounded size. When it is full, adjacent points are merged, keeping the one with
 * the max value. The most recent sample is always reported unchanged.
 */
export class Series {
  #points: Point[] = [];
  /** The number of samples that are merged into one point. */
  #width = 1;
  #inPoint = 0;
  #last: Point | null = null;

  add(atMs: number, value: number): void {
    this.#last = { atMs, value };
    const open = this.#inPoint === 0 ? undefined : this.#points.pop();
    this.#points.push(open === undefined ? this.#last : greater(open, this.#last));
    this.#inPoint = (this.#inPoint + 1) % this.#width;
    if (this.#inPoint > 0 || this.#points.length < MAX_POINTS) return;
    const pairs: Point[] = [];
    for (const [index, point] of this.#points.entries()) {
      const first = index % 2 === 0 ? undefined : pairs.pop();
      pairs.push(first === undefined ? point : greater(first, point));
    }
    this.#points = pairs;
    this.#width *= 2;
  }

  points(): readonly Point[] {
    const last = this.#points.at(-1);
    if (this.#last === null || last === this.#last) return this.#points;
    return [...this.#points, this.#last];
  }
}

function greater(a: Point, b: Point): Point {
  return b.value > a.value ? b : a;
}
