// Unsigned varints, as used by the Kafka protocol and Protocol Buffers, for integers from 0 to
// 2^53.

/** Returns the encoded size of an unsigned varint, in bytes. */
export function uvarintBytes(value: number): number {
  let count = 1;
  for (let limit = 128; value >= limit; limit *= 128) count += 1;
  return count;
}

/**
 * Writes an unsigned varint and returns the position after it. The buffer must have enough space.
 */
export function writeUvarint(bytes: Buffer, position: number, value: number): number {
  let at = position;
  let rest = value;
  for (; rest >= 128; rest = Math.floor(rest / 128)) bytes[at++] = (rest & 0x7f) | 0x80;
  bytes[at] = rest;
  return at + 1;
}
