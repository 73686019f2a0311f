import { type Uuid, uuidToBytes } from "../../base/ids.ts";
import { absentIfNone, uuidField } from "../../rpc/protobuf.ts";
import * as wire from "../stream/replication.generated.ts";
import type { PartitionLog } from "./partition-log.ts";

// What the active controller asks brokers when nobody is left who is known to have all that is committed (R11).

/** As replication.proto names it. */
export const LOG_ENDS_SERVICE = "holdfast.Replication/LogEnds";

export interface AskedLog {
  readonly topicId: Uuid;
  readonly partitionIndex: number;
}

/** How far a replica's log goes. */
export interface LogEnd extends AskedLog {
  /** Leader epoch of the last record; -1: there is none. */
  readonly lastEpoch: number;
  readonly endOffset: number;
  /** It cannot be read, or not all of it (R10). */
  readonly isDamaged: boolean;
}

export function logEndOf({ topicId, partitionIndex }: AskedLog, log: PartitionLog): LogEnd {
  return {
    topicId,
    partitionIndex,
    lastEpoch: log.latestLeaderEpoch,
    endOffset: log.logEndOffset,
    isDamaged: log.failure !== null || log.damage.length > 0,
  };
}

/** Of the logs that the broker has open; the others are left out. */
export interface LogEnds {
  /** Of the incarnation that says so. */
  readonly brokerEpoch: number;
  readonly ends: readonly LogEnd[];
}

export function encodeAskedLogs(asked: readonly AskedLog[]): Buffer {
  return wire.LogEndsRequest.encode({ partitions: asked.map(partitionToWire) });
}

/** Throws ProtobufError. */
export function decodeAskedLogs(bytes: Buffer): readonly AskedLog[] {
  return wire.LogEndsRequest.decode(bytes).partitions.map(partitionFromWire);
}

export function encodeLogEnds({ brokerEpoch, ends }: LogEnds): Buffer {
  return wire.LogEndsResponse.encode({
    brokerEpoch,
    ends: ends.map((end) => ({
      ...partitionToWire(end),
      lastEpoch: absentIfNone(end.lastEpoch),
      endOffset: end.endOffset,
      isCorrupt: end.isDamaged,
    })),
  });
}

/** Throws ProtobufError. */
export function decodeLogEnds(bytes: Buffer): LogEnds {
  const response = wire.LogEndsResponse.decode(bytes);
  const ends = response.ends.map((end): LogEnd => ({
    ...partitionFromWire(end),
    lastEpoch: end.lastEpoch ?? -1,
    endOffset: end.endOffset,
    isDamaged: end.isCorrupt,
  }));
  return { brokerEpoch: response.brokerEpoch, ends };
}

function partitionToWire({ topicId, partitionIndex }: AskedLog): wire.TopicIdPartition {
  return { topicId: uuidToBytes(topicId), partitionIndex };
}

function partitionFromWire({ topicId, partitionIndex }: wire.TopicIdPartition): AskedLog {
  return { topicId: uuidField(topicId, "topic id"), partitionIndex };
}
