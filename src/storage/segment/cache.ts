/** An inactive segment whose open file and loaded indexes can be evicted by the SegmentCache. */
export interface Unloadable {
  /** Closes the file and drops the indexes from memory. They are loaded again on demand. */
  unload(): void;
}

/**
 * An LRU cache that limits the number of open inactive segments across all logs. An evicted segment
 * stays open until the reads in progress have finished (see `Segment.use`).
 */
export class SegmentCache {
  readonly #maxCount: number;
  /** The open segments, least recently used first. */
  readonly #open = new Set<Unloadable>();

  constructor(maxCount: number) {
    this.#maxCount = maxCount;
  }

  /** Marks the segment as most recently used, and evicts others if the cache is over its limit. */
  touch(segment: Unloadable): void {
    this.#open.delete(segment);
    this.#open.add(segment);
    for (const oldest of this.#open) {
      if (this.#open.size <= this.#maxCount) break;
      this.#open.delete(oldest);
      oldest.unload();
    }
  }

  /** Removes a permanently closed segment from the cache. */
  remove(segment: Unloadable): void {
    this.#open.delete(segment);
  }
}
