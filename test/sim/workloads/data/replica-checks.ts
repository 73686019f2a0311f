import type { Uuid } from "../../../../src/base/ids.ts";
import type { Rpc } from "../../../../src/base/rpc.ts";
import { CONTROLLER_APIS } from "../../../../src/protocol/apis.ts";
import { batchSizeBytes, isBatchCrcValid } from "../../../../src/protocol/records/batch.ts";
import {
  type HostedPartition,
  type HostedTopic,
  OfflinePartition,
  type Replica,
} from "../../../../src/replica/hosted-topic.ts";
import { FollowerPartition } from "../../../../src/replica/partition/follower-partition.ts";
import type { PartitionLog } from "../../../../src/replica/partition/partition-log.ts";
import { LeaderPartition } from "../../../../src/replica/partition/leader-partition.ts";
import type { RecordDeletions } from "../../../../src/replica/record-deletions.ts";
import { isInIsrOrElr } from "../../../../src/server/controller/fencing/operations.ts";
import { findPartition } from "../../../../src/server/metadata/image-queries.ts";
import {
  type MetadataImage,
  NO_LEADER,
  type PartitionImage,
  type TopicImage,
  topicOverrides,
} from "../../../../src/server/metadata/image.ts";
import type { Ack } from "../../../../src/sim/clients/producer.ts";
import { tapControlRequests } from "../../cluster/control-tap.ts";
import type { ClusterNode, NodeProcess } from "../../../../src/sim/cluster/node.ts";
import type { ClusterWorld, PartitionRef } from "../../../../src/sim/cluster/world.ts";
import { LossChecks } from "./loss-checks.ts";
import { PartitionTracker } from "./partition-tracker.ts";
import { TransitionChecks } from "./transition-checks.ts";

/** The leader lease: broker.session.timeout.ms minus two seconds (rule `leader-lease`). */
const LEASE_MS = 7_000;
/** Allowance for the time an acknowledgement is in transit, including event loop stalls. */
const SLACK_MS = 1_000;

/** The state of a replica at its last check. */
interface ReplicaObservation {
  readonly tracker: PartitionTracker;
  log: PartitionLog;
  highWatermark: number;
  leaderEpoch: number;
}

/** Checks the replication invariants on all replicas after each simulated event. */
export class ReplicaChecks {
  readonly losses: LossChecks;
  readonly transitions: TransitionChecks;
  readonly #world: ClusterWorld;
  /** Keyed by "topic id/partition index". */
  readonly #trackers = new Map<string, PartitionTracker>();
  readonly #seen = new WeakMap<Replica, ReplicaObservation>();
  readonly #leases = new LeaseWatch(() => this.#world.clock.nowMs);
  readonly #watchedLogs = new WeakSet<PartitionLog>();
  readonly #watchedDeletions = new WeakSet<RecordDeletions>();

  constructor(world: ClusterWorld) {
    this.#world = world;
    this.transitions = new TransitionChecks(world);
    this.losses = new LossChecks(world, (partition) => this.trackerOf(partition));
  }

  /** The partition's tracker, or undefined if no replica of it has been opened yet. */
  trackerOf(
    { topic, partitionIndex }: PartitionRef,
    topicId = this.#world.reference.image.topicsByName.get(topic)?.topicId,
  ): PartitionTracker | undefined {
    return this.#trackers.get(`${topicId}/${partitionIndex}`);
  }

  afterEvent(nodes: readonly ClusterNode[]): void {
    for (const node of nodes) {
      const { process } = node;
      if (process === null || process.replicas === null) continue;
      // The quorum leader is the active controller, so its own lease needs no heartbeat.
      if (process.raft?.leader.leaderId === node.id) this.#leases.confirm(process);
      this.#watchDeletions(process.replicas.deletions);
      for (const topic of process.replicas.topics) {
        for (const [partitionIndex, hosted] of topic.partitions) {
          this.#checkReplica(node, topic, partitionIndex, hosted);
        }
      }
    }
    this.losses.afterEvent();
  }

  watchRpc(node: ClusterNode, rpc: Rpc): Rpc {
    return this.#leases.watch(node, this.transitions.watchRpc(node, rpc));
  }

  /**
   * Checks an acknowledgement that a producer received: the batch is written (rule
   * `write-before-ack`), with acks=all it is committed, and the leader's lease was valid (invariant
   * `no-deposed-leader-ack`).
   */
  onAck(ack: Ack): void {
    const { brokerId, topicId, partitionIndex, endOffset, acks } = ack;
    const { result, nodes } = this.#world;
    const tracker = this.#trackers.get(`${topicId}/${partitionIndex}`);
    if (tracker === undefined) return;
    const text = (): string =>
      `${tracker.name}: node ${brokerId} acknowledged offset ${endOffset - 1} with acks=${acks}`;
    if (acks === -1 && !tracker.mayLose) {
      result.check("no-deposed-leader-ack", tracker.committedEndOffset >= endOffset, text);
    }
    for (const { id, process } of nodes) {
      if (id === brokerId && process !== null) this.#checkLeader(process, ack, text);
    }
  }

  #checkLeader(process: NodeProcess, ack: Ack, text: () => string): void {
    const { topicId, partitionIndex, endOffset, maxAgeMs } = ack;
    const hosted = process.replicas?.replica(topicId, partitionIndex);
    if (!(hosted instanceof LeaderPartition) || !hosted.isLeader) return;
    // Skip a delayed acknowledgement: since it was sent, the broker may have truncated its log and
    // become the leader again.
    const isWritten = maxAgeMs > 0 || hosted.log.writtenEndOffset >= endOffset;
    this.#world.result.check("write-before-ack", isWritten, text);
    // If the leader is the only ISR member, no other broker can have been elected.
    if (hosted.isr.length <= 1) return;
    this.#checkLease(process, maxAgeMs, text);
    const deposedForMs = this.transitions.deposedForMs(ack.brokerId, hosted);
    this.#world.result.check(
      "no-deposed-leader-ack",
      deposedForMs - maxAgeMs < LEASE_MS + SLACK_MS,
      () => `${text()}, but it was deposed ${Math.round(deposedForMs)} ms ago`,
    );
  }

  /**
   * Checks that the controller had confirmed the broker recently enough when it acknowledged (rule
   * `leader-lease`).
   */
  #checkLease(process: NodeProcess, maxAgeMs: number, text: () => string): void {
    const { result, clock } = this.#world;
    const silentMs = clock.nowMs - this.#leases.confirmedMs(process);
    result.check(
      "no-deposed-leader-ack",
      silentMs - maxAgeMs < LEASE_MS + SLACK_MS,
      () => `${text()}, but its last confirmed heartbeat is ${Math.round(silentMs)} ms old`,
    );
  }

  /**
   * Checks the ISR, ELR and replica changes in a committed metadata batch (invariants
   * `isr-join-caught-up`, `elr-has-committed` and `reassignment-keeps-replicas`).
   */
  onApplied(before: MetadataImage, after: MetadataImage): void {
    this.transitions.onApplied(before, after);
    for (const topic of after.topicsById.values()) {
      const known = before.topicsById.get(topic.topicId);
      if (known === undefined) continue;
      const overrides = topicOverrides(after, topic.name);
      for (const partition of topic.partitions) {
        this.#trackers
          .get(`${topic.topicId}/${partition.partitionIndex}`)
          ?.cleanup.onConfig(overrides);
        const old = known.partitions[partition.partitionIndex];
        if (old !== undefined && old !== partition) this.#onChange(topic, old, partition);
      }
    }
  }

  #checkReplica(
    node: ClusterNode,
    topic: HostedTopic,
    partitionIndex: number,
    hosted: HostedPartition,
  ): void {
    if (hosted instanceof OfflinePartition) return;
    const seen = this.#seen.get(hosted) ?? this.#startWatching(node, topic, partitionIndex, hosted);
    if (seen.log !== hosted.log) this.#watchLog(node, seen, hosted);
    seen.tracker.observe(node.id, hosted.log);
    this.#checkHighWatermark(node, seen, hosted);
    this.#checkLogStart(node, seen.tracker, hosted);
  }

  #checkLogStart(node: ClusterNode, tracker: PartitionTracker, hosted: Replica): void {
    const { cleanup } = tracker;
    // Retention learns of an election before the follower replica is replaced.
    const isLeader = (): boolean =>
      hosted instanceof LeaderPartition || this.#controllerState(hosted)?.leader === node.id;
    if (cleanup.hasRetention && hosted.log.config.cleanupPolicy.deletes && isLeader())
      cleanup.onLeading(node, tracker.shadow(node.id).last);
    cleanup.onLogStart(node, hosted.log.logStartOffset);
  }

  #checkHighWatermark(node: ClusterNode, seen: ReplicaObservation, hosted: Replica): void {
    const { highWatermark } = hosted;
    if (hosted instanceof FollowerPartition) {
      if (highWatermark !== seen.highWatermark)
        this.#onFollowerHighWatermark(node, seen, highWatermark);
      seen.highWatermark = highWatermark;
      return;
    }
    if (!hosted.isLeader) return;
    if (hosted.leaderEpoch !== seen.leaderEpoch) this.#onLeader(node, seen, hosted);
    if (highWatermark !== seen.highWatermark) this.#onLeaderHighWatermark(node, seen, hosted);
  }

  #startWatching(
    node: ClusterNode,
    { name, topicId }: HostedTopic,
    partitionIndex: number,
    hosted: Replica,
  ): ReplicaObservation {
    const key = `${topicId}/${partitionIndex}`;
    let tracker = this.#trackers.get(key);
    if (tracker === undefined) {
      tracker = new PartitionTracker(this.#world, { topicId, partitionIndex, name });
      this.#trackers.set(key, tracker);
    }
    const { log, highWatermark, leaderEpoch } = hosted;
    const seen: ReplicaObservation = { tracker, log, highWatermark, leaderEpoch };
    this.#seen.set(hosted, seen);
    this.transitions.watch(node, hosted);
    this.#watchLog(node, seen, hosted);
    tracker.observe(node.id, log);
    if (hosted instanceof LeaderPartition) {
      this.#onLeader(node, seen, hosted);
      // A leader that meets min ISR by itself commits its log as soon as it is created.
      if (!tracker.mayLose)
        seen.highWatermark = Math.min(highWatermark, tracker.committedEndOffset);
      this.#watchProposals(tracker, hosted);
      this.#watchResign(node, seen, hosted);
    } else {
      tracker.onFollower(node.id, leaderEpoch);
    }
    return seen;
  }

  /**
   * Checks the high watermark when a leader resigns. The check after the event would miss an
   * advance made in the same event.
   */
  #watchResign(node: ClusterNode, seen: ReplicaObservation, partition: LeaderPartition): void {
    const resign = partition.resign.bind(partition);
    partition.resign = () => {
      if (partition.highWatermark !== seen.highWatermark)
        this.#onLeaderHighWatermark(node, seen, partition);
      resign();
    };
  }

  /** Observes DeleteRecords on the broker, because a delayed request may reach a recreated topic. */
  #watchDeletions(deletions: RecordDeletions): void {
    if (this.#watchedDeletions.has(deletions)) return;
    this.#watchedDeletions.add(deletions);
    const deleteBefore = deletions.deleteBefore.bind(deletions);
    deletions.deleteBefore = (partition, offset, timeoutMs) => {
      this.trackerOf(partition, partition.topicId)?.cleanup.onDeleteRecords(
        offset,
        partition.highWatermark,
      );
      return deleteBefore(partition, offset, timeoutMs);
    };
  }

  #watchProposals(tracker: PartitionTracker, partition: LeaderPartition): void {
    const propose = partition.proposeIsr.bind(partition);
    partition.proposeIsr = (lagMaxMs, brokers) => {
      const proposal = propose(lagMaxMs, brokers);
      for (const { brokerId } of proposal?.members ?? []) {
        if (!partition.isr.includes(brokerId)) this.#onProposed(tracker, partition, brokerId);
      }
      return proposal;
    };
  }

  /**
   * Checks that a replica proposed for the ISR has every committed record, fsynced if the flush
   * policy requires it (invariant `isr-join-caught-up`, rule `flush-on-followers`).
   */
  #onProposed(tracker: PartitionTracker, partition: LeaderPartition, nodeId: number): void {
    const { topicId, partitionIndex, leaderEpoch } = partition;
    // The controller rejects proposals from a deposed leader.
    if (tracker.mayLose || this.#controllerState(partition)?.leaderEpoch !== leaderEpoch) return;
    const replica = this.#replica(nodeId, topicId, partitionIndex);
    // A replica that has crashed since is rejected, or is removed from the ISR again (rule
    // `restart-fencing`).
    if (replica === undefined) return;
    const { safeEndOffset } = replica.log;
    const { committedEndOffset, name } = tracker;
    this.#world.result.check(
      "isr-join-caught-up",
      safeEndOffset >= committedEndOffset,
      () =>
        `${name}: node ${nodeId} is proposed for the ISR at offset ${safeEndOffset}, below the committed offset ${committedEndOffset}`,
    );
  }

  #replica(nodeId: number, topicId: Uuid, partitionIndex: number): Replica | undefined {
    const node = this.#world.nodes.find(({ id }) => id === nodeId);
    return node?.process?.replicas?.replica(topicId, partitionIndex);
  }

  /** Intercepts the log's appends and truncations and mirrors them in the replica's shadow log. */
  #watchLog(node: ClusterNode, seen: ReplicaObservation, hosted: Replica): void {
    const { log, topicId, partitionIndex } = hosted;
    seen.log = log;
    if (this.#watchedLogs.has(log)) return;
    this.#watchedLogs.add(log);
    this.#watchReads(node, seen, log);
    const { tracker } = seen;
    tracker.onOpen(node.id, log);
    const append = log.append.bind(log);
    log.append = (batch, options) => {
      const result = append(batch, options);
      if (result.kind !== "appended") return result;
      this.#world.result.check(
        "one-leader-per-epoch",
        this.#replica(node.id, topicId, partitionIndex) instanceof LeaderPartition,
        () => `${tracker.name}: node ${node.id} appended as leader while it is a follower`,
      );
      tracker.onAppend(node.id, batch);
      return result;
    };
    const appendReplicated = log.appendReplicated.bind(log);
    log.appendReplicated = (batch) => {
      appendReplicated(batch);
      tracker.onAppend(node.id, batch);
    };
    const truncateTo = log.truncateTo.bind(log);
    log.truncateTo = async (endOffset) => {
      // A follower that has lost the end of its log, and an epoch that started there, seems to
      // diverge where that epoch starts. It gives up only offsets whose records it no longer has.
      const isAlreadyLost = log.corruptRanges.some(
        (range) => range.offset <= endOffset && range.endOffset >= log.logEndOffset,
      );
      if (!(log.mayLackEpochs && isAlreadyLost)) tracker.onTruncate(node.id, log, endOffset);
      await truncateTo(endOffset);
      tracker.shadow(node.id).truncateTo(log.logEndOffset);
    };
    const startAt = log.truncateFullyAndStartAt.bind(log);
    log.truncateFullyAndStartAt = async (offset) => {
      // A follower that has missed a purge copies the log again (rule `no-missed-purge`).
      if (log.logEndOffset >= tracker.purgedEndOffset) tracker.onTruncate(node.id, log, offset);
      await startAt(offset);
      tracker.shadow(node.id).beginAt(offset);
    };
    const recordPurge = log.recordPurge.bind(log);
    log.recordPurge = (endOffset) => {
      tracker.purgedEndOffset = Math.max(tracker.purgedEndOffset, endOffset);
      return recordPurge(endOffset);
    };
  }

  /**
   * Checks that no read, for a client or a follower, returns a corrupt batch (invariant
   * `batch-checksum-valid`).
   */
  #watchReads(node: ClusterNode, { tracker }: ReplicaObservation, log: PartitionLog): void {
    const read = log.read.bind(log);
    log.read = async (options) => {
      const result = await read(options);
      const { records } = result;
      for (let at = 0; at < records.length; at += batchSizeBytes(records, at)) {
        this.#world.result.check(
          "batch-checksum-valid",
          isBatchCrcValid(records, at),
          () =>
            `${tracker.name}: node ${node.id} returned a corrupt batch when reading at offset ${options.offset}`,
        );
      }
      return result;
    };
  }

  #onLeader(node: ClusterNode, seen: ReplicaObservation, partition: LeaderPartition): void {
    seen.leaderEpoch = partition.leaderEpoch;
    // A replica that is elected while it reports a loss serves nothing in that epoch.
    if (partition.hasLostRecords && partition.log.hasUnreportedLoss) return;
    seen.tracker.onLeader(node.id, partition.leaderEpoch);
  }

  /**
   * Checks that a follower's high watermark does not exceed what a leader has committed (invariant
   * `follower-high-watermark-bounded`).
   */
  #onFollowerHighWatermark(
    node: ClusterNode,
    { tracker }: ReplicaObservation,
    highWatermark: number,
  ): void {
    const { committedEndOffset } = tracker;
    if (tracker.mayLose) return;
    this.#world.result.check(
      "follower-high-watermark-bounded",
      highWatermark <= committedEndOffset,
      () =>
        `${tracker.name}: follower ${node.id} has the high watermark ${highWatermark}, above the committed offset ${committedEndOffset}`,
    );
  }

  #onLeaderHighWatermark(
    node: ClusterNode,
    seen: ReplicaObservation,
    partition: LeaderPartition,
  ): void {
    const { result } = this.#world;
    const { tracker, highWatermark: previous } = seen;
    const { highWatermark, leaderEpoch, isr, isrSizes } = partition;
    const text = (): string =>
      `${tracker.name}: leader ${node.id} (epoch ${leaderEpoch}, ISR ${isr.join()}) moved its ` +
      `high watermark from ${previous} to ${highWatermark}`;
    result.check("high-watermark-monotonic", highWatermark > previous, text);
    const needed = Math.min(isrSizes.minInsyncReplicas, partition.replicas.length);
    result.check("high-watermark-needs-min-isr", isr.length >= needed, text);
    seen.highWatermark = highWatermark;
    const controllerState = this.#controllerState(partition);
    tracker.onCommitted(node.id, { highWatermark, leaderEpoch, isr, controllerState, text });
  }

  #controllerState(partition: Replica): PartitionImage | undefined {
    return findPartition(this.#world.reference.image, partition);
  }

  #onChange(topic: TopicImage, old: PartitionImage, partition: PartitionImage): void {
    const tracker = this.#trackers.get(`${topic.topicId}/${partition.partitionIndex}`);
    if (tracker === undefined) return;
    const text = (): string =>
      `${tracker.name} changed from ${JSON.stringify(old)} to ${JSON.stringify(partition)}`;
    const { images, reference } = this.#world;
    const isClean = partition.leader === NO_LEADER || isInIsrOrElr(old, partition.leader);
    if (!isClean && images.mayBeUnclean(topic.name, reference.image)) tracker.onUncleanElection();
    tracker.onReplicas(partition.replicas);
    this.losses.onChange(tracker, old, partition);
    for (const id of partition.isr) {
      if (!old.isr.includes(id)) tracker.checkHasCommitted("isr-join-caught-up", id, text);
    }
    for (const id of partition.eligibleLeaderReplicas)
      tracker.checkReceivedCommitted("elr-has-committed", id, text);
    this.#checkRemovedReplicas(tracker, topic, { old, partition }, text);
  }

  #checkRemovedReplicas(
    tracker: PartitionTracker,
    topic: TopicImage,
    { old, partition }: Readonly<Record<"old" | "partition", PartitionImage>>,
    text: () => string,
  ): void {
    const removed = old.replicas.filter((id) => !partition.replicas.includes(id));
    if (removed.length > 0 && this.losses.tracksTwoCopies({ topic: topic.name })) {
      const neededCount = Math.min(2, partition.replicas.length, tracker.copyCount(old.replicas));
      const hasCopies = tracker.mayLose || tracker.copyCount(partition.replicas) >= neededCount;
      this.#world.result.check("reassignment-keeps-replicas", hasCopies, text);
    }
    const wasNew = (id: number): boolean => old.addingReplicas.includes(id);
    // No replica was removed, or only those being added, because the reassignment was cancelled.
    if (removed.every(wasNew)) return;
    const added = partition.replicas.filter((id) => !old.replicas.includes(id) || wasNew(id));
    const awaited = added.length < removed.length ? partition.replicas : added;
    this.#world.result.check(
      "reassignment-keeps-replicas",
      awaited.every((id) => partition.isr.includes(id)),
      text,
    );
  }
}

/**
 * Tracks, from each process's RPC traffic, when it sent the last heartbeat that the controller
 * responded to (rule `leader-lease`).
 */
class LeaseWatch {
  readonly #confirmedMs = new WeakMap<NodeProcess, number>();
  readonly #nowMs: () => number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** Records that the process's lease is confirmed as of now. */
  confirm(process: NodeProcess): void {
    this.#confirmedMs.set(process, this.#nowMs());
  }

  /** When the last confirmed heartbeat was sent, or -Infinity if there is none. */
  confirmedMs(process: NodeProcess): number {
    return this.#confirmedMs.get(process) ?? -Infinity;
  }

  watch({ process }: ClusterNode, rpc: Rpc): Rpc {
    if (process === null) return rpc;
    return tapControlRequests(rpc, ({ apiKey }) => {
      if (apiKey !== CONTROLLER_APIS.brokerHeartbeat.key) return null;
      const sentMs = this.#nowMs();
      return () => this.#confirmedMs.set(process, Math.max(sentMs, this.confirmedMs(process)));
    });
  }
}
