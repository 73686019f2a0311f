import {
  BOOLEAN,
  type ConfigType,
  doubleType,
  intType,
  listType,
  longType,
  LONG_MAX_TEXT,
  oneOfType,
  THROTTLED_REPLICAS,
} from "./types.ts";

/**
 * A broker config that supplies a topic config's default, optionally with the factor that converts
 * it to the topic config's unit.
 */
export type Synonym = string | readonly [key: string, factor: number];

/** The definition of one topic config. */
export interface TopicConfigSpec<T> {
  readonly type: ConfigType<T>;
  /** The documentation shown by DescribeConfigs, `--help-config` and the reference page. */
  readonly doc: string;
  readonly defaultText: string;
  /** The broker configs that supply the default, in order of precedence. */
  readonly synonyms: readonly Synonym[];
}

/** Kafka's only internal topic config. It has no default, and is listed only where it is set. */
export const INTERNAL_SEGMENT_BYTES = "internal.segment.bytes";

const TIERED = "No effect: tiered storage is not supported.";
const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const COMPRESSION_TYPES = ["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"] as const;

/** Every topic config of Kafka (LogConfig), with its valid range, default and broker synonyms. */
export const TOPIC_CONFIGS = {
  "cleanup.policy": config(
    "The cleanup policy: delete removes segments past the retention limits, and compact keeps the latest record for each key. Both may be listed.",
    listType(["compact", "delete"]),
    "delete",
    "log.cleanup.policy",
  ),
  "compression.gzip.level": config(
    "The compression level used when compression.type is gzip.",
    intType({ min: 1, max: 9, or: -1 }),
    "-1",
    "compression.gzip.level",
  ),
  "compression.lz4.level": config(
    "Accepted for compatibility with Kafka, but ignored: Holdfast's lz4 has a single level.",
    intType({ min: 1, max: 17 }),
    "9",
    "compression.lz4.level",
  ),
  "compression.type": config(
    "The codec with which batches are stored. The value producer keeps the codec that the producer used.",
    oneOfType(COMPRESSION_TYPES),
    "producer",
    "compression.type",
  ),
  "compression.zstd.level": config(
    "The compression level used when compression.type is zstd.",
    intType({ min: -131072, max: 22 }),
    "3",
    "compression.zstd.level",
  ),
  "delete.retention.ms": config(
    "How long a tombstone (a record with a null value) stays readable after compaction.",
    longType({ min: 0 }),
    "86400000",
    "log.cleaner.delete.retention.ms",
  ),
  "errors.deadletterqueue.group.enable": config(
    "Whether share groups may use this topic as their dead-letter topic.",
    BOOLEAN,
    "false",
  ),
  "file.delete.delay.ms": config(
    "How long the files of a deleted segment stay on disk, so that reads in progress can finish.",
    longType({ min: 0 }),
    "60000",
    "log.segment.delete.delay.ms",
  ),
  "flush.messages": config(
    "The number of records after which a partition is fsynced. With 1, every acknowledgement waits for an fsync.",
    longType({ min: 1 }),
    LONG_MAX_TEXT,
    "log.flush.interval.messages",
  ),
  "flush.ms": config(
    "The maximum time that a record stays in the log before it is fsynced.",
    longType({ min: 0 }),
    LONG_MAX_TEXT,
    "log.flush.interval.ms",
    "log.flush.scheduler.interval.ms",
  ),
  "follower.replication.throttled.replicas": config(
    "The follower replicas whose catch-up is limited by their broker's follower.replication.throttled.rate (KIP-73).",
    THROTTLED_REPLICAS,
    "",
  ),
  "index.interval.bytes": config(
    "The number of log bytes between entries in the offset index.",
    intType({ min: 0 }),
    "4096",
    "log.index.interval.bytes",
  ),
  [INTERNAL_SEGMENT_BYTES]: config(
    "Replaces segment.bytes, and may be below its minimum. For tests only.",
    intType({ min: 1 }),
    "",
  ),
  "leader.replication.throttled.replicas": config(
    "The leader replicas whose traffic to lagging followers is limited by their broker's leader.replication.throttled.rate (KIP-73).",
    THROTTLED_REPLICAS,
    "",
  ),
  "local.retention.bytes": config(TIERED, longType({ min: -2 }), "-2", "log.local.retention.bytes"),
  "local.retention.ms": config(TIERED, longType({ min: -2 }), "-2", "log.local.retention.ms"),
  "max.compaction.lag.ms": config(
    "The maximum time that a record stays uncompacted, regardless of min.cleanable.dirty.ratio.",
    longType({ min: 1 }),
    LONG_MAX_TEXT,
    "log.cleaner.max.compaction.lag.ms",
  ),
  "max.decompressed.message.bytes": config(
    "The maximum size of one record of a compressed batch, after decompression.",
    intType({ min: 1, max: 2147483639 }),
    "2147483639",
    "max.decompressed.message.bytes",
  ),
  "max.message.bytes": config(
    "The maximum size of a record batch, after compression.",
    intType({ min: 0 }),
    "1048588",
    "message.max.bytes",
  ),
  "message.timestamp.after.max.ms": config(
    "How far a CreateTime timestamp may be ahead of the broker's clock before the record is rejected.",
    longType({ min: 0 }),
    "3600000",
    "log.message.timestamp.after.max.ms",
  ),
  "message.timestamp.before.max.ms": config(
    "How far a CreateTime timestamp may be behind the broker's clock before the record is rejected.",
    longType({ min: 0 }),
    LONG_MAX_TEXT,
    "log.message.timestamp.before.max.ms",
  ),
  "message.timestamp.type": config(
    "Whether a record's timestamp is set by the producer (CreateTime) or by the broker (LogAppendTime).",
    oneOfType(["CreateTime", "LogAppendTime"]),
    "CreateTime",
    "log.message.timestamp.type",
  ),
  "min.cleanable.dirty.ratio": config(
    "The minimum fraction of the log that must be uncompacted before the log is compacted.",
    doubleType({ min: 0, max: 1 }),
    "0.5",
    "log.cleaner.min.cleanable.ratio",
  ),
  "min.compaction.lag.ms": config(
    "The minimum age of a record before it may be compacted.",
    longType({ min: 0 }),
    "0",
    "log.cleaner.min.compaction.lag.ms",
  ),
  "min.insync.replicas": config(
    "The minimum number of in-sync replicas required to accept a write with acks=all.",
    intType({ min: 1 }),
    "1",
    "min.insync.replicas",
  ),
  preallocate: config(
    "No effect: segment files are not preallocated.",
    BOOLEAN,
    "false",
    "log.preallocate",
  ),
  "remote.copy.lag.bytes": config(TIERED, longType({ min: -1 }), "-1", "log.remote.copy.lag.bytes"),
  "remote.copy.lag.ms": config(TIERED, longType({ min: -1 }), "0", "log.remote.copy.lag.ms"),
  "remote.log.copy.disable": config(TIERED, BOOLEAN, "false"),
  "remote.log.delete.on.disable": config(TIERED, BOOLEAN, "false"),
  "remote.storage.enable": config(
    "Must be false: tiered storage is not supported.",
    BOOLEAN,
    "false",
  ),
  "retention.bytes": config(
    "The maximum size of a partition before its oldest segments are deleted, or -1 for no limit.",
    longType({}),
    "-1",
    "log.retention.bytes",
  ),
  "retention.ms": config(
    "How long a segment is retained after its newest timestamp, or -1 for no limit.",
    longType({ min: -1 }),
    "604800000",
    "log.retention.ms",
    ["log.retention.minutes", MINUTE_MS],
    ["log.retention.hours", HOUR_MS],
  ),
  "segment.bytes": config(
    "The maximum size of a log segment file.",
    intType({ min: 1048576 }),
    "1073741824",
    "log.segment.bytes",
  ),
  "segment.index.bytes": config(
    "The maximum size of a segment's index file.",
    intType({ min: 4 }),
    "10485760",
    "log.index.size.max.bytes",
  ),
  "segment.jitter.ms": config(
    "The maximum random jitter subtracted from segment.ms, so that partitions do not all roll at once.",
    longType({ min: 0 }),
    "0",
    "log.roll.jitter.ms",
    ["log.roll.jitter.hours", HOUR_MS],
  ),
  "segment.ms": config(
    "The maximum age of the active segment before a new one is rolled.",
    longType({ min: 1 }),
    "604800000",
    "log.roll.ms",
    ["log.roll.hours", HOUR_MS],
  ),
  "unclean.leader.election.enable": config(
    "Whether an out-of-sync replica may become leader when no in-sync replica is available. This can lose acknowledged records.",
    BOOLEAN,
    "false",
    "unclean.leader.election.enable",
  ),
} as const;

export type TopicConfigKey = keyof typeof TOPIC_CONFIGS;

/** The public keys, sorted. */
export const TOPIC_CONFIG_KEYS: readonly TopicConfigKey[] = Object.keys(TOPIC_CONFIGS)
  .filter(isTopicConfigKey)
  .filter((key) => key !== INTERNAL_SEGMENT_BYTES)
  .sort();

/** Returns the keys that clients see for a topic with these overrides. */
export function listedKeys(overrides: ReadonlyMap<string, string>): readonly TopicConfigKey[] {
  return overrides.has(INTERNAL_SEGMENT_BYTES)
    ? [...TOPIC_CONFIG_KEYS, INTERNAL_SEGMENT_BYTES]
    : TOPIC_CONFIG_KEYS;
}

export function isTopicConfigKey(name: string): name is TopicConfigKey {
  return Object.hasOwn(TOPIC_CONFIGS, name);
}

function config<T>(
  doc: string,
  type: ConfigType<T>,
  defaultText: string,
  ...synonyms: readonly Synonym[]
): TopicConfigSpec<T> {
  return { doc, type, defaultText, synonyms };
}
