import type { Uuid } from "../base/ids.ts";
import { KafkaError } from "../protocol/errors/kafka-error.ts";
import type { PartitionId } from "../storage/manager/options.ts";
import type { FollowerAssignment, LeaderAssignment, Leadership } from "./partition/assignments.ts";
import type { FollowedPartition } from "./partition/followed-partition.ts";
import { Partition } from "./partition/partition.ts";
import { noTraffic, type Traffic } from "./partition/traffic.ts";

/**
 * A topic and those of its partitions that have a replica on this broker. Handlers look it up once
 * per topic in a request.
 */
export interface HostedTopic {
  readonly name: string;
  readonly topicId: Uuid;
  readonly partitions: ReadonlyMap<number, HostedPartition>;
}

/** A local replica with an open log, either the leader or a follower. */
export type Replica = Partition | FollowedPartition;

/**
 * A local replica whose log could not be opened. The broker keeps running, but the disk needs an
 * operator's attention.
 */
export class OfflinePartition {
  readonly topic: string;
  readonly topicId: Uuid;
  readonly partitionIndex: number;
  /**
   * The partition state from the controller if this replica is the assigned leader, otherwise null.
   */
  leadership: Leadership | null;
  readonly log = null;
  readonly hasLostRecords = false;

  constructor({ topic, topicId, partitionIndex }: PartitionId, leadership: Leadership | null) {
    this.topic = topic;
    this.topicId = topicId;
    this.partitionIndex = partitionIndex;
    this.leadership = leadership;
  }
}

/** A partition assigned to this broker, in any state. */
export type HostedPartition = Replica | OfflinePartition;

/**
 * Returns the partition as a leader or follower replica, or undefined if it is offline or absent.
 */
export function replicaOf(hosted: HostedPartition | undefined): Replica | undefined {
  return hosted instanceof OfflinePartition ? undefined : hosted;
}

/**
 * Returns the OfflinePartition for a replica whose log failed to open. Repeated failures reuse the
 * same object.
 */
export function offlineFrom(
  hosted: HostedPartition | undefined,
  assignment: LeaderAssignment | FollowerAssignment,
): OfflinePartition {
  const leadership = "leaderId" in assignment ? null : assignment;
  if (!(hosted instanceof OfflinePartition)) return new OfflinePartition(assignment, leadership);
  hosted.leadership = leadership;
  return hosted;
}

/** Returns the client traffic counters of a local replica, leader or follower. */
export function trafficOf(partition: HostedPartition): Traffic {
  if (partition instanceof OfflinePartition) return noTraffic();
  return partition instanceof Partition ? partition.traffic : partition.reads.traffic;
}

/** Returns the partition if this broker is its leader and its log is open. */
export function leaderOf(hosted: HostedPartition | undefined): Partition | undefined {
  return hosted instanceof Partition ? hosted : undefined;
}

/** All topics in the cluster metadata, whether or not this broker hosts them. */
export interface ClusterTopics {
  readonly topicsByName: ReadonlyMap<string, ClusterTopic>;
  readonly topicsById: ReadonlyMap<Uuid, ClusterTopic>;
}

/** A topic in the cluster metadata. */
export interface ClusterTopic {
  readonly name: string;
  readonly topicId: Uuid;
  /** The topic's partitions, by index. Only their number matters here. */
  readonly partitions: readonly unknown[];
}

const NO_PARTITIONS: ReadonlyMap<number, HostedPartition> = new Map();

/** Returns a HostedTopic without partitions, for a topic that has no replica on this broker. */
export function remoteTopic(topic: ClusterTopic | undefined): HostedTopic | undefined {
  return topic && { name: topic.name, topicId: topic.topicId, partitions: NO_PARTITIONS };
}

/**
 * Throws KafkaError UNKNOWN_TOPIC_ID if the topic was deleted and its name now belongs to a newer
 * topic. Metadata keeps changing while logs are being opened, and a late replica must not replace
 * the newer topic's (invariant `deleted-topic-stays-deleted`).
 */
export function checkTopicNotRecreated(
  { topicsByName }: ClusterTopics,
  { topic, topicId }: { readonly topic: string; readonly topicId: Uuid },
): void {
  const current = topicsByName.get(topic);
  if (current !== undefined && current.topicId !== topicId)
    throw new KafkaError("UNKNOWN_TOPIC_ID");
}
