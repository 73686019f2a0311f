import { type Uuid, uuidFromBytes, uuidToBytes } from "../../base/ids.ts";
import { ProtobufError, ProtobufReader, ProtobufWriter } from "../../rpc/protobuf.ts";
import type { PartitionLog } from "./partition-log.ts";

// The LogEnds RPC. The active controller uses it to find the most complete log when no replica is
// known to have all committed records (rule `best-log-election`).

/** The gRPC method name, as declared in replication.proto. */
export const LOG_ENDS_SERVICE = "holdfast.Replication/LogEnds";

/** A partition identified by topic id and index. */
export interface TopicIdPartition {
  readonly topicId: Uuid;
  readonly partitionIndex: number;
}

/** The end of one replica's log, as reported to the controller. */
export interface LogEnd extends TopicIdPartition {
  /** The leader epoch of the last record, or -1 if the log is empty. */
  readonly lastEpoch: number;
  readonly endOffset: number;
  /** Whether the log has failed or contains corrupt batches (rule `repair-from-replica`). */
  readonly isCorrupt: boolean;
}

/** Describes the end of a local log for a LogEnds response. */
export function logEndOf({ topicId, partitionIndex }: TopicIdPartition, log: PartitionLog): LogEnd {
  return {
    topicId,
    partitionIndex,
    lastEpoch: log.latestLeaderEpoch,
    endOffset: log.logEndOffset,
    isCorrupt: log.failure !== null || log.corruptRanges.length > 0,
  };
}

/** A broker's LogEnds response. Partitions whose logs are not open on the broker are omitted. */
export interface LogEnds {
  /** The broker epoch of the responding broker. */
  readonly brokerEpoch: number;
  readonly ends: readonly LogEnd[];
}

export function encodeLogEndsRequest(partitions: readonly TopicIdPartition[]): Buffer {
  const writer = new ProtobufWriter();
  for (const log of partitions) writer.message(1, (to) => writeLog(to, log));
  return writer.finish();
}

/** Decodes a LogEnds request. Throws ProtobufError. */
export function decodeLogEndsRequest(bytes: Buffer): readonly TopicIdPartition[] {
  return new ProtobufReader(bytes).messages(1).map(readLog);
}

export function encodeLogEnds({ brokerEpoch, ends }: LogEnds): Buffer {
  const writer = new ProtobufWriter();
  writer.uint(1, brokerEpoch);
  for (const end of ends) {
    writer.message(2, (to) => {
      writeLog(to, end);
      to.optionalUint(3, end.lastEpoch === -1 ? null : end.lastEpoch);
      to.uint(4, end.endOffset);
      to.bool(5, end.isCorrupt);
    });
  }
  return writer.finish();
}

/** Decodes a LogEnds response. Throws ProtobufError. */
export function decodeLogEnds(bytes: Buffer): LogEnds {
  const reader = new ProtobufReader(bytes);
  const ends = reader.messages(2).map((from) => ({
    ...readLog(from),
    lastEpoch: from.optionalUint(3) ?? -1,
    endOffset: from.uint(4),
    isCorrupt: from.bool(5),
  }));
  return { brokerEpoch: reader.uint(1), ends };
}

function writeLog(writer: ProtobufWriter, { topicId, partitionIndex }: TopicIdPartition): void {
  writer.bytes(1, uuidToBytes(topicId));
  writer.uint(2, partitionIndex);
}

function readLog(reader: ProtobufReader): TopicIdPartition {
  const topicId = reader.bytes(1);
  if (topicId.length !== 16) throw new ProtobufError("a topic id has sixteen bytes");
  return { topicId: uuidFromBytes(topicId), partitionIndex: reader.uint(2) };
}
