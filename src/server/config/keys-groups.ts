import { int, long, short } from "./spec.ts";

// Configs for consumer groups and their committed offsets.

export const GROUP_KEYS = {
  "group.min.session.timeout.ms": int(
    6000,
    {},
    "The minimum session timeout that a group member may request.",
  ),
  "group.max.session.timeout.ms": int(
    1800000,
    {},
    "The maximum session timeout that a group member may request.",
  ),
  "group.initial.rebalance.delay.ms": int(
    3000,
    { min: 0 },
    "How long the coordinator waits for more members to join an empty group before the first rebalance.",
  ),
  "group.max.size": int(
    2147483647,
    { min: 1 },
    "The maximum number of members in a consumer group.",
  ),
  "offset.metadata.max.bytes": int(
    4096,
    { min: 0 },
    "The maximum size of the metadata string in an offset commit.",
  ),
  "offsets.topic.num.partitions": int(
    50,
    { min: 1 },
    "The number of partitions of __consumer_offsets. Applies only when the topic is created.",
  ),
  "offsets.topic.replication.factor": short(
    3,
    { min: 1 },
    "The replication factor of __consumer_offsets. Consumer groups are unavailable until this many brokers are up and the topic can be created.",
  ),
  "offsets.topic.segment.bytes": int(
    104857600,
    { min: 1048576 },
    "The segment size of __consumer_offsets. Smaller segments are compacted sooner.",
  ),
  "offsets.topic.compression.codec": int(
    0,
    { min: 0, max: 4 },
    "The compression codec of __consumer_offsets: 0 (none), 1 (gzip), 2 (snappy), 3 (lz4) or 4 (zstd).",
  ),
  "offsets.retention.minutes": int(
    10080,
    { min: 1 },
    "How long committed offsets are retained after their group becomes empty.",
  ),
  "offsets.retention.check.interval.ms": long(
    600000,
    { min: 1 },
    "How often the coordinator checks for expired offsets.",
  ),
  "offsets.commit.timeout.ms": int(
    5000,
    { min: 1 },
    "How long the coordinator waits for an offset commit to be replicated before it fails the commit.",
  ),
} as const;
