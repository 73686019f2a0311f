import type { Clock } from "../base/clock.ts";
import type { Uuid } from "../base/ids.ts";
import { KeyedMutex } from "../base/keyed-mutex.ts";
import type { Logger } from "../base/logger.ts";
import { MailboxClosedError } from "../base/mailbox.ts";
import { MemoryBudget } from "../base/memory-budget.ts";
import { TimeSlice } from "../base/time-slice.ts";
import { TimerQueue } from "../base/timer-queue.ts";
import { type ErrorName, KafkaError } from "../protocol/errors/kafka-error.ts";
import type { PartitionId } from "../storage/manager/options.ts";
import { type AckGroup, Deadlines } from "./partition/delayed.ts";
import {
  DelayedFetch,
  type FetchOptions,
  type FetchPartitions,
  type FetchTarget,
} from "./fetch/delayed-fetch.ts";
import { FollowerPartition } from "./partition/follower-partition.ts";
import {
  checkTopicNotRecreated,
  type ClusterTopics,
  type HostedPartition,
  type HostedTopic,
  HostedTopics,
  leaderOf,
  offlineFrom,
  OfflinePartition,
  remoteTopic,
  type Replica,
  replicaOf,
  trafficOf,
} from "./hosted-topic.ts";
import {
  type AssignedConfig,
  configOf,
  type FollowerAssignment,
  type LeaderAssignment,
  type ReplicaAssignment,
} from "./partition/assignments.ts";
import { type AlterIsr, IsrChanges } from "./partition/isr-changes.ts";
import { type LeaderContext, LeaderPartition } from "./partition/leader-partition.ts";
import { LogStarts } from "./partition/log-starts.ts";
import type { LogStore, PartitionLog } from "./partition/partition-log.ts";
import {
  type TopicIdPartition,
  type LogEnd,
  logEndOf,
  offlineLogEnd,
} from "./partition/log-ends.ts";
import { LeadershipWaiters } from "./leadership-waiters.ts";
import { RoleChanges } from "./role-changes.ts";
import { RecordDeletions } from "./record-deletions.ts";
import type {
  ReadablePartition,
  ReadScope,
  RequestedPartition,
} from "./partition/readable-partition.ts";
import { isStorageError } from "./partition/errors.ts";
import type { ReplicationReceivers } from "./stream/replication-receivers.ts";
import type { ExpectedLeader, Follower, ReplicationSources } from "./stream/replication-ports.ts";
import { addTraffic, noTraffic, type TrafficCounters } from "./partition/traffic-counters.ts";
import type { BrokerIncarnations } from "./partition/isr-state.ts";

/**
 * How late a parked request may expire. The Java producer gives the broker the same timeout as
 * itself, and notices its own about 30 ms late. Kafka's REQUEST_TIMED_OUT arrives before that, so
 * the producer retries at the same leader. After a later response, it would have disconnected and
 * refreshed its metadata, which would hide that it stays with an isolated leader on Kafka.
 */
const DEADLINE_GRANULARITY_MS = 10;
const NO_LEADER = -1;

/**
 * The cluster-facing services that replicas use: replication streams, ISR changes, broker
 * registrations and the leader lease.
 */
export interface Replication {
  readonly receivers: Pick<ReplicationReceivers, "follow" | "unfollow">;
  readonly alterIsr: AlterIsr;
  readonly brokers: BrokerIncarnations;
  /**
   * Whether this broker's leader lease is valid. Checked before every ack if another replica could
   * be elected (rule `leader-lease`).
   */
  readonly holdsLease: () => boolean;
  readonly catchUpWithMetadata: LeaderContext["catchUpWithMetadata"];
  /** Returns the current value of replica.lag.time.max.ms. */
  readonly lagMaxMs: () => number;
}

/** The Replication of a single-node cluster, which has no followers and needs no lease. */
export const SINGLE_NODE: Replication = {
  receivers: { follow: () => undefined, unfollow: () => undefined },
  alterIsr: () => Promise.reject(new KafkaError("NOT_CONTROLLER")),
  brokers: { brokerEpoch: () => null, isActive: () => false },
  holdsLease: () => true,
  catchUpWithMetadata: () => Promise.resolve(true),
  lagMaxMs: () => Infinity,
};

/**
 * Owns all replicas on this broker, like Kafka's ReplicaManager. Request handlers look up
 * partitions here, and the controller's leadership changes are applied here. Changes to one
 * partition run one at a time, in call order.
 */
export class ReplicaManager implements ReplicationSources {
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
  readonly #changes = new KeyedMutex();
  readonly #logStarts: LogStarts;
  readonly #replication: Replication;
  readonly #isrChanges: IsrChanges;
  readonly #leaderContext: LeaderContext;
  readonly #servesStaleFetches: boolean;
  /**
   * Partitions with acks that are due but withheld until the leader lease is renewed (rule
   * `leader-lease`).
   */
  readonly #withheldAcks = new Set<LeaderPartition>();
  /** Accumulated traffic of replicas that have been removed or replaced. */
  readonly #pastTraffic = noTraffic();
  readonly #roleChanges = new RoleChanges(this.#pastTraffic);
  readonly #leadershipWaiters = new LeadershipWaiters();
  #isClosed = false;

  constructor(dependencies: {
    readonly clock: Clock;
    readonly logger: Logger;
    readonly logs: LogStore;
    /** Limits the memory that fetches hold at once. Unlimited by default. */
    readonly memory?: MemoryBudget;
    readonly nodeId: number;
    /** Access to the other brokers and the controller. Defaults to a single-node cluster. */
    readonly replication?: Replication;
    /** See `LeaderContext.acceptsAnyFirstSequence`. */
    readonly acceptsAnyFirstSequence?: boolean;
    /** See `LeaderContext.truncatesCommittedRecords`. */
    readonly truncatesCommittedRecords?: boolean;
    /** See `LeaderContext.ignoresMissedPurges`. */
    readonly ignoresMissedPurges?: boolean;
    /** See `FollowerPartitionDependencies.servesStaleFetches` and RoleChanges. */
    readonly servesStaleFetches?: boolean;
  }) {
    this.#clock = dependencies.clock;
    this.#logger = dependencies.logger;
    this.#logs = dependencies.logs;
    this.#logStarts = new LogStarts(dependencies.logs);
    this.#memory = dependencies.memory ?? new MemoryBudget(0);
    // An open log that has no replica yet keeps its checkpointed high watermark.
    this.#logs.setHighWatermarkSource(
      (topic, partitionIndex) =>
        replicaOf(this.#topics.byName(topic)?.partitions.get(partitionIndex))?.highWatermark ??
        this.#logs.checkpointedHighWatermark(topic, partitionIndex),
    );
    this.#timers = new TimerQueue(dependencies.clock);
    const timing = { clock: dependencies.clock, timers: this.#timers };
    this.#produceDeadlines = new Deadlines(timing, { granularityMs: DEADLINE_GRANULARITY_MS });
    this.#fetchDeadlines = new Deadlines(timing, { granularityMs: DEADLINE_GRANULARITY_MS });
    const waits = { logStarts: this.#logStarts, deadlines: this.#produceDeadlines };
    this.deletions = new RecordDeletions({ ...dependencies, ...waits });
    this.#replication = dependencies.replication ?? SINGLE_NODE;
    this.#isrChanges = new IsrChanges({ ...this.#replication, ...timing, logger: this.#logger });
    this.#servesStaleFetches = dependencies.servesStaleFetches ?? false;
    this.#leaderContext = {
      nodeId: dependencies.nodeId,
      nowMs: () => dependencies.clock.nowMs(),
      brokers: this.#replication.brokers,
      acceptsAnyFirstSequence: dependencies.acceptsAnyFirstSequence ?? false,
      truncatesCommittedRecords: dependencies.truncatesCommittedRecords ?? false,
      ignoresMissedPurges: dependencies.ignoresMissedPurges ?? false,
      logger: this.#logger,
      holdsLease: this.#replication.holdsLease,
      catchUpWithMetadata: this.#replication.catchUpWithMetadata,
      onAcksWithheld: (partition) => this.#withheldAcks.add(partition),
      onIsrMayChange: (partition) => this.#isrChanges.enqueue(partition),
    };
    this.#scheduleLagCheck();
  }

  get nodeId(): number {
    return this.#leaderContext.nodeId;
  }

  /** Replaces the known set of topics in the cluster, including those not hosted here. */
  setClusterTopics(cluster: ClusterTopics): void {
    this.#cluster = cluster;
  }

  /**
   * Returns the named topic with its local partitions, or undefined if the cluster has no such
   * topic.
   */
  topicByName(name: string): HostedTopic | undefined {
    return this.#topics.byName(name) ?? remoteTopic(this.#cluster.topicsByName.get(name));
  }

  /**
   * Returns the topic with this id and its local partitions, or undefined if the cluster has no
   * such topic.
   */
  topicById(topicId: Uuid): HostedTopic | undefined {
    return this.#topics.byId(topicId) ?? remoteTopic(this.#cluster.topicsById.get(topicId));
  }

  /** The topics that have at least one partition on this broker. */
  get topics(): IterableIterator<HostedTopic> {
    return this.#topics.all;
  }

  /** Returns the traffic summed over all current and former replicas on this broker. */
  totalTraffic(): TrafficCounters {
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

  /** Returns the partition if this broker is its leader and its log is open. */
  partition(topic: string, partitionIndex: number): LeaderPartition | undefined {
    const topicId = this.topicByName(topic)?.topicId;
    return topicId && this.partitionById(topicId, partitionIndex);
  }

  /** Returns the local replica, leader or follower, if its log is open. */
  replica(topicId: Uuid, partitionIndex: number): Replica | undefined {
    return replicaOf(this.#topics.get(topicId, partitionIndex));
  }

  /** Whether the replica is assigned to this broker but its log could not be opened. */
  isOffline(topicId: Uuid, partitionIndex: number): boolean {
    return this.#topics.byId(topicId)?.partitions.get(partitionIndex) instanceof OfflinePartition;
  }

  /**
   * Whether this broker would serve clients as the partition's leader. Like `isOffline`, it does
   * not create a deferred partition, so it is cheap to call for all partitions.
   */
  isServed(topicId: Uuid, partitionIndex: number): boolean {
    if (this.#topics.isDeferred(topicId, partitionIndex)) return true;
    return this.partitionById(topicId, partitionIndex)?.isServing === true;
  }

  /** Returns the partition with this topic id if this broker is its leader and its log is open. */
  partitionById(topicId: Uuid, partitionIndex: number): LeaderPartition | undefined {
    return leaderOf(this.#topics.get(topicId, partitionIndex));
  }

  /**
   * Returns the partition if this broker is its leader, or else the error for the client.
   * NOT_LEADER_OR_FOLLOWER means that the partition exists but is not led here.
   */
  find(
    topic: HostedTopic | undefined,
    partitionIndex: number,
    isById: boolean,
  ): LeaderPartition | ErrorName {
    if (topic === undefined) return isById ? "UNKNOWN_TOPIC_ID" : "UNKNOWN_TOPIC_OR_PARTITION";
    const partition =
      topic.partitions.get(partitionIndex) ?? this.#topics.get(topic.topicId, partitionIndex);
    if (partition instanceof LeaderPartition) return partition;
    if (partition instanceof OfflinePartition) return "KAFKA_STORAGE_ERROR";
    if (partition instanceof FollowerPartition) return "NOT_LEADER_OR_FOLLOWER";
    const { partitions = [] } = this.#cluster.topicsById.get(topic.topicId) ?? {};
    return partitionIndex >= 0 && partitionIndex < partitions.length
      ? "NOT_LEADER_OR_FOLLOWER"
      : "UNKNOWN_TOPIC_OR_PARTITION";
  }

  /**
   * Like `find`, but a follower checks the client's leader epoch first, which tells the client whether
   * its own metadata or the broker's is stale (KIP-320).
   */
  findLeader(
    topic: HostedTopic | undefined,
    { partitionIndex, isById, currentLeaderEpoch }: RequestedPartition,
  ): LeaderPartition | ErrorName {
    const hosted = topic?.partitions.get(partitionIndex);
    const rejection =
      hosted instanceof FollowerPartition ? hosted.reads.rejection(currentLeaderEpoch) : null;
    return rejection ?? this.find(topic, partitionIndex, isById);
  }

  /**
   * Like `findLeader`, but also returns a follower replica if `scope` allows reading from one (KIP-392).
   */
  findReadable(
    topic: HostedTopic | undefined,
    requested: RequestedPartition,
    scope: ReadScope,
  ): ReadablePartition | ErrorName {
    const hosted = topic?.partitions.get(requested.partitionIndex);
    const replica = replicaOf(hosted);
    if (scope === "leader" || replica === undefined) return this.findLeader(topic, requested);
    const changing = this.#roleChanges.readsOf(replica);
    return changing ?? (replica instanceof FollowerPartition ? replica.readsIn(scope) : replica);
  }

  /** Resolves when every ack in the group has succeeded, failed, or timed out after `timeoutMs`. */
  waitForAcks(acks: AckGroup, timeoutMs: number): Promise<void> {
    return acks.wait(this.#produceDeadlines, timeoutMs);
  }

  /**
   * Creates a fetch for partitions that name their topics by id if `isById`. The fetch starts
   * when its `run` is called.
   */
  fetch(
    partitions: FetchPartitions,
    isById: boolean,
    options: FetchOptions & {
      readonly scope: ReadScope;
      /** Whether the client may read a topic (undefined for an unknown id). By default it may. */
      readonly mayRead?: ((topic: string | undefined) => boolean) | undefined;
    },
  ): DelayedFetch {
    const { scope, mayRead } = options;
    const isAuthorized =
      mayRead &&
      (({ topic, topicId }: FetchTarget) => mayRead(isById ? this.topicName(topicId) : topic));
    // No event announces that a follower has become the preferred read replica.
    const mayStayIdle = options.chooseFollower === undefined ? isAuthorized : () => false;
    const dependencies = {
      idleRules: { scope, mayStayIdle },
      clock: this.#clock,
      deadlines: this.#fetchDeadlines,
      memory: this.#memory,
      find: (target: FetchTarget) => {
        if (isAuthorized?.(target) === false) return "TOPIC_AUTHORIZATION_FAILED";
        const { topic, topicId, partition: partitionIndex, currentLeaderEpoch } = target;
        const hosted = isById ? this.topicById(topicId) : this.topicByName(topic);
        return this.findReadable(hosted, { partitionIndex, isById, currentLeaderEpoch }, scope);
      },
    };
    return new DelayedFetch(dependencies, partitions, options);
  }

  replicationSource(follower: Follower, expected: ExpectedLeader): LeaderPartition | undefined {
    const partition = this.partitionById(expected.topicId, expected.partitionIndex);
    if (partition === undefined || partition.leaderEpoch < expected.leaderEpoch) return undefined;
    return partition.replicas.includes(follower.brokerId) ? partition : undefined;
  }

  waitForLeadership(expected: ExpectedLeader, wake: () => void): () => void {
    return this.#leadershipWaiters.add(expected, wake);
  }

  /**
   * Returns the log end of each requested partition whose log is open or offline here (rule
   * `best-log-election`).
   */
  logEnds(requested: readonly TopicIdPartition[]): LogEnd[] {
    return requested.flatMap((log) => {
      const hosted = this.#hosted(log);
      if (hosted === undefined) return [];
      return [hosted.log === null ? offlineLogEnd(log) : logEndOf(log, hosted)];
    });
  }

  /**
   * Returns the offset that ListOffsets would report as the partition's latest, or null if this broker
   * would respond with an error.
   */
  latestOffset({ topicId, partitionIndex }: TopicIdPartition): number | null {
    // A deferred partition is empty, and creating it here would block the event loop.
    if (this.#topics.isDeferred(topicId, partitionIndex)) return 0;
    const partition = this.partitionById(topicId, partitionIndex);
    const isKnown = partition?.isServing === true && partition.isHighWatermarkKnown;
    return isKnown ? partition.highWatermark : null;
  }

  /**
   * Called when the leader lease is renewed. Releases the withheld acks and sends the waiting ISR
   * changes.
   */
  onLeaseRenewed(): void {
    const withheld = [...this.#withheldAcks];
    this.#withheldAcks.clear();
    for (const partition of withheld) partition.releaseAcks();
    this.#isrChanges.onLeaseRenewed();
  }

  /**
   * Called when other brokers register, unregister, or are fenced or unfenced. Rechecks waiting
   * acks, and ISRs that may now be able to expand.
   */
  onBrokersChanged(): void {
    for (const partition of this.#topics.leaders()) {
      partition.releaseAcks();
      if (partition.isr.length < partition.replicas.length) this.#isrChanges.enqueue(partition);
    }
  }

  /**
   * Opens, recovers or creates the partition's log and becomes its leader. If this broker is
   * already the leader, applies the new epochs and config. An older topic with the same name is
   * removed first.
   *
   * Rejects with KafkaError UNKNOWN_TOPIC_ID if the cluster has a newer topic with this name. If
   * the log cannot be opened, the partition goes offline (KAFKA_STORAGE_ERROR) and the promise
   * rejects with the log's error.
   */
  becomeLeader(assignment: LeaderAssignment): Promise<LeaderPartition> {
    if (this.#hosted(assignment) instanceof LeaderPartition) return this.#becomeLeader(assignment);
    return this.#changeRole(assignment, () => this.#becomeLeader(assignment));
  }

  #becomeLeader(assignment: LeaderAssignment): Promise<LeaderPartition> {
    return this.#change(assignment.topic, assignment.partitionIndex, async () => {
      await this.#removeOlderTopic(assignment);
      const hosted = this.#hosted(assignment);
      if (hosted instanceof LeaderPartition && hosted.isLeader) {
        const needsNewPartition =
          hosted.hasLostRecords && assignment.leaderEpoch > hosted.leaderEpoch;
        if (!needsNewPartition) {
          hosted.updateLeadership(assignment, configOf(assignment));
          this.#leadershipWaiters.wakeAll(assignment);
          return hosted;
        }
        this.#stopLeader(hosted);
      }
      if (hosted instanceof FollowerPartition) await this.#unfollow(hosted);
      return await this.#lead(assignment, replicaOf(hosted)?.highWatermark ?? null);
    });
  }

  /**
   * A lazy `becomeLeader` for a brand-new partition. Returns false and does nothing if the
   * partition already exists in memory or on disk.
   *
   * The partition is visible at once, but is created only on its first lookup or by
   * `createDeferred`. The caller must not change the partition or its topic until `createDeferred`
   * has resolved.
   */
  maybeLeadDeferred(assignment: LeaderAssignment): boolean {
    const { topic, topicId, partitionIndex, config } = assignment;
    if (this.#isClosed || this.#changes.has(`${topic}-${partitionIndex}`)) return false;
    const isNameFree = (this.#topics.byName(topic)?.topicId ?? topicId) === topicId;
    if (!isNameFree || this.#hosted(assignment) !== undefined) return false;
    const create = this.#logs.syncLogFactory(assignment);
    if (create === null) return false;
    this.#topics.defer(assignment, () => this.#leadWith(create(config), assignment, 0));
    return true;
  }

  /**
   * Creates the deferred partitions that have not been looked up yet, yielding to the event loop in
   * between.
   */
  createDeferred(): Promise<void> {
    return this.#topics.createDeferred(new TimeSlice(this.#clock));
  }

  /**
   * Opens or creates the partition's log and starts replicating from the leader. If this broker was
   * the leader, it resigns synchronously. Rejects like `becomeLeader`.
   */
  becomeFollower(assignment: FollowerAssignment): Promise<void> {
    return this.#changeRole(assignment, () => this.#becomeFollower(assignment));
  }

  #becomeFollower(assignment: FollowerAssignment): Promise<void> {
    const { topic, partitionIndex, leaderId, leaderEpoch } = assignment;
    this.partition(topic, partitionIndex)?.resign();
    // During shutdown, leadership moves to other brokers and there is no need to follow them.
    if (this.#isClosed) return Promise.resolve();
    return this.#change(topic, partitionIndex, async () => {
      await this.#removeOlderTopic(assignment);
      const hosted = replicaOf(this.#hosted(assignment));
      if (hosted instanceof FollowerPartition) {
        if (hosted.leaderId === leaderId && hosted.leaderEpoch === leaderEpoch) {
          hosted.update(assignment);
          return;
        }
        await this.#unfollow(hosted);
      }
      if (hosted instanceof LeaderPartition) this.#stopLeader(hosted);
      await this.#follow(assignment, hosted?.highWatermark ?? null);
    });
  }

  /**
   * Stops the replica and deletes its log, because the topic was deleted or the partition was
   * reassigned. The partition disappears synchronously, and requests waiting on it fail.
   */
  remove(topic: string, partitionIndex: number): Promise<void> {
    this.#removeReplica(topic, partitionIndex);
    return this.#change(topic, partitionIndex, async () => {
      // Remove it again: an earlier queued change may have opened it since the call.
      this.#removeReplica(topic, partitionIndex);
      await this.#logs.deleteLog(topic, partitionIndex);
    });
  }

  /**
   * Replaces a replica's log with the one that `open` returns, serialized with other changes to the
   * partition. If `open` fails, the partition goes offline. Does nothing if the replica no longer
   * exists.
   */
  replaceLog(
    { topic, topicId, partitionIndex }: PartitionId,
    open: (replica: Replica) => Promise<PartitionLog>,
  ): Promise<void> {
    return this.#change(topic, partitionIndex, async () => {
      const replica = this.replica(topicId, partitionIndex);
      if (replica === undefined) return;
      try {
        if (replica instanceof LeaderPartition) replica.replaceLog(await open(replica));
        else await replica.replaceLog(() => open(replica));
      } catch (error) {
        const leadership = replica instanceof LeaderPartition ? replica.leadership : null;
        const offline = new OfflinePartition(replica, leadership);
        if (this.#topics.byId(topicId) !== undefined) this.#topics.set(replica, offline);
        if (replica instanceof LeaderPartition) replica.resign();
        else await this.#unfollow(replica);
        throw error;
      }
    });
  }

  /** Applies a changed topic config to all local replicas of the topic. */
  updateConfig(topic: string, assigned: AssignedConfig): void {
    const partitions = this.#topics.byName(topic)?.partitions.values() ?? [];
    for (const partition of partitions) {
      if (partition instanceof FollowerPartition) partition.updateConfig(assigned.config);
      leaderOf(partition)?.updateConfig(configOf(assigned));
    }
  }

  /**
   * Stops all replicas. Waiting and future requests fail with NOT_LEADER_OR_FOLLOWER. The logs stay
   * open, because they belong to the log manager, which may still ask for high watermarks to
   * checkpoint. Resolves when no partition change is in progress. Idempotent.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#topics.dropDeferred();
    this.#isrChanges.close();
    const ends: Promise<void>[] = [];
    for (const topic of this.topics) {
      for (const partition of topic.partitions.values()) {
        leaderOf(partition)?.resign();
        if (partition instanceof FollowerPartition) ends.push(this.#unfollow(partition));
      }
    }
    await Promise.all(ends);
    await this.#changes.settled();
    this.#timers.close();
  }

  /** Runs `task` after earlier changes to the partition. Rejects once the manager is closed. */
  #change<T>(topic: string, partitionIndex: number, task: () => Promise<T>): Promise<T> {
    if (this.#isClosed) return Promise.reject(new MailboxClosedError("Replica manager is closed"));
    return this.#changes.run(`${topic}-${partitionIndex}`, task);
  }

  /** Runs `change`. With `servesStaleFetches`, the replica keeps serving consumers meanwhile. */
  #changeRole<T>(assignment: ReplicaAssignment, change: () => Promise<T>): Promise<T> {
    const { leaderEpoch } = assignment;
    const replica = this.#servesStaleFetches ? replicaOf(this.#hosted(assignment)) : undefined;
    if (replica === undefined || replica.leaderEpoch === leaderEpoch) return change();
    return this.#roleChanges.run(replica, leaderEpoch, change);
  }

  /** Removes an older topic that has the same name but a different id. */
  async #removeOlderTopic({ topic, topicId, partitionIndex }: ReplicaAssignment): Promise<void> {
    checkTopicNotRecreated(this.#cluster, { topic, topicId });
    const present = this.#topics.byName(topic);
    if (present === undefined || present.topicId === topicId) return;
    this.#removeTopic(present);
    await this.#logs.deleteLog(topic, partitionIndex);
  }

  async #lead(
    assignment: LeaderAssignment,
    knownHighWatermark: number | null,
  ): Promise<LeaderPartition> {
    const log = await this.#openLog(assignment);
    return this.#leadWith(
      log,
      assignment,
      knownHighWatermark ?? this.#checkpointedHighWatermark(assignment),
    );
  }

  #leadWith(
    log: PartitionLog,
    assignment: LeaderAssignment,
    highWatermark: number,
  ): LeaderPartition {
    const start = { highWatermark, ...configOf(assignment) };
    const partition = new LeaderPartition(log, assignment, assignment, start, this.#leaderContext);
    // The manager was closed while the log was opening, so the partition must not acknowledge
    // anything.
    if (this.#isClosed) partition.resign();
    this.#topics.set(assignment, partition);
    this.#leadershipWaiters.wakeAll(assignment);
    return partition;
  }

  async #follow(assignment: FollowerAssignment, knownHighWatermark: number | null): Promise<void> {
    const log = await this.#openLog(assignment);
    const highWatermark = knownHighWatermark ?? this.#checkpointedHighWatermark(assignment);
    const followed = new FollowerPartition(log, assignment, highWatermark, {
      logger: this.#logger,
      logStarts: this.#logStarts,
      servesStaleFetches: this.#servesStaleFetches,
      checkpointRecoveryPoint: (each) => this.#logs.checkpointRecoveryPoint(each),
      onFailed: (partition) => this.#replication.receivers.unfollow(partition),
      onReady: (partition) => this.#replication.receivers.follow(partition.leaderId, partition),
    });
    followed.update(assignment);
    this.#topics.set(assignment, followed);
    if (this.#isClosed) await followed.close();
    // A log on a full disk starts following once it recovers. Following now would make it look in
    // sync.
    else if (followed.leaderId !== NO_LEADER && log.failure === null)
      this.#replication.receivers.follow(followed.leaderId, followed);
  }

  async #unfollow(followed: FollowerPartition): Promise<void> {
    this.#replication.receivers.unfollow(followed);
    addTraffic(this.#pastTraffic, followed.reads.traffic);
    await followed.close();
  }

  /**
   * Returns the checkpointed high watermark. Call it after opening the log, which discards the
   * checkpoint of an older topic with the same name.
   */
  #checkpointedHighWatermark({ topic, partitionIndex }: ReplicaAssignment): number {
    return this.#logs.checkpointedHighWatermark(topic, partitionIndex) ?? 0;
  }

  async #openLog(assignment: LeaderAssignment | FollowerAssignment): Promise<PartitionLog> {
    const { topic, partitionIndex } = assignment;
    try {
      return await this.#logs
        .openLog(assignment, assignment.config)
        .finally(() => checkTopicNotRecreated(this.#cluster, assignment));
    } catch (error) {
      if (isStorageError(error)) {
        this.#logger.error(
          { topic, partitionIndex, error },
          "Failed to open the log; the partition is offline",
        );
        this.#topics.set(assignment, offlineFrom(this.#hosted(assignment), assignment));
      }
      throw error;
    }
  }

  /** Checks for lagging followers every replica.lag.time.max.ms / 2. */
  #scheduleLagCheck(): void {
    const lagMaxMs = this.#replication.lagMaxMs();
    if (lagMaxMs === Infinity) return;
    this.#timers.after(lagMaxMs / 2, () => {
      for (const partition of this.#topics.leaders()) {
        if (partition.isr.length > 1) this.#isrChanges.enqueue(partition);
      }
      this.#scheduleLagCheck();
    });
  }

  #hosted({ topicId, partitionIndex }: TopicIdPartition): HostedPartition | undefined {
    return this.#topics.get(topicId, partitionIndex);
  }

  #removeTopic(topic: HostedTopic): void {
    for (const partitionIndex of [...topic.partitions.keys()]) {
      this.#removeReplica(topic.name, partitionIndex);
    }
  }

  #removeReplica(name: string, partitionIndex: number): void {
    const partition = this.#topics.delete(name, partitionIndex);
    if (partition instanceof FollowerPartition) void this.#unfollow(partition);
    const leader = leaderOf(partition);
    if (leader !== undefined) this.#stopLeader(leader);
  }

  /**
   * Resigns a leader partition. Call it after removing the partition, so that the requests it wakes
   * find it gone.
   */
  #stopLeader(partition: LeaderPartition): void {
    addTraffic(this.#pastTraffic, partition.traffic);
    this.#withheldAcks.delete(partition);
    partition.resign();
  }
}
