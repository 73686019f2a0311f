import { SizesByOffset } from "../stream/sizes-by-offset.ts";

/**
 * Max number of uncommitted batches tracked individually. The high watermark may stall for days
 * while producers keep writing.
 */
const MAX_UNCOMMITTED_COUNT = 1_000;

/**
 * Estimates how many bytes each high watermark advance commits, so that a waiting
 * fetch can check `min_bytes` without reading the log.
 */
export class CommittedBytes {
  readonly #uncommitted = new SizesByOffset(MAX_UNCOMMITTED_COUNT);
  #totalBytes = 0;

  /** Total bytes that the high watermark has passed so far. Never decreases. */
  get totalBytes(): number {
    return this.#totalBytes;
  }

  /** Bytes of the batches above the high watermark. */
  get uncommittedBytes(): number {
    return this.#uncommitted.totalBytes;
  }

  /** Records an appended batch that ends at `endOffset`. */
  addBatch(endOffset: number, sizeBytes: number): void {
    this.#uncommitted.add(endOffset, sizeBytes);
  }

  /**
   * Advances to a new high watermark and returns the bytes it passed. Returns at least 1, because
   * it may pass records that were in the log before counting began.
   */
  commitUpTo(highWatermark: number): number {
    const bytes = Math.max(1, this.#uncommitted.takeUpTo(highWatermark));
    this.#totalBytes += bytes;
    return bytes;
  }

  /** Forgets the batches beyond `endOffset` after a log truncation. */
  truncateTo(endOffset: number): void {
    this.#uncommitted.truncateTo(endOffset);
  }
}
