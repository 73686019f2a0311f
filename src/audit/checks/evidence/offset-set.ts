import { partitionPoint } from "../../../base/binary-search.ts";
import type { OffsetRange } from "../results/types.ts";

/** A set of offsets, stored as ranges. Offsets may be added in any order and more than once. */
export class OffsetSet {
  /** The bounds of the ranges. The first `#mergedCount` are ascending and do not touch. */
  #firsts: number[] = [];
  #lasts: number[] = [];
  #mergedCount = 0;
  readonly #repeated: OffsetSet | undefined;

  constructor({ tracksRepeats = false } = {}) {
    this.#repeated = tracksRepeats ? new OffsetSet() : undefined;
  }

  /** Adds the offsets from `first` to `last`, both included. */
  add(first: number, last = first): void {
    if (last < first) return;
    const count = this.#firsts.length;
    if (this.#lasts[count - 1] === first - 1) {
      this.#lasts[count - 1] = last;
      return;
    }
    this.#firsts.push(first);
    this.#lasts.push(last);
    if (count > 2 * this.#mergedCount + 1024) this.#merge();
  }

  addAll(ranges: Iterable<OffsetRange>): void {
    for (const { first, last } of ranges) this.add(first, last);
  }

  size(): number {
    return countOffsets(this.ranges());
  }

  /** Returns the offsets as ascending ranges that do not touch. */
  ranges(): OffsetRange[] {
    this.#merge();
    return this.#firsts.map((first, index) => ({ first, last: this.#lasts[index] ?? first }));
  }

  /** Returns the parts of `range` that are in the set. */
  within(range: OffsetRange): OffsetRange[] {
    this.#merge();
    const parts: OffsetRange[] = [];
    const start = partitionPoint(this.#lasts, (last) => last < range.first);
    for (let index = start; index < this.#firsts.length; index += 1) {
      const first = Math.max(range.first, this.#firsts[index] ?? 0);
      const last = Math.min(range.last, this.#lasts[index] ?? 0);
      if (first > last) break;
      parts.push({ first, last });
    }
    return parts;
  }

  /** Returns the parts of `range` that were added more than once. It needs the option `tracksRepeats`. */
  repeatedWithin(range: OffsetRange): OffsetRange[] {
    this.#merge();
    return this.#repeated?.within(range) ?? [];
  }

  /** Returns the parts of `range` that are not in the set. */
  missingFrom(range: OffsetRange): OffsetRange[] {
    const gaps: OffsetRange[] = [];
    let next = range.first;
    for (const { first, last } of this.within(range)) {
      if (next < first) gaps.push({ first: next, last: first - 1 });
      next = last + 1;
    }
    if (next <= range.last) gaps.push({ first: next, last: range.last });
    return gaps;
  }

  #merge(): void {
    if (this.#mergedCount === this.#firsts.length) return;
    // The union of ranges does not depend on which first offset belongs to which last offset.
    const firsts = Float64Array.from(this.#firsts).sort();
    const lasts = Float64Array.from(this.#lasts).sort();
    this.#firsts = [];
    this.#lasts = [];
    for (const [index, first] of firsts.entries()) {
      const previousLast = this.#lasts.at(-1) ?? -Infinity;
      this.#repeated?.add(first, previousLast);
      if (first <= previousLast + 1) this.#lasts.pop();
      else this.#firsts.push(first);
      this.#lasts.push(lasts[index] ?? first);
    }
    this.#mergedCount = this.#firsts.length;
  }
}

/** Returns the number of offsets in ranges that do not overlap. */
export function countOffsets(ranges: readonly OffsetRange[]): number {
  return ranges.reduce((count, { first, last }) => count + last - first + 1, 0);
}
