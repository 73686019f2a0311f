/**
 * A FIFO queue of byte sizes, keyed by increasing end offset. It counts the bytes above the high
 * watermark, and the bytes sent to a follower that it has not confirmed yet.
 */
export class SizesByOffset {
  readonly #endOffsets: number[] = [];
  readonly #sizesBytes: number[] = [];
  readonly #maxCount: number;
  #totalBytes = 0;

  /**
   * Once the queue has `maxCount` entries, new ones are merged into the last, whose bytes are then
   * released late.
   */
  constructor(maxCount = Infinity) {
    this.#maxCount = maxCount;
  }

  /** The sum of all sizes in the queue. */
  get totalBytes(): number {
    return this.#totalBytes;
  }

  /** Adds an entry. `endOffset` must be beyond all earlier entries. */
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

  /** Removes the entries that end at or before `offset`, and returns their total size. */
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

  /** Removes the entries that end beyond `endOffset`, after a log truncation. */
  truncateTo(endOffset: number): void {
    const count = this.#endOffsets.findLastIndex((each) => each <= endOffset) + 1;
    this.#endOffsets.length = count;
    for (const sizeBytes of this.#sizesBytes.splice(count)) this.#totalBytes -= sizeBytes;
  }

  /** Removes all entries and returns their total size. */
  clear(): number {
    return this.takeUpTo(Infinity);
  }
}
