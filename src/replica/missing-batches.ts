import { uuidToBytes } from "../base/ids.ts";
import { KafkaError } from "../protocol/errors/kafka-error.ts";
import { absentIfNone, uuidField } from "../rpc/protobuf.ts";
import type { FetchedBatches, MissingRange } from "../storage/cleaner/segment-repair.ts";
import type { TopicIdPartition } from "./partition/log-ends.ts";
import type { PartitionLog } from "./partition/partition-log.ts";
import { parseReplicatedBatches } from "./partition/replicated-batches.ts";
import * as wire from "./stream/replication.generated.ts";

// The MissingBatches RPC, with which a replica fetches good copies of corrupt batches from another
// replica (rule `repair-from-replica`).

/** The gRPC method name, as declared in replication.proto. */
export const MISSING_BATCHES_SERVICE = "holdfast.Replication/MissingBatches";

/** A request for the batches in a corrupt range of the requester's log. */
export interface MissingBatchesRequest extends TopicIdPartition {
  readonly range: MissingRange;
  /** The offset within `range` to start reading at. */
  readonly offset: number;
}

/** Soft limit on the record bytes in one response. A single batch may exceed it. */
const MAX_RESPONSE_BYTES = 1024 * 1024;

/**
 * Serves a MissingBatches request from the local log. Returns null if this log does not match the
 * requester's at the anchor offset, or cannot read the range either.
 */
export async function readMissing(
  log: PartitionLog,
  { range, offset }: MissingBatchesRequest,
): Promise<FetchedBatches | null> {
  const { anchor, endOffset } = range;
  // A read leaves out unwritten batches, which the requester would take for a gap of compaction.
  if (log.writtenEndOffset <= anchor.offset) return null;
  if (log.leaderEpochAt(anchor.offset) !== anchor.leaderEpoch) return null;
  try {
    const options = { offset, endOffset, maxBytes: MAX_RESPONSE_BYTES, minOneBatch: true };
    const { records, nextOffset } = await log.read(options);
    return { records, nextOffset, purgedEndOffset: log.purgedEndOffset };
  } catch (error) {
    if (error instanceof KafkaError) return null;
    throw error;
  }
}

export function encodeMissingBatchesRequest({
  range,
  offset,
  ...log
}: MissingBatchesRequest): Buffer {
  return wire.MissingBatchesRequest.encode({
    topicId: uuidToBytes(log.topicId),
    partitionIndex: log.partitionIndex,
    offset,
    endOffset: range.endOffset,
    anchorOffset: range.anchor.offset,
    anchorEpoch: absentIfNone(range.anchor.leaderEpoch),
  });
}

/** Decodes a MissingBatches request. Throws ProtobufError. */
export function decodeMissingBatchesRequest(bytes: Buffer): MissingBatchesRequest {
  const request = wire.MissingBatchesRequest.decode(bytes);
  const { partitionIndex, offset, endOffset } = request;
  const anchor = { offset: request.anchorOffset, leaderEpoch: request.anchorEpoch ?? -1 };
  return {
    topicId: uuidField(request.topicId, "topic id"),
    partitionIndex,
    offset,
    range: { offset, endOffset, anchor },
  };
}

export function encodeFetchedBatches(found: FetchedBatches | null): Buffer {
  const { records = Buffer.alloc(0), purgedEndOffset = 0 } = found ?? {};
  return wire.MissingBatchesResponse.encode({
    isAvailable: found !== null,
    records,
    purgedEndOffset,
  });
}

/**
 * Decodes a MissingBatches response. Returns null if the other replica does not have the batches or
 * they fail validation. Throws ProtobufError.
 */
export function decodeFetchedBatches(bytes: Buffer, offset: number): FetchedBatches | null {
  const { isAvailable, records, purgedEndOffset } = wire.MissingBatchesResponse.decode(bytes);
  const batches = isAvailable ? parseReplicatedBatches(records, { leaderEpoch: Infinity }) : null;
  return batches && { records, nextOffset: batches.at(-1)?.nextOffset ?? offset, purgedEndOffset };
}
