/** The per-log configuration: Kafka's topic configs, in camel case. */
export interface LogConfig {
  readonly segmentBytes: number;
  /**
   * segment.ms: roll when a new batch's timestamp is this much later than that of the segment's
   * first batch.
   */
  readonly segmentMs: number;
  /**
   * segment.jitter.ms: max random amount subtracted from `segmentMs`, so that segments do not all
   * roll at once.
   */
  readonly segmentJitterMs: number;
  readonly indexIntervalBytes: number;
  readonly segmentIndexBytes: number;
  /** flush.messages: fsync after this many messages. Infinity disables it. */
  readonly flushMessages: number;
  /** flush.ms: fsync this long after the oldest unsynced write. Infinity disables it. */
  readonly flushMs: number;
  /**
   * flush.ms as Kafka applies it, in place of `flushMs`: the flush scheduler fsyncs the log if its
   * last fsync is this long ago. Infinity disables it.
   */
  readonly scheduledFlushMs: number;
  readonly maxMessageBytes: number;
  readonly maxDecompressedMessageBytes: number;
  readonly timestampType: "CreateTime" | "LogAppendTime";
  readonly timestampBeforeMaxMs: number;
  readonly timestampAfterMaxMs: number;
  readonly compressionType: "producer" | "uncompressed" | "gzip" | "snappy" | "lz4" | "zstd";
  /** The compression level, or null for the codec's default. */
  readonly compressionLevel: number | null;
  readonly cleanupPolicy: { readonly compacts: boolean; readonly deletes: boolean };
  /** retention.ms. Infinity means no time limit. */
  readonly retentionMs: number;
  /** retention.bytes. Infinity means no size limit. */
  readonly retentionBytes: number;
  /** delete.retention.ms: how long compaction retains a tombstone. */
  readonly deleteRetentionMs: number;
  /**
   * file.delete.delay.ms: how long a deleted segment's renamed files stay on disk, since reads may
   * still be using them.
   */
  readonly fileDeleteDelayMs: number;
  readonly minCleanableDirtyRatio: number;
  readonly minCompactionLagMs: number;
  /** max.compaction.lag.ms. Infinity means no limit. */
  readonly maxCompactionLagMs: number;
}

/** Kafka's default topic configuration. */
export const DEFAULT_LOG_CONFIG: LogConfig = {
  segmentBytes: 1024 ** 3,
  segmentMs: 604_800_000,
  segmentJitterMs: 0,
  indexIntervalBytes: 4096,
  segmentIndexBytes: 10_485_760,
  flushMessages: Infinity,
  flushMs: Infinity,
  scheduledFlushMs: Infinity,
  maxMessageBytes: 1_048_588,
  maxDecompressedMessageBytes: 2_147_483_639,
  timestampType: "CreateTime",
  timestampBeforeMaxMs: Infinity,
  timestampAfterMaxMs: 3_600_000,
  compressionType: "producer",
  compressionLevel: null,
  cleanupPolicy: { compacts: false, deletes: true },
  retentionMs: 604_800_000,
  retentionBytes: Infinity,
  deleteRetentionMs: 86_400_000,
  fileDeleteDelayMs: 60_000,
  minCleanableDirtyRatio: 0.5,
  minCompactionLagMs: 0,
  maxCompactionLagMs: Infinity,
};
