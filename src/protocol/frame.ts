import { byteAt } from "../base/big-endian.ts";
import { BufferPool } from "../base/buffer-pool.ts";
import { ProtocolError } from "./errors/kafka-error.ts";

/** Size of the int32 length prefix before every frame. */
export const FRAME_SIZE_BYTES = 4;

const noPool = new BufferPool({ maxFreeBytes: 0 });

/**
 * Max size of a frame that is accepted without an admission check. It bounds the memory that an
 * unverified client can make the broker hold.
 */
export const SMALL_FRAME_BYTES = 32 * 1024;
/** Size of the API key and version that start every request. */
const HEAD_BYTES = 4;

/** Max ratio of a partial frame's buffer size to the bytes received for it so far. */
const MAX_AHEAD_FACTOR = 16;
const MIN_BUFFER_BYTES = 1024;

/**
 * Splits a byte stream into size-prefixed frames, copying each into a buffer of its own. The buffer
 * of an incomplete frame grows as data arrives, so announcing a huge size allocates almost nothing.
 */
export class FrameDecoder {
  /**
   * The memory that all further frames may occupy together. Each is charged when its size prefix
   * arrives, and at least MIN_BUFFER_BYTES, which also bounds the number of frames.
   */
  allowanceBytes = Infinity;
  readonly #maxFrameBytes: number;
  readonly #pool: BufferPool;
  readonly #admitsLarge: (head: Buffer) => boolean;
  /** Accumulates the bytes of a partially received size prefix. */
  #prefix = 0;
  #prefixBytes = 0;
  /** Size of the partially received frame, excluding its prefix, or null if there is none. */
  #frameBytes: number | null = null;
  /** The buffer for the partially received frame. It may still be shorter than the frame. */
  #buffer: Buffer | null = null;
  #bufferedBytes = 0;

  /**
   * Creates a decoder whose frames are allocated from `pool`; the caller may release them when
   * done. `admitsLarge` gets the first bytes of any frame larger than SMALL_FRAME_BYTES and decides
   * whether to accept it. By default all are accepted.
   */
  constructor(
    maxFrameBytes: number,
    pool: BufferPool = noPool,
    admitsLarge: (head: Buffer) => boolean = () => true,
  ) {
    this.#maxFrameBytes = maxFrameBytes;
    this.#pool = pool;
    this.#admitsLarge = admitsLarge;
  }

  /** Bytes received so far of the incomplete frame, including its size prefix. */
  get pendingBytes(): number {
    return this.#frameBytes === null ? this.#prefixBytes : FRAME_SIZE_BYTES + this.#bufferedBytes;
  }

  /** Size of the buffer allocated for the incomplete frame. */
  get allocatedBytes(): number {
    return this.#buffer?.length ?? 0;
  }

  /**
   * Consumes the next bytes of the stream. Returns the frames they complete, without size prefixes.
   *
   * Throws ProtocolError if a size is negative or exceeds the limit (before any of the frame is
   * buffered), or if a large frame is not admitted. The connection must then be closed.
   */
  push(chunk: Buffer): Buffer[] {
    const frames: Buffer[] = [];
    let rest = chunk;
    while (rest.length > 0) {
      if (this.#buffer === null) {
        this.#extractFrames(rest, frames);
        break;
      }
      const copied = rest.copy(this.#buffer, this.#bufferedBytes);
      this.#bufferedBytes += copied;
      this.#completeOrGrow(frames);
      rest = rest.subarray(copied);
    }
    return frames;
  }

  /** Discards the incomplete frame and releases its buffer. */
  close(): void {
    if (this.#buffer !== null) this.#pool.release(this.#buffer);
    this.#buffer = null;
    this.#frameBytes = null;
    this.#prefixBytes = 0;
  }

  /**
   * Copies the complete frames out of a borrowed buffer and keeps any trailing partial frame. No
   * frame body may be pending.
   */
  #extractFrames(bytes: Buffer, frames: Buffer[]): void {
    let position = this.#completePrefix(bytes, 0);
    while (this.#frameBytes !== null) {
      const frameBytes = this.#frameBytes;
      const part = bytes.subarray(position, position + frameBytes);
      this.#admit(part, frameBytes);
      if (part.length < frameBytes) {
        this.#keep(part, frameBytes);
        return;
      }
      const frame = this.#pool.take(frameBytes);
      frame.set(part);
      frames.push(frame);
      this.#frameBytes = null;
      position = this.#completePrefix(bytes, position + frameBytes);
    }
  }

  /** Reads as much of the size prefix as is available, and returns the position after it. */
  #completePrefix(bytes: Buffer, start: number): number {
    let position = start;
    for (; position < bytes.length && this.#prefixBytes < FRAME_SIZE_BYTES; position += 1) {
      this.#prefix = (this.#prefix << 8) | byteAt(bytes, position);
      this.#prefixBytes += 1;
    }
    if (this.#prefixBytes === FRAME_SIZE_BYTES) {
      this.#frameBytes = this.#checkedSize(this.#prefix);
      this.#prefixBytes = 0;
    }
    return position;
  }

  #keep(bytes: Buffer, frameBytes: number): void {
    const buffer = this.#pool.take(bufferSizeFor(bytes.length, frameBytes));
    buffer.set(bytes);
    this.#buffer = buffer;
    this.#bufferedBytes = bytes.length;
  }

  #completeOrGrow(frames: Buffer[]): void {
    const buffer = this.#buffer;
    if (buffer === null || this.#frameBytes === null || this.#bufferedBytes < buffer.length) return;
    this.#admit(buffer, this.#frameBytes);
    this.#buffer = null;
    if (buffer.length === this.#frameBytes) {
      this.#frameBytes = null;
      frames.push(buffer);
      return;
    }
    this.#keep(buffer, this.#frameBytes);
    this.#pool.release(buffer);
  }

  #admit(head: Buffer, frameBytes: number): void {
    if (frameBytes <= SMALL_FRAME_BYTES || head.length < HEAD_BYTES) return;
    if (this.#admitsLarge(head)) return;
    throw new ProtocolError(
      "too-large",
      `Frame of ${frameBytes} bytes is not a valid request and exceeds the limit of ${SMALL_FRAME_BYTES} bytes for such frames`,
    );
  }

  #checkedSize(size: number): number {
    if (size < 0) throw new ProtocolError("malformed", `Invalid frame size: ${size} bytes`);
    if (size > this.#maxFrameBytes) {
      throw new ProtocolError(
        "too-large",
        `Frame of ${size} bytes exceeds the limit of ${this.#maxFrameBytes} bytes`,
      );
    }
    if (this.allowanceBytes !== Infinity) this.#charge(size);
    return size;
  }

  #charge(frameBytes: number): void {
    this.allowanceBytes -= Math.max(MIN_BUFFER_BYTES, BufferPool.footprintOf(frameBytes));
    if (this.allowanceBytes >= 0) return;
    throw new ProtocolError(
      "too-large",
      `Frame of ${frameBytes} bytes exceeds the memory allowed before authentication`,
    );
  }
}

function bufferSizeFor(receivedBytes: number, frameBytes: number): number {
  return Math.min(frameBytes, Math.max(MIN_BUFFER_BYTES, MAX_AHEAD_FACTOR * receivedBytes));
}
