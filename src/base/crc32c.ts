import { createRequire } from "node:module";

type Checksum = (bytes: Uint8Array) => number;

/**
 * Inputs shorter than this are faster in JavaScript than with a native call (measured: 0.2 µs
 * against 0.45 µs at 64 bytes, break-even at about 384).
 */
const NATIVE_MIN_BYTES = 384;

const require = createRequire(import.meta.url);
/**
 * CRC-32C in plain JavaScript. It is the fallback on platforms without a prebuilt binary, and the
 * reference in tests.
 */
export const pureCrc32c = loadPure();
const nativeChecksum = loadNative() ?? pureCrc32c;

/** CRC-32C (Castagnoli) of `bytes[start, end)` as an unsigned 32-bit number. */
export function crc32c(bytes: Uint8Array, start = 0, end = bytes.length): number {
  const range = start === 0 && end === bytes.length ? bytes : bytes.subarray(start, end);
  return range.length < NATIVE_MIN_BYTES ? pureCrc32c(range) : nativeChecksum(range);
}

function loadPure(): Checksum {
  const { buf } = require("crc-32/crc32c.js") as { buf: (bytes: Uint8Array) => number };
  return (bytes) => buf(bytes) >>> 0;
}

function loadNative(): Checksum | null {
  try {
    // The package loads its platform binary here, and throws if none was published.
    return (require("@node-rs/crc32") as { crc32c: Checksum }).crc32c;
  } catch {
    // Fall back to JavaScript: same result, but slower (1.4 against 5 GB/s).
    return null;
  }
}
