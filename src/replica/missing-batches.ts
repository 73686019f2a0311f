import { uuidToBytes } from "../base/ids.ts";
import { KafkaError } from "../protocol/errors/kafka-error.ts";
import { absentIfNone, uuidField } from "../rpc/protobuf.ts";
import type { LogReadResult } from "../storage/segment/log-config.ts";
import type { FetchedBatches, MissingRange } from "../storage/cleaner/segment-repair.ts";
import type { AskedLog } from "./partition/log-ends.ts";
import type { PartitionLog } from "./partition/partition-log.ts";
import { batchesOf } from "./partition/replicated-batches.ts";
import * as wire from "./stream/replication.generated.ts";

// What a replica with damage in its log asks of another one (R10, decision 0014).

/** As replication.proto names it. */
export const MISSING_BATCHES_SERVICE = "holdfast.Replication/MissingBatches";

export interface AskedBatches extends AskedLog {
  readonly range: MissingRange;
  /** From where on in the range. */
  readonly offset: number;
}

/** In one answer; a batch may be larger. */
const ANSWER_BYTES = 1024 * 1024;

/** The answer of the replica whose log this is. null: its log is another one, or is damaged there, too. */
export async function readMissing(
  log: PartitionLog,
  { range, offset }: AskedBatches,
): Promise<LogReadResult | null> {
  const { anchor, endOffset } = range;
  if (log.logEndOffset <= anchor.offset) return null;
  if (log.leaderEpochAt(anchor.offset) !== anchor.leaderEpoch) return null;
  try {
    return await log.read({ offset, endOffset, maxBytes: ANSWER_BYTES, minOneBatch: true });
  } catch (error) {
    if (error instanceof KafkaError) return null;
    throw error;
  }
}

export function encodeAskedBatches({ range, offset, ...log }: AskedBatches): Buffer {
  return wire.MissingBatchesRequest.encode({
    topicId: uuidToBytes(log.topicId),
    partitionIndex: log.partitionIndex,
    offset,
    endOffset: range.endOffset,
    anchorOffset: range.anchor.offset,
    anchorEpoch: absentIfNone(range.anchor.leaderEpoch),
  });
}

/** Throws ProtobufError. */
export function decodeAskedBatches(bytes: Buffer): AskedBatches {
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
  const records = found?.records ?? Buffer.alloc(0);
  return wire.MissingBatchesResponse.encode({ isAvailable: found !== null, records });
}

/** null: that replica does not have them, or what came is not what it has sent. Throws ProtobufError. */
export function decodeFetchedBatches(bytes: Buffer, offset: number): FetchedBatches | null {
  const { isAvailable, records } = wire.MissingBatchesResponse.decode(bytes);
  const batches = isAvailable ? batchesOf(records, { leaderEpoch: Infinity }) : null;
  return batches && { records, nextOffset: batches.at(-1)?.nextOffset ?? offset };
}
