import type { StateBatch } from "../contract.ts";

/**
 * Merges a change into the stored batches of a share partition (Kafka's PersisterStateBatchCombiner).
 * Where batches overlap, the higher delivery count wins, and then the higher delivery state, so the
 * result is the same if writes are repeated or reordered. Offsets below `startOffset` are dropped.
 *
 * `stored` and the result are sorted and do not overlap. `changes` need be neither.
 */
export function mergeBatches(
  stored: readonly StateBatch[],
  changes: readonly StateBatch[],
  startOffset: number,
): StateBatch[] {
  if (changes.length <= 1) return mergeSorted(stored, changes, startOffset);
  const half = changes.length >> 1;
  const first = mergeBatches([], changes.slice(0, half), startOffset);
  return mergeSorted(stored, mergeBatches(first, changes.slice(half), startOffset), startOffset);
}

function mergeSorted(
  left: readonly StateBatch[],
  right: readonly StateBatch[],
  startOffset: number,
): StateBatch[] {
  const merged: StateBatch[] = [];
  let leftIndex = 0;
  let rightIndex = 0;
  for (let offset = startOffset; offset < Infinity;) {
    leftIndex = skipBelow(left, leftIndex, offset);
    rightIndex = skipBelow(right, rightIndex, offset);
    const a = left[leftIndex];
    const b = right[rightIndex];
    const endOffset = Math.min(nextBoundary(a, offset), nextBoundary(b, offset));
    const winner = stronger(covering(a, offset), covering(b, offset));
    if (winner !== null) append(merged, winner, offset, endOffset - 1);
    offset = endOffset;
  }
  return merged;
}

/** Returns the first index from `index` on whose batch does not end below `offset`. */
function skipBelow(batches: readonly StateBatch[], index: number, offset: number): number {
  let next = index;
  while ((batches[next]?.lastOffset ?? Infinity) < offset) next += 1;
  return next;
}

/** Returns the first offset after `offset` at which the batch has begun or ended. */
function nextBoundary(batch: StateBatch | undefined, offset: number): number {
  if (batch === undefined) return Infinity;
  return batch.firstOffset > offset ? batch.firstOffset : batch.lastOffset + 1;
}

function covering(batch: StateBatch | undefined, offset: number): StateBatch | null {
  return batch !== undefined && batch.firstOffset <= offset ? batch : null;
}

function stronger(a: StateBatch | null, b: StateBatch | null): StateBatch | null {
  if (a === null || b === null) return a ?? b;
  return compare(a, b) >= 0 ? a : b;
}

function compare(a: StateBatch, b: StateBatch): number {
  return a.deliveryCount - b.deliveryCount || a.deliveryState - b.deliveryState;
}

/** Appends a part of a batch, and joins it to the previous batch if that is adjacent and alike. */
function append(
  merged: StateBatch[],
  batch: StateBatch,
  firstOffset: number,
  lastOffset: number,
): void {
  const last = merged.at(-1);
  if (last?.lastOffset === firstOffset - 1 && compare(last, batch) === 0) {
    merged[merged.length - 1] = { ...last, lastOffset };
  } else {
    const { deliveryState, deliveryCount } = batch;
    merged.push({ firstOffset, lastOffset, deliveryState, deliveryCount });
  }
}
