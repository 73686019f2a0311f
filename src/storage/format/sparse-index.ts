import { bisect } from "../../base/binary-search.ts";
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
    const count = bisect(0, this.entryCount, isLow);
    return count === 0 ? null : this.entry(count - 1);
  }
}
