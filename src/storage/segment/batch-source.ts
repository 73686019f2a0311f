import type { DiskFile } from "../../base/disk.ts";
import {
  BATCH_OVERHEAD,
  batchMagic,
  batchSizeBytes,
  MAGIC_V2,
} from "../../protocol/records/batch.ts";

export const CHUNK_BYTES = 1024 * 1024;
/** Space reserved before a prefetched chunk, for the start of a batch that spans two chunks. */
const HEAD_BYTES = 256 * 1024;

export interface SourceOptions {
  /** File position at which reading stops (exclusive). */
  readonly endPosition: number;
  /** Size of each read, unless a single batch is larger. */
  readonly chunkBytes: number;
  /**
   * Whether to prefetch the next chunk while the current one is processed. Useful for whole-file
   * scans.
   */
  readonly readsAhead: boolean;
}

interface Prefetch {
  readonly buffer: Buffer;
  readonly position: number;
  readonly reading: Promise<number>;
}

/** A sliding window over a segment file. It reads in large chunks and can prefetch the next one. */
export class BatchSource {
  /** The content of the window. Valid until the next `moveTo`. */
  bytes: Buffer = Buffer.alloc(0);
  /** File position of `bytes`. */
  start = 0;
  readonly #file: DiskFile;
  readonly #options: SourceOptions;
  readonly #headBytes: number;
  /** The buffer that backs `bytes`. `#spare` is reused for the next prefetch. */
  #buffer: Buffer = Buffer.alloc(0);
  #spare: Buffer = Buffer.alloc(0);
  #ahead: Prefetch | null = null;

  constructor(file: DiskFile, options: SourceOptions) {
    this.#file = file;
    this.#options = options;
    this.#headBytes = options.readsAhead ? HEAD_BYTES : 0;
  }

  /**
   * Moves the window so that it holds at least `byteCount` bytes from `position`. Returns false if
   * the file is too short.
   */
  async moveTo(position: number, byteCount: number): Promise<boolean> {
    if (this.#holds(position, byteCount)) return true;
    if (!(await this.#takeAhead(position)) || !this.#holds(position, byteCount)) {
      await this.#read(position, byteCount);
    }
    if (this.#options.readsAhead) this.#readAhead();
    return this.#holds(position, byteCount);
  }

  /** Discards the window, so that the next `moveTo` reads the bytes from the file again. */
  invalidate(): void {
    this.bytes = this.bytes.subarray(0, 0);
  }

  /** Waits for a prefetch in flight, so that the caller can close the file. */
  async close(): Promise<void> {
    await this.#ahead?.reading.catch(() => undefined);
  }

  #holds(position: number, byteCount: number): boolean {
    const endPosition = this.start + this.bytes.length;
    return position >= this.start && position + byteCount <= endPosition;
  }

  async #read(position: number, byteCount: number): Promise<void> {
    const restBytes = this.#options.endPosition - position;
    const wantedBytes = Math.max(byteCount, Math.min(this.#options.chunkBytes, restBytes));
    this.#buffer = withCapacity(this.#buffer, this.#headBytes + wantedBytes);
    const target = this.#buffer.subarray(this.#headBytes, this.#headBytes + wantedBytes);
    const readBytes = await this.#file.read(target, position);
    this.bytes = target.subarray(0, readBytes);
    this.start = position;
  }

  /**
   * Makes the prefetched chunk the window if it continues the current one. Returns whether it did.
   */
  async #takeAhead(position: number): Promise<boolean> {
    const ahead = this.#ahead;
    if (ahead === null) return false;
    this.#ahead = null;
    const readBytes = await ahead.reading;
    const isNext = ahead.position === this.start + this.bytes.length;
    const restBytes = ahead.position - position;
    const isNear = position >= this.start && restBytes >= 0 && restBytes <= this.#headBytes;
    if (!isNext || !isNear) {
      this.#spare = ahead.buffer;
      return false;
    }
    const from = this.#headBytes - restBytes;
    this.bytes.copy(ahead.buffer, from, position - this.start);
    this.bytes = ahead.buffer.subarray(from, this.#headBytes + readBytes);
    this.start = position;
    this.#spare = this.#buffer;
    this.#buffer = ahead.buffer;
    return true;
  }

  #readAhead(): void {
    if (this.#ahead !== null) return;
    const position = this.start + this.bytes.length;
    const wantedBytes = Math.min(this.#options.chunkBytes, this.#options.endPosition - position);
    if (wantedBytes <= 0) return;
    const buffer = withCapacity(this.#spare, this.#headBytes + wantedBytes);
    const target = buffer.subarray(this.#headBytes, this.#headBytes + wantedBytes);
    const reading = this.#file.read(target, position);
    // The promise is awaited later. Until then, a failure must not count as an unhandled rejection.
    reading.catch(() => undefined);
    this.#ahead = { buffer, position, reading };
  }
}

function withCapacity(buffer: Buffer, byteCount: number): Buffer {
  return buffer.length >= byteCount ? buffer : Buffer.allocUnsafe(byteCount);
}

/**
 * Reads the header of the first batch in a file. Returns null if the file is too short. Throws
 * DiskError.
 */
export async function readFirstHeader(file: DiskFile): Promise<Buffer | null> {
  const header = Buffer.alloc(BATCH_OVERHEAD);
  return (await file.read(header, 0)) === BATCH_OVERHEAD ? header : null;
}

/** Whether the magic and length at `at` are plausible for a batch. Checks nothing else. */
export function isBatchStart(bytes: Buffer, at = 0): boolean {
  return batchMagic(bytes, at) === MAGIC_V2 && batchSizeBytes(bytes, at) >= BATCH_OVERHEAD;
}
