import { MAX_RECORDS_PER_REQUEST } from "./controller.ts";

/** Max size of a metadata log batch (Kafka's KafkaRaftClient.MAX_BATCH_SIZE_BYTES). */
export const MAX_BATCH_BYTES = 8 * 1024 * 1024;

/**
 * Upper bound on the bytes that a record needs in addition to its value: lengths, deltas and
 * attributes.
 */
const RECORD_OVERHEAD_BYTES = 32;

/**
 * Splits an operation's records into as few log batches as possible, keeping their order. Each
 * batch is atomic across a crash. Only cluster-wide operations need several batches, and they order
 * their records so that any prefix is safe.
 */
export function recordBatches(
  records: readonly Buffer[],
  {
    maxRecords = MAX_RECORDS_PER_REQUEST,
    maxBytes = MAX_BATCH_BYTES,
  }: { readonly maxRecords?: number; readonly maxBytes?: number } = {},
): Buffer[][] {
  const batches: Buffer[][] = [];
  let batch: Buffer[] = [];
  let bytes = 0;
  for (const record of records) {
    const recordBytes = record.length + RECORD_OVERHEAD_BYTES;
    const isFull = batch.length === maxRecords || bytes + recordBytes > maxBytes;
    if (batch.length > 0 && isFull) {
      batches.push(batch);
      batch = [];
      bytes = 0;
    }
    batch.push(record);
    bytes += recordBytes;
  }
  if (batch.length > 0) batches.push(batch);
  return batches;
}

/**
 * Whether the records fit in one batch. Client requests must, so that they take effect atomically.
 */
export function fitsOneBatch(records: readonly Buffer[]): boolean {
  return recordBatches(records).length <= 1;
}
