import { uuidFromBytes, uuidToBytes } from "../base/ids.ts";
import { KafkaError } from "../protocol/errors/kafka-error.ts";
import { ProtobufError, ProtobufReader, ProtobufWriter } from "../rpc/protobuf.ts";
import type { LogReadResult } from "../storage/segment/log-config.ts";
import type { FetchedBatches, MissingRange } from "../storage/cleaner/segment-repair.ts";
import type { TopicIdPartition } from "./partition/log-ends.ts";
import type { PartitionLog } from "./partition/partition-log.ts";
import { parseReplicatedBatches } from "./partition/replicated-batches.ts";

// The MissingBatches RPC, with which a replica fetches good copies of corrupt batches from another
// replica (rule `repair-from-replica`, decision 0014).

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
): Promise<LogReadResult | null> {
  const { anchor, endOffset } = range;
  if (log.logEndOffset <= anchor.offset) return null;
  if (log.leaderEpochAt(anchor.offset) !== anchor.leaderEpoch) return null;
  try {
    return await log.read({ offset, endOffset, maxBytes: MAX_RESPONSE_BYTES, minOneBatch: true });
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
  const writer = new ProtobufWriter();
  writer.bytes(1, uuidToBytes(log.topicId));
  writer.uint(2, log.partitionIndex);
  writer.uint(3, offset);
  writer.uint(4, range.endOffset);
  writer.uint(5, range.anchor.offset);
  writer.optionalUint(6, range.anchor.leaderEpoch === -1 ? null : range.anchor.leaderEpoch);
  return writer.finish();
}

/** Decodes a MissingBatches request. Throws ProtobufError. */
export function decodeMissingBatchesRequest(bytes: Buffer): MissingBatchesRequest {
  const reader = new ProtobufReader(bytes);
  const topicId = reader.bytes(1);
  if (topicId.length !== 16) throw new ProtobufError("a topic id has sixteen bytes");
  const offset = reader.uint(3);
  const anchor = { offset: reader.uint(5), leaderEpoch: reader.optionalUint(6) ?? -1 };
  return {
    topicId: uuidFromBytes(topicId),
    partitionIndex: reader.uint(2),
    offset,
    range: { offset, endOffset: reader.uint(4), anchor },
  };
}

export function encodeFetchedBatches(found: FetchedBatches | null): Buffer {
  const writer = new ProtobufWriter();
  writer.bool(1, found !== null);
  writer.bytes(2, found?.records ?? Buffer.alloc(0));
  return writer.finish();
}

/**
 * Decodes a MissingBatches response. Returns null if the other replica does not have the batches or
 * they fail validation. Throws ProtobufError.
 */
export function decodeFetchedBatches(bytes: Buffer, offset: number): FetchedBatches | null {
  const reader = new ProtobufReader(bytes);
  const records = reader.bytes(2);
  const batches = reader.bool(1)
    ? parseReplicatedBatches(records, { leaderEpoch: Infinity })
    : null;
  return batches && { records, nextOffset: batches.at(-1)?.nextOffset ?? offset };
}
