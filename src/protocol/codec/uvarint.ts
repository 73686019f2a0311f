// Unsigned varints, as Kafka's protocol and Protocol Buffers both have them: whole numbers from 0 to 2^53.

/** How many bytes it takes. */
export function uvarintBytes(value: number): number {
  let count = 1;
  for (let limit = 128; value >= limit; limit *= 128) count += 1;
  return count;
}

/** Writes it where there is room; returns the position behind it. */
export function writeUvarint(bytes: Buffer, position: number, value: number): number {
  let at = position;
  let rest = value;
  for (; rest >= 128; rest = Math.floor(rest / 128)) bytes[at++] = (rest & 0x7f) | 0x80;
  bytes[at] = rest;
  return at + 1;
}
