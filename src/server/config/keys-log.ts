import {
  boolean,
  clusterWide,
  double,
  int,
  internal,
  list,
  long,
  oneOf,
  optionalInt,
  optionalLong,
} from "./spec.ts";
import { LONG_MAX_TEXT } from "./types.ts";

// Configs for topics and their logs. Most are the defaults of the topic configs in
// topic-config-keys.ts.

export const TOPIC_KEYS = {
  "auto.create.topics.enable": boolean(
    true,
    "Whether a Metadata request for an unknown topic may create it.",
  ),
  "delete.topic.enable": boolean(true, "Whether clients may delete topics."),
  "num.partitions": int(1, { min: 1 }, "The default number of partitions for a new topic."),
  "default.replication.factor": int(
    1,
    { min: 1, max: 32767 },
    "The default replication factor for a new topic.",
  ),
  "min.insync.replicas": clusterWide(
    int(
      1,
      { min: 1 },
      "The minimum number of in-sync replicas required to accept a write with acks=all.",
    ),
  ),
  "unclean.leader.election.enable": clusterWide(
    boolean(
      false,
      "Whether an out-of-sync replica may become leader when no in-sync replica is available. This can lose acknowledged records.",
    ),
  ),
  "message.max.bytes": clusterWide(
    int(1048588, { min: 0 }, "The maximum size of a record batch, after compression."),
  ),
  "max.decompressed.message.bytes": clusterWide(
    int(
      2147483639,
      { min: 1, max: 2147483639 },
      "The maximum size of one record of a compressed batch, after decompression.",
    ),
  ),
  "compression.type": clusterWide(
    oneOf(
      "producer",
      ["producer", "uncompressed", "gzip", "snappy", "lz4", "zstd"],
      "The codec with which batches are stored. The value producer keeps the codec that the producer used.",
    ),
  ),
  "compression.gzip.level": clusterWide(
    int(
      -1,
      { min: 1, max: 9, or: -1 },
      "The compression level used when compression.type is gzip.",
    ),
  ),
  "compression.lz4.level": clusterWide(
    int(
      9,
      { min: 1, max: 17 },
      "Accepted for compatibility with Kafka, but ignored: Holdfast's lz4 has a single level.",
    ),
  ),
  "compression.zstd.level": clusterWide(
    int(3, { min: -131072, max: 22 }, "The compression level used when compression.type is zstd."),
  ),
  "fetch.max.bytes": int(
    57671680,
    { min: 1024 },
    "The maximum number of bytes returned for one Fetch request, whatever the client asks for.",
  ),
  "producer.id.expiration.check.interval.ms": internal(
    int(
      600000,
      { min: 1 },
      "How often the partitions remove the producers that have passed producer.id.expiration.ms.",
    ),
  ),
  "producer.id.expiration.ms": clusterWide(
    int(
      86400000,
      { min: 1 },
      "How long a partition keeps the state of an idempotent producer after its last write.",
    ),
  ),
  "transaction.partition.verification.enable": clusterWide(
    boolean(
      true,
      "Whether a partition leader confirms with the transaction coordinator that a partition was added to a " +
        "transaction before its first write. Without this, a late write can leave a transaction open forever.",
    ),
  ),
} as const;

export const LOG_KEYS = {
  "log.segment.bytes": clusterWide(
    int(1073741824, { min: 1048576 }, "The maximum size of a log segment file."),
  ),
  "log.roll.ms": clusterWide(
    optionalLong(
      { min: 1 },
      "The maximum age of the active segment before a new one is rolled. If not set, log.roll.hours is used.",
    ),
  ),
  "log.roll.hours": int(
    168,
    { min: 1 },
    "The maximum age of the active segment, in hours. Used if log.roll.ms is not set.",
  ),
  "log.roll.jitter.ms": clusterWide(
    optionalLong(
      { min: 0 },
      "The maximum random jitter subtracted from the segment roll time. If not set, log.roll.jitter.hours is used.",
    ),
  ),
  "log.roll.jitter.hours": int(
    0,
    { min: 0 },
    "The maximum segment roll jitter, in hours. Used if log.roll.jitter.ms is not set.",
  ),
  "log.index.interval.bytes": clusterWide(
    int(4096, { min: 0 }, "The number of log bytes between entries in the offset index."),
  ),
  "log.index.size.max.bytes": clusterWide(
    int(10485760, { min: 4 }, "The maximum size of a segment's index file."),
  ),
  "log.flush.interval.messages": clusterWide(
    long(
      LONG_MAX_TEXT,
      { min: 1 },
      "The number of records after which a partition is fsynced. With 1, every acknowledgement waits for an fsync.",
    ),
  ),
  "log.flush.interval.ms": clusterWide(
    optionalLong(
      { min: 0 },
      "The maximum time that a record stays in a log before it is fsynced. If not set, log.flush.scheduler.interval.ms is used.",
    ),
  ),
  "log.flush.scheduler.interval.ms": long(
    LONG_MAX_TEXT,
    { min: 0 },
    "The default for log.flush.interval.ms. Each log has its own flush timer, so it has no other effect unless holdfast.failure.handling is kafka: then flush.ms is checked only at this interval, after log.initial.task.delay.ms.",
  ),
  "log.flush.offset.checkpoint.interval.ms": int(
    60000,
    { min: 0 },
    "How often each log's recovery point is checkpointed. Recovery after a crash starts from that offset.",
  ),
  "replica.high.watermark.checkpoint.interval.ms": long(
    5000,
    { min: 1 },
    "How often high watermarks and recovery points are checkpointed to disk.",
  ),
  "log.message.timestamp.type": clusterWide(
    oneOf(
      "CreateTime",
      ["CreateTime", "LogAppendTime"],
      "Whether a record's timestamp is set by the producer (CreateTime) or by the broker (LogAppendTime).",
    ),
  ),
  "log.message.timestamp.before.max.ms": clusterWide(
    long(
      LONG_MAX_TEXT,
      { min: 0 },
      "How far a CreateTime timestamp may be behind the broker's clock before the record is rejected.",
    ),
  ),
  "log.message.timestamp.after.max.ms": clusterWide(
    long(
      3600000,
      { min: 0 },
      "How far a CreateTime timestamp may be ahead of the broker's clock before the record is rejected.",
    ),
  ),
} as const;

export const RETENTION_KEYS = {
  "log.cleanup.policy": clusterWide(
    list(
      "delete",
      "The default cleanup policy: delete removes segments past the retention limits, and compact keeps the latest record for each key. Both may be listed.",
      ["compact", "delete"],
    ),
  ),
  "log.retention.ms": clusterWide(
    optionalLong(
      {},
      "How long a segment is retained after its newest timestamp, or -1 for no limit. If not set, log.retention.minutes is used.",
    ),
  ),
  "log.retention.minutes": optionalInt(
    {},
    "The retention time in minutes. Used if log.retention.ms is not set.",
  ),
  "log.retention.hours": int(
    168,
    {},
    "The retention time in hours. Used if neither log.retention.ms nor log.retention.minutes is set.",
  ),
  "log.retention.bytes": clusterWide(
    long(
      -1,
      {},
      "The maximum size of a partition before its oldest segments are deleted, or -1 for no limit.",
    ),
  ),
  "log.retention.check.interval.ms": long(
    300000,
    { min: 1 },
    "How often logs are checked for segments that are past the retention limits. With cleanup.policy=compact,delete, the log cleaner checks in each of its rounds instead.",
  ),
  "log.initial.task.delay.ms": internal(
    long(
      30000,
      { min: 0 },
      "The delay after startup before the first retention check, and before the first run of the flush scheduler.",
    ),
  ),
  "log.segment.delete.delay.ms": clusterWide(
    long(
      60000,
      { min: 0 },
      "How long the files of a deleted segment stay on disk, so that reads in progress can finish.",
    ),
  ),
  "log.cleaner.enable": boolean(
    true,
    "Whether the log cleaner runs. If false, topics with cleanup.policy=compact are never compacted.",
  ),
  "log.cleaner.backoff.ms": clusterWide(
    long(
      15000,
      { min: 0 },
      "How long the log cleaner sleeps at startup, and when no log needs compaction.",
    ),
  ),
  "log.cleaner.dedupe.buffer.size": clusterWide(
    long(
      134217728,
      { min: 1048576 },
      "The memory available for the key-to-offset map of one compaction pass.",
    ),
  ),
  "log.cleaner.io.max.bytes.per.second": clusterWide(
    double(
      Number.MAX_VALUE,
      { min: 0 },
      "The limit on the log cleaner's combined read and write rate, in bytes per second.",
    ),
  ),
  "log.cleaner.min.cleanable.ratio": clusterWide(
    double(
      0.5,
      { min: 0, max: 1 },
      "The minimum fraction of a log that must be uncompacted before the log is compacted.",
    ),
  ),
  "log.cleaner.delete.retention.ms": clusterWide(
    long(
      86400000,
      { min: 0 },
      "How long a tombstone (a record with a null value) stays readable after compaction.",
    ),
  ),
  "log.cleaner.min.compaction.lag.ms": clusterWide(
    long(0, { min: 0 }, "The minimum age of a record before it may be compacted."),
  ),
  "log.cleaner.max.compaction.lag.ms": clusterWide(
    long(
      LONG_MAX_TEXT,
      { min: 1 },
      "The maximum time that a record stays uncompacted, regardless of log.cleaner.min.cleanable.ratio.",
    ),
  ),
} as const;
