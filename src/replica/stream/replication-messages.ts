import type { Uuid } from "../../base/ids.ts";
import type { ErrorName } from "../../protocol/errors/kafka-error.ts";

// The messages on a replication stream. replication.proto defines their wire
// format.

/**
 * The flow control window: max record bytes that a leader may have in flight to one log directory of
 * a follower, apart from overflow batches (see DirectoryWindow).
 */
export const CREDIT_BYTES = 8 * 1024 * 1024;

/**
 * The state of a follower's log that the leader needs in order to check for divergence and start
 * sending.
 */
export interface ReplicaPosition {
  readonly fetchOffset: number;
  /** The leader epoch of the last record, even if it has been deleted, or -1 if it is unknown. */
  readonly lastFetchedEpoch: number;
  /** The follower's checkpointed log start offset, which survives a crash. */
  readonly logStartOffset: number;
  /**
   * The follower's high watermark, and the leader epoch of the record before it. Absent if the log
   * has no record that the follower knows to be committed.
   */
  readonly committed?: { readonly leaderEpoch: number; readonly endOffset: number };
}

/**
 * A follower's request to start, or restart, replicating a partition from a given offset. It opens
 * a session, whose number must exceed all earlier ones on the stream.
 */
export interface FetchPosition extends ReplicaPosition {
  /** A number that the follower assigns to the partition, to identify it on this stream. */
  readonly slot: number;
  readonly session: number;
  readonly topicId: Uuid;
  readonly partitionIndex: number;
  readonly leaderEpoch: number;
  /**
   * A number that the follower assigns to the replica's log directory. The leader shares out credit
   * per directory.
   */
  readonly directory: number;
}

/** A follower's report of how far it has replicated one partition. */
export interface Progress {
  readonly slot: number;
  readonly session: number;
  /**
   * End offset of the records written to the OS, which survive a process crash (rule
   * `write-before-ack`).
   */
  readonly receivedOffset: number;
  /**
   * End offset of the records that are as durable as the flush policy requires (rule
   * `flush-on-followers`). Never above `receivedOffset`.
   */
  readonly safeOffset: number;
  /**
   * The follower's checkpointed log start offset. Present only if it has changed since the last
   * report.
   */
  readonly logStartOffset?: number;
  /**
   * Set by a throttled follower to pause the partition while it still lacks committed records. A
   * later report without the flag resumes it.
   */
  readonly isThrottled?: boolean;
}

/**
 * A message from follower to leader. The leader applies `fullSlots`, `droppedSlots`, `fetchPositions`
 * and `progress`, in that order.
 */
export interface FollowerMessage {
  /**
   * The slots whose current session will make no more progress, because the follower's disk is full
   * (rule `full-follower-leaves-isr`).
   */
  readonly fullSlots: readonly number[];
  /** The slots of partitions that the follower has stopped replicating. */
  readonly droppedSlots: readonly number[];
  readonly fetchPositions: readonly FetchPosition[];
  /** Progress reports. They may refer to sessions that the leader has already ended. */
  readonly progress: readonly Progress[];
  /**
   * Total record bytes written or discarded since the stream opened. A leader with
   * `waitsForFetch` sends more only after this has covered its last frames. It returns no credit:
   * `progress` does.
   */
  readonly consumedBytes: number;
}

/**
 * The leader's update for one partition: its high watermark and log start offset, and optionally
 * records.
 */
export interface Frame {
  readonly slot: number;
  readonly session: number;
  readonly leaderEpoch: number;
  readonly highWatermark: number;
  readonly logStartOffset: number;
  /**
   * Record batches, or one part of a large batch. Empty if the frame only updates the watermarks.
   */
  readonly records: Buffer;
  /** Set if the records continue in the session's next frame that has any. */
  readonly isPartial?: boolean;
  /** The leader's `Log.purgedEndOffset`. Absent once the session has passed that offset. */
  readonly purgedEndOffset?: number;
}

/** The reason the leader ended, or did not start, a replication session. */
export type SessionEndReason =
  /**
   * The logs diverge. Carries the leader's largest epoch not above the follower's last epoch, and
   * its end offset; both are -1 if there is none.
   */
  | { readonly kind: "diverging"; readonly epoch: number; readonly endOffset: number }
  /**
   * The follower must discard its log: the fetch offset is outside the leader's log, or the leader
   * has purged a tombstone or marker that the follower lacks.
   */
  | { readonly kind: "outOfRange"; readonly logStartOffset: number; readonly logEndOffset: number }
  /**
   * The leader cannot serve the partition. `error` is a Kafka error such as NOT_LEADER_OR_FOLLOWER,
   * FENCED_LEADER_EPOCH or KAFKA_STORAGE_ERROR.
   */
  | { readonly kind: "rejected"; readonly error: ErrorName };

/** The leader's notice that a session has ended, and why. */
export type SessionEnd = SessionEndReason & {
  readonly slot: number;
  readonly session: number;
};

/** A message from leader to follower. The follower applies `frames` before `sessionEnds`. */
export interface LeaderMessage {
  readonly frames: readonly Frame[];
  readonly sessionEnds: readonly SessionEnd[];
}
