// The messages of PostgreSQL's protocol, version 3 (https://www.postgresql.org/docs/current/protocol.html). The
// libraries for it serve clients: they decode only a server's messages, and hold each of them whole.
import { MAX_BUFFERED_BYTES } from "../protocol.ts";

/** The type and the length. */
export const HEADER_BYTES = 5;
/** PostgreSQL's own limit. */
const MAX_MESSAGE_BYTES = 2 ** 30;
const EMPTY = Buffer.alloc(0);

/** A whole message, or a piece of one that is too large to hold. */
export interface Fragment {
  /** The letter that begins the message. */
  readonly type: string;
  readonly bytes: Buffer;
  readonly isFirst: boolean;
  readonly isLast: boolean;
}

/** Divides one direction of a connection into messages, once its startup is over. */
export class MessageReader {
  #unread: Buffer[] = [];
  #unreadBytes = 0;
  /** The message that is being streamed. */
  #type = "";
  #remainingBytes = 0;

  get isWithinMessage(): boolean {
    return this.#remainingBytes > 0;
  }

  append(bytes: Buffer): void {
    this.#unread.push(bytes);
    this.#unreadBytes += bytes.length;
  }

  /** Returns the first bytes without consuming them, or null if there are fewer. */
  peek(length: number): Buffer | null {
    if (this.#unreadBytes < length) return null;
    if ((this.#unread[0] ?? EMPTY).length < length) this.#unread = [Buffer.concat(this.#unread)];
    return this.#unread[0] ?? EMPTY;
  }

  /** Consumes bytes. Default: all. */
  take(length = this.#unreadBytes): Buffer {
    const first = this.peek(length) ?? EMPTY;
    if (first.length > length) this.#unread[0] = first.subarray(length);
    else this.#unread.shift();
    this.#unreadBytes -= length;
    return first.subarray(0, length);
  }

  /** Returns null if it needs more bytes. Bytes that are `invalid` stay unread. */
  next(): Fragment | "invalid" | null {
    const isFirst = this.#remainingBytes === 0;
    if (isFirst) {
      const header = this.peek(HEADER_BYTES);
      if (header === null) return null;
      const length = 1 + header.readInt32BE(1);
      if (length < HEADER_BYTES || length > MAX_MESSAGE_BYTES) return "invalid";
      if (this.#unreadBytes < Math.min(length, MAX_BUFFERED_BYTES)) return null;
      this.#type = String.fromCodePoint(header.readUInt8(0));
      this.#remainingBytes = length;
    } else if (this.#unreadBytes === 0) return null;
    const bytes = this.take(Math.min(this.#remainingBytes, this.#unreadBytes));
    this.#remainingBytes -= bytes.length;
    return { type: this.#type, bytes, isFirst, isLast: this.#remainingBytes === 0 };
  }
}

/** Returns the null-terminated string at an offset, with one character for each byte. */
export function stringAt(message: Buffer, offset: number): string {
  const end = message.indexOf(0, offset);
  return message.toString("latin1", offset, end < 0 ? message.length : end);
}

/** Encodes a message. The body has one character for each byte. */
export function encode(type: string, body: string): Buffer {
  const message = Buffer.from(`${type}\0\0\0\0${body}`, "latin1");
  message.writeInt32BE(message.length - 1, 1);
  return message;
}

/** Reads an ErrorResponse, each of whose fields begins with a letter. */
export function decodeError(message: Buffer): { sqlstate: string; isFatal: boolean } {
  const fields = message.toString("latin1", HEADER_BYTES).split("\0");
  const sqlstate = fields.find((field) => /^C[\dA-Z]{5}$/.test(field))?.slice(1) ?? "XX000";
  return { sqlstate, isFatal: fields.some((field) => /^[SV](?:FATAL|PANIC)$/.test(field)) };
}

export function errorResponse(severity: "ERROR" | "FATAL", sqlstate: string, text: string): Buffer {
  return encode("E", `S${severity}\0V${severity}\0C${sqlstate}\0M${text}\0\0`);
}

/**
 * Returns as text the integers, numerics and UUIDs that the bytes may hold in binary format. Parameters, elements of
 * arrays and fields of COPY all follow their length in 32 bits, so this needs neither their types nor their
 * structure. A wrong guess is harmless, because it is not an id.
 */
export function binaryValuesIn(bytes: Buffer): string {
  let text = "";
  for (
    let at = bytes.indexOf(0);
    at >= 0 && at + 8 <= bytes.length;
    at = bytes.indexOf(0, at + 1)
  ) {
    const length = bytes.readUInt32BE(at);
    if (length >= 4 && length <= 32 && at + 4 + length <= bytes.length)
      text += readingsOf(bytes.subarray(at + 4, at + 4 + length));
  }
  return text;
}

function readingsOf(value: Buffer): string {
  if (value.length === 4) return ` ${value.readInt32BE()}`;
  if (value.length === 8) return ` ${value.readBigInt64BE()}`;
  const hex = value.length === 16 ? value.toString("hex") : "";
  return `${hex.replace(/(.{8})(.{4})(.{4})(.{4})/, " $1-$2-$3-$4-")}${numericOf(value)}`;
}

/** A numeric has the number of its digits in base 10,000, the weight of the first, a sign, a scale and the digits. */
function numericOf(value: Buffer): string {
  const digitCount = value.readUInt16BE(0);
  const weight = value.readUInt16BE(2);
  if (value.length !== 8 + 2 * digitCount || weight > 12) return "";
  let integer = 0n;
  for (let index = 0; index <= weight; index += 1)
    integer =
      integer * 10_000n + BigInt(index < digitCount ? value.readUInt16BE(8 + 2 * index) : 0);
  return ` ${integer}`;
}
