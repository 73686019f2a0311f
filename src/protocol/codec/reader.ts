import { byteAt, int16At, int32At, int64At } from "../../base/big-endian.ts";
import { type Uuid, UUID_BYTES, uuidAt } from "../../base/ids.ts";
import { type WideInt64, wideInt64At } from "../../base/int64.ts";
import { ProtocolError, type ProtocolErrorKind } from "../errors/kafka-error.ts";
import { EMPTY_BYTES } from "./plan.ts";

/** A tagged field that is not in the schema, with its raw bytes. */
export interface UnknownTag {
  readonly tag: number;
  readonly bytes: Buffer;
}

/**
 * The property under which a decoded struct keeps its unknown tagged fields, so that re-encoding
 * preserves them. Absent if there are none.
 */
export const UNKNOWN_TAGS: unique symbol = Symbol("unknown tagged fields");

/** Max unknown tagged fields kept per struct. Any further ones are skipped. */
export const MAX_UNKNOWN_TAGS = 64;

/** Heap overhead of one kept unknown tag, excluding its content. */
const UNKNOWN_TAG_HEAP_BYTES = 160;

const BASE_BUDGET_BYTES = 1024 * 1024;
const BUDGET_FACTOR = 16;
const MAX_BUDGET_BYTES = 64 * 1024 * 1024;

/**
 * Returns the max heap memory that decoding a message of `wireBytes` bytes may allocate. Byte
 * fields are slices and do not count. Real messages need about 4 times their wire size; a malicious
 * array of empty structs needs up to 50 times.
 */
export function decodeBudgetBytes(wireBytes: number): number {
  return Math.min(BASE_BUDGET_BYTES + BUDGET_FACTOR * wireBytes, MAX_BUDGET_BYTES);
}

/**
 * Reads Kafka protocol primitives from `buffer`, between `position` and `end`. Every method checks
 * bounds first. Invalid input throws a ProtocolError whose message starts with `subject`.
 */
export class Reader {
  readonly buffer: Buffer;
  readonly subject: string;
  /** Index of the next byte to read. Compiled codecs advance it directly after checking bounds. */
  position: number;
  /** Exclusive end of the message, or of the tagged field being read. */
  end: number;
  #budgetBytes: number;
  readonly #maxTextBytes: number;
  #textBytes = 0;

  constructor(buffer: Buffer, subject: string, position = 0, maxTextBytes = Infinity) {
    this.#maxTextBytes = maxTextBytes;
    this.buffer = buffer;
    this.subject = subject;
    this.position = position;
    this.end = buffer.length;
    this.#budgetBytes = decodeBudgetBytes(buffer.length - position);
    if (position > buffer.length)
      this.fail("truncated", "start position is beyond the end of the buffer");
  }

  fail(kind: ProtocolErrorKind, text: string): never {
    throw new ProtocolError(kind, `${this.subject}: ${text}, at byte ${this.position}`);
  }

  /** Throws unless at least `bytes` bytes remain. */
  need(bytes: number): void {
    if (bytes > this.end - this.position) {
      this.fail(
        "truncated",
        `expected ${bytes} more bytes but only ${this.end - this.position} remain`,
      );
    }
  }

  /** Throws if any bytes remain unread. */
  finish(): void {
    if (this.position !== this.end) {
      this.fail("malformed", `${this.end - this.position} unexpected trailing bytes`);
    }
  }

  bool(): boolean {
    const value = this.#byte();
    if (value > 1) this.failBoolean(value);
    return value === 1;
  }

  int8(): number {
    this.need(1);
    return this.buffer.readInt8(this.position++);
  }

  int16(): number {
    return int16At(this.buffer, this.#take(2));
  }

  uint16(): number {
    return this.buffer.readUInt16BE(this.#take(2));
  }

  int32(): number {
    return int32At(this.buffer, this.#take(4));
  }

  uint32(): number {
    return this.buffer.readUInt32BE(this.#take(4));
  }

  /** Reads an int64 as a number. Throws if it is not a safe integer. */
  int64(): number {
    const value = int64At(this.buffer, this.#take(8));
    if (!Number.isSafeInteger(value)) this.failUnsafe();
    return value;
  }

  wideInt64(): WideInt64 {
    return wideInt64At(this.buffer, this.#take(8));
  }

  exactInt64(): bigint {
    return this.buffer.readBigInt64BE(this.#take(8));
  }

  float64(): number {
    return this.buffer.readDoubleBE(this.#take(8));
  }

  uuid(): Uuid {
    return uuidAt(this.buffer, this.#take(UUID_BYTES));
  }

  /** Reads an unsigned varint of at most 32 bits. */
  uvarint(): number {
    let value = 0;
    for (let shift = 0; shift < 28; shift += 7) {
      const byte = this.#byte();
      value |= (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    const last = this.#byte();
    if (last > 0x0f) this.fail("malformed", "varint exceeds 32 bits");
    return (value | (last << 28)) >>> 0;
  }

  /** Reads a zigzag varint of at most 32 bits. */
  varint(): number {
    const value = this.uvarint();
    return (value >>> 1) ^ -(value & 1);
  }

  /** Reads a zigzag varint of at most 64 bits. */
  varlong(): bigint {
    let value = 0n;
    for (let shift = 0n; shift < 63n; shift += 7n) {
      const byte = this.#byte();
      value |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) return (value >> 1n) ^ -(value & 1n);
    }
    const last = this.#byte();
    if (last > 1) this.fail("malformed", "varlong exceeds 64 bits");
    value |= BigInt(last) << 63n;
    return (value >> 1n) ^ -(value & 1n);
  }

  string(): string {
    return this.#text(this.int16()) ?? this.failNull();
  }

  nullableString(): string | null {
    return this.#text(this.int16());
  }

  compactString(): string {
    return this.#text(this.uvarint() - 1) ?? this.failNull();
  }

  compactNullableString(): string | null {
    return this.#text(this.uvarint() - 1);
  }

  /** Reads a bytes field with an int32 length. Returns a slice of the buffer, not a copy. */
  bytes(): Buffer {
    return this.#slice(this.int32()) ?? this.failNull();
  }

  nullableBytes(): Buffer | null {
    return this.#slice(this.int32());
  }

  compactBytes(): Buffer {
    return this.#slice(this.uvarint() - 1) ?? this.failNull();
  }

  compactNullableBytes(): Buffer | null {
    return this.#slice(this.uvarint() - 1);
  }

  /**
   * Reads an array length, or -1 for null. Throws, before anything is allocated, if that many
   * elements cannot fit in the remaining bytes or in the allocation budget.
   */
  arrayLength(elementWireBytes: number, elementHeapBytes: number): number {
    return this.#checkedLength(this.int32(), elementWireBytes, elementHeapBytes);
  }

  compactArrayLength(elementWireBytes: number, elementHeapBytes: number): number {
    return this.#checkedLength(this.uvarint() - 1, elementWireBytes, elementHeapBytes);
  }

  /** Reads the marker byte before a nullable struct, and returns whether the struct is present. */
  structPresence(): boolean {
    const marker = this.int8();
    if (marker !== 1 && marker !== -1)
      this.fail("malformed", `invalid nullable struct marker ${marker}`);
    return marker === 1;
  }

  /**
   * Reads the marker before a nullable struct in a tagged field, and returns whether the struct is
   * present.
   */
  taggedStructPresence(): boolean {
    const marker = this.uvarint();
    if (marker !== 1 && marker !== 0)
      this.fail("malformed", `invalid nullable struct marker ${marker}`);
    return marker === 1;
  }

  /**
   * Reads the number of tagged fields. Throws if they cannot fit in the remaining bytes, at two
   * bytes each.
   */
  tagCount(): number {
    const count = this.uvarint();
    if (count * 2 > this.end - this.position) {
      this.fail("truncated", `${count} tagged fields do not fit in the remaining bytes`);
    }
    return count;
  }

  /**
   * Reads a tagged field's size and narrows `end` to that field. Returns the previous `end`, to
   * pass to `leaveTag`.
   */
  enterTag(): number {
    const size = this.uvarint();
    this.need(size);
    const outerEnd = this.end;
    this.end = this.position + size;
    return outerEnd;
  }

  /** Checks that the tagged field was fully read, and restores `end`. */
  leaveTag(outerEnd: number): void {
    this.finish();
    this.end = outerEnd;
  }

  /**
   * Consumes the current tagged field and adds it to `kept`, unless MAX_UNKNOWN_TAGS is reached.
   * Returns the updated list.
   */
  keepUnknownTag(kept: UnknownTag[] | undefined, tag: number): UnknownTag[] | undefined {
    const start = this.position;
    this.position = this.end;
    if (kept !== undefined && kept.length >= MAX_UNKNOWN_TAGS) return kept;
    this.#charge(UNKNOWN_TAG_HEAP_BYTES);
    const entry = { tag, bytes: this.buffer.subarray(start, this.end) };
    if (kept === undefined) return [entry];
    kept.push(entry);
    return kept;
  }

  failNull(): never {
    return this.fail("malformed", "field is null but is not nullable in this version");
  }

  failBoolean(value: number): never {
    return this.fail("malformed", `invalid boolean value ${value}`);
  }

  failUnsafe(): never {
    return this.fail("unsafe-int64", "int64 is outside the supported range ±(2^53 - 1)");
  }

  #take(bytes: number): number {
    this.need(bytes);
    const start = this.position;
    this.position = start + bytes;
    return start;
  }

  #byte(): number {
    this.need(1);
    return byteAt(this.buffer, this.position++);
  }

  #text(length: number): string | null {
    if (length <= 0) return length === 0 ? "" : this.#null(length);
    const start = this.#take(length);
    this.#textBytes += length;
    if (this.#textBytes > this.#maxTextBytes) {
      this.fail("too-large", `the strings exceed ${this.#maxTextBytes} bytes`);
    }
    return textAt(this.buffer, start, length);
  }

  #slice(length: number): Buffer | null {
    if (length <= 0) return length === 0 ? EMPTY_BYTES : this.#null(length);
    const start = this.#take(length);
    return this.buffer.subarray(start, start + length);
  }

  #checkedLength(count: number, elementWireBytes: number, elementHeapBytes: number): number {
    if (count <= 0) {
      if (count < 0) this.#null(count);
      return count;
    }
    if (count * elementWireBytes > this.end - this.position) {
      this.fail("truncated", `${count} array elements do not fit in the remaining bytes`);
    }
    this.#charge(count * elementHeapBytes);
    return count;
  }

  #charge(bytes: number): void {
    this.#budgetBytes -= bytes;
    if (this.#budgetBytes < 0) this.fail("too-large", "decoding would exceed the memory limit");
  }

  #null(length: number): null {
    if (length !== -1) this.fail("malformed", `invalid length ${length}`);
    return null;
  }
}

/** Max length of a cached string, in bytes. */
const MAX_RECENT_BYTES = 64;

/**
 * The most recently decoded string of each byte length. The same client id and topic names arrive
 * in every request. Reusing them avoids a call into the runtime and rehashing a new string.
 */
const recent = Array.from({ length: MAX_RECENT_BYTES + 1 }, () => "");

/** Decodes `length` bytes of UTF-8 at `position`, reusing a cached string if it matches. */
export function textAt(bytes: Buffer, position: number, length: number): string {
  const isShort = length <= MAX_RECENT_BYTES;
  const cached = isShort ? recent[length] : undefined;
  if (cached?.length === length && matchesAt(cached, bytes, position)) return cached;
  const text = bytes.toString("utf8", position, position + length);
  if (isShort) recent[length] = text;
  return text;
}

/**
 * Whether the bytes at `position` equal `text`. The string must have as many characters as it had
 * bytes, so that each is ASCII or U+FFFD, which matches no byte.
 */
function matchesAt(text: string, bytes: Buffer, position: number): boolean {
  for (let index = 0; index < text.length; index += 1) {
    if (bytes[position + index] !== text.charCodeAt(index)) return false;
  }
  return true;
}
