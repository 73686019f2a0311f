import { SizesByOffset } from "../stream/sizes-by-offset.ts";

/** So many batches are told apart: a high watermark may stand for days while producers go on. */
const MAX_UNEXPOSED_COUNT = 1_000;

/** About how many bytes a high watermark has moved over: that tells a waiting fetch whether it has its `min_bytes`, without a read. */
export class ExposedBytes {
  readonly #unexposed = new SizesByOffset(MAX_UNEXPOSED_COUNT);
  #totalBytes = 0;

  /** Of all that it has moved over so far. It only grows. */
  get totalBytes(): number {
    return this.#totalBytes;
  }

  /** Of the batches above it. */
  get unexposedBytes(): number {
    return this.#unexposed.totalBytes;
  }

  /** A batch was appended that ends at `endOffset`. */
  noteBatch(endOffset: number, sizeBytes: number): void {
    this.#unexposed.add(endOffset, sizeBytes);
  }

  /** It has moved up to there; returns over how many bytes. At least one: it may also move over what was in the log before anybody counted. */
  exposeUpTo(highWatermark: number): number {
    const bytes = Math.max(1, this.#unexposed.takeUpTo(highWatermark));
    this.#totalBytes += bytes;
    return bytes;
  }

  /** The log ends there now. */
  truncateTo(endOffset: number): void {
    this.#unexposed.truncateTo(endOffset);
  }
}
