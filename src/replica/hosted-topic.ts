import type { Uuid } from "../base/ids.ts";
import { KafkaError } from "../protocol/errors/kafka-error.ts";
import type { PartitionId } from "../storage/manager/options.ts";
import type { FollowerAssignment, LeaderAssignment, Leadership } from "./partition/assignments.ts";
import type { FollowedPartition } from "./partition/followed-partition.ts";
import { Partition } from "./partition/partition.ts";
import { noTraffic, type Traffic } from "./partition/traffic.ts";

/** A topic of the cluster, with the partitions of it that are here. Looked up once per topic of a request. */
export interface HostedTopic {
  readonly name: string;
  readonly topicId: Uuid;
  readonly partitions: ReadonlyMap<number, HostedPartition>;
}

/** Led here, or followed. */
export type Replica = Partition | FollowedPartition;

/** Its log could not be opened; the disk is to be looked at, the broker lives on. */
export class OfflinePartition {
  readonly topic: string;
  readonly topicId: Uuid;
  readonly partitionIndex: number;
  /** As the controller has decided; null: it is not to lead. */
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

export type HostedPartition = Replica | OfflinePartition;

/** The replica that is here, whoever leads. */
export function replicaOf(hosted: HostedPartition | undefined): Replica | undefined {
  return hosted instanceof OfflinePartition ? undefined : hosted;
}

/** What is here once the log could not be opened; the same for as long as it cannot. */
export function offlineFrom(
  hosted: HostedPartition | undefined,
  assignment: LeaderAssignment | FollowerAssignment,
): OfflinePartition {
  const leadership = "leaderId" in assignment ? null : assignment;
  if (!(hosted instanceof OfflinePartition)) return new OfflinePartition(assignment, leadership);
  hosted.leadership = leadership;
  return hosted;
}

/** What clients have read and written of it here, whoever leads. */
export function trafficOf(partition: HostedPartition): Traffic {
  if (partition instanceof OfflinePartition) return noTraffic();
  return partition instanceof Partition ? partition.traffic : partition.reads.traffic;
}

/** The partition, if it is led here. */
export function onlineOf(hosted: HostedPartition | undefined): Partition | undefined {
  return hosted instanceof Partition ? hosted : undefined;
}

/** What a cluster has, here and elsewhere. */
export interface ClusterTopics {
  readonly topicsByName: ReadonlyMap<string, ClusterTopic>;
  readonly topicsById: ReadonlyMap<Uuid, ClusterTopic>;
}

export interface ClusterTopic {
  readonly name: string;
  readonly topicId: Uuid;
  /** By partition index. */
  readonly partitions: readonly unknown[];
}

const NO_PARTITIONS: ReadonlyMap<number, HostedPartition> = new Map();

/** A topic of which nothing is here. */
export function elsewhere(topic: ClusterTopic | undefined): HostedTopic | undefined {
  return topic && { name: topic.name, topicId: topic.topicId, partitions: NO_PARTITIONS };
}

/**
 * Throws KafkaError UNKNOWN_TOPIC_ID for a topic that was deleted, and whose name another one has: while logs are opened the
 * cluster goes on, and what comes late must not take the newer one's place (E16).
 */
export function refuseFormer(
  { topicsByName }: ClusterTopics,
  { topic, topicId }: { readonly topic: string; readonly topicId: Uuid },
): void {
  const current = topicsByName.get(topic);
  if (current !== undefined && current.topicId !== topicId)
    throw new KafkaError("UNKNOWN_TOPIC_ID");
}
