import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import {
  batchBaseOffset,
  batchBaseTimestamp,
  batchLastOffset,
  batchLeaderEpoch,
  batchRecordCount,
  batchSizeBytes,
  isControl,
} from "../../protocol/records/batch.ts";
import { batchBody, iterateRecords } from "../../protocol/records/record.ts";

/**
 * A batch of metadata records that the quorum has committed. It corresponds to exactly one append.
 */
export interface CommittedBatch {
  readonly baseOffset: number;
  readonly lastOffset: number;
  readonly leaderEpoch: number;
  readonly timestampMs: number;
  /** The record values, one per offset. Empty for a Raft control batch. */
  readonly records: readonly Buffer[];
}

/** Decodes the complete batches returned by a log read. Throws KafkaError CORRUPT_MESSAGE. */
export function readCommittedBatches(records: Buffer): CommittedBatch[] {
  const batches: CommittedBatch[] = [];
  let position = 0;
  while (position < records.length) {
    batches.push({
      baseOffset: batchBaseOffset(records, position),
      lastOffset: batchLastOffset(records, position),
      leaderEpoch: batchLeaderEpoch(records, position),
      timestampMs: batchBaseTimestamp(records, position),
      records: isControl(records, position) ? [] : valuesOf(records, position),
    });
    position += batchSizeBytes(records, position);
  }
  return batches;
}

/** Returns the record values of the batch at `position`. The metadata log is never compressed. */
export function valuesOf(records: Buffer, position: number): Buffer[] {
  const { body } = batchBody(records, position);
  const values: Buffer[] = [];
  for (const record of iterateRecords(body, batchRecordCount(records, position))) {
    if (record.value === null) {
      throw new KafkaError("CORRUPT_MESSAGE", "Metadata record has a null value");
    }
    values.push(record.value);
  }
  return values;
}
