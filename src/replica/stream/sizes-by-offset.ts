/** Sizes of what lies one behind the other in a log, by where each ends: batches above the high watermark, frames under way. */
export class SizesByOffset {
  readonly #endOffsets: number[] = [];
  readonly #sizesBytes: number[] = [];
  readonly #maxCount: number;
  #totalBytes = 0;

  /** From the `maxCount`th on all are noted as one, and so taken out late. */
  constructor(maxCount = Infinity) {
    this.#maxCount = maxCount;
  }

  /** Of all that is there. */
  get totalBytes(): number {
    return this.#totalBytes;
  }

  /** Something that ends at `endOffset`, behind all before. */
  add(endOffset: number, sizeBytes: number): void {
    this.#totalBytes += sizeBytes;
    let entryBytes = sizeBytes;
    if (this.#endOffsets.length === this.#maxCount) {
      this.#endOffsets.pop();
      entryBytes += this.#sizesBytes.pop() ?? 0;
    }
    this.#endOffsets.push(endOffset);
    this.#sizesBytes.push(entryBytes);
  }

  /** Takes out what ends at `offset` or before; returns how many bytes that were. */
  takeUpTo(offset: number): number {
    let count = 0;
    let bytes = 0;
    for (const endOffset of this.#endOffsets) {
      if (endOffset > offset) break;
      bytes += this.#sizesBytes[count] ?? 0;
      count += 1;
    }
    if (count === 0) return 0;
    this.#endOffsets.splice(0, count);
    this.#sizesBytes.splice(0, count);
    this.#totalBytes -= bytes;
    return bytes;
  }

  /** The log ends there now: what lay beyond is gone. */
  truncateTo(endOffset: number): void {
    const count = this.#endOffsets.findLastIndex((each) => each <= endOffset) + 1;
    this.#endOffsets.length = count;
    for (const sizeBytes of this.#sizesBytes.splice(count)) this.#totalBytes -= sizeBytes;
  }

  /** Takes out all. */
  clear(): number {
    return this.takeUpTo(Infinity);
  }
}
