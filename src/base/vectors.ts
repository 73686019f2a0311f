/**
 * Returns the buffers without their first `byteCount` bytes: the remainder after a short vectored
 * write.
 */
export function skipBytes(buffers: readonly Uint8Array[], byteCount: number): Uint8Array[] {
  const left: Uint8Array[] = [];
  let takenBytes = byteCount;
  for (const buffer of buffers) {
    if (takenBytes < buffer.length)
      left.push(takenBytes > 0 ? buffer.subarray(takenBytes) : buffer);
    takenBytes = Math.max(0, takenBytes - buffer.length);
  }
  return left;
}
