import type { Offload } from "../../base/offload.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import {
  EARLIEST_LOCAL_TIMESTAMP,
  EARLIEST_PENDING_UPLOAD_TIMESTAMP,
  EARLIEST_TIMESTAMP,
  LATEST_TIERED_TIMESTAMP,
  LATEST_TIMESTAMP,
  MAX_TIMESTAMP,
} from "../../protocol/messages/02-list-offsets.ts";
import type { ReadablePartition } from "../partition/readable-partition.ts";
import type { TimestampedOffset } from "../../storage/segment/timestamp-search.ts";

/** The partition offset that bounds what a reader may see. */
export type ReadEnd = "highWatermark" | "lastStableOffset" | "logEndOffset";

const NOT_FOUND: TimestampedOffset = { offset: -1, timestampMs: -1, leaderEpoch: -1 };

/**
 * Looks up the offset for a ListOffsets query. The result never lies beyond `readEnd`: the high
 * watermark, the last stable offset, or the log end offset for a debugging client that addresses
 * this replica. The caller must have checked the partition's `rejection`.
 *
 * Throws KafkaError OFFSET_NOT_AVAILABLE if the result could be lower than an offset that a
 * previous leader has already returned (KIP-207). Errors from the log are passed on.
 */
export async function findOffset(
  partition: ReadablePartition,
  query: { readonly timestamp: bigint; readonly readEnd: ReadEnd },
  offload: Offload,
): Promise<TimestampedOffset> {
  const endOffset = partition[query.readEnd];
  switch (query.timestamp) {
    case LATEST_TIMESTAMP:
      checkHighWatermarkKnown(partition, query.readEnd);
      return { offset: endOffset, timestampMs: -1, leaderEpoch: partition.leaderEpoch };
    case EARLIEST_TIMESTAMP:
    case EARLIEST_LOCAL_TIMESTAMP:
      return {
        offset: partition.logStartOffset,
        timestampMs: -1,
        leaderEpoch: earliestEpoch(partition),
      };
    case LATEST_TIERED_TIMESTAMP:
    case EARLIEST_PENDING_UPLOAD_TIMESTAMP:
      // Tiered storage is not supported, so no offset is tiered or pending upload.
      return NOT_FOUND;
    default: {
      const found =
        query.timestamp === MAX_TIMESTAMP
          ? await partition.log.findMaxTimestamp(endOffset, offload)
          : await partition.log.findByTimestamp(query.timestamp, endOffset, offload);
      if (found !== null) return found;
      checkHighWatermarkKnown(partition, query.readEnd);
      return NOT_FOUND;
    }
  }
}

/** Returns the leader epoch of the first batch, or the current leader epoch if the log is empty. */
function earliestEpoch(partition: ReadablePartition): number {
  const { log, leaderEpoch, logStartOffset, logEndOffset } = partition;
  return logStartOffset < logEndOffset ? log.leaderEpochAt(logStartOffset) : leaderEpoch;
}

function checkHighWatermarkKnown(partition: ReadablePartition, readEnd: ReadEnd): void {
  if (readEnd !== "logEndOffset" && !partition.isHighWatermarkKnown)
    throw new KafkaError("OFFSET_NOT_AVAILABLE");
}
