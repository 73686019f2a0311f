/**
 * Binary search over the integers from `start` to `end` (exclusive, both below 2^31). `isBefore` must hold for a prefix of
 * them. Returns the first integer for which it does not hold, or `end`.
 */
export function bisect(start: number, end: number, isBefore: (index: number) => boolean): number {
  let low = start;
  let high = end;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBefore(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Returns the length of the prefix of `items` for which `isBefore` holds. */
export function partitionPoint<T>(items: ArrayLike<T>, isBefore: (item: T) => boolean): number {
  return bisect(0, items.length, (index) => isBefore(items[index] as T));
}
