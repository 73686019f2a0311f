import type { ErrorName } from "../../protocol/errors/kafka-error.ts";
import { ExposedBytes } from "./exposed-bytes.ts";
import type { PartitionLog } from "./partition-log.ts";
import type {
  PartitionWatcher,
  ReadableFollower,
  ReadablePartition,
} from "./readable-partition.ts";
import { noTraffic, type Traffic } from "./traffic.ts";

/** The replica that is read. */
export interface FollowedReplica {
  readonly log: PartitionLog;
  readonly leaderEpoch: number;
  /** As far as its leader has told. */
  readonly highWatermark: number;
  readonly isClosed: boolean;
}

const NOBODY: readonly ReadableFollower[] = [];

/**
 * What clients read of a partition that is followed here (KIP-392): what its leader has told to be committed
 * as far as it is written here. Whoever waits is woken as on a leader.
 */
export class FollowedReads implements ReadablePartition {
  readonly traffic: Traffic = noTraffic();
  readonly isHighWatermarkKnown = true;
  /** The leader may have it, or may say that it is out of range: only then a consumer is to start elsewhere. */
  readonly beyondEnd = "OFFSET_NOT_AVAILABLE";
  maxMessageBytes = Infinity;
  readonly #replica: FollowedReplica;
  readonly #watchers = new Set<PartitionWatcher>();
  readonly #exposed = new ExposedBytes();
  #exposedOffset: number;

  constructor(replica: FollowedReplica) {
    this.#replica = replica;
    this.#exposedOffset = this.highWatermark;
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
    const { highWatermark } = this;
    return this.log.firstUnstableOffset(highWatermark) ?? highWatermark;
  }

  get exposedBytes(): number {
    return this.#exposed.totalBytes;
  }

  refusal(currentLeaderEpoch: number): ErrorName | null {
    if (this.log.failure !== null) return "KAFKA_STORAGE_ERROR";
    if (currentLeaderEpoch !== -1 && currentLeaderEpoch !== this.leaderEpoch) {
      return currentLeaderEpoch < this.leaderEpoch ? "FENCED_LEADER_EPOCH" : "UNKNOWN_LEADER_EPOCH";
    }
    return this.#replica.isClosed ? "NOT_LEADER_OR_FOLLOWER" : null;
  }

  followersWith(): readonly ReadableFollower[] {
    return NOBODY;
  }

  watch(watcher: PartitionWatcher): boolean {
    if (this.refusal(-1) !== null) return false;
    this.#watchers.add(watcher);
    return true;
  }

  unwatch(watcher: PartitionWatcher): void {
    this.#watchers.delete(watcher);
  }

  /** A batch was taken in that ends there. */
  noteBatch(endOffset: number, sizeBytes: number): void {
    this.#exposed.noteBatch(endOffset, sizeBytes);
  }

  /** The high watermark, or what is written, may have moved. */
  advance(): void {
    const { highWatermark } = this;
    if (highWatermark <= this.#exposedOffset) return;
    this.#exposedOffset = highWatermark;
    const bytes = this.#exposed.exposeUpTo(highWatermark);
    for (const watcher of this.#watchers) watcher.onExposed(bytes);
  }

  /** The log was cut, or has lost what was not written. */
  truncated(): void {
    this.#exposed.truncateTo(this.logEndOffset);
    this.#exposedOffset = this.highWatermark;
  }

  /** It is followed no more, or its log has failed. */
  end(): void {
    const watchers = [...this.#watchers];
    this.#watchers.clear();
    for (const watcher of watchers) watcher.onEnd();
  }
}
