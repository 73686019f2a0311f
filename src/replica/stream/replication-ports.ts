import type { Uuid } from "../../base/ids.ts";
import type { ErrorName } from "../../protocol/errors/kafka-error.ts";
import type { LogReadOptions, LogReadResult } from "../../storage/log/log.ts";
import type {
  FetchPosition,
  SessionEndReason,
  Frame,
  ReplicaPosition,
} from "./replication-messages.ts";

/** A follower broker, identified by its id and the epoch of its registration. */
export interface Follower {
  readonly brokerId: number;
  readonly brokerEpoch: number;
}

/**
 * Callbacks from a leader partition to a ReplicationSender. They run synchronously, so they should
 * only schedule work.
 */
export interface SessionWatcher {
  /**
   * Called when there may be more to send: records were written, or the high watermark or log start
   * offset advanced.
   */
  onUpdate(): void;
  /**
   * Called when the session ends because the leader resigned, the leader epoch changed, or the log
   * failed. No further calls follow.
   */
  onEnd(error: ErrorName): void;
}

/**
 * One follower's replication session with a leader partition. Progress reported through it counts
 * toward the ISR and the high watermark.
 */
export interface FollowerSession {
  readonly leaderEpoch: number;
  readonly highWatermark: number;
  readonly logStartOffset: number;
  readonly logEndOffset: number;
  /** See `Log.purgedEndOffset`. */
  readonly purgedEndOffset: number;
  /**
   * Whether the ISR would still satisfy min.insync.replicas without this leader, so that a
   * successor could advance the high watermark (rule `strict-min-isr`).
   */
  readonly hasSpareReplica: boolean;
  /**
   * Reads records that have been written to the leader's log. The result is empty if there are none
   * yet. Throws KafkaError like Log.read.
   */
  read(options: LogReadOptions): Promise<LogReadResult>;
  /** Reads synchronously from the tail cache. Returns null if the caller must use `read` instead. */
  readCached(options: LogReadOptions): LogReadResult | null;
  /**
   * Reports the follower's progress. Neither end offset decreases within a session. An omitted
   * `logStartOffset` means it is unchanged.
   */
  reportProgress(receivedOffset: number, safeOffset: number, logStartOffset?: number): void;
  /** Reports that the follower stores no more records in this session, because its disk is full. */
  reportDiskFull(): void;
  /** Ends the session from the stream's side, without calling the watcher's `onEnd`. Idempotent. */
  end(): void;
}

/** A leader partition, as seen by a ReplicationSender. */
export interface ReplicationSource {
  /**
   * Validates a follower's fetch position against the log. If it matches, starts a session,
   * replacing any earlier one from the same broker. Otherwise returns the reason it does not.
   */
  openSession(
    follower: Follower,
    position: ReplicaPosition & { readonly leaderEpoch: number },
    watcher: SessionWatcher,
  ): FollowerSession | SessionEndReason;
}

/** The leader that a follower expects: that of one partition, in one leader epoch. */
export type ExpectedLeader = Pick<FetchPosition, "topicId" | "partitionIndex" | "leaderEpoch">;

/** Looks up the partitions that this broker leads. */
export interface ReplicationSources {
  /**
   * Returns the leader partition. Returns undefined unless this broker is its leader, in the
   * expected epoch or a later one, and knows the follower as one of its replicas.
   */
  replicationSource(follower: Follower, expected: ExpectedLeader): ReplicationSource | undefined;
  /**
   * Calls `wake` once, when `replicationSource` may next have a different result. It runs
   * synchronously, so it should only schedule work. Returns a function that cancels the wait.
   */
  waitForLeadership(expected: ExpectedLeader, wake: () => void): () => void;
}

/** A follower replica, as seen by a ReplicationReceiver. */
export interface FollowerLog {
  readonly topicId: Uuid;
  readonly partitionIndex: number;
  readonly leaderEpoch: number;
  /** The path of the log directory that holds the replica. */
  readonly directory: string;
  /** The replica's current fetch offset, last epoch and log start offset. */
  readonly position: ReplicaPosition;
  readonly logEndOffset: number;
  /** The checkpointed log start offset. The leader passes it on to clients, so a crash must not undo it. */
  readonly durableStartOffset: number;
  /** End offset of the records written to the OS. See Progress for this and `safeOffset`. */
  readonly receivedOffset: number;
  readonly safeOffset: number;
  /** Whether `safeOffset` waits for more than an fsync, such as a repair, which may never complete. */
  readonly isSafeOffsetHeldBack: boolean;
  /**
   * Whether the log can store no records for lack of disk space or file descriptors. ReplicaManager
   * calls `follow` again when that ends.
   */
  readonly isDiskFull: boolean;
  /**
   * Appends a frame of the current session, synchronously. Returns one of:
   * - "appended": the frame was applied.
   * - A promise, which never rejects: the frame did not match the log. The session is over, and the
   *   stream sends a new fetch position when the promise resolves.
   * - "failed": the log has failed. Replication stops until ReplicaManager calls `follow` again.
   */
  appendFrame(frame: Frame): "appended" | "failed" | Promise<void>;
  /**
   * Handles a session that the leader has ended, by truncating or resetting the log if needed.
   * Resolves with when to send a new fetch position: "now", "later" (after a backoff), or "never"
   * (until `follow` is called again, typically after a metadata update).
   */
  reconcile(reason: SessionEndReason): Promise<"now" | "later" | "never">;
  /**
   * Sets the single callback for when `receivedOffset` or `safeOffset` may have advanced. Null
   * removes it.
   */
  setProgressListener(listener: (() => void) | null): void;
}
