import { InvariantError } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import type { Uuid } from "../../base/ids.ts";
import type { Logger } from "../../base/logger.ts";
import { MailboxClosedError } from "../../base/mailbox.ts";
import { TickBudget, TimeSlice } from "../../base/time-slice.ts";
import type { LogConfig } from "../../storage/log/log.ts";
import type { MetadataDelta } from "../metadata/image-builder.ts";
import {
  brokerOverrides,
  clusterOverrides,
  EMPTY_IMAGE,
  type MetadataImage,
  NO_LEADER,
  type PartitionImage,
  type TopicImage,
  topicOverrides,
} from "../metadata/image.ts";
import { findPartition, isReplicaLost } from "../metadata/image-queries.ts";
import { replicaDirectory } from "../metadata/replica-directories.ts";
import { toLogConfig, type TopicConfigs } from "../metadata/topic-configs.ts";
import type {
  FollowerAssignment,
  LeaderAssignment,
  ReplicaAssignment,
} from "../../replica/partition/assignments.ts";
import { RECOVERING } from "../controller/core/leader-election.ts";

/** The part of a topic's config that its replicas need. */
export interface PublishedConfig {
  readonly config: LogConfig;
  readonly minInsyncReplicas: number;
  readonly isUncleanElectionEnabled: boolean;
}

/** The part of ReplicaManager that the metadata publisher calls. `P` is its partition type. */
export interface ReplicaHost<P> {
  /** Sets the image in which topics are looked up from now on. */
  setClusterTopics(image: MetadataImage): void;
  becomeLeader(leadership: LeaderAssignment): Promise<P>;
  /**
   * Takes leadership of a new partition but defers creating its log until first use. Returns false,
   * having done nothing, if the partition cannot be deferred.
   */
  maybeLeadDeferred(leadership: LeaderAssignment): boolean;
  /** Creates the deferred partitions that no request has used yet. */
  createDeferred(): Promise<void>;
  becomeFollower(follower: FollowerAssignment): Promise<void>;
  /**
   * Removes a replica and deletes its log. Later operations on a partition with the same name wait
   * for the deletion.
   */
  remove(topic: string, partitionIndex: number): Promise<void>;
  updateConfig(topic: string, topicConfig: PublishedConfig): void;
  /** Whether the replica is assigned to this broker but its log could not be opened. */
  isOffline(topicId: Uuid, partitionIndex: number): boolean;
  /** Returns the local replica, leader or follower, or undefined if its log is not open. */
  replica(topicId: Uuid, partitionIndex: number): object | undefined;
}

/** The part of a coordinator that the metadata publisher calls. */
export interface CoordinatorHost<P> {
  onLeadership(partitionIndex: number, leaderEpoch: number, partition: P): void;
  onResignation(partitionIndex: number): void;
}

/** Applies metadata deltas to this broker. */
export interface MetadataPublisher {
  /**
   * Applies a delta, and resolves once the broker can serve the new image. Calls never overlap with
   * each other or with `finish`.
   */
  apply(delta: MetadataDelta): Promise<void>;
  /**
   * Does the deferred work that clients need not wait for. Called after each `apply`, once the
   * image is visible. The next metadata update waits for it, so it never meets a deferred partition.
   */
  finish(): Promise<void>;
}

export interface PublisherDependencies<P> {
  readonly replicas: ReplicaHost<P>;
  /** The coordinators, by the name of the internal topic that stores their state. */
  readonly coordinators: ReadonlyMap<string, CoordinatorHost<P>>;
  /** Called after each update of a partition that this broker leads, unless it was deferred. */
  readonly onLeading?: (partition: P) => void;
  readonly topicConfigs: TopicConfigs;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface PublisherOptions {
  readonly nodeId: number;
  /** Max partitions opened concurrently. */
  readonly concurrency?: number;
}

const DEFAULT_CONCURRENCY = 32;

/**
 * Number of partitions of a new topic that are created before the topic becomes visible, which
 * takes a few milliseconds. The rest are deferred.
 */
const EAGER_PARTITION_COUNT = 64;

type Task = () => Promise<void>;

/**
 * Applies metadata changes to this broker's replicas and coordinators (Kafka's
 * BrokerMetadataPublisher).
 */
export class BrokerMetadataPublisher<P> implements MetadataPublisher {
  readonly #replicas: ReplicaHost<P>;
  readonly #coordinators: PublisherDependencies<P>["coordinators"];
  readonly #onLeading: PublisherDependencies<P>["onLeading"];
  readonly #topicConfigs: TopicConfigs;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #nodeId: number;
  readonly #concurrency: number;
  /** The image that this broker serves or is currently applying. */
  #image = EMPTY_IMAGE;
  /** While a delta is being applied, the topics that get their config at its end. Otherwise null. */
  #topicsToReconfigure: Set<string> | null = null;

  constructor(dependencies: PublisherDependencies<P>, options: PublisherOptions) {
    this.#replicas = dependencies.replicas;
    this.#coordinators = dependencies.coordinators;
    this.#onLeading = dependencies.onLeading;
    this.#topicConfigs = dependencies.topicConfigs;
    this.#clock = dependencies.clock;
    this.#logger = dependencies.logger;
    this.#nodeId = options.nodeId;
    this.#concurrency = options.concurrency ?? DEFAULT_CONCURRENCY;
  }

  /**
   * Applies deletions first, because a topic may be recreated with a new id in the same delta
   * (invariant `deleted-topic-stays-deleted`). A partition that cannot be opened or removed is
   * logged and skipped.
   */
  async apply(delta: MetadataDelta): Promise<void> {
    const reconfigured = new Set(this.#reconfiguredBy(delta));
    this.#topicsToReconfigure = reconfigured;
    this.#image = delta.image;
    this.#replicas.setClusterTopics(delta.image);
    await this.#removeTopics(delta.removedTopics);
    const changes = delta.changedTopics.flatMap((topic) =>
      this.#changes(delta.image, delta.previous.topicsById.get(topic.topicId), topic),
    );
    await this.#run(changes);
    this.#topicsToReconfigure = null;
    for (const topic of reconfigured) this.#reconfigure(topic);
  }

  finish(): Promise<void> {
    return this.#replicas.createDeferred();
  }

  /** Retries opening the offline replicas whose log directory `isSelected` accepts, by default all. */
  async retry(isSelected: (directoryId: Uuid) => boolean = () => true): Promise<void> {
    const tasks: Task[] = [];
    for (const { topicId, partitions } of this.#image.topicsById.values()) {
      for (const partition of partitions) {
        const { partitionIndex } = partition;
        const isOffline = this.#replicas.isOffline(topicId, partitionIndex);
        if (isOffline && isSelected(this.#directoryOf(partition)))
          tasks.push(() => this.#retry(topicId, partitionIndex));
      }
    }
    await this.#run(tasks);
  }

  /**
   * Retries one replica using the latest image, which may have changed while other replicas were
   * retried.
   */
  async #retry(topicId: Uuid, partitionIndex: number): Promise<void> {
    const topic = this.#image.topicsById.get(topicId);
    const partition = topic?.partitions[partitionIndex];
    if (topic === undefined || partition === undefined) return;
    const [task] = this.#changes(this.#image, undefined, { ...topic, partitions: [partition] });
    await task?.();
  }

  /** Returns the topics whose config may have changed. A dynamic broker config can affect all. */
  #reconfiguredBy({ previous, image, reconfiguredTopics }: MetadataDelta): Iterable<string> {
    const isBrokerChanged =
      clusterOverrides(previous) !== clusterOverrides(image) ||
      brokerOverrides(previous, this.#nodeId) !== brokerOverrides(image, this.#nodeId);
    return isBrokerChanged ? image.topicsByName.keys() : reconfiguredTopics;
  }

  /**
   * Applies a topic's config to its replicas, but not in the middle of a delta. A leader that still
   * has its old ISR could commit records because that meets the new min ISR (rule `strict-min-isr`).
   */
  #reconfigure(topic: string): void {
    if (this.#topicsToReconfigure !== null) this.#topicsToReconfigure.add(topic);
    else this.#replicas.updateConfig(topic, this.#configOf(this.#image, topic));
  }

  /** Reapplies the topic's config if any config changed while its log was being opened. */
  #maybeReconfigure(topic: string, configs: MetadataImage["configs"]): void {
    if (this.#image.configs !== configs) this.#reconfigure(topic);
  }

  /**
   * Removes the replicas of deleted topics. Removals do not wait for I/O, so yield regularly or
   * thousands of them would block the event loop.
   */
  async #removeTopics(topics: readonly TopicImage[]): Promise<void> {
    const slice = new TimeSlice(this.#clock);
    for (const topic of topics) {
      for (const partition of topic.partitions) {
        if (slice.isOver) await slice.next();
        if (partition.replicas.includes(this.#nodeId)) await this.#remove(topic, partition);
      }
    }
  }

  #changes(image: MetadataImage, before: TopicImage | undefined, topic: TopicImage): Task[] {
    // Resolve the config once per topic rather than once per partition.
    const topicConfig = this.#configOf(image, topic.name);
    return topic.partitions.flatMap((partition) => {
      const old = before?.partitions[partition.partitionIndex];
      if (old === partition) return [];
      if (this.#isLeader(partition)) return this.#leadOrDefer(topic, old, partition, topicConfig);
      const wasReplica = old?.replicas.includes(this.#nodeId) === true;
      if (!partition.replicas.includes(this.#nodeId)) {
        return wasReplica ? [() => this.#remove(topic, partition)] : [];
      }
      // Open a leaderless replica, because a best-log election may ask for its log end. A sole
      // replica needs no such election, but cannot lead before a lost log has been created again.
      const isAlone = partition.replicas.length === 1 && (!wasReplica || old.leader === NO_LEADER);
      const isUntouched =
        partition.leader === NO_LEADER && isAlone && !isReplicaLost(image, partition, this.#nodeId);
      return isUntouched ? [] : [() => this.#follow(topic, old, partition, topicConfig)];
    });
  }

  /**
   * Returns the task that makes this broker the leader, or none if the partition's creation is
   * deferred. Deferral keeps clients from waiting for all partitions of a large new topic. They
   * would wait, because unlike Kafka this broker advertises a new topic's leaders only when it can
   * serve them, so that a client's next request does not get NOT_LEADER_OR_FOLLOWER.
   */
  #leadOrDefer(
    topic: TopicImage,
    old: PartitionImage | undefined,
    partition: PartitionImage,
    topicConfig: PublishedConfig,
  ): Task[] {
    const isDeferred =
      old === undefined &&
      partition.partitionIndex >= EAGER_PARTITION_COUNT &&
      // A coordinator needs its partitions immediately.
      !this.#coordinators.has(topic.name) &&
      this.#replicas.maybeLeadDeferred(this.#leadership(topic, partition, topicConfig));
    return isDeferred ? [] : [() => this.#lead(topic, old, partition, topicConfig)];
  }

  #isLeader({ leader }: PartitionImage): boolean {
    return leader === this.#nodeId;
  }

  #directoryOf(partition: PartitionImage): Uuid {
    return replicaDirectory(partition, this.#nodeId);
  }

  async #lead(
    topic: TopicImage,
    old: PartitionImage | undefined,
    partition: PartitionImage,
    topicConfig: PublishedConfig,
  ): Promise<void> {
    const { partitionIndex, leaderEpoch } = partition;
    const wasOffline = this.#replicas.isOffline(topic.topicId, partitionIndex);
    await this.#guard(topic.name, partitionIndex, "become the leader of", async () => {
      const leadership = this.#leadership(topic, partition, topicConfig);
      const { configs } = this.#image;
      const led = await this.#replicas.becomeLeader(leadership);
      this.#onLeading?.(led);
      this.#maybeReconfigure(topic.name, configs);
      const coordinator = this.#coordinators.get(topic.name);
      if (coordinator === undefined) return;
      // Leadership may have moved while the log was opening. The coordinator has then been notified
      // already.
      const current = findPartition(this.#image, { topicId: topic.topicId, partitionIndex });
      if (current === undefined || !this.#isLeader(current)) return;
      if (current.leaderEpoch !== leaderEpoch) return;
      const wasLed = old !== undefined && this.#isLeader(old) && old.leaderEpoch === leaderEpoch;
      // The coordinator may still hold a shard of this epoch from before the partition went
      // offline.
      if (wasOffline) coordinator.onResignation(partitionIndex);
      if (!wasLed || wasOffline) {
        coordinator.onLeadership(partitionIndex, leaderEpoch, led);
      }
    });
  }

  async #follow(
    topic: TopicImage,
    old: PartitionImage | undefined,
    partition: PartitionImage,
    topicConfig: PublishedConfig,
  ): Promise<void> {
    const { partitionIndex, leader } = partition;
    if (old !== undefined && this.#isLeader(old)) this.#resignCoordinator(topic, partition);
    const isOpen = this.#replicas.replica(topic.topicId, partitionIndex) !== undefined;
    const { configs } = this.#image;
    const followed = this.#guard(topic.name, partitionIndex, "become a follower of", async () => {
      const replica = this.#replica(topic, partition, topicConfig);
      const isInSync = partition.isr.includes(this.#nodeId);
      await this.#replicas.becomeFollower({ leaderId: leader, isInSync, ...replica });
      this.#maybeReconfigure(topic.name, configs);
    });
    // An open log may first have to finish a truncation for the previous leader. Do not let a slow
    // disk block other metadata changes. After a move between log directories, do wait, or the old
    // directory would be reported to the controller.
    const hasMoved = old !== undefined && this.#directoryOf(old) !== this.#directoryOf(partition);
    if (!isOpen || hasMoved) await followed;
  }

  /**
   * Removes a replica. It stops being served immediately, and its log is deleted in the background
   * so that a hung disk cannot block other metadata changes. A new log with the same name waits for
   * the deletion.
   */
  #remove(topic: TopicImage, partition: PartitionImage): Promise<void> {
    this.#resignCoordinator(topic, partition);
    void this.#guard(topic.name, partition.partitionIndex, "remove", () =>
      this.#replicas.remove(topic.name, partition.partitionIndex),
    );
    return Promise.resolve();
  }

  /** Unloads the partition's shard if the topic belongs to a coordinator. */
  #resignCoordinator(topic: TopicImage, { partitionIndex }: PartitionImage): void {
    this.#coordinators.get(topic.name)?.onResignation(partitionIndex);
  }

  #leadership(
    topic: TopicImage,
    partition: PartitionImage,
    topicConfig: PublishedConfig,
  ): LeaderAssignment {
    const { partitionEpoch, replicas, isr, eligibleLeaderReplicas } = partition;
    const others = replicas.filter((brokerId) => brokerId !== this.#nodeId);
    const isEligible = (brokerId: number): boolean =>
      isr.includes(brokerId) || eligibleLeaderReplicas.includes(brokerId);
    const candidates = partition.leaderRecoveryState === RECOVERING ? [] : partition.lastKnownElr;
    return {
      partitionEpoch,
      replicas,
      isr,
      isElectableElsewhere: others.some(isEligible),
      eligibleLeaderReplicas,
      completeCandidates: candidates.filter((brokerId) =>
        partition.completeReplicas.includes(brokerId),
      ),
      ...this.#replica(topic, partition, topicConfig),
    };
  }

  #replica(
    topic: TopicImage,
    partition: PartitionImage,
    topicConfig: PublishedConfig,
  ): ReplicaAssignment {
    const { partitionIndex, leaderEpoch } = partition;
    return {
      topic: topic.name,
      topicId: topic.topicId,
      directoryId: this.#directoryOf(partition),
      partitionIndex,
      leaderEpoch,
      ...topicConfig,
    };
  }

  #configOf(image: MetadataImage, topic: string): PublishedConfig {
    const topicConfigs = this.#topicConfigs.forImage(image);
    const effective = topicConfigs.effective(topicOverrides(image, topic));
    return {
      config: toLogConfig(effective, topicConfigs.flushScheduler),
      minInsyncReplicas: effective["min.insync.replicas"],
      isUncleanElectionEnabled: effective["unclean.leader.election.enable"],
    };
  }

  async #guard(topic: string, partitionIndex: number, action: string, task: Task): Promise<void> {
    try {
      await task();
    } catch (error) {
      if (error instanceof InvariantError) throw error;
      // Safe to ignore: the node is shutting down, and the next startup finishes the work.
      if (error instanceof MailboxClosedError) return;
      // The partition returns errors to its own clients. One bad disk must not stop the other
      // partitions.
      this.#logger.error({ topic, partitionIndex, error }, `Failed to ${action} a partition`);
    }
  }

  /**
   * Runs the tasks concurrently. Updating an open replica needs no I/O, so yield regularly or a
   * change to thousands of partitions would delay this broker's heartbeats.
   */
  async #run(tasks: readonly Task[]): Promise<void> {
    const budget = new TickBudget(this.#clock);
    let next = 0;
    const worker = async (): Promise<void> => {
      for (let task = tasks[next++]; task !== undefined; task = tasks[next++]) {
        await task();
        if (next < tasks.length && budget.isOver) await budget.next();
      }
    };
    await Promise.all(Array.from({ length: Math.min(this.#concurrency, tasks.length) }, worker));
  }
}
