import type { OffsetRange } from "../results/types.ts";

const OFFSETS_PER_BUCKET = 64;

/** Finds the entries that cover an offset. An entry is listed in every bucket of offsets that it overlaps. */
export class RangeIndex<Entry extends OffsetRange> {
  readonly #buckets: Entry[][] = [];

  add(entry: Entry): void {
    for (let index = bucketOf(entry.first); index <= bucketOf(entry.last); index += 1)
      (this.#buckets[index] ??= []).push(entry);
  }

  /** Returns the entries in the order in which they were added. */
  at(offset: number): Entry[] {
    const bucket = this.#buckets[bucketOf(offset)] ?? [];
    return bucket.filter(({ first, last }) => first <= offset && offset <= last);
  }
}

function bucketOf(offset: number): number {
  return Math.floor(offset / OFFSETS_PER_BUCKET);
}
