// Whole numbers in network order. Buffer has the same, but checks the types of its arguments behind a wrapper that is
// not inlined, and the header of each batch is read dozens of times. All throw RangeError where the bytes end before.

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

/** Beyond ±2^53 it is rounded. */
export function int64At(bytes: Uint8Array, position: number): number {
  return int32At(bytes, position) * 2 ** 32 + (int32At(bytes, position + 4) >>> 0);
}

/** From 0 to 255. */
export function byteAt(bytes: Uint8Array, position: number): number {
  return bytes[position] ?? outOfRange(bytes, position);
}

/** Writes a safe integer. */
export function setInt64(bytes: Buffer, position: number, value: number): void {
  bytes.writeInt32BE(Math.floor(value / 2 ** 32), position);
  bytes.writeInt32BE(value | 0, position + 4);
}

function outOfRange(bytes: Uint8Array, position: number): never {
  throw new RangeError(`there is no byte ${position} in ${bytes.length}`);
}
