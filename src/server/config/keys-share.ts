import { boolean, clusterWide, int, internal, list, short, string } from "./spec.ts";

// Configs for share groups (KIP-932), their state, and their dead-letter topics (KIP-1191).

export const SHARE_KEYS = {
  "errors.deadletterqueue.auto.create.topics.enable": clusterWide(
    boolean(
      false,
      "Whether a broker creates a share group's dead-letter topic if it does not exist.",
    ),
  ),
  "errors.deadletterqueue.topic.name.prefix": clusterWide(
    string(
      "dlq.",
      "The prefix that the name of a dead-letter topic must have. If it is empty, any name is allowed.",
    ),
  ),
  "group.share.assignment.interval.ms": clusterWide(
    int(1000, { min: 0 }, "The minimum time between two target assignments of a share group."),
  ),
  "group.share.assignors": list(
    "simple",
    "The assignor of share groups. Custom assignors are not supported.",
    ["simple", "org.apache.kafka.coordinator.group.assignor.SimpleAssignor"],
  ),
  "group.share.delivery.count.limit": int(
    5,
    { min: 2, max: 10 },
    "How often a record is delivered to a share group before the group gives it up.",
  ),
  "group.share.heartbeat.interval.ms": int(
    5000,
    { min: 1 },
    "The heartbeat interval that the coordinator gives to members of share groups.",
  ),
  "group.share.initialize.retry.interval.ms": internal(
    int(
      30000,
      { min: 1 },
      "How long the group coordinator waits for the state of a share partition to be created before it tries again.",
    ),
  ),
  "group.share.max.assignment.interval.ms": int(
    15000,
    { min: 0 },
    "The maximum for group.share.assignment.interval.ms and for a group's override of it.",
  ),
  "group.share.max.delivery.count.limit": int(
    10,
    { min: 5, max: 25 },
    "The maximum for group.share.delivery.count.limit and for a group's override of it.",
  ),
  "group.share.max.heartbeat.interval.ms": int(
    15000,
    { min: 1 },
    "The maximum for group.share.heartbeat.interval.ms and for a group's override of it.",
  ),
  "group.share.max.partition.max.record.locks": int(
    4000,
    { min: 2000, max: 10000 },
    "The maximum for group.share.partition.max.record.locks and for a group's override of it.",
  ),
  "group.share.max.record.lock.duration.ms": int(
    60000,
    { min: 30000, max: 3600000 },
    "The maximum for group.share.record.lock.duration.ms and for a group's override of it.",
  ),
  "group.share.max.session.timeout.ms": int(
    60000,
    { min: 1 },
    "The maximum for group.share.session.timeout.ms and for a group's override of it.",
  ),
  "group.share.max.share.sessions": int(
    2000,
    { min: 1 },
    "The maximum number of share sessions on one broker.",
  ),
  "group.share.max.size": int(
    200,
    { min: 1, max: 1000 },
    "The maximum number of members in a share group.",
  ),
  "group.share.min.assignment.interval.ms": int(
    0,
    { min: 0 },
    "The minimum for group.share.assignment.interval.ms and for a group's override of it.",
  ),
  "group.share.min.delivery.count.limit": int(
    2,
    { min: 2, max: 5 },
    "The minimum for group.share.delivery.count.limit and for a group's override of it.",
  ),
  "group.share.min.heartbeat.interval.ms": int(
    5000,
    { min: 1 },
    "The minimum for group.share.heartbeat.interval.ms and for a group's override of it.",
  ),
  "group.share.min.partition.max.record.locks": int(
    100,
    { min: 100, max: 2000 },
    "The minimum for group.share.partition.max.record.locks and for a group's override of it.",
  ),
  "group.share.min.record.lock.duration.ms": int(
    15000,
    { min: 1000, max: 30000 },
    "The minimum for group.share.record.lock.duration.ms and for a group's override of it.",
  ),
  "group.share.min.session.timeout.ms": int(
    45000,
    { min: 1 },
    "The minimum for group.share.session.timeout.ms and for a group's override of it.",
  ),
  "group.share.partition.max.record.locks": int(
    2000,
    { min: 100, max: 10000 },
    "How far past its start offset a share group may acquire the records of a partition.",
  ),
  "group.share.record.lock.duration.ms": int(
    30000,
    { min: 1000, max: 3600000 },
    "How long a member of a share group holds a record before it is delivered again.",
  ),
  "group.share.session.timeout.ms": int(
    45000,
    { min: 1 },
    "How long a member of a share group may go without a heartbeat before it is removed.",
  ),
  "share.coordinator.cold.partition.snapshot.interval.ms": internal(
    int(
      300000,
      { min: 1 },
      "How often the state of an idle share partition is written again, so that older records can be pruned.",
    ),
  ),
  "share.coordinator.snapshot.update.records.per.snapshot": int(
    500,
    { min: 0, max: 500 },
    "The number of updates of a share partition's state between two snapshots of it.",
  ),
  "share.coordinator.state.topic.compression.codec": int(
    0,
    { min: 0, max: 4 },
    "The compression codec of __share_group_state: 0 (none), 1 (gzip), 2 (snappy), 3 (lz4) or 4 (zstd).",
  ),
  "share.coordinator.state.topic.min.isr": short(
    2,
    { min: 1 },
    "The min.insync.replicas of __share_group_state. The default is 1 in a single-node cluster.",
  ),
  "share.coordinator.state.topic.num.partitions": int(
    50,
    { min: 1 },
    "The number of partitions of __share_group_state. Applies only when the topic is created.",
  ),
  "share.coordinator.state.topic.prune.interval.ms": internal(
    int(
      300000,
      { min: 1 },
      "How often the records of __share_group_state that snapshots have replaced are deleted.",
    ),
  ),
  "share.coordinator.state.topic.replication.factor": short(
    3,
    { min: 1 },
    "The replication factor of __share_group_state. Share groups are unavailable until this many brokers are up and the topic can be created. The default is 1 in a single-node cluster.",
  ),
  "share.coordinator.state.topic.segment.bytes": int(
    104857600,
    { min: 1 },
    "The segment size of __share_group_state.",
  ),
  "share.coordinator.write.timeout.ms": int(
    5000,
    { min: 1 },
    "How long the share coordinator waits for a write to be replicated before it fails the write.",
  ),
} as const;
