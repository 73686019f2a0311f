import { anyCase, clusterWide, int, internal, list, long, short } from "./spec.ts";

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
    "The maximum number of members in a classic group.",
  ),
  "group.coordinator.rebalance.protocols": list(
    "classic,consumer,streams",
    "The enabled group protocols. Omit consumer to disable KIP-848. The other entries have no effect.",
    ["consumer", "classic", "share", "streams"],
  ),
  "group.consumer.heartbeat.interval.ms": int(
    5000,
    { min: 1 },
    "The heartbeat interval that the coordinator gives to members of KIP-848 groups.",
  ),
  "group.consumer.min.heartbeat.interval.ms": int(
    5000,
    { min: 1 },
    "The minimum for group.consumer.heartbeat.interval.ms and for a group's override of it.",
  ),
  "group.consumer.max.heartbeat.interval.ms": int(
    15000,
    { min: 1 },
    "The maximum for group.consumer.heartbeat.interval.ms and for a group's override of it.",
  ),
  "group.consumer.session.timeout.ms": int(
    45000,
    { min: 1 },
    "How long a member of a KIP-848 group may go without a heartbeat before it is removed.",
  ),
  "group.consumer.min.session.timeout.ms": int(
    45000,
    { min: 1 },
    "The minimum for group.consumer.session.timeout.ms and for a group's override of it.",
  ),
  "group.consumer.max.session.timeout.ms": int(
    60000,
    { min: 1 },
    "The maximum for group.consumer.session.timeout.ms and for a group's override of it.",
  ),
  "group.consumer.assignment.interval.ms": clusterWide(
    int(1000, { min: 0 }, "The minimum time between two target assignments of a KIP-848 group."),
  ),
  "group.consumer.min.assignment.interval.ms": int(
    0,
    { min: 0 },
    "The minimum for group.consumer.assignment.interval.ms and for a group's override of it.",
  ),
  "group.consumer.max.assignment.interval.ms": int(
    15000,
    { min: 0 },
    "The maximum for group.consumer.assignment.interval.ms and for a group's override of it.",
  ),
  "group.consumer.assignors": list(
    "uniform,range",
    "The assignors that members of KIP-848 groups may request. The first is the default. Custom assignors are not supported.",
    [
      "uniform",
      "range",
      "org.apache.kafka.coordinator.group.assignor.UniformAssignor",
      "org.apache.kafka.coordinator.group.assignor.RangeAssignor",
    ],
  ),
  "group.consumer.max.size": int(
    2147483647,
    { min: 1 },
    "The maximum number of members in a KIP-848 group.",
  ),
  "group.consumer.migration.policy": anyCase(
    "bidirectional",
    ["DISABLED", "DOWNGRADE", "UPGRADE", "BIDIRECTIONAL"],
    "Whether a group with members may change from the classic protocol to KIP-848 (upgrade) and back (downgrade).",
  ),
  "group.consumer.regex.refresh.interval.ms": internal(
    int(
      600000,
      { min: 10000 },
      "How often regular expression subscriptions are matched again to pick up ACL changes.",
    ),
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
    "The replication factor of __consumer_offsets. Consumer groups are unavailable until this many brokers are up and the topic can be created. The default is 1 in a single-node cluster.",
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
