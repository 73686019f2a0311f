import {
  batchBaseOffset,
  batchNextOffset,
  batchProducerId,
  batchSizeBytes,
  completeBatchesBytes,
  isControl,
} from "./batch.ts";

/** A record batch that has been fetched. */
export interface Batch {
  readonly bytes: Buffer;
  readonly baseOffset: number;
  readonly nextOffset: number;
  /** The outcome of the batch's transaction, if it has one. */
  readonly outcome: "committed" | "aborted" | "pending";
}

/** An entry in the list of aborted transactions of a Fetch response. */
export interface AbortedTransaction {
  readonly producerId: number;
  readonly firstOffset: number;
}

/**
 * Returns the complete batches in `bytes`. `aborted` is null for bytes at or after the last stable offset.
 * As in a consumer, a producer's batches are aborted from the transaction's first offset to the next marker.
 */
export function splitBatches(
  bytes: Buffer,
  aborted: readonly AbortedTransaction[] | null,
): Batch[] {
  const upcoming = (aborted ?? []).toSorted((a, b) => b.firstOffset - a.firstOffset);
  const abortingProducers = new Set<number>();
  const batches: Batch[] = [];
  const end = completeBatchesBytes(bytes);
  for (let position = 0; position < end; position += batchSizeBytes(bytes, position)) {
    const batch = bytes.subarray(position, position + batchSizeBytes(bytes, position));
    const nextOffset = batchNextOffset(batch);
    const producerId = batchProducerId(batch);
    for (
      let next = upcoming.at(-1);
      next && next.firstOffset < nextOffset;
      next = upcoming.at(-1)
    ) {
      abortingProducers.add(next.producerId);
      upcoming.pop();
    }
    const decided = abortingProducers.has(producerId) ? "aborted" : "committed";
    const outcome = aborted === null ? "pending" : decided;
    batches.push({ bytes: batch, baseOffset: batchBaseOffset(batch), nextOffset, outcome });
    if (isControl(batch)) abortingProducers.delete(producerId);
  }
  return batches;
}
