import { setUuid, type Uuid, UUID_BYTES } from "../../base/ids.ts";
import { ProtocolError } from "../errors/kafka-error.ts";
import { uvarintBytes, writeUvarint } from "./uvarint.ts";

/**
 * Byte fields of at least this size are referenced instead of copied. For smaller ones, a copy is
 * cheaper than an extra chunk.
 */
export const REFERENCE_BYTES = 4096;

/** Size of the scratch buffer that is reused from one writer to the next. */
const SCRATCH_BYTES = 64 * 1024;

/**
 * Max output size that is copied out of the writer's buffer. A larger output keeps the buffer
 * itself.
 */
const MAX_COPIED_BYTES = 32 * 1024;

const MAX_INT16 = 0x7fff;
const MAX_INT32 = 0x7fffffff;

/**
 * The scratch buffer, while no writer is using it. A concurrent second writer allocates its own.
 */
let idleScratch: Buffer | null = null;

interface Reference {
  /** The position in the writer's own buffer at which the referenced bytes belong. */
  readonly position: number;
  readonly bytes: Buffer;
}

/**
 * Serializes one message or frame. Small values are written to a reused scratch buffer, and large
 * byte fields are kept by reference. Use a writer once, synchronously, and then call `finish`.
 */
export class Writer {
  /** The output buffer. Compiled codecs write to it directly after calling `need`. */
  buffer: Buffer;
  position = 0;
  #references: Reference[] | null = null;
  #referencedBytes = 0;
  #tagDepth = 0;
  readonly #maxBytes: number;

  /** A write that would grow the buffer beyond `maxBytes` throws ProtocolError "too-large". */
  constructor(maxBytes = Infinity) {
    this.#maxBytes = maxBytes;
    this.buffer = idleScratch ?? Buffer.allocUnsafeSlow(SCRATCH_BYTES);
    idleScratch = null;
  }

  /** Total bytes written so far, including referenced ones. */
  get length(): number {
    return this.position + this.#referencedBytes;
  }

  /**
   * Returns the output as a list of chunks, with large byte fields by reference. The writer cannot
   * be used afterwards.
   */
  finish(): Buffer[] {
    const own = this.#takeOwn();
    if (this.#references === null) return [own];
    const chunks: Buffer[] = [];
    let start = 0;
    for (const { position, bytes } of this.#references) {
      if (position > start) chunks.push(own.subarray(start, position));
      chunks.push(bytes);
      start = position;
    }
    if (start < own.length) chunks.push(own.subarray(start));
    return chunks;
  }

  /** Ensures that the buffer has capacity for `bytes` more bytes at `position`. */
  need(bytes: number): void {
    if (bytes > this.buffer.length - this.position) this.#grow(bytes);
  }

  int8(value: number): void {
    this.need(1);
    this.buffer[this.position++] = value;
  }

  bool(value: boolean): void {
    this.int8(value ? 1 : 0);
  }

  int16(value: number): void {
    this.need(2);
    this.buffer[this.position++] = value >>> 8;
    this.buffer[this.position++] = value;
  }

  int32(value: number): void {
    this.need(4);
    this.int32At(this.position, value);
    this.position += 4;
  }

  /**
   * Writes an int32 at a position in the writer's own buffer. That equals the output position only
   * before the first referenced field.
   */
  int32At(position: number, value: number): void {
    this.buffer[position] = value >>> 24;
    this.buffer[position + 1] = value >>> 16;
    this.buffer[position + 2] = value >>> 8;
    this.buffer[position + 3] = value;
  }

  int64(value: number): void {
    const low = value >>> 0;
    this.int32((value - low) / 2 ** 32);
    this.int32(low);
  }

  exactInt64(value: bigint): void {
    this.need(8);
    this.position = this.buffer.writeBigInt64BE(value, this.position);
  }

  float64(value: number): void {
    this.need(8);
    this.position = this.buffer.writeDoubleBE(value, this.position);
  }

  uuid(value: Uuid): void {
    this.need(UUID_BYTES);
    this.uuidAt(this.position, value);
    this.position += UUID_BYTES;
  }

  /** Writes a 16-byte UUID at `position`, which must already be reserved. */
  uuidAt(position: number, value: Uuid): void {
    if (setUuid(this.buffer, position, value)) return;
    throw new ProtocolError("not-encodable", `Invalid UUID "${value}"`);
  }

  /** Writes an unsigned varint of at most 32 bits. */
  uvarint(value: number): void {
    this.need(5);
    this.position = writeUvarint(this.buffer, this.position, value);
  }

  /** Writes a zigzag varint of at most 32 bits. */
  varint(value: number): void {
    this.uvarint(((value << 1) ^ (value >> 31)) >>> 0);
  }

  /** Writes a zigzag varint of at most 64 bits. */
  varlong(value: bigint): void {
    this.need(10);
    let rest = BigInt.asUintN(64, (value << 1n) ^ (value >> 63n));
    while (rest > 0x7fn) {
      this.buffer[this.position++] = Number(rest & 0x7fn) | 0x80;
      rest >>= 7n;
    }
    this.buffer[this.position++] = Number(rest);
  }

  string(value: string): void {
    const { length } = value;
    // Most strings are short and ASCII, for which a loop is cheaper than two calls into the
    // runtime.
    this.need(2 + length);
    if (length > SHORT_STRING_LENGTH || !this.#ascii(value, this.position + 2)) {
      this.#longString(value);
      return;
    }
    this.int16(length);
    this.position += length;
  }

  compactString(value: string): void {
    const { length } = value;
    this.need(1 + length);
    if (length > SHORT_STRING_LENGTH || !this.#ascii(value, this.position + 1)) {
      const bytes = Buffer.byteLength(value);
      this.uvarint(bytes + 1);
      this.#utf8(value, bytes);
      return;
    }
    this.buffer[this.position] = length + 1;
    this.position += 1 + length;
  }

  nullableString(value: string | null): void {
    if (value === null) this.int16(-1);
    else this.string(value);
  }

  compactNullableString(value: string | null): void {
    if (value === null) this.int8(0);
    else this.compactString(value);
  }

  bytes(value: Buffer): void {
    this.int32(value.length);
    this.raw(value);
  }

  compactBytes(value: Buffer): void {
    this.uvarint(value.length + 1);
    this.raw(value);
  }

  nullableBytes(value: Buffer | null): void {
    if (value === null) this.int32(-1);
    else this.bytes(value);
  }

  compactNullableBytes(value: Buffer | null): void {
    if (value === null) this.int8(0);
    else this.compactBytes(value);
  }

  /**
   * Writes bytes without a length prefix. Large buffers are kept by reference, so the caller must
   * not modify them afterwards.
   */
  raw(value: Buffer): void {
    if (value.length >= REFERENCE_BYTES && this.#tagDepth === 0) {
      (this.#references ??= []).push({ position: this.position, bytes: value });
      this.#referencedBytes += value.length;
      return;
    }
    this.need(value.length);
    this.buffer.set(value, this.position);
    this.position += value.length;
  }

  arrayLength(count: number): void {
    if (count > MAX_INT32)
      throw new ProtocolError("not-encodable", `Array of ${count} elements is too long to encode`);
    this.int32(count);
  }

  compactArrayLength(count: number): void {
    if (count >= MAX_INT32)
      throw new ProtocolError("not-encodable", `Array of ${count} elements is too long to encode`);
    this.uvarint(count + 1);
  }

  /**
   * Starts a tagged field by writing its tag and reserving one byte for its size. Returns that
   * byte's position, to pass to `endTag`.
   */
  beginTag(tag: number): number {
    this.uvarint(tag);
    this.need(1);
    this.#tagDepth += 1;
    return this.position++;
  }

  /**
   * Finishes a tagged field by writing its size. The content is shifted if the size needs more than
   * one byte.
   */
  endTag(sizePosition: number): void {
    this.#tagDepth -= 1;
    const start = sizePosition + 1;
    const size = this.position - start;
    if (size < 0x80) {
      this.buffer[sizePosition] = size;
      return;
    }
    const contentEnd = this.position;
    const shift = uvarintBytes(size) - 1;
    this.need(shift);
    this.buffer.copyWithin(start + shift, start, contentEnd);
    this.position = sizePosition;
    this.uvarint(size);
    this.position = contentEnd + shift;
  }

  failTooLarge(): never {
    throw new ProtocolError("too-large", `The message to send exceeds ${this.#maxBytes} bytes`);
  }

  #takeOwn(): Buffer {
    const { buffer, position } = this;
    this.buffer = FINISHED;
    this.position = 0;
    if (position > MAX_COPIED_BYTES) return buffer.subarray(0, position);
    const own = Buffer.allocUnsafe(position);
    own.set(buffer.subarray(0, position));
    if (buffer.length === SCRATCH_BYTES) idleScratch = buffer;
    return own;
  }

  #grow(bytes: number): void {
    const neededBytes = this.position + bytes;
    if (neededBytes > this.#maxBytes) this.failTooLarge();
    const doubledBytes = Math.min(this.buffer.length * 2, this.#maxBytes);
    const larger = Buffer.allocUnsafeSlow(Math.max(doubledBytes, neededBytes));
    larger.set(this.buffer.subarray(0, this.position));
    this.buffer = larger;
  }

  /** Writes the string at `position` if it is pure ASCII. Returns false otherwise. */
  #ascii(value: string, position: number): boolean {
    const { buffer } = this;
    for (let index = 0; index < value.length; index += 1) {
      const code = value.charCodeAt(index);
      if (code > 0x7f) return false;
      buffer[position + index] = code;
    }
    return true;
  }

  #longString(value: string): void {
    const bytes = Buffer.byteLength(value);
    if (bytes > MAX_INT16) {
      throw new ProtocolError(
        "not-encodable",
        `String of ${bytes} bytes exceeds the limit of 32767 bytes`,
      );
    }
    this.int16(bytes);
    this.#utf8(value, bytes);
  }

  #utf8(value: string, bytes: number): void {
    this.need(bytes);
    this.position += this.buffer.write(value, this.position, bytes, "utf8");
  }
}

/**
 * Max string length for the ASCII fast path. Up to this length, the compact length prefix is one
 * byte.
 */
const SHORT_STRING_LENGTH = 64;

const FINISHED: Buffer = Buffer.alloc(0);
