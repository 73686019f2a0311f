import type { Clock } from "../../base/clock.ts";
import type { Disk, DiskError } from "../../base/disk.ts";
import type { Uuid } from "../../base/ids.ts";
import type { Logger } from "../../base/logger.ts";
import type { Offload } from "../../base/offload.ts";
import type { Random } from "../../base/random.ts";
import type { TimerQueue } from "../../base/timer-queue.ts";
import type { CopyThrottle } from "./copy-throttle.ts";
import type { LogCleanerOptions } from "../cleaner/log-cleaner.ts";

export interface LogManagerDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly timers: TimerQueue;
  /** Compresses and decompresses batches for the cleaner. Compaction is disabled without it. */
  readonly offload?: Offload;
  /** Throttles moves between log directories. Default: no limit. */
  readonly copyThrottle?: CopyThrottle;
  /** Called with the duration of each successful fsync of a partition's log, in milliseconds. */
  readonly recordFlushTime?: (elapsedMs: number) => void;
  /** Called when a log directory has gone offline. */
  readonly onOffline?: (error: DiskError) => void;
}

/** The broker configs of the LogManager. */
export interface LogManagerOptions {
  readonly logDirs: readonly string[];
  /**
   * metadata.log.dir. Unless it is also in `logDirs`, it holds no partitions. Default: the first of
   * `logDirs`.
   */
  readonly metadataLogDir?: string;
  readonly nodeId: number;
  /** The expected cluster id, or null to use the stored one or generate a new one. */
  readonly clusterId: string | null;
  /**
   * Whether a random cluster id may be generated if none is configured or stored. Default: true.
   */
  readonly mayGenerateClusterId?: boolean;
  /** log.flush.offset.checkpoint.interval.ms. Default: 60000. */
  readonly checkpointIntervalMs?: number;
  /** replica.high.watermark.checkpoint.interval.ms. Default: 5000. */
  readonly highWatermarkCheckpointIntervalMs?: number;
  /** Returns the current producer.id.expiration.ms. Default: 86400000. */
  readonly producerIdExpirationMs?: () => number;
  /** producer.id.expiration.check.interval.ms. Default: 600000. */
  readonly producerIdExpirationCheckIntervalMs?: number;
  /** holdfast.tail.cache.bytes. Default: 0, which disables the cache. */
  readonly tailCacheBytes?: number;
  /** holdfast.log.dir.reserve.bytes. Default: 0, which disables the reserve. */
  readonly reserveBytes?: number;
  /** See `LogOptions.ignoresReadErrors`. */
  readonly ignoresReadErrors?: boolean;
  /** log.retention.check.interval.ms. Default: 300000. */
  readonly retentionCheckIntervalMs?: number;
  /** log.initial.task.delay.ms. Default: 30000. */
  readonly initialTaskDelayMs?: number;
  /** log.flush.scheduler.interval.ms, for `LogConfig.scheduledFlushMs`. Default: null, for never. */
  readonly flushSchedulerIntervalMs?: number | null;
  /** The log cleaner's config. Omit it to disable compaction (log.cleaner.enable=false). */
  readonly cleaner?: LogCleanerOptions;
  /**
   * Whether the checkpoints keep the evidence of lost files until `finishStart`, so that a crash
   * before the owner has reported the loss does not hide it. Default: false.
   */
  readonly remembersVanishedLogs?: boolean;
  /** The process's open file limit. Default: unlimited. */
  readonly maxOpenFiles?: number;
}

/** Identifies a partition by topic name, topic id and index. */
export interface PartitionId {
  readonly topic: string;
  readonly partitionIndex: number;
  readonly topicId: Uuid;
  /**
   * The log directory that the cluster metadata assigns to this replica. It breaks the tie if a
   * crash has left two copies.
   */
  readonly directoryId?: Uuid;
}

/** A move to the log directory at `path` that was in progress at the last shutdown. */
export interface InterruptedMove {
  readonly topic: string;
  readonly partitionIndex: number;
  readonly topicId: Uuid | null;
  readonly path: string;
}

/** The id and availability of one directory of log.dirs. */
export interface LogDirectoryState {
  readonly path: string;
  /** The directory id, or null if the directory could not be read at startup. */
  readonly directoryId: Uuid | null;
  /** Whether the directory's partitions are served. A full directory counts as online. */
  readonly isOnline: boolean;
  /** Whether it rejects records until there is disk space again, or, rarely, a free file descriptor. */
  readonly isFull: boolean;
}

/** The size and status of a log in a log directory, as reported by DescribeLogDirs. */
export interface StoredLog {
  readonly topic: string;
  readonly partitionIndex: number;
  readonly sizeBytes: number;
  /** For a future log, the number of offsets by which it trails the current log. Otherwise 0. */
  readonly offsetLag: number;
  /** Whether this is a copy in progress that will replace the current log once it is complete. */
  readonly isFuture: boolean;
}
