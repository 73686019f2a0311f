/** Returns the partition that Java's producer chooses for a key. */
export function partitionForKey(key: Buffer, partitionCount: number): number {
  return (murmur2(key) & 0x7fffffff) % partitionCount;
}

/** The 32-bit MurmurHash2, with Kafka's seed. */
function murmur2(bytes: Buffer): number {
  const mix = (value: number): number => Math.imul(value, 0x5bd1e995);
  const tailBytes = bytes.length % 4;
  const tailStart = bytes.length - tailBytes;
  let hash = 0x9747b28c ^ bytes.length;
  for (let position = 0; position < tailStart; position += 4) {
    const word = mix(bytes.readInt32LE(position));
    hash = mix(hash) ^ mix(word ^ (word >>> 24));
  }
  if (tailBytes > 0) hash = mix(hash ^ bytes.readUIntLE(tailStart, tailBytes));
  hash = mix(hash ^ (hash >>> 13));
  return hash ^ (hash >>> 15);
}
