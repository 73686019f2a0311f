import { InvariantError } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import type { Uuid } from "../../base/ids.ts";
import type { Logger } from "../../base/logger.ts";
import { MailboxClosedError } from "../../base/mailbox.ts";
import { TimeSlice } from "../../base/time-slice.ts";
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
import { findPartition } from "../metadata/image-queries.ts";
import { replicaDirectory } from "../metadata/replica-directories.ts";
import { toLogConfig, type TopicConfigs } from "../metadata/topic-configs.ts";
import { GROUP_METADATA_TOPIC } from "../metadata/topic-names.ts";

/** Settings of a topic, as far as its replicas obey them. */
export interface PublishedSettings {
  readonly config: LogConfig;
  readonly minInsyncReplicas: number;
  readonly isUncleanElectionEnabled: boolean;
}

/** A replica of this node, as ReplicaManager takes it. */
export interface PublishedReplica extends PublishedSettings {
  readonly topic: string;
  readonly partitionIndex: number;
  readonly topicId: Uuid;
  readonly directoryId: Uuid;
  readonly leaderEpoch: number;
}

export interface PublishedLeadership extends PublishedReplica {
  readonly partitionEpoch: number;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
  /** Whether the controller could let another replica of ISR or ELR lead without this node's help (R15). */
  readonly isElectableElsewhere: boolean;
}

export interface PublishedFollower extends PublishedReplica {
  /** NO_LEADER: nobody, for now. */
  readonly leaderId: number;
  /** Whether it is in the ISR. */
  readonly isInSync: boolean;
}

/** ReplicaManager, as far as the metadata drives it. `P` is its partition. */
export interface ReplicaHost<P> {
  /** These are the cluster's topics from now on. */
  follow(image: MetadataImage): void;
  becomeLeader(leadership: PublishedLeadership): Promise<P>;
  /** As `becomeLeader`, if the partition is new, but it is made when somebody asks for it; false: nothing is done. */
  maybeLeadDeferred(leadership: PublishedLeadership): boolean;
  /** Makes those that nobody has asked for. */
  makeDeferred(): Promise<void>;
  becomeFollower(follower: PublishedFollower): Promise<void>;
  /** Whatever comes after it for a partition of the name waits for it. */
  remove(topic: string, partitionIndex: number): Promise<void>;
  updateConfig(topic: string, settings: PublishedSettings): void;
  /** Whether the replica is to be here, and its log could not be opened. */
  isOffline(topicId: Uuid, partitionIndex: number): boolean;
  /** The replica that is here, whoever leads; undefined: none whose log is open. */
  replica(topicId: Uuid, partitionIndex: number): object | undefined;
}

/** GroupCoordinator, as far as the metadata drives it. */
export interface CoordinatorHost<P> {
  onLeadership(partitionIndex: number, leaderEpoch: number, partition: P): void;
  onResignation(partitionIndex: number): void;
}

/** Takes the change between two images into this node. */
export interface MetadataPublisher {
  /** Resolves when this node serves the new image. Calls do not overlap, with each other or with `finish`. */
  apply(delta: MetadataDelta): Promise<void>;
  /** Does what clients need not wait for, once they are told of the image; called after each `apply`. */
  finish(): Promise<void>;
}

export interface PublisherDependencies<P> {
  readonly replicas: ReplicaHost<P>;
  readonly coordinator: CoordinatorHost<P>;
  readonly topicConfigs: TopicConfigs;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface PublisherOptions {
  readonly nodeId: number;
  /** Partitions opened at a time; the disk gains nothing from more. */
  readonly concurrency?: number;
}

const DEFAULT_CONCURRENCY = 32;

/** So many partitions of a topic are made before anybody hears of it: it takes some milliseconds. */
const UNDEFERRED_COUNT = 64;

type Task = () => Promise<void>;

/** Makes the replicas and coordinators of this node follow the image. */
export class Publisher<P> implements MetadataPublisher {
  readonly #replicas: ReplicaHost<P>;
  readonly #coordinator: CoordinatorHost<P>;
  readonly #topicConfigs: TopicConfigs;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #nodeId: number;
  readonly #concurrency: number;
  /** What this node serves, or is about to. */
  #image = EMPTY_IMAGE;

  constructor(dependencies: PublisherDependencies<P>, options: PublisherOptions) {
    this.#replicas = dependencies.replicas;
    this.#coordinator = dependencies.coordinator;
    this.#topicConfigs = dependencies.topicConfigs;
    this.#clock = dependencies.clock;
    this.#logger = dependencies.logger;
    this.#nodeId = options.nodeId;
    this.#concurrency = options.concurrency ?? DEFAULT_CONCURRENCY;
  }

  /**
   * Deletions first: a name may come back at once with another id (E16). A partition that cannot be
   * opened or removed is logged and left out; the others are served.
   */
  async apply(delta: MetadataDelta): Promise<void> {
    this.#image = delta.image;
    this.#replicas.follow(delta.image);
    await this.#removeTopics(delta.removedTopics);
    const changes = delta.changedTopics.flatMap((topic) =>
      this.#changes(delta.image, delta.previous.topicsById.get(topic.topicId), topic),
    );
    await this.#run(changes);
    this.#reconfigure(delta);
  }

  finish(): Promise<void> {
    return this.#replicas.makeDeferred();
  }

  /** Tries again to open what the disk has refused: there is room again. */
  async retry(): Promise<void> {
    const tasks: Task[] = [];
    for (const { topicId, partitions } of this.#image.topicsById.values()) {
      for (const { partitionIndex } of partitions) {
        const isOffline = this.#replicas.isOffline(topicId, partitionIndex);
        if (isOffline) tasks.push(() => this.#retry(topicId, partitionIndex));
      }
    }
    await this.#run(tasks);
  }

  /** As the cluster has it now: it may have decided otherwise while others were tried. */
  async #retry(topicId: Uuid, partitionIndex: number): Promise<void> {
    const topic = this.#image.topicsById.get(topicId);
    const partition = topic?.partitions[partitionIndex];
    if (topic === undefined || partition === undefined) return;
    const [task] = this.#changes(this.#image, undefined, { ...topic, partitions: [partition] });
    await task?.();
  }

  /** What is set for brokers holds for every topic that has not its own. */
  #reconfigure({ previous, image, reconfiguredTopics }: MetadataDelta): void {
    const isBrokerChanged =
      clusterOverrides(previous) !== clusterOverrides(image) ||
      brokerOverrides(previous, this.#nodeId) !== brokerOverrides(image, this.#nodeId);
    const topics = isBrokerChanged ? image.topicsByName.keys() : reconfiguredTopics;
    for (const topic of topics) {
      this.#replicas.updateConfig(topic, this.#settings(image, topic));
    }
  }

  /** Settings may have changed while its log was opened. */
  #maybeReconfigure(topic: string, configs: MetadataImage["configs"]): void {
    if (this.#image.configs === configs) return;
    this.#replicas.updateConfig(topic, this.#settings(this.#image, topic));
  }

  /** No removal waits for the disk, so thousands of them would be one turn of the event loop. */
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
    // Worked out once for a topic, however many partitions it has.
    const settings = this.#settings(image, topic.name);
    return topic.partitions.flatMap((partition) => {
      const old = before?.partitions[partition.partitionIndex];
      if (old === partition) return [];
      if (this.#isLed(partition)) return this.#leadOrDefer(topic, old, partition, settings);
      const wasReplica = old?.replicas.includes(this.#nodeId) === true;
      if (!partition.replicas.includes(this.#nodeId)) {
        return wasReplica ? [() => this.#remove(topic, partition)] : [];
      }
      // A log that nobody leads is opened, as it may be asked how far it goes (R11); not where there is no other.
      const isAlone = partition.replicas.length === 1 && (!wasReplica || old.leader === NO_LEADER);
      const isUntouched = partition.leader === NO_LEADER && isAlone;
      return isUntouched ? [] : [() => this.#follow(topic, old, partition, settings)];
    });
  }

  /** Nobody waits until all partitions of a wide topic are made (docs/decisions/0016). */
  #leadOrDefer(
    topic: TopicImage,
    old: PartitionImage | undefined,
    partition: PartitionImage,
    settings: PublishedSettings,
  ): Task[] {
    const isDeferred =
      old === undefined &&
      partition.partitionIndex >= UNDEFERRED_COUNT &&
      // A coordinator takes its partition at once.
      topic.name !== GROUP_METADATA_TOPIC &&
      this.#replicas.maybeLeadDeferred(this.#leadership(topic, partition, settings));
    return isDeferred ? [] : [() => this.#lead(topic, old, partition, settings)];
  }

  #isLed({ leader }: PartitionImage): boolean {
    return leader === this.#nodeId;
  }

  #directoryOf(partition: PartitionImage): Uuid {
    return replicaDirectory(partition, this.#nodeId);
  }

  async #lead(
    topic: TopicImage,
    old: PartitionImage | undefined,
    partition: PartitionImage,
    settings: PublishedSettings,
  ): Promise<void> {
    const { partitionIndex, leaderEpoch } = partition;
    const wasOffline = this.#replicas.isOffline(topic.topicId, partitionIndex);
    await this.#guard(topic.name, partitionIndex, "led", async () => {
      const leadership = this.#leadership(topic, partition, settings);
      const { configs } = this.#image;
      const led = await this.#replicas.becomeLeader(leadership);
      this.#maybeReconfigure(topic.name, configs);
      if (topic.name !== GROUP_METADATA_TOPIC) return;
      // Where another was to lead by the time that it was open, the coordinator has heard so already.
      const current = findPartition(this.#image, { topicId: topic.topicId, partitionIndex });
      if (current === undefined || !this.#isLed(current)) return;
      if (current.leaderEpoch !== leaderEpoch) return;
      const wasLed = old !== undefined && this.#isLed(old) && old.leaderEpoch === leaderEpoch;
      // It may have been led in this epoch before it went offline.
      if (wasOffline) this.#coordinator.onResignation(partitionIndex);
      if (!wasLed || wasOffline) {
        this.#coordinator.onLeadership(partitionIndex, leaderEpoch, led);
      }
    });
  }

  async #follow(
    topic: TopicImage,
    old: PartitionImage | undefined,
    partition: PartitionImage,
    settings: PublishedSettings,
  ): Promise<void> {
    const { partitionIndex, leader } = partition;
    if (old !== undefined && this.#isLed(old)) this.#end(topic, partition);
    const isOpen = this.#replicas.replica(topic.topicId, partitionIndex) !== undefined;
    const { configs } = this.#image;
    const followed = this.#guard(topic.name, partitionIndex, "followed", async () => {
      const replica = this.#replica(topic, partition, settings);
      const isInSync = partition.isr.includes(this.#nodeId);
      await this.#replicas.becomeFollower({ leaderId: leader, isInSync, ...replica });
      this.#maybeReconfigure(topic.name, configs);
    });
    // Its log may have to be cut first for the leader before. As with a removal, nobody else waits for that disk. But at the end
    // of a move between directories, where the log lies must not be asked, and noted, before it is there.
    const hasMoved = old !== undefined && this.#directoryOf(old) !== this.#directoryOf(partition);
    if (!isOpen || hasMoved) await followed;
  }

  /**
   * The partition is out of sight when it returns. Its log goes in its own time, before another of the name is
   * opened (E16): a disk that hangs must not keep this node from all else that is decided.
   */
  #remove(topic: TopicImage, partition: PartitionImage): Promise<void> {
    this.#end(topic, partition);
    void this.#guard(topic.name, partition.partitionIndex, "removed", () =>
      this.#replicas.remove(topic.name, partition.partitionIndex),
    );
    return Promise.resolve();
  }

  /** Whatever goes on with the partition here ends. */
  #end(topic: TopicImage, { partitionIndex }: PartitionImage): void {
    if (topic.name === GROUP_METADATA_TOPIC) this.#coordinator.onResignation(partitionIndex);
  }

  #leadership(
    topic: TopicImage,
    partition: PartitionImage,
    settings: PublishedSettings,
  ): PublishedLeadership {
    const { partitionEpoch, replicas, isr, eligibleLeaderReplicas } = partition;
    const others = replicas.filter((brokerId) => brokerId !== this.#nodeId);
    const isEligible = (brokerId: number): boolean =>
      isr.includes(brokerId) || eligibleLeaderReplicas.includes(brokerId);
    return {
      partitionEpoch,
      replicas,
      isr,
      isElectableElsewhere: others.some(isEligible),
      ...this.#replica(topic, partition, settings),
    };
  }

  #replica(
    topic: TopicImage,
    partition: PartitionImage,
    settings: PublishedSettings,
  ): PublishedReplica {
    const { partitionIndex, leaderEpoch } = partition;
    return {
      topic: topic.name,
      topicId: topic.topicId,
      directoryId: this.#directoryOf(partition),
      partitionIndex,
      leaderEpoch,
      ...settings,
    };
  }

  #settings(image: MetadataImage, topic: string): PublishedSettings {
    const topicConfigs = this.#topicConfigs.under(image);
    const effective = topicConfigs.effective(topicOverrides(image, topic));
    return {
      config: toLogConfig(effective),
      minInsyncReplicas: effective["min.insync.replicas"],
      isUncleanElectionEnabled: effective["unclean.leader.election.enable"],
    };
  }

  async #guard(topic: string, partitionIndex: number, what: string, task: Task): Promise<void> {
    try {
      await task();
    } catch (error) {
      if (error instanceof InvariantError) throw error;
      // Handled: the node stops, and its next start does what is left.
      if (error instanceof MailboxClosedError) return;
      // Handled: the partition answers errors by itself, and one bad disk must not stop the rest.
      this.#logger.error({ topic, partitionIndex, err: error }, `partition could not be ${what}`);
    }
  }

  async #run(tasks: readonly Task[]): Promise<void> {
    let next = 0;
    const worker = async (): Promise<void> => {
      for (let task = tasks[next++]; task !== undefined; task = tasks[next++]) await task();
    };
    await Promise.all(Array.from({ length: Math.min(this.#concurrency, tasks.length) }, worker));
  }
}
