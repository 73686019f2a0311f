import { crc32c } from "../../base/crc32c.ts";

// The format of the ledger's files: a sequence of frames, each a JSON value with optional raw bytes.
//
//   uint32  size of the whole frame
//   uint32  bitwise complement of the size, which tells a corrupt size from a torn last frame
//   uint32  CRC-32C of the rest of the frame
//   uint32  size of the JSON text
//   bytes   JSON text, then the payload

export const FRAME_HEADER_BYTES = 16;
const SIZE_CHECK_AT = 4;
const CRC_AT = 8;
const JSON_SIZE_AT = 12;

/** The largest buffer that an encoder keeps for reuse. */
const MAX_REUSED_BYTES = 8 * 1024 * 1024;

/** A decoded frame. */
export interface Frame {
  readonly value: unknown;
  readonly payload: Buffer;
}

/** Encodes frames into a buffer that it reuses. */
export class FrameEncoder {
  #buffer = Buffer.alloc(0);

  /** Returns the frame, which is valid until the next call. */
  encode(value: object, payload: readonly Buffer[]): Buffer {
    const json = JSON.stringify(value);
    const jsonBytes = Buffer.byteLength(json);
    let position = FRAME_HEADER_BYTES + jsonBytes;
    const frame = this.#allocate(payload.reduce((sum, { length }) => sum + length, position));
    frame.writeUInt32BE(frame.length, 0);
    frame.writeInt32BE(~frame.length, SIZE_CHECK_AT);
    frame.writeUInt32BE(jsonBytes, JSON_SIZE_AT);
    frame.write(json, FRAME_HEADER_BYTES);
    for (const part of payload) position += part.copy(frame, position);
    frame.writeUInt32BE(crc32c(frame, JSON_SIZE_AT), CRC_AT);
    return frame;
  }

  #allocate(sizeBytes: number): Buffer {
    if (2 * sizeBytes > MAX_REUSED_BYTES) return Buffer.allocUnsafeSlow(sizeBytes);
    if (sizeBytes > this.#buffer.length) this.#buffer = Buffer.allocUnsafeSlow(2 * sizeBytes);
    return this.#buffer.subarray(0, sizeBytes);
  }
}

/** Returns the size of the frame that starts with `header`, or "corrupt". */
export function frameSizeBytes(header: Buffer): number | "corrupt" {
  const sizeBytes = header.readInt32BE(0);
  const isValid =
    sizeBytes >= FRAME_HEADER_BYTES && header.readInt32BE(SIZE_CHECK_AT) === ~sizeBytes;
  return isValid ? sizeBytes : "corrupt";
}

/** Returns the JSON text of exactly one frame, or null if the frame is corrupt. */
export function jsonOfFrame(frame: Buffer): string | null {
  if (crc32c(frame, JSON_SIZE_AT) !== frame.readUInt32BE(CRC_AT)) return null;
  return frame.subarray(FRAME_HEADER_BYTES).toString("utf8", 0, frame.readUInt32BE(JSON_SIZE_AT));
}

/** Decodes exactly one frame. The payload shares its memory. */
export function decodeFrame(frame: Buffer): Frame | "corrupt" {
  const json = jsonOfFrame(frame);
  const payload = frame.subarray(FRAME_HEADER_BYTES + frame.readUInt32BE(JSON_SIZE_AT));
  return json === null ? "corrupt" : { value: JSON.parse(json), payload };
}
