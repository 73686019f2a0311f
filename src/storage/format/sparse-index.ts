import type { IndexBytes } from "./index-bytes.ts";

/** Base class of the offset index and the time index: fixed-size entries in increasing order. */
export abstract class SparseIndex<Entry> {
  readonly baseOffset: number;
  readonly bytes: IndexBytes;

  protected constructor(baseOffset: number, bytes: IndexBytes) {
    this.baseOffset = baseOffset;
    this.bytes = bytes;
  }

  get entryCount(): number {
    return this.bytes.entryCount;
  }

  abstract entry(index: number): Entry;

  last(): Entry | null {
    return this.entryCount === 0 ? null : this.entry(this.entryCount - 1);
  }

  /** Binary search for the last entry whose index satisfies `isLow`. Returns null if none does. */
  protected lastWhere(isLow: (index: number) => boolean): Entry | null {
    let low = 0;
    let high = this.entryCount;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (isLow(middle)) low = middle + 1;
      else high = middle;
    }
    return low === 0 ? null : this.entry(low - 1);
  }
}
