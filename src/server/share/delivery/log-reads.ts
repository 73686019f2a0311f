// What a share partition reads from the log of its partition.
import type { Offload } from "../../../base/offload.ts";
import { KafkaError } from "../../../protocol/errors/kafka-error.ts";
import { LATEST_TIMESTAMP } from "../../../protocol/messages/02-list-offsets.ts";
import { batchRecordCount, isControl } from "../../../protocol/records/batch.ts";
import { splitBatches } from "../../../protocol/records/fetched-batches.ts";
import { findOffset } from "../../../replica/fetch/list-offsets.ts";
import {
  type ConsumerRead,
  readCached,
  readRecords,
  readWithAborted,
} from "../../../replica/fetch/read-records.ts";
import type { ReadablePartition } from "../../../replica/partition/readable-partition.ts";
import type { LogContents } from "../partition/acquisition.ts";
import type { Offsets } from "../partition/ranges.ts";

export interface ReadLimits {
  readonly maxBytes: number;
  /** Whether to read the first batch even if it is larger than `maxBytes`. */
  readonly minOneBatch: boolean;
  readonly isReadCommitted: boolean;
}

export interface ShareRead extends LogContents {
  /** Whether the log has more records that the group may read. */
  readonly hasMore: boolean;
  readonly records: Buffer;
  /** Returns the batches from the first to the last one that has any of the offsets. */
  readonly slice: (offsets: Offsets) => Buffer;
  /** Returns the borrowed memory of `records`. */
  readonly release: () => void;
}

/** Returns the end of the records that a group may read. */
export function readEndOf(replica: ReadablePartition, isReadCommitted: boolean): number {
  return isReadCommitted ? replica.lastStableOffset : replica.highWatermark;
}

/** Reads the batches that have the wanted offsets, as far as the limits allow. Throws the log's errors. */
export async function readOffsets(
  replica: ReadablePartition,
  wanted: Offsets,
  { maxBytes, minOneBatch, isReadCommitted }: ReadLimits,
): Promise<ShareRead> {
  const { log } = replica;
  const readEnd = readEndOf(replica, isReadCommitted);
  const offset = wanted.firstOffset;
  const endOffset = await batchEndOf(replica, wanted.lastOffset, readEnd);
  const options = { offset, endOffset, maxBytes, minOneBatch, mayLend: true };
  const read = isReadCommitted ? readWithAborted : readRecords;
  const found: ConsumerRead =
    readCached(log, options, isReadCommitted) ?? (await read(log, options));
  const { records } = found;
  const batches = splitBatches(records, found.aborted ?? []).map(
    ({ bytes, baseOffset, nextOffset, outcome }) => ({
      firstOffset: baseOffset,
      lastOffset: nextOffset - 1,
      // As on Kafka, a member gets the transaction markers, and acknowledges them as gaps.
      isHidden: batchRecordCount(bytes) === 0 || (outcome === "aborted" && !isControl(bytes)),
      position: bytes.byteOffset - records.byteOffset,
    }),
  );
  return {
    offset,
    batches,
    records,
    hasMore: found.nextOffset < readEnd,
    slice: ({ firstOffset, lastOffset }) =>
      records.subarray(
        batches.find((batch) => batch.lastOffset >= firstOffset)?.position,
        batches.find((batch) => batch.firstOffset > lastOffset)?.position,
      ),
    release: () => found.release?.(),
  };
}

/** Applies `share.auto.offset.reset`. Throws KafkaError OFFSET_NOT_AVAILABLE if no offset matches yet. */
export async function resetOffsetOf(
  replica: ReadablePartition,
  strategy: string,
  { nowMs, offload }: { readonly nowMs: number; readonly offload: Offload },
): Promise<number> {
  if (strategy === "earliest") return replica.logStartOffset;
  const timestamp = strategy === "latest" ? LATEST_TIMESTAMP : timestampOf(strategy, nowMs);
  const { offset } = await findOffset(replica, { timestamp, readEnd: "highWatermark" }, offload);
  if (offset >= 0) return offset;
  throw new KafkaError("OFFSET_NOT_AVAILABLE", `No record has a timestamp from ${timestamp} on.`);
}

function timestampOf(byDuration: string, nowMs: number): bigint {
  const duration = Temporal.Duration.from(byDuration.slice("by_duration:".length));
  return BigInt(Math.max(0, Math.floor(nowMs - duration.total("milliseconds"))));
}

/**
 * Returns the end of the batch that has `offset`. A request allows 50 MB by default, but usually
 * acquires only 500 records, so its limit in bytes must not be what ends the read.
 */
async function batchEndOf(
  { log }: ReadablePartition,
  offset: number,
  endOffset: number,
): Promise<number> {
  if (offset + 1 >= endOffset) return endOffset;
  const options = { offset, endOffset, maxBytes: 0, minOneBatch: true, mayLend: true };
  const { records, nextOffset, release } = log.readCached(options) ?? (await log.read(options));
  release?.();
  return records.length === 0 ? endOffset : nextOffset;
}
