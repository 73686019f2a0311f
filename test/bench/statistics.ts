import assert from "node:assert/strict";

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

export function median(values: readonly number[]): number {
  assert(values.length > 0, "A median needs at least one value");
  const sorted = values.toSorted((a, b) => a - b);
  const middle = (sorted.length - 1) / 2;
  return (sorted[Math.floor(middle)]! + sorted[Math.ceil(middle)]!) / 2;
}

/** Returns the smallest value that `percent` of the values do not exceed. */
export function percentile(values: readonly number[], percent: number): number {
  assert(values.length > 0, "A percentile needs at least one value");
  return values.toSorted((a, b) => a - b)[Math.ceil((values.length * percent) / 100) - 1]!;
}

/** Returns the max difference between neighbors in an ascending list. */
export function maxGap(values: readonly number[]): number {
  assert(values.length > 1, "A gap needs at least two values");
  return Math.max(...values.slice(1).map((value, index) => value - values[index]!));
}
