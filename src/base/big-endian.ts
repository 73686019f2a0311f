// Big-endian integer accessors. Buffer's own methods validate their arguments in a wrapper that V8
// does not inline, which matters because each batch header is read dozens of times. All of these
// throw RangeError if the value extends past the end of the buffer.

export function int16At(bytes: Uint8Array, position: number): number {
  return ((byteAt(bytes, position) << 24) >> 16) | byteAt(bytes, position + 1);
}

export function int32At(bytes: Uint8Array, position: number): number {
  return (
    (byteAt(bytes, position) << 24) |
    (byteAt(bytes, position + 1) << 16) |
    (byteAt(bytes, position + 2) << 8) |
    byteAt(bytes, position + 3)
  );
}

/** Reads a signed 64-bit integer as a number. Values beyond ±2^53 are rounded. */
export function int64At(bytes: Uint8Array, position: number): number {
  return int32At(bytes, position) * 2 ** 32 + (int32At(bytes, position + 4) >>> 0);
}

/** Reads an unsigned byte (0 to 255). */
export function byteAt(bytes: Uint8Array, position: number): number {
  return bytes[position] ?? outOfRange(bytes, position);
}

/** Writes a safe integer as a signed 64-bit value. */
export function setInt64(bytes: Buffer, position: number, value: number): void {
  bytes.writeInt32BE(Math.floor(value / 2 ** 32), position);
  bytes.writeInt32BE(value | 0, position + 4);
}

function outOfRange(bytes: Uint8Array, position: number): never {
  throw new RangeError(
    `Position ${position} is out of range for a buffer of ${bytes.length} bytes`,
  );
}
