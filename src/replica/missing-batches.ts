import { uuidFromBytes, uuidToBytes } from "../base/ids.ts";
import { KafkaError } from "../protocol/errors/kafka-error.ts";
import { ProtobufError, ProtobufReader, ProtobufWriter } from "../rpc/protobuf.ts";
import type { LogReadResult } from "../storage/segment/log-config.ts";
import type { FetchedBatches, MissingRange } from "../storage/cleaner/segment-repair.ts";
import type { AskedLog } from "./partition/log-ends.ts";
import type { PartitionLog } from "./partition/partition-log.ts";
import { batchesOf } from "./partition/replicated-batches.ts";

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
  const writer = new ProtobufWriter();
  writer.bytes(1, uuidToBytes(log.topicId));
  writer.uint(2, log.partitionIndex);
  writer.uint(3, offset);
  writer.uint(4, range.endOffset);
  writer.uint(5, range.anchor.offset);
  writer.optionalUint(6, range.anchor.leaderEpoch === -1 ? null : range.anchor.leaderEpoch);
  return writer.finish();
}

/** Throws ProtobufError. */
export function decodeAskedBatches(bytes: Buffer): AskedBatches {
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

/** null: that replica does not have them, or what came is not what it has sent. Throws ProtobufError. */
export function decodeFetchedBatches(bytes: Buffer, offset: number): FetchedBatches | null {
  const reader = new ProtobufReader(bytes);
  const records = reader.bytes(2);
  const batches = reader.bool(1) ? batchesOf(records, { leaderEpoch: Infinity }) : null;
  return batches && { records, nextOffset: batches.at(-1)?.nextOffset ?? offset };
}
