import {
  BATCH_OVERHEAD,
  batchBaseOffset,
  batchLeaderEpoch,
  batchMagic,
  batchNextOffset,
  batchSizeBytes,
  isBatchCrcValid,
  MAGIC_V2,
} from "../../protocol/records/batch.ts";

/** A validated record batch received from another broker. */
export interface ReplicatedBatch {
  readonly baseOffset: number;
  readonly nextOffset: number;
  readonly leaderEpoch: number;
  readonly bytes: Buffer;
}

/**
 * Splits records received from another broker into batches and validates them, since they may have
 * been corrupted on disk, in memory or in transit. Returns null if any batch is incomplete, is
 * corrupt, or has an epoch newer than the sending leader's.
 */
export function parseReplicatedBatches(
  records: Buffer,
  leader: { readonly leaderEpoch: number },
): readonly ReplicatedBatch[] | null {
  const batches: ReplicatedBatch[] = [];
  for (let position = 0; position < records.length;) {
    if (records.length - position < BATCH_OVERHEAD) return null;
    const sizeBytes = batchSizeBytes(records, position);
    if (sizeBytes < BATCH_OVERHEAD || sizeBytes > records.length - position) return null;
    const bytes =
      sizeBytes === records.length ? records : records.subarray(position, position + sizeBytes);
    const baseOffset = batchBaseOffset(bytes);
    const nextOffset = batchNextOffset(bytes);
    const leaderEpoch = batchLeaderEpoch(bytes);
    if (batchMagic(bytes) !== MAGIC_V2 || nextOffset <= baseOffset) return null;
    if (baseOffset < 0 || !Number.isSafeInteger(nextOffset)) return null;
    if (leaderEpoch > leader.leaderEpoch || !isBatchCrcValid(bytes)) return null;
    batches.push({ baseOffset, nextOffset, leaderEpoch, bytes });
    position += sizeBytes;
  }
  return batches;
}
