import type { ErrorName } from "../../protocol/errors/kafka-error.ts";
import { CommittedBytes } from "./committed-bytes.ts";
import { lastStableOffsetOf, type PartitionLog } from "./partition-log.ts";
import {
  type PartitionWatcher,
  type ReadableFollower,
  type ReadablePartition,
  rejectionOf,
} from "./readable-partition.ts";
import { noTraffic, type TrafficCounters } from "./traffic-counters.ts";

/** The follower replica that a FollowerReads serves reads from. */
export interface FollowerReplica {
  readonly log: PartitionLog;
  readonly leaderEpoch: number;
  /** The high watermark last received from the leader. */
  readonly highWatermark: number;
  readonly isClosed: boolean;
}

const NO_FOLLOWERS: readonly ReadableFollower[] = [];

/**
 * The consumer's view of a follower replica (KIP-392). It serves the records that the leader has
 * reported as committed and that are written locally (invariant `follower-high-watermark-bounded`).
 * Waiting fetches are woken as on a leader.
 */
export class FollowerReads implements ReadablePartition {
  readonly traffic: TrafficCounters = noTraffic();
  readonly isHighWatermarkKnown = true;
  readonly beyondEndError: ErrorName;
  maxMessageBytes = Infinity;
  readonly #replica: FollowerReplica;
  readonly #watchers = new Set<PartitionWatcher>();
  readonly #committedBytes = new CommittedBytes();
  #committedOffset: number;

  constructor(replica: FollowerReplica, beyondEndError: ErrorName) {
    this.beyondEndError = beyondEndError;
    this.#replica = replica;
    this.#committedOffset = this.highWatermark;
  }

  get log(): PartitionLog {
    return this.#replica.log;
  }

  get leaderEpoch(): number {
    return this.#replica.leaderEpoch;
  }

  get logStartOffset(): number {
    return this.log.logStartOffset;
  }

  get logEndOffset(): number {
    return this.log.logEndOffset;
  }

  get highWatermark(): number {
    return Math.min(this.#replica.highWatermark, this.log.writtenEndOffset);
  }

  get lastStableOffset(): number {
    return lastStableOffsetOf(this.log, this.highWatermark);
  }

  get committedBytes(): number {
    return this.#committedBytes.totalBytes;
  }

  get notServingError(): ErrorName | null {
    if (this.log.failure !== null) return "KAFKA_STORAGE_ERROR";
    return this.#replica.isClosed ? "NOT_LEADER_OR_FOLLOWER" : null;
  }

  rejection(currentLeaderEpoch: number): ErrorName | null {
    return rejectionOf(this, currentLeaderEpoch);
  }

  followersWith(): readonly ReadableFollower[] {
    return NO_FOLLOWERS;
  }

  watch(watcher: PartitionWatcher): boolean {
    if (this.notServingError !== null) return false;
    this.#watchers.add(watcher);
    return true;
  }

  unwatch(watcher: PartitionWatcher): void {
    this.#watchers.delete(watcher);
  }

  /** Records an appended batch that ends at `endOffset`. */
  addBatch(endOffset: number, sizeBytes: number): void {
    this.#committedBytes.addBatch(endOffset, sizeBytes);
  }

  /**
   * Wakes waiting fetches if the high watermark or the written end offset has made more records readable.
   */
  advance(): void {
    const { highWatermark } = this;
    if (highWatermark <= this.#committedOffset) return;
    this.#committedOffset = highWatermark;
    const bytes = this.#committedBytes.commitUpTo(highWatermark);
    for (const watcher of this.#watchers) watcher.onCommitted(bytes);
  }

  /** Resets the byte accounting after the log was truncated or lost its unwritten records. */
  onTruncated(): void {
    this.#committedBytes.truncateTo(this.logEndOffset);
    this.#committedOffset = this.highWatermark;
    this.notifyChange();
  }

  /** See `PartitionWatcher.onChange`. */
  notifyChange(): void {
    for (const watcher of this.#watchers) watcher.onChange?.();
  }

  /** Wakes all waiting fetches, because the replica has stopped following or its log has failed. */
  end(): void {
    const watchers = [...this.#watchers];
    this.#watchers.clear();
    for (const watcher of watchers) watcher.onEnd();
  }
}
