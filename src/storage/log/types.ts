import type { Clock } from "../../base/clock.ts";
import type { Disk, DiskError } from "../../base/disk.ts";
import type { Uuid } from "../../base/ids.ts";
import type { Limiter } from "../../base/limiter.ts";
import type { Logger } from "../../base/logger.ts";
import type { Random } from "../../base/random.ts";
import type { TimerQueue } from "../../base/timer-queue.ts";
import type { EpochStart } from "../format/checkpoint.ts";
import type { DirectorySync } from "../format/directory-sync.ts";
import type { BatchSource } from "../format/producer-state.ts";
import type { RecoveryReport } from "../segment/recovery-report.ts";
import type { SegmentCache } from "../segment/cache.ts";
import type { TailCache } from "../segment/tail-cache.ts";
import type { Journal } from "../journal/journal.ts";
import type { WriteScheduler } from "./write-scheduler.ts";
import type { LogConfig } from "../segment/log-config.ts";

/**
 * Callbacks for changes in a log's offsets and health. They are called synchronously and must not
 * throw.
 */
export interface LogListener {
  /** Called when the written, flushed or safe end offset, or the log start offset, has advanced. */
  onAdvance(): void;
  /** Called when retention or DeleteRecords has advanced the log start offset. */
  onLogStartAdvance?(): void;
  /**
   * Called when a write or fsync has failed. The log accepts no more writes unless `onRecovered`
   * follows.
   */
  onFailure(error: DiskError): void;
  /**
   * Called when the log is usable again after a full disk, or when corruption has been repaired.
   */
  onRecovered?(): void;
  /** Called when `Log.isDiskFull` has become false. */
  onDiskSpace?(): void;
  /** Returns the offset from which compaction should keep expired tombstones and markers. */
  purgeLimitOffset?(): number;
  /** Called before expired tombstones or markers below `endOffset` are removed from the log. */
  onPurge?(endOffset: number): void;
}

/** Options of `Log.append`. */
export interface LogAppendOptions extends BatchSource {
  readonly leaderEpoch: number;
}

/** The offsets that `Log.append` assigned to a batch. */
export interface LogAppendResult {
  /**
   * "duplicate" means that the batch is a retry of one of its producer's last five. The offsets are
   * then those of the original.
   */
  readonly kind: "appended" | "duplicate";
  readonly baseOffset: number;
  readonly lastOffset: number;
  /** The broker's timestamp for the batch, or -1 unless message.timestamp.type is LogAppendTime. */
  readonly logAppendTimeMs: number;
  readonly logStartOffset: number;
}

/** Options of `Log.read`. */
export interface LogReadOptions {
  readonly offset: number;
  /** Exclusive upper bound of the read. Batches that extend past it are not returned. */
  readonly endOffset: number;
  readonly maxBytes: number;
  /** Whether to return the first batch even if it is larger than `maxBytes`. */
  readonly minOneBatch: boolean;
  /**
   * Whether the result may point into the tail cache instead of being a copy. If so, the caller
   * must call `release`, because the cache memory stays pinned until then. Default: false.
   */
  readonly mayLend?: boolean;
  /** Whether a read that stops at `maxBytes` also returns `withPartialBatch`. Default: false. */
  readonly wantsPartialBatch?: boolean | undefined;
}

/** The services and shared caches that a log uses. */
export interface LogDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  /**
   * Timers for flush.ms and delayed file deletion. The log cancels its own timers when it closes.
   */
  readonly timers: TimerQueue;
  /** Limits the open inactive segments across all logs. Default: a cache private to this log. */
  readonly segmentCache?: SegmentCache;
  /** Caches the newest batches, within one memory budget for all logs. Default: no caching. */
  readonly tailCache?: TailCache;
  /** Collects recovery progress across all logs. */
  readonly recoveryReport?: RecoveryReport;
  /** Source of randomness for segment.jitter.ms. Default: no jitter. */
  readonly random?: Random;
  /**
   * Coalesces fsyncs of the parent log directory with the other partitions in it. Default: not
   * shared.
   */
  readonly parentSync?: DirectorySync;
  /** Writes the batches of all logs in one pass. Default: not shared. */
  readonly writeScheduler?: WriteScheduler;
  /** Limits the concurrent flushes in the parent log directory. Default: no limit. */
  readonly flushSlots?: Limiter;
  /** The journal of the parent log directory. Default: the log always fsyncs its own segments. */
  readonly journal?: Journal;
  /** Called with the duration of each successful fsync of the log's segments, in milliseconds. */
  readonly recordFlushTime?: ((elapsedMs: number) => void) | undefined;
}

/**
 * A broker's role for one partition. "sole" means that the partition has no other replica. A replica
 * of a partition without a leader is a follower.
 */
export type ReplicaRole = "sole" | "leader" | "follower";

/** The location, config, checkpointed offsets and callbacks with which a log is opened. */
export interface LogOptions {
  /** The partition directory, for example /data/topic-0. Created if it is missing. */
  readonly directory: string;
  readonly config: LogConfig;
  /**
   * Whether the log was shut down cleanly by `close()`. If not (the default), the unflushed part is
   * scanned.
   */
  readonly isClean?: boolean;
  /** The checkpointed recovery point: everything below it is known to be durable. Default: 0. */
  readonly recoveryPoint?: number;
  /** Whether the checkpoint file with the recovery point is missing or corrupt. Default: false. */
  readonly isRecoveryPointLost?: boolean;
  /**
   * Forces recovery to scan from this offset, even if it is below the recovery point. Default: the
   * recovery point.
   */
  readonly scanOffset?: number;
  /**
   * The leader epochs of a log that is being reopened. They replace the checkpoint file, which may
   * have been lost together with the segments.
   */
  readonly knownEpochs?: readonly EpochStart[] | undefined;
  /**
   * The offset up to which the log has been compacted. Offset gaps between segments are expected
   * below it. Default: 0.
   */
  readonly cleanedOffset?: number;
  /** The checkpointed log start offset. Default: 0. */
  readonly logStartOffset?: number;
  /**
   * The broker's role when the log is opened. If it is set, recovery also looks for missing segments
   * in the part of the log that it does not scan (rule `local-loss-stays-local`).
   */
  readonly replicaRole?: ReplicaRole | undefined;
  /**
   * Whether recovery may leave the tail of the log unflushed. Never set it for the metadata log:
   * Raft counts every record that it finds at startup as durable.
   */
  readonly allowsUnflushedRecovery?: boolean;
  /** Whether a failed read throws IgnoredReadError, and leaves `Log.hasRecentReadError` false. Default: false. */
  readonly ignoresReadErrors?: boolean;
  /** The topic id, written to `partition.metadata` when the first write creates the directory. */
  readonly topicId?: Uuid;
  /**
   * Called before the listener when a write or fsync fails, so that the owner can take the whole
   * log directory offline.
   */
  readonly onFailure?: (error: DiskError) => void;
  /**
   * Called before a truncation. It must lower the checkpointed recovery point to `endOffset`, and
   * checkpoint `logStartOffset`. Otherwise a crash would leave a log that looks corrupt.
   */
  readonly beforeTruncation?: (limits: TruncationLimits) => Promise<void>;
  /**
   * Called when the log was reopened without records that it should have kept (rule
   * `local-loss-stays-local`). Resolves with whether the controller knows of the loss. Without this
   * callback, such a log fails.
   */
  readonly reportShortfall?: () => Promise<boolean>;
  /** Returns the value of `Log.isDiskFull`. Default: false. */
  readonly isDiskFull?: () => boolean;
  /**
   * Called when new corruption is found, either by a read or by recovery (before the log is open).
   */
  readonly onCorruption?: () => void;
  /**
   * Durably lowers the cleaner checkpoint to `offset`, so that the rest of the log is compacted
   * again.
   */
  readonly lowerCleanerCheckpoint?: (offset: number) => Promise<void>;
}

/** The upper bounds that checkpointed offsets must respect before a log is truncated. */
export interface TruncationLimits {
  readonly endOffset: number;
  readonly logStartOffset: number;
}

/** The offsets, size and max timestamp of a segment, as needed by retention and compaction. */
export interface SegmentSummary {
  readonly baseOffset: number;
  /** The next segment's base offset, or the log end offset for the last segment. */
  readonly endOffset: number;
  /** Size of the segment, without the bytes that are known to be corrupt. */
  readonly sizeBytes: number;
  /**
   * The max timestamp in the segment, or -1 if no batch has one. Infinity if the segment has corrupt
   * batches, which could have any timestamp.
   */
  readonly maxTimestampMs: number;
  /** Whether `maxTimestampMs` cannot be too low. If false, it comes from the time index. */
  readonly isVerified: boolean;
  readonly isActive: boolean;
}
