import { int64At } from "./big-endian.ts";

/**
 * Any signed 64-bit integer: a number if it is a safe integer, and a bigint otherwise. It holds the
 * values that clients choose freely, without the cost of a bigint for ordinary ones.
 *
 * Each value has one representation, so `===`, `<` and Map keys work as they do for numbers.
 */
export type WideInt64 = number | bigint;

/** Converts a bigint in the int64 range to its WideInt64 representation. */
export function toWideInt64(value: bigint): WideInt64 {
  const rounded = Number(value);
  return Number.isSafeInteger(rounded) ? rounded : value;
}

/** Reads a big-endian int64 exactly. Throws RangeError if it extends past the end of the buffer. */
export function wideInt64At(bytes: Buffer, position: number): WideInt64 {
  const value = int64At(bytes, position);
  return Number.isSafeInteger(value) ? value : bytes.readBigInt64BE(position);
}

/** Clamps a value to ±(2^53 - 1), which preserves its order relative to every value in between. */
export function clampInt64(value: WideInt64): number {
  if (value > Number.MAX_SAFE_INTEGER) return Number.MAX_SAFE_INTEGER;
  return value < Number.MIN_SAFE_INTEGER ? Number.MIN_SAFE_INTEGER : Number(value);
}

/** Returns `a + b`, wrapping around on overflow like a Java long. */
export function addInt64(a: WideInt64, b: WideInt64): WideInt64 {
  if (typeof a === "number" && typeof b === "number" && Number.isSafeInteger(a + b)) return a + b;
  return toWideInt64(BigInt.asIntN(64, BigInt(a) + BigInt(b)));
}

/** Returns `a - b`, wrapping around on overflow like a Java long. */
export function subtractInt64(a: WideInt64, b: WideInt64): WideInt64 {
  return addInt64(a, -b);
}

export function maxInt64(a: WideInt64, b: WideInt64): WideInt64 {
  return b > a ? b : a;
}
