import type { Uuid } from "../base/ids.ts";
import { KafkaError } from "../protocol/errors/kafka-error.ts";
import type { PartitionId } from "../storage/manager/options.ts";
import type { FollowerAssignment, LeaderAssignment, Leadership } from "./partition/assignments.ts";
import type { FollowerPartition } from "./partition/follower-partition.ts";
import { LeaderPartition } from "./partition/leader-partition.ts";
import { noTraffic, type TrafficCounters } from "./partition/traffic-counters.ts";
import { assert } from "../base/assert.ts";
import type { TimeSlice } from "../base/time-slice.ts";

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
export type Replica = LeaderPartition | FollowerPartition;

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
export function trafficOf(partition: HostedPartition): TrafficCounters {
  if (partition instanceof OfflinePartition) return noTraffic();
  return partition instanceof LeaderPartition ? partition.traffic : partition.reads.traffic;
}

/** Returns the partition if this broker is its leader and its log is open. */
export function leaderOf(hosted: HostedPartition | undefined): LeaderPartition | undefined {
  return hosted instanceof LeaderPartition ? hosted : undefined;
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

interface MutableTopic extends HostedTopic {
  readonly partitions: Map<number, HostedPartition>;
}

/**
 * This broker's partitions, indexed by topic name and id.
 *
 * A partition can be deferred: it is then created on the first `get`, or by `createDeferred`, and
 * appears in its topic's `partitions` only from then on. For that fraction of a second, DescribeLogDirs
 * and the per-partition metrics omit it. An empty log needs no disk access, so it can be created in the
 * middle of a request.
 */
export class HostedTopics {
  readonly #byName = new Map<string, MutableTopic>();
  readonly #byId = new Map<Uuid, MutableTopic>();
  readonly #deferred = new Map<Uuid, Map<number, () => void>>();

  /** The topics that have at least one partition on this broker. */
  get all(): IterableIterator<HostedTopic> {
    return this.#byName.values();
  }

  *leaders(): IterableIterator<LeaderPartition> {
    for (const { partitions } of this.all) {
      for (const partition of partitions.values()) {
        if (partition instanceof LeaderPartition) yield partition;
      }
    }
  }

  byName(name: string): HostedTopic | undefined {
    return this.#byName.get(name);
  }

  byId(topicId: Uuid): HostedTopic | undefined {
    return this.#byId.get(topicId);
  }

  get(topicId: Uuid, partitionIndex: number): HostedPartition | undefined {
    const deferred = this.#deferred.get(topicId);
    const create = deferred?.get(partitionIndex);
    deferred?.delete(partitionIndex);
    create?.();
    return this.#byId.get(topicId)?.partitions.get(partitionIndex);
  }

  set({ topic: name, topicId, partitionIndex }: PartitionId, partition: HostedPartition): void {
    let topic = this.#byName.get(name);
    assert(
      topic === undefined || topic.topicId === topicId,
      "an older topic with the same name has been removed",
    );
    if (topic === undefined) {
      topic = { name, topicId, partitions: new Map() };
      this.#byName.set(name, topic);
      this.#byId.set(topicId, topic);
    }
    topic.partitions.set(partitionIndex, partition);
  }

  /** Removes a partition and returns it, or undefined if it was not hosted. */
  delete(name: string, partitionIndex: number): HostedPartition | undefined {
    const topic = this.#byName.get(name);
    const partition = topic?.partitions.get(partitionIndex);
    topic?.partitions.delete(partitionIndex);
    if (topic?.partitions.size === 0) {
      this.#byName.delete(name);
      this.#byId.delete(topic.topicId);
    }
    return partition;
  }

  /**
   * Registers a partition for lazy creation. `create` is called at most once and must `set` the
   * partition.
   */
  defer({ topicId, partitionIndex }: PartitionId, create: () => void): void {
    const deferred = this.#deferred.get(topicId) ?? new Map<number, () => void>();
    this.#deferred.set(topicId, deferred.set(partitionIndex, create));
  }

  isDeferred(topicId: Uuid, partitionIndex: number): boolean {
    return this.#deferred.get(topicId)?.has(partitionIndex) === true;
  }

  /** Creates all deferred partitions, yielding to the event loop between time slices. */
  async createDeferred(slice: TimeSlice): Promise<void> {
    for (const [topicId, deferred] of this.#deferred) {
      // Yield first, so that requests waiting for the new topic get their responses.
      await slice.next();
      for (const partitionIndex of deferred.keys()) {
        this.get(topicId, partitionIndex);
        if (slice.isOver) await slice.next();
      }
      this.#deferred.delete(topicId);
    }
  }

  /** Discards all deferred partitions without creating them. */
  dropDeferred(): void {
    for (const deferred of this.#deferred.values()) deferred.clear();
  }
}
