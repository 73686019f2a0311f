import type { ErrorName } from "../../protocol/errors/kafka-error.ts";
import type { PartitionLog } from "./partition-log.ts";
import type { TrafficCounters } from "./traffic-counters.ts";

/** The replicas that a client may read from, which depends on the kind of client (KIP-392). */
export type ReadScope =
  /** Only the leader, for clients that do not support follower fetching. */
  | "leader"
  /** The leader or an in-sync follower, for consumers that can be redirected. */
  | "in-sync"
  /** Any replica, for a debugging tool that addresses this one (replica id -2). */
  | "any";

/** A partition of a topic, as a client's read names it. */
export interface RequestedPartition {
  readonly partitionIndex: number;
  /** Whether the request names the topic by its id. */
  readonly isById: boolean;
  /** The leader epoch in the client's metadata, or -1 if the request has none. */
  readonly currentLeaderEpoch: number;
}

/**
 * An in-sync follower that a consumer could be redirected to, with its progress as known to the
 * leader.
 */
export interface ReadableFollower {
  readonly brokerId: number;
  readonly receivedOffset: number;
}

/**
 * A parked fetch or a fetch session that watches a partition. The callbacks run synchronously, so
 * they should only schedule a wakeup.
 */
export interface PartitionWatcher {
  /** Called when the high watermark has advanced by approximately `bytes` bytes. */
  onCommitted(bytes: number): void;
  /**
   * Called when a fetch may get another response although no records were committed: the leader epoch,
   * the log start offset or the replica's ISR membership has changed, or its log was truncated or moved.
   */
  onChange?(): void;
  /**
   * Called when the partition is no longer served here or its log has failed. No further calls
   * follow.
   */
  onEnd(): void;
}

/** A leader or follower replica, as seen by consumers. */
export interface ReadablePartition {
  readonly leaderEpoch: number;
  readonly log: PartitionLog;
  readonly logStartOffset: number;
  readonly logEndOffset: number;
  /** The end offset of the records that consumers may read (invariant `read-only-committed`). */
  readonly highWatermark: number;
  readonly lastStableOffset: number;
  readonly isHighWatermarkKnown: boolean;
  /** Approximate total bytes that the high watermark has passed. Never decreases. */
  readonly committedBytes: number;
  readonly maxMessageBytes: number;
  readonly traffic: TrafficCounters;
  /** The error for every request while the replica is not serving, or null while it is. */
  readonly notServingError: ErrorName | null;
  /**
   * Returns the error for a request that carries `currentLeaderEpoch`, or null if the request can be
   * served. The error is `notServingError`, FENCED_LEADER_EPOCH or UNKNOWN_LEADER_EPOCH (KIP-320).
   * A client that knows no epoch sends -1, which passes the epoch check.
   */
  rejection(currentLeaderEpoch: number): ErrorName | null;
  /** The error to return for a fetch offset beyond `logEndOffset`. */
  readonly beyondEndError: ErrorName;
  /**
   * Returns the in-sync followers that could serve a fetch at `offset`. Always empty on a follower.
   */
  followersWith(offset: number): readonly ReadableFollower[];
  /**
   * Notifies the watcher of each high watermark advance until `unwatch`. Returns false if the
   * partition is no longer served.
   */
  watch(watcher: PartitionWatcher): boolean;
  unwatch(watcher: PartitionWatcher): void;
}

/** Implements `ReadablePartition.rejection`. A failed log is reported whatever the request's epoch. */
export function rejectionOf(
  { leaderEpoch, notServingError }: Pick<ReadablePartition, "leaderEpoch" | "notServingError">,
  currentLeaderEpoch: number,
): ErrorName | null {
  const isEpochValid = currentLeaderEpoch === -1 || currentLeaderEpoch === leaderEpoch;
  if (isEpochValid || notServingError === "KAFKA_STORAGE_ERROR") return notServingError;
  return currentLeaderEpoch < leaderEpoch ? "FENCED_LEADER_EPOCH" : "UNKNOWN_LEADER_EPOCH";
}
