import { closeSync, openSync, readSync } from "node:fs";
import { partitionPoint } from "../base/binary-search.ts";
import {
  decodeFrame,
  type Frame,
  FRAME_HEADER_BYTES,
  frameSizeBytes,
} from "../intercept/ledger/frames.ts";

/** The size of a read, unless a frame is larger. The first read after skipped frames is small, as more skips may follow. */
const CHUNK_BYTES = 256 * 1024;
const SMALL_CHUNK_BYTES = 4 * 1024;

/** A file of frames, and what is known about its size. */
export interface FrameFile {
  readonly path: string;
  /** The bytes to read. A process that is still running may have written more since. */
  readonly sizeBytes: number;
  /** The size that the file is known to have had. */
  readonly minBytes: number;
  /** Whether `minBytes` may end inside a frame, because a signal may have interrupted a write. */
  readonly mayBeTorn: boolean;
  /** Ascending. Up to the last of these positions, only the first frame and the frames at them are read. */
  readonly positions?: readonly number[] | undefined;
}

/**
 * Yields the valid frames at the start of a file. If frames are missing, it calls `onProblem` with the
 * end of a sentence about the file, such as "is corrupt at byte 120".
 */
export function* readFrames(
  file: FrameFile,
  onProblem: (problem: string) => void,
): Generator<Frame> {
  const problem = yield* readValidFrames(file);
  if (problem !== null) onProblem(problem);
}

function* readValidFrames(file: FrameFile): Generator<Frame, string | null> {
  const { path, sizeBytes, minBytes, mayBeTorn, positions = [] } = file;
  using reader = new ChunkReader(path, sizeBytes);
  try {
    let position = 0;
    for (;;) {
      const bytes = reader.readFrame(position);
      if (bytes === null) break;
      const frame = bytes === "corrupt" ? bytes : decodeFrame(bytes);
      if (bytes === "corrupt" || frame === "corrupt") return `is corrupt at byte ${position}`;
      position =
        positions[partitionPoint(positions, (each) => each <= position)] ?? position + bytes.length;
      yield frame;
    }
    const isTruncated = (mayBeTorn ? sizeBytes : position) < minBytes;
    return isTruncated ? `is truncated after ${position} of ${minBytes} bytes` : null;
  } catch (error) {
    return `cannot be read (${error instanceof Error ? error.message : String(error)})`;
  }
}

/** Reads a file from start to end in large chunks. A chunk is never reused. */
export class ChunkReader {
  readonly #path: string;
  readonly #sizeBytes: number;
  #descriptor: number | null = null;
  #chunk = Buffer.alloc(0);
  #chunkPosition = 0;

  constructor(path: string, sizeBytes: number) {
    this.#path = path;
    this.#sizeBytes = sizeBytes;
  }

  readFrame(position: number): Buffer | "corrupt" | null {
    const header = this.read(position, FRAME_HEADER_BYTES);
    const frameBytes = header && frameSizeBytes(header);
    return typeof frameBytes === "number" ? this.read(position, frameBytes) : frameBytes;
  }

  /** Returns null if the range extends beyond the size of the file. */
  read(position: number, byteCount: number): Buffer | null {
    if (position + byteCount > this.#sizeBytes) return null;
    const chunkEnd = this.#chunkPosition + this.#chunk.length;
    if (position + byteCount > chunkEnd) {
      const chunkBytes = position > chunkEnd ? SMALL_CHUNK_BYTES : CHUNK_BYTES;
      this.#load(position, Math.min(Math.max(byteCount, chunkBytes), this.#sizeBytes - position));
    }
    const start = position - this.#chunkPosition;
    return this.#chunk.subarray(start, start + byteCount);
  }

  [Symbol.dispose](): void {
    if (this.#descriptor !== null) closeSync(this.#descriptor);
  }

  #load(position: number, byteCount: number): void {
    this.#descriptor ??= openSync(this.#path, "r");
    this.#chunk = Buffer.allocUnsafeSlow(byteCount);
    this.#chunkPosition = position;
    if (readSync(this.#descriptor, this.#chunk, 0, byteCount, position) < byteCount) {
      throw new Error("it was truncated during the audit");
    }
  }
}
