interface Entry {
  endOffset: number;
  sizeBytes: number;
  next: Entry | null;
}

/**
 * A FIFO queue of byte sizes, keyed by increasing end offset. It counts the bytes above the high
 * watermark, and the bytes sent to a follower that it has not confirmed yet.
 *
 * It is a linked list because most queues alternate between zero entries and one, which makes an
 * array reallocate its storage for every batch.
 */
export class SizesByOffset {
  #first: Entry | null = null;
  #last: Entry | null = null;
  #count = 0;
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
    if (this.#last !== null && this.#count === this.#maxCount) {
      this.#last.endOffset = endOffset;
      this.#last.sizeBytes += sizeBytes;
      return;
    }
    const entry = { endOffset, sizeBytes, next: null };
    if (this.#last === null) this.#first = entry;
    else this.#last.next = entry;
    this.#last = entry;
    this.#count += 1;
  }

  /** Removes the entries that end at or before `offset`, and returns their total size. */
  takeUpTo(offset: number): number {
    let bytes = 0;
    while (this.#first !== null && this.#first.endOffset <= offset) {
      const entry: Entry = this.#first;
      bytes += entry.sizeBytes;
      this.#first = entry.next;
      // A dead entry in V8's old generation would keep all later ones alive until a full collection.
      entry.next = null;
      this.#count -= 1;
    }
    if (this.#first === null) this.#last = null;
    this.#totalBytes -= bytes;
    return bytes;
  }

  /** Removes the entries that end beyond `endOffset`, after a log truncation. */
  truncateTo(endOffset: number): void {
    let entry = this.#first;
    this.#first = null;
    this.#last = null;
    this.#count = 0;
    this.#totalBytes = 0;
    for (; entry !== null && entry.endOffset <= endOffset; entry = entry.next) {
      this.add(entry.endOffset, entry.sizeBytes);
    }
  }

  /** Removes all entries and returns their total size. */
  clear(): number {
    return this.takeUpTo(Infinity);
  }
}
