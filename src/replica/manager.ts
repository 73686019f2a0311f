import type { Clock } from "../base/clock.ts";
import type { Uuid } from "../base/ids.ts";
import type { Logger } from "../base/logger.ts";
import { MemoryBudget } from "../base/memory-budget.ts";
import { TimeSlice } from "../base/time-slice.ts";
import { TimerQueue } from "../base/timer-queue.ts";
import type { ErrorName } from "../protocol/errors/kafka-error.ts";
import type { PartitionId } from "../storage/manager/options.ts";
import { type AckGroup, Deadlines } from "./partition/delayed.ts";
import { DelayedFetch, type FetchOptions, type FetchTarget } from "./fetch/delayed-fetch.ts";
import { FollowedPartition } from "./partition/followed-partition.ts";
import type { ClusterTopics, HostedPartition, HostedTopic, Replica } from "./hosted-topic.ts";
import { elsewhere, offlineFrom, OfflinePartition, onlineOf } from "./hosted-topic.ts";
import { refuseFormer, replicaOf, trafficOf } from "./hosted-topic.ts";
import {
  type AssignedSettings,
  configOf,
  type FollowerAssignment,
  type LeaderAssignment,
  type ReplicaAssignment,
} from "./partition/assignments.ts";
import { HostedTopics } from "./hosted-topics.ts";
import { IsrChanges } from "./partition/isr-changes.ts";
import type { LeaderContext } from "./partition/leader-context.ts";
import { LogStarts } from "./partition/log-starts.ts";
import { Partition } from "./partition/partition.ts";
import { PartitionChanges } from "./partition-changes.ts";
import type { PartitionLog } from "./partition/partition-log.ts";
import { type AskedLog, type LogEnd, logEndOf } from "./partition/log-ends.ts";
import type { LogStore } from "./partition/log-store.ts";
import { RecordDeletions } from "./record-deletions.ts";
import type { ReadablePartition, ReadScope } from "./partition/readable-partition.ts";
import { isStorageError } from "./partition/rejection.ts";
import { ALONE, type Replication } from "./replication.ts";
import type { LedPartitions } from "./stream/replication-ports.ts";
import { addTraffic, noTraffic, type Traffic } from "./partition/traffic.ts";

/** Produce timeouts are 30 s and more; a fetch's wait is half a second. */
const PRODUCE_GRANULARITY_MS = 100;
const FETCH_GRANULARITY_MS = 10;
const NO_LEADER = -1;

/**
 * All partitions of this node: who asks for one by name or id finds it here, and the controller's
 * decisions arrive here. Changes of one partition run one at a time, in the order of the calls.
 */
export class ReplicaManager implements LedPartitions {
  readonly deletions: RecordDeletions;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #logs: LogStore;
  readonly #memory: MemoryBudget;
  readonly #timers: TimerQueue;
  readonly #produceDeadlines: Deadlines;
  readonly #fetchDeadlines: Deadlines;
  readonly #topics = new HostedTopics();
  #cluster: ClusterTopics = { topicsByName: new Map(), topicsById: new Map() };
  readonly #changes = new PartitionChanges();
  readonly #logStarts: LogStarts;
  readonly #replication: Replication;
  readonly #isrChanges: IsrChanges;
  readonly #leaderContext: LeaderContext;
  /** Have acks that are due, and must not be given before there is a lease again (R15). */
  readonly #heldBack = new Set<Partition>();
  /** Of partitions that are here no more. */
  readonly #pastTraffic = noTraffic();
  #isClosed = false;

  constructor(dependencies: {
    readonly clock: Clock;
    readonly logger: Logger;
    readonly logs: LogStore;
    /** What fetches may read at a time; default: without a limit. */
    readonly memory?: MemoryBudget;
    readonly nodeId: number;
    /** Default: this node is the whole cluster. */
    readonly replication?: Replication;
  }) {
    this.#clock = dependencies.clock;
    this.#logger = dependencies.logger;
    this.#logs = dependencies.logs;
    this.#logStarts = new LogStarts(dependencies.logs);
    this.#memory = dependencies.memory ?? new MemoryBudget(0);
    // A log that is open and not led yet keeps the mark that it was found with.
    this.#logs.setHighWatermarkSource(
      (topic, partitionIndex) =>
        replicaOf(this.#topics.byName(topic)?.partitions.get(partitionIndex))?.highWatermark ??
        this.#logs.checkpointedHighWatermark(topic, partitionIndex),
    );
    this.#timers = new TimerQueue(dependencies.clock);
    const timing = { clock: dependencies.clock, timers: this.#timers };
    this.#produceDeadlines = new Deadlines(timing, { granularityMs: PRODUCE_GRANULARITY_MS });
    this.#fetchDeadlines = new Deadlines(timing, { granularityMs: FETCH_GRANULARITY_MS });
    const waits = { logStarts: this.#logStarts, deadlines: this.#produceDeadlines };
    this.deletions = new RecordDeletions({ ...dependencies, ...waits });
    this.#replication = dependencies.replication ?? ALONE;
    this.#isrChanges = new IsrChanges({ ...this.#replication, ...timing, logger: this.#logger });
    this.#leaderContext = {
      nodeId: dependencies.nodeId,
      nowMs: () => dependencies.clock.nowMs(),
      brokers: this.#replication.brokers,
      holdsLease: this.#replication.holdsLease,
      onHeldBack: (partition) => this.#heldBack.add(partition),
      onIsrNews: (partition) => this.#isrChanges.consider(partition),
    };
    this.#watchLag();
  }

  get nodeId(): number {
    return this.#leaderContext.nodeId;
  }

  /** From now on these are the topics of the cluster, whoever leads their partitions. */
  follow(cluster: ClusterTopics): void {
    this.#cluster = cluster;
  }

  /** The topic of that name with the partitions that are here; undefined: the cluster has none. */
  topicByName(name: string): HostedTopic | undefined {
    return this.#topics.byName(name) ?? elsewhere(this.#cluster.topicsByName.get(name));
  }

  /** The topic of that id with the partitions that are here; undefined: the cluster has none. */
  topicById(topicId: Uuid): HostedTopic | undefined {
    return this.#topics.byId(topicId) ?? elsewhere(this.#cluster.topicsById.get(topicId));
  }

  /** All topics with partitions here. */
  get topics(): IterableIterator<HostedTopic> {
    return this.#topics.all;
  }

  /** Of all partitions that are, or were, here. */
  totalTraffic(): Traffic {
    const total = noTraffic();
    addTraffic(total, this.#pastTraffic);
    for (const topic of this.topics) {
      for (const partition of topic.partitions.values()) addTraffic(total, trafficOf(partition));
    }
    return total;
  }

  get parkedCounts(): { readonly produce: number; readonly fetch: number } {
    return {
      produce: this.#produceDeadlines.parkedCount,
      fetch: this.#fetchDeadlines.parkedCount,
    };
  }

  topicName(topicId: Uuid): string | undefined {
    return this.topicById(topicId)?.name;
  }

  /** The partition if it is led here and its log is readable. */
  partition(topic: string, partitionIndex: number): Partition | undefined {
    const topicId = this.topicByName(topic)?.topicId;
    return topicId && this.partitionById(topicId, partitionIndex);
  }

  /** The replica that is here, whoever leads, if its log could be opened. */
  replica(topicId: Uuid, partitionIndex: number): Replica | undefined {
    return replicaOf(this.#topics.get(topicId, partitionIndex));
  }

  /** Whether the replica is to be here, and its log could not be opened. */
  isOffline(topicId: Uuid, partitionIndex: number): boolean {
    return this.#topics.byId(topicId)?.partitions.get(partitionIndex) instanceof OfflinePartition;
  }

  /** Whether a client would be served. As `isOffline` it may be asked of all partitions: it makes none. */
  isServed(topicId: Uuid, partitionIndex: number): boolean {
    if (this.#topics.isDeferred(topicId, partitionIndex)) return true;
    return this.partitionById(topicId, partitionIndex)?.refusal(-1) === null;
  }

  /** As `partition`, by the topic's id. */
  partitionById(topicId: Uuid, partitionIndex: number): Partition | undefined {
    return onlineOf(this.#topics.get(topicId, partitionIndex));
  }

  /**
   * Finds the partition of a request's topic, or why it is not served here: NOT_LEADER_OR_FOLLOWER says that
   * it is led elsewhere.
   */
  find(
    topic: HostedTopic | undefined,
    partitionIndex: number,
    isById: boolean,
  ): Partition | ErrorName {
    if (topic === undefined) return isById ? "UNKNOWN_TOPIC_ID" : "UNKNOWN_TOPIC_OR_PARTITION";
    const partition =
      topic.partitions.get(partitionIndex) ?? this.#topics.get(topic.topicId, partitionIndex);
    if (partition instanceof Partition) return partition;
    if (partition instanceof OfflinePartition) return "KAFKA_STORAGE_ERROR";
    if (partition instanceof FollowedPartition) return "NOT_LEADER_OR_FOLLOWER";
    const { partitions = [] } = this.#cluster.topicsById.get(topic.topicId) ?? {};
    return partitionIndex >= 0 && partitionIndex < partitions.length
      ? "NOT_LEADER_OR_FOLLOWER"
      : "UNKNOWN_TOPIC_OR_PARTITION";
  }

  /** As `find`, for who may read from a replica that follows, too. */
  findReadable(
    topic: HostedTopic | undefined,
    { partitionIndex, isById }: { readonly partitionIndex: number; readonly isById: boolean },
    scope: ReadScope,
  ): ReadablePartition | ErrorName {
    const hosted = topic?.partitions.get(partitionIndex);
    if (scope !== "leader" && hosted instanceof FollowedPartition) return hosted.readsIn(scope);
    return this.find(topic, partitionIndex, isById);
  }

  /** Resolves when all acks of the group are settled, by `timeoutMs` at the latest. */
  waitForAcks(acks: AckGroup, timeoutMs: number): Promise<void> {
    return acks.wait(this.#produceDeadlines, timeoutMs);
  }

  /** A fetch of these partitions, which are named by id or by name. It does nothing before its `run`. */
  fetch(
    targets: readonly FetchTarget[],
    isById: boolean,
    { scope, ...options }: FetchOptions & { readonly scope: ReadScope },
  ): DelayedFetch {
    const dependencies = {
      clock: this.#clock,
      deadlines: this.#fetchDeadlines,
      memory: this.#memory,
      find: ({ topic, topicId, partition: partitionIndex }: FetchTarget) => {
        const hosted = isById ? this.topicById(topicId) : this.topicByName(topic);
        return this.findReadable(hosted, { partitionIndex, isById }, scope);
      },
    };
    return new DelayedFetch(dependencies, targets, options);
  }

  /** See LedPartitions. */
  ledPartition(topicId: Uuid, partitionIndex: number): Partition | ErrorName {
    return this.find(this.topicById(topicId), partitionIndex, true);
  }

  /** How far the logs go that are open here (R11). */
  logEnds(asked: readonly AskedLog[]): LogEnd[] {
    return asked.flatMap((log) => {
      const replica = this.replica(log.topicId, log.partitionIndex);
      return replica === undefined ? [] : [logEndOf(log, replica.log)];
    });
  }

  /** A controller has confirmed this node again: acks that were held back are given, and ISRs asked for. */
  onLease(): void {
    const heldBack = [...this.#heldBack];
    this.#heldBack.clear();
    for (const partition of heldBack) partition.releaseAcks();
    this.#isrChanges.onLease();
  }

  /** Other brokers have come, gone, or may lead again: whoever was kept out of an ISR may be let in. */
  onBrokers(): void {
    for (const partition of this.#topics.led()) {
      partition.releaseAcks();
      if (partition.isr.length < partition.replicas.length) this.#isrChanges.consider(partition);
    }
  }

  /**
   * Opens (or recovers, or creates) the partition's log and leads it; for a partition that is led here
   * already, takes the newer epochs over. An older topic of the same name is removed first; where the
   * cluster has a newer one, it rejects with KafkaError UNKNOWN_TOPIC_ID. A log that cannot be opened leaves
   * the partition offline (KAFKA_STORAGE_ERROR) and rejects with the log's error.
   */
  becomeLeader(assignment: LeaderAssignment): Promise<Partition> {
    return this.#changes.run(assignment.topic, assignment.partitionIndex, async () => {
      await this.#makeWay(assignment);
      const hosted = this.#hosted(assignment);
      if (hosted instanceof Partition && hosted.isLeader) {
        const beginsAnew = hosted.hasLostRecords && assignment.leaderEpoch > hosted.leaderEpoch;
        if (!beginsAnew) {
          hosted.updateConfig(configOf(assignment));
          hosted.updateLeadership(assignment);
          return hosted;
        }
        this.#endLed(hosted);
      }
      if (hosted instanceof FollowedPartition) await this.#unfollow(hosted);
      return await this.#lead(assignment, replicaOf(hosted)?.highWatermark ?? null);
    });
  }

  /**
   * `becomeLeader` of a partition of which nothing is here, not on the disk either; false for any other, and nothing is done.
   * Whoever asks for it finds it from now on, but it is made only then, or by `makeDeferred`. Until that has resolved the
   * caller changes neither it nor its topic.
   */
  maybeLeadDeferred(assignment: LeaderAssignment): boolean {
    const { topic, topicId, partitionIndex, config } = assignment;
    if (this.#isClosed || this.#changes.has(topic, partitionIndex)) return false;
    const isNameFree = (this.#topics.byName(topic)?.topicId ?? topicId) === topicId;
    if (!isNameFree || this.#hosted(assignment) !== undefined) return false;
    const create = this.#logs.creatorOf(assignment);
    if (create === null) return false;
    this.#topics.defer(assignment, () => this.#leadWith(create(config), assignment, 0));
    return true;
  }

  /** Makes the partitions that nobody has asked for yet, and leaves the event loop to others in between. */
  makeDeferred(): Promise<void> {
    return this.#topics.makeDeferred(new TimeSlice(this.#clock));
  }

  /**
   * Follows the leader from now on, by the partition's own log, which is opened or made. What was led here until now
   * ends at the call. Rejects as `becomeLeader` does.
   */
  becomeFollower(assignment: FollowerAssignment): Promise<void> {
    const { topic, partitionIndex, leaderId, leaderEpoch } = assignment;
    this.partition(topic, partitionIndex)?.resign();
    // Others take over what a node led that stops.
    if (this.#isClosed) return Promise.resolve();
    return this.#changes.run(topic, partitionIndex, async () => {
      await this.#makeWay(assignment);
      const hosted = replicaOf(this.#hosted(assignment));
      if (hosted instanceof FollowedPartition) {
        if (hosted.leaderId === leaderId && hosted.leaderEpoch === leaderEpoch) {
          hosted.update(assignment);
          return;
        }
        await this.#unfollow(hosted);
      }
      if (hosted instanceof Partition) this.#endLed(hosted);
      await this.#follow(assignment, hosted?.highWatermark ?? null);
    });
  }

  /**
   * Ends the partition here and deletes its log: its topic was deleted, or this node is none of its
   * replicas any more. From the call on it is not found here, and all who wait for it are told.
   */
  remove(topic: string, partitionIndex: number): Promise<void> {
    this.#forget(topic, partitionIndex);
    return this.#changes.run(topic, partitionIndex, async () => {
      // Once more: it may have been opened between the call and this turn.
      this.#forget(topic, partitionIndex);
      await this.#logs.deleteLog(topic, partitionIndex);
    });
  }

  /**
   * Gives the partition the log that `open` makes of the one before, when no other change of it is under
   * way. When that fails, it is offline. Does nothing when there is no replica here any more.
   */
  replaceLog(
    { topic, topicId, partitionIndex }: PartitionId,
    open: (replica: Replica) => Promise<PartitionLog>,
  ): Promise<void> {
    return this.#changes.run(topic, partitionIndex, async () => {
      const replica = this.replica(topicId, partitionIndex);
      if (replica === undefined) return;
      try {
        if (replica instanceof Partition) replica.replaceLog(await open(replica));
        else await replica.replaceLog(() => open(replica));
      } catch (error) {
        const leadership = replica instanceof Partition ? replica.leadership : null;
        const offline = new OfflinePartition(replica, leadership);
        if (this.#topics.byId(topicId) !== undefined) this.#topics.set(replica, offline);
        if (replica instanceof Partition) replica.resign();
        else await this.#unfollow(replica);
        throw error;
      }
    });
  }

  /** New settings of the topic, for all its partitions here. */
  updateConfig(topic: string, settings: AssignedSettings): void {
    const partitions = this.#topics.byName(topic)?.partitions.values() ?? [];
    for (const partition of partitions) {
      if (partition instanceof FollowedPartition) partition.updateConfig(settings.config);
      onlineOf(partition)?.updateConfig(configOf(settings));
    }
  }

  /**
   * Ends all partitions: what waits and what still comes is answered NOT_LEADER_OR_FOLLOWER. The logs
   * stay open, they are the log manager's, which may yet ask for high watermarks. Resolves when no
   * change of a partition is under way. Idempotent.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#topics.dropDeferred();
    const changed = this.#changes.close();
    this.#isrChanges.close();
    const ends: Promise<void>[] = [];
    for (const topic of this.topics) {
      for (const partition of topic.partitions.values()) {
        onlineOf(partition)?.resign();
        if (partition instanceof FollowedPartition) ends.push(this.#unfollow(partition));
      }
    }
    await Promise.all(ends);
    await changed;
    this.#timers.close();
  }

  /** An older topic of the name ends. */
  async #makeWay({ topic, topicId, partitionIndex }: ReplicaAssignment): Promise<void> {
    refuseFormer(this.#cluster, { topic, topicId });
    const present = this.#topics.byName(topic);
    if (present === undefined || present.topicId === topicId) return;
    this.#forgetTopic(present);
    await this.#logs.deleteLog(topic, partitionIndex);
  }

  async #lead(assignment: LeaderAssignment, knownMark: number | null): Promise<Partition> {
    const log = await this.#openLog(assignment);
    return this.#leadWith(log, assignment, knownMark ?? this.#checkpointed(assignment));
  }

  #leadWith(log: PartitionLog, assignment: LeaderAssignment, highWatermark: number): Partition {
    const start = { highWatermark, ...configOf(assignment) };
    const partition = new Partition(log, assignment, assignment, start, this.#leaderContext);
    // Closed while the log was opening: it must not acknowledge any more.
    if (this.#isClosed) partition.resign();
    this.#topics.set(assignment, partition);
    return partition;
  }

  async #follow(assignment: FollowerAssignment, knownMark: number | null): Promise<void> {
    const log = await this.#openLog(assignment);
    const highWatermark = knownMark ?? this.#checkpointed(assignment);
    const followed = new FollowedPartition(log, assignment, highWatermark, {
      logger: this.#logger,
      logStarts: this.#logStarts,
      checkpointRecoveryPoint: (each) => this.#logs.checkpointRecoveryPoint(each),
      onFailed: (partition) => this.#replication.streams.unfollow(partition),
      onReady: (partition) => this.#replication.streams.follow(partition.leaderId, partition),
    });
    followed.update(assignment);
    this.#topics.set(assignment, followed);
    if (this.#isClosed) await followed.close();
    // A log that has no room says when it has: until then it would be taken for one that keeps up.
    else if (followed.leaderId !== NO_LEADER && log.failure === null)
      this.#replication.streams.follow(followed.leaderId, followed);
  }

  async #unfollow(followed: FollowedPartition): Promise<void> {
    this.#replication.streams.unfollow(followed);
    addTraffic(this.#pastTraffic, followed.reads.traffic);
    await followed.close();
  }

  /** Read when the log is open: what an older topic of the name had left is gone then. */
  #checkpointed({ topic, partitionIndex }: ReplicaAssignment): number {
    return this.#logs.checkpointedHighWatermark(topic, partitionIndex) ?? 0;
  }

  async #openLog(assignment: LeaderAssignment | FollowerAssignment): Promise<PartitionLog> {
    const { topic, partitionIndex } = assignment;
    try {
      return await this.#logs
        .openLog(assignment, assignment.config)
        .finally(() => refuseFormer(this.#cluster, assignment));
    } catch (error) {
      if (isStorageError(error)) {
        this.#logger.error({ topic, partitionIndex, err: error }, "partition is offline");
        this.#topics.set(assignment, offlineFrom(this.#hosted(assignment), assignment));
      }
      throw error;
    }
  }

  /** Looks twice in the time that a follower may be behind. */
  #watchLag(): void {
    const lagMaxMs = this.#replication.lagMaxMs();
    if (lagMaxMs === Infinity) return;
    this.#timers.after(lagMaxMs / 2, () => {
      for (const partition of this.#topics.led()) {
        if (partition.isr.length > 1) this.#isrChanges.consider(partition);
      }
      this.#watchLag();
    });
  }

  #hosted({ topicId, partitionIndex }: AskedLog): HostedPartition | undefined {
    return this.#topics.get(topicId, partitionIndex);
  }

  #forgetTopic(topic: HostedTopic): void {
    for (const partitionIndex of [...topic.partitions.keys()]) {
      this.#forget(topic.name, partitionIndex);
    }
  }

  #forget(name: string, partitionIndex: number): void {
    const partition = this.#topics.delete(name, partitionIndex);
    if (partition instanceof FollowedPartition) void this.#unfollow(partition);
    const online = onlineOf(partition);
    if (online !== undefined) this.#endLed(online);
  }

  /** Last, so that whoever it wakes finds the partition gone. */
  #endLed(partition: Partition): void {
    addTraffic(this.#pastTraffic, partition.traffic);
    this.#heldBack.delete(partition);
    partition.resign();
  }
}
