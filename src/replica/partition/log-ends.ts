import { type Uuid, uuidToBytes } from "../../base/ids.ts";
import { absentIfNone, uuidField } from "../../rpc/protobuf.ts";
import { isMissingRange } from "../../storage/segment/corruption.ts";
import * as wire from "../stream/replication.generated.ts";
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
  /** The replica's high watermark. Later records may be committed too. */
  readonly highWatermark: number;
  /** Whether the log has failed or contains corrupt batches (rule `repair-from-replica`). */
  readonly isCorrupt: boolean;
  /** Whether the log cannot be opened or has failed, so that its end is unknown. */
  readonly isOffline: boolean;
}

/** Describes the end of a local log for a LogEnds response. */
export function logEndOf(
  { topicId, partitionIndex }: TopicIdPartition,
  { log, highWatermark }: { readonly log: PartitionLog; readonly highWatermark: number },
): LogEnd {
  // Missing records at the end of the log must not make it look longer than an intact one. No other
  // replica may have them, so it could never be repaired.
  const missingTail = log.corruptRanges.find(
    (range) => isMissingRange(range) && range.endOffset === log.logEndOffset,
  );
  // Nor must batches that still wait for the disk. The winner counts as a copy of every committed
  // record from then on, but a crash would take them with it.
  const endOffset = Math.min(missingTail?.offset ?? Infinity, log.maxSafeEndOffset);
  const isWhole = endOffset === log.logEndOffset;
  return {
    topicId,
    partitionIndex,
    lastEpoch: isWhole ? log.latestLeaderEpoch : log.leaderEpochAt(endOffset - 1),
    endOffset,
    highWatermark,
    isCorrupt: log.failure !== null || log.corruptRanges.length > 0,
    isOffline: log.failure !== null,
  };
}

/** Describes a log that cannot be opened for a LogEnds response. */
export function offlineLogEnd({ topicId, partitionIndex }: TopicIdPartition): LogEnd {
  return {
    topicId,
    partitionIndex,
    lastEpoch: -1,
    endOffset: 0,
    highWatermark: 0,
    isCorrupt: true,
    isOffline: true,
  };
}

/** A broker's LogEnds response. Partitions whose logs the broker has yet to open are omitted. */
export interface LogEnds {
  /** The broker epoch of the responding broker. */
  readonly brokerEpoch: number;
  readonly ends: readonly LogEnd[];
}

export function encodeLogEndsRequest(partitions: readonly TopicIdPartition[]): Buffer {
  return wire.LogEndsRequest.encode({ partitions: partitions.map(partitionToWire) });
}

/** Decodes a LogEnds request. Throws ProtobufError. */
export function decodeLogEndsRequest(bytes: Buffer): readonly TopicIdPartition[] {
  return wire.LogEndsRequest.decode(bytes).partitions.map(partitionFromWire);
}

export function encodeLogEnds({ brokerEpoch, ends }: LogEnds): Buffer {
  return wire.LogEndsResponse.encode({
    brokerEpoch,
    ends: ends.map((end) => ({
      ...partitionToWire(end),
      lastEpoch: absentIfNone(end.lastEpoch),
      endOffset: end.endOffset,
      highWatermark: end.highWatermark,
      isCorrupt: end.isCorrupt,
      isOffline: end.isOffline,
    })),
  });
}

/** Decodes a LogEnds response. Throws ProtobufError. */
export function decodeLogEnds(bytes: Buffer): LogEnds {
  const response = wire.LogEndsResponse.decode(bytes);
  const ends = response.ends.map((end): LogEnd => ({
    ...partitionFromWire(end),
    lastEpoch: end.lastEpoch ?? -1,
    endOffset: end.endOffset,
    highWatermark: end.highWatermark,
    isCorrupt: end.isCorrupt,
    isOffline: end.isOffline,
  }));
  return { brokerEpoch: response.brokerEpoch, ends };
}

export function partitionToWire({
  topicId,
  partitionIndex,
}: TopicIdPartition): wire.TopicIdPartition {
  return { topicId: uuidToBytes(topicId), partitionIndex };
}

/** Throws ProtobufError. */
export function partitionFromWire({
  topicId,
  partitionIndex,
}: wire.TopicIdPartition): TopicIdPartition {
  return { topicId: uuidField(topicId, "topic id"), partitionIndex };
}
