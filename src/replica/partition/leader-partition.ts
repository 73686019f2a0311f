import { assert, InvariantError } from "../../base/assert.ts";
import type { Uuid } from "../../base/ids.ts";
import type { Logger } from "../../base/logger.ts";
import { Mailbox } from "../../base/mailbox.ts";
import { type ErrorName, KafkaError } from "../../protocol/errors/kafka-error.ts";
import {
  batchBaseSequence,
  batchExactProducerId,
  isControl,
} from "../../protocol/records/batch.ts";
import type { LogAppendResult, LogConfig } from "../../storage/log/log.ts";
import {
  isrSizesOf,
  type Leadership,
  isOnlyElectable,
  type PartitionConfig,
} from "./assignments.ts";
import { type AckKind, type AckSource, type AckWaiter, whenAcked } from "./delayed.ts";
import {
  hasCommittedRecords,
  isAheadOf,
  leaderLogView,
  validateFetchPosition,
} from "./reconcile.ts";
import { CommittedBytes } from "./committed-bytes.ts";
import { FollowerSessions, type SessionHost } from "./follower-sessions.ts";
import {
  type BrokerIncarnations,
  type IsrProposal,
  IsrState,
  type LeaderOffsets,
} from "./isr-state.ts";
import { type AppendOptions, ackOffsetOf, PartitionAcks } from "./acks.ts";
import { lastStableOffsetOf, type PartitionLog } from "./partition-log.ts";
import { errorWithoutLease } from "./errors.ts";
import {
  type PartitionWatcher,
  type ReadableFollower,
  type ReadablePartition,
  rejectionOf,
} from "./readable-partition.ts";
import type { SessionEndReason, ReplicaPosition } from "../stream/replication-messages.ts";
import type {
  Follower,
  FollowerSession,
  ReplicationSource,
  SessionWatcher,
} from "../stream/replication-ports.ts";
import { UnknownProducers } from "./unknown-producers.ts";
import { type Verification, VerificationGuards } from "./verification-guards.ts";
import { noTraffic, type TrafficCounters } from "./traffic-counters.ts";
import {
  effectiveMinInsyncReplicas,
  hasEnoughInsyncReplicas,
  type IsrSizes,
  nextHighWatermark,
} from "./high-watermark.ts";

/** The broker services and callbacks that a leader partition uses. */
export interface LeaderContext {
  readonly nodeId: number;
  readonly logger: Logger;
  readonly nowMs: () => number;
  /** The broker registrations, from metadata at least as recent as the partition's own state. */
  readonly brokers: BrokerIncarnations;
  /**
   * Whether an unknown producer may start at any sequence number, as in Kafka, unless its sequence
   * numbers restart in every transaction. This turns off rule `first-batch-first`. Default: false.
   */
  readonly acceptsAnyFirstSequence?: boolean;
  /**
   * Whether followers must truncate even committed records that the leader lacks, as in Kafka. This
   * turns off rule `leader-yields-to-committed`. Default: false.
   */
  readonly truncatesCommittedRecords?: boolean;
  /**
   * Whether a follower may miss a purged tombstone or marker and still keep its log, as in
   * Kafka. This turns off rule `no-missed-purge`. Default: false.
   */
  readonly ignoresMissedPurges?: boolean;
  /**
   * Whether the controller has recently confirmed this broker's heartbeat. Checked before every ack
   * (rule `leader-lease`).
   */
  readonly holdsLease: () => boolean;
  /**
   * Resolves with true once this broker has applied all metadata that was committed before the call,
   * or with false if it cannot find that out.
   */
  readonly catchUpWithMetadata: () => Promise<boolean>;
  /**
   * Called when acks are withheld for lack of a lease. The owner must call `releaseAcks` once the
   * lease is renewed.
   */
  readonly onAcksWithheld: (partition: LeaderPartition) => void;
  /** Called when the partition's ISR may need to shrink or expand. */
  readonly onIsrMayChange: (partition: LeaderPartition) => void;
}

/**
 * A partition for which this broker is the leader. It appends batches, tracks followers, advances
 * the high watermark and releases acks.
 *
 * All state changes (appends, offset advances, resignation) are synchronous, so no locks are
 * needed. Only the log's I/O is asynchronous.
 */
export class LeaderPartition
  implements AckSource, ReplicationSource, ReadablePartition, SessionHost
{
  readonly topic: string;
  readonly partitionIndex: number;
  readonly topicId: Uuid;
  readonly #context: LeaderContext;
  #log: PartitionLog;
  readonly #isr: IsrState;
  readonly #sessions = new FollowerSessions(this);
  #writtenBeforeFailure = 0;
  #hasLostRecords: boolean;
  /** Client traffic since this replica became leader. */
  readonly traffic: TrafficCounters = noTraffic();
  #config: PartitionConfig;
  #leadership: Leadership;
  /** Cached from `#leadership` and `#config`. */
  #isrSizes: IsrSizes;
  #isLeader = true;
  /** The log end offset at the start of the current leader epoch. */
  #leaderEpochStartOffset: number;
  /**
   * Never decreases, and logStartOffset <= highWatermark <= logEndOffset (invariants
   * `high-watermark-monotonic` and `log-offsets-ordered`).
   */
  #highWatermark: number;
  /** The log's written end offset at the last `#advance`. */
  #writtenEndOffset = 0;
  /** Keeps appends in arrival order while an earlier batch is being decompressed. */
  readonly #appendQueue = new Mailbox();
  /** Created on first use, because producers almost always start at sequence number 0. */
  #unknownProducers: UnknownProducers | null = null;
  /** Created on first use, because most partitions see no transactions. */
  #guards: VerificationGuards | null = null;
  readonly #committedBytes = new CommittedBytes();
  #onRecovered: () => void = () => undefined;
  readonly #acks = new PartitionAcks();
  readonly #watchers = new Set<PartitionWatcher>();

  /**
   * Takes ownership of the log and starts leading. `start.highWatermark` is the checkpointed or
   * last known value. Called only by ReplicaManager.
   */
  constructor(
    log: PartitionLog,
    identity: { readonly topic: string; readonly partitionIndex: number; readonly topicId: Uuid },
    leadership: Leadership,
    start: PartitionConfig & { readonly highWatermark: number },
    context: LeaderContext,
  ) {
    this.#context = context;
    this.#isr = new IsrState(context.nodeId, leadership, context.nowMs());
    this.topic = identity.topic;
    this.partitionIndex = identity.partitionIndex;
    this.topicId = identity.topicId;
    this.#log = log;
    this.#leadership = leadership;
    this.#config = start;
    this.#isrSizes = isrSizesOf(leadership, start);
    this.#leaderEpochStartOffset = log.logEndOffset;
    this.#hasLostRecords = leadership.replicas.length > 1 && log.hasUnreportedLoss;
    if (log.failure !== null) this.#writtenBeforeFailure = log.writtenEndOffset;
    // The log may be shorter than the checkpoint after a power loss, or after recovering from a
    // full disk.
    this.#highWatermark = Math.max(
      Math.min(start.highWatermark, log.writtenEndOffset),
      log.logStartOffset,
    );
    this.#listen();
    this.#verifyLeadership(leadership);
    this.#advance();
  }

  get log(): PartitionLog {
    return this.#log;
  }

  get leaderEpoch(): number {
    return this.#leadership.leaderEpoch;
  }

  /** The partition state last committed by the controller. */
  get leadership(): Leadership {
    return this.#leadership;
  }

  get isLeader(): boolean {
    return this.#isLeader;
  }

  /**
   * Whether the log may lack records that followers have, after a reopen or a violated invariant.
   * Their offsets must not be reused in this leader epoch, so the partition serves no requests, and
   * StuckLeaders resigns for it. A new LeaderPartition takes over in the next epoch.
   */
  get hasLostRecords(): boolean {
    return this.#hasLostRecords;
  }

  /**
   * The end offset of the committed records. Consumers never read beyond it (invariant
   * `read-only-committed`).
   */
  get highWatermark(): number {
    return this.#highWatermark;
  }

  /** The end offset for read_committed consumers. */
  get lastStableOffset(): number {
    return lastStableOffsetOf(this.log, this.#highWatermark);
  }

  get logStartOffset(): number {
    return this.log.logStartOffset;
  }

  get logEndOffset(): number {
    return this.log.logEndOffset;
  }

  /**
   * The lowest log start offset among the live replicas (KIP-107), or -1 if one of them has not
   * reported it.
   */
  get lowWatermark(): number {
    const { nodeId, brokers } = this.#context;
    const others = this.replicas.filter((id) => id !== nodeId && brokers.isActive(id));
    return Math.min(this.logStartOffset, ...this.#sessions.logStartOffsetsOf(others));
  }

  /**
   * Bytes that are committed but not yet fsynced on this replica: the acknowledged data that a
   * power loss would remove from it.
   */
  get ackedUnsyncedBytes(): number {
    return Math.max(0, this.log.unsyncedBytes - this.#committedBytes.uncommittedBytes);
  }

  get replicas(): readonly number[] {
    return this.#leadership.replicas;
  }

  /** The ISR as committed by the controller. */
  get isr(): readonly number[] {
    return this.#leadership.isr;
  }

  get isrSizes(): IsrSizes {
    return this.#isrSizes;
  }

  /**
   * Approximate bytes that the high watermark has passed since this replica became leader. Never
   * decreases.
   */
  get committedBytes(): number {
    return this.#committedBytes.totalBytes;
  }

  get config(): PartitionConfig {
    return this.#config;
  }

  get maxMessageBytes(): number {
    return this.#config.log.maxMessageBytes;
  }

  /**
   * Whether the high watermark has reached the start of this leader epoch. Until then it may be
   * lower than the previous leader's, and the "latest" offset would appear to go backwards
   * (KIP-207).
   */
  get isHighWatermarkKnown(): boolean {
    return this.#highWatermark >= this.#leaderEpochStartOffset;
  }

  /**
   * Whether the partition accepts requests. False once this replica has resigned or lost records,
   * and while its log has failed.
   */
  get isServing(): boolean {
    return this.notServingError === null;
  }

  /** The error for every request while the partition is not serving, or null while it is. */
  get notServingError(): ErrorName | null {
    if (this.log.failure !== null) return "KAFKA_STORAGE_ERROR";
    return this.#isLeader && !this.#hasLostRecords ? null : "NOT_LEADER_OR_FOLLOWER";
  }

  /** See `ReadablePartition.rejection`. */
  rejection(currentLeaderEpoch: number): ErrorName | null {
    return rejectionOf(this, currentLeaderEpoch);
  }

  /**
   * Appends a batch synchronously: on return, its offsets are assigned and its bytes are queued for
   * writing. A client's batch must have passed validateClientBatch. A retried idempotent batch
   * returns "duplicate" with its original offsets, and must wait for its ack like the original
   * (invariant `retry-returns-same-offset`).
   *
   * Throws KafkaError and appends nothing on `notServingError`, on an error from the guard or Log.append, with
   * KAFKA_STORAGE_ERROR if the disk is full, or with NOT_ENOUGH_REPLICAS (rules `strict-min-isr` and `first-batch-first`).
   */
  append(batch: Buffer, options: AppendOptions): LogAppendResult {
    this.#checkAppendable(options);
    options.guard?.();
    this.#checkFirstSequence(batch, options);
    const result = this.#appendToLog(batch, options);
    if (result.kind === "appended") {
      assert(result.baseOffset >= this.#highWatermark, "an append reuses no committed offset");
      this.#committedBytes.addBatch(result.lastOffset + 1, batch.length);
      this.traffic.messagesIn += result.lastOffset - result.baseOffset + 1;
      this.traffic.bytesIn += batch.length;
      if (isControl(batch)) this.#guards?.onMarker(batch, options.transactionVersion ?? 0);
    }
    return result;
  }

  /**
   * Begins the verification of a transactional write (KIP-890). Call it before asking the
   * transaction coordinator. Throws KafkaError INVALID_PRODUCER_EPOCH or `notServingError`.
   */
  beginVerification(write: {
    readonly producerId: number;
    readonly producerEpoch: number;
  }): Verification {
    const { producerId, producerEpoch } = write;
    const { leaderEpoch } = this;
    const checkIsCurrent = (): void => {
      // A leader of another epoch may have appended the marker.
      const rejection =
        this.leaderEpoch === leaderEpoch ? this.notServingError : "NOT_LEADER_OR_FOLLOWER";
      if (rejection !== null) throw new KafkaError(rejection);
      const { epoch = producerEpoch } = this.log.producerStatus(producerId) ?? {};
      if (producerEpoch < epoch) throw new KafkaError("INVALID_PRODUCER_EPOCH");
    };
    checkIsCurrent();
    const status = this.log.producerStatus(producerId);
    const guards = (this.#guards ??= new VerificationGuards());
    const transaction = guards.add(producerId, producerEpoch);
    return {
      isOpen: status?.epoch === producerEpoch && status.hasOpenTransaction,
      guard: () => {
        checkIsCurrent();
        if (!transaction.isEnded) return;
        throw new KafkaError("INVALID_TXN_STATE", "The transaction ended before this write");
      },
      fail: () => {
        guards.remove(transaction);
        this.#unknownProducers?.forget(producerId);
      },
    };
  }

  /**
   * Appends a batch after `prepare` has validated or recompressed it, which may be
   * asynchronous. Batches are appended in call order, and synchronously if there is nothing to
   * wait for. Throws (or rejects with) the errors of `append` and `prepare`.
   */
  appendPrepared(
    batch: Buffer,
    prepare: (batch: Buffer, config: LogConfig) => Buffer | Promise<Buffer>,
    options: AppendOptions,
  ): LogAppendResult | Promise<LogAppendResult> {
    this.#checkAppendable(options);
    if (this.#appendQueue.depth > 0) {
      return this.#appendQueue.run(async () =>
        this.append(await prepare(batch, this.#config.log), options),
      );
    }
    const prepared = prepare(batch, this.#config.log);
    if (!(prepared instanceof Promise)) return this.append(prepared, options);
    // `append` checks leadership again once the batch is ready.
    return this.#appendQueue.run(async () => this.append(await prepared, options));
  }

  /**
   * Appends a batch and also returns a promise for its ack. The promise rejects with KafkaError
   * NOT_LEADER_OR_FOLLOWER or KAFKA_STORAGE_ERROR if the batch can never be acknowledged. For
   * requests that span partitions, use `append` with an AckGroup.
   */
  appendAsLeader(
    batch: Buffer,
    options: AppendOptions,
  ): { readonly result: LogAppendResult; readonly acked: Promise<void> } {
    const result = this.append(batch, options);
    return { result, acked: whenAcked(this, result.lastOffset + 1, options.requiredAcks) };
  }

  /**
   * Resolves when the high watermark reaches `endOffset`. Rejects with KafkaError if this replica
   * resigns or its log fails first.
   */
  whenCommitted(endOffset: number): Promise<void> {
    return whenAcked(this, endOffset, -1);
  }

  /**
   * Registers a waiter for an ack. It is settled exactly once, immediately if its offset has
   * already been reached.
   */
  awaitAck(waiter: AckWaiter, kind: AckKind): void {
    const rejection = this.notServingError;
    if (rejection !== null) {
      waiter.settle(new KafkaError(rejection));
      return;
    }
    const isDue = waiter.endOffset <= ackOffsetOf(this, kind);
    if (isDue && this.mayAck) {
      waiter.settle(null);
      return;
    }
    this.#acks.add(waiter, kind);
    if (isDue) this.#context.onAcksWithheld(this);
  }

  /**
   * Whether it is safe to acknowledge. False once the leader lease has expired and another replica
   * could have been elected without this one knowing (rule `leader-lease`).
   */
  get mayAck(): boolean {
    return this.#isOnlyElectable() || this.#context.holdsLease();
  }

  /**
   * Resolves with whether this replica was certainly the leader at the time of the call. The lease
   * does not show that, because a reassignment or an election moves leadership without waiting for
   * it to expire (rule `confirmed-coordinator-reads`).
   */
  async confirmLeadership(): Promise<boolean> {
    if (this.#isOnlyElectable()) return true;
    const isCaughtUp = this.mayAck && (await this.#context.catchUpWithMetadata());
    return isCaughtUp && this.isServing;
  }

  /**
   * The error for an offset beyond the log end. Without a lease, a newer leader may have that
   * offset, so the consumer is redirected instead of being made to reset (rule `leader-lease`,
   * invariant `no-consumer-rewind`).
   */
  get beyondEndError(): ErrorName {
    return this.mayAck ? "OFFSET_OUT_OF_RANGE" : "NOT_LEADER_OR_FOLLOWER";
  }

  /**
   * Releases the acks that are due. Called when the leader lease is renewed, and when a broker goes
   * down, which may raise the low watermark.
   */
  releaseAcks(): void {
    if (this.isServing) this.#releaseDueAcks();
  }

  awaitWrite(waiter: AckWaiter): void {
    this.#acks.expire(waiter, this);
  }

  /**
   * Notifies the watcher of each high watermark advance until `unwatch`. Returns false if the
   * partition is no longer served.
   */
  watch(watcher: PartitionWatcher): boolean {
    if (!this.isServing) return false;
    this.#watchers.add(watcher);
    return true;
  }

  unwatch(watcher: PartitionWatcher): void {
    this.#watchers.delete(watcher);
  }

  /**
   * Starts a replication session if the follower's log matches this one. Otherwise returns the
   * reason it cannot.
   */
  openSession(
    follower: Follower,
    position: ReplicaPosition & { readonly leaderEpoch: number },
    watcher: SessionWatcher,
  ): FollowerSession | SessionEndReason {
    const error =
      this.rejection(position.leaderEpoch) ??
      (this.#isr.mayFollow(follower, this.#context.brokers) ? null : "NOT_LEADER_OR_FOLLOWER");
    if (error !== null) return { kind: "rejected", error };
    const { isr, eligibleLeaderReplicas } = this.#leadership;
    const isElectable = [...isr, ...eligibleLeaderReplicas].includes(follower.brokerId);
    const mismatch = validateFetchPosition(leaderLogView(this), position, isElectable);
    if (mismatch !== null) this.#checkCommitted(follower, position);
    if (this.#hasLostRecords) return { kind: "rejected", error: "NOT_LEADER_OR_FOLLOWER" };
    if (mismatch !== null) return mismatch;
    this.#sessions.recordPosition(follower, position);
    const missedPurge = this.#sessions.checkPurges(
      follower,
      position,
      this.#committedEndFor(follower),
    );
    if (missedPurge !== null && this.#context.ignoresMissedPurges !== true) return missedPurge;
    const session = this.#sessions.begin(follower, position, watcher, {
      onProgress: (received, safe) => this.#onFollowerProgress(follower, received, safe),
      onDiskFull: () => {
        this.#isr.markDiskFull(follower);
        this.#context.onIsrMayChange(this);
      },
      onEnd: () => this.#isr.disconnect(follower, this.#offsets(), this.#context.nowMs()),
    });
    this.#isr.connect(follower, this.#offsets(), this.#context.nowMs());
    return session;
  }

  /**
   * Whether all followers are running, and one of them cannot get past corrupt records above the
   * high watermark. That follower has copied everything that this log can supply in order.
   */
  get isBlockedByCorruption(): boolean {
    const { nodeId, brokers } = this.#context;
    const others = this.replicas.filter((id) => id !== nodeId);
    if (!this.isServing || !others.every((id) => brokers.isActive(id))) return false;
    return this.#sessions.isBlockedByCorruption(others);
  }

  /** Returns the in-sync followers that could serve a fetch at `offset` (KIP-392). */
  followersWith(offset: number): readonly ReadableFollower[] {
    const { isr } = this.#leadership;
    return this.#sessions.followersWith(offset).filter(({ brokerId }) => isr.includes(brokerId));
  }

  /**
   * Returns the ISR to propose to the controller, or null if there is none. See `IsrState.propose`.
   */
  proposeIsr(lagMaxMs: number, brokers: BrokerIncarnations): IsrProposal | null {
    if (!this.isServing) return null;
    const { minInsyncReplicas, replicationFactor } = this.#isrSizes;
    const minIsrSize = effectiveMinInsyncReplicas(minInsyncReplicas, replicationFactor);
    const limits = { nowMs: this.#context.nowMs(), lagMaxMs, minIsrSize };
    return this.#isr.propose(this.#offsets(), limits, brokers);
  }

  /**
   * Records the outcome of an ISR proposal, which may let the high watermark advance. See
   * `IsrState.settle`.
   */
  settleIsr(proposal: IsrProposal, outcome: "rejected" | "unknown" | "accepted"): void {
    this.#isr.settle(proposal, outcome);
    this.#advance();
  }

  /**
   * Switches to the log in another directory and resumes serving in the same leader epoch. The old
   * log must have been closed cleanly. Called only by ReplicaManager.
   */
  replaceLog(log: PartitionLog): void {
    this.#sessions.endAll("NOT_LEADER_OR_FOLLOWER");
    this.#log = log;
    log.updateConfig(this.#config.log);
    this.#listen();
    this.#resume();
  }

  /**
   * Sets the callback for when the partition resumes serving after a full disk or a log directory
   * move. Replaces any previous callback.
   */
  setRecoveryListener(onRecovered: () => void): void {
    this.#onRecovered = onRecovered;
  }

  /**
   * Applies a metadata update in which this replica remains the leader. The ISR and the config take
   * effect together, because the old value of one and the new value of the other may satisfy min ISR
   * although the partition never did (rule `strict-min-isr`). Called only by ReplicaManager.
   */
  updateLeadership(leadership: Leadership, config: PartitionConfig): void {
    assert(this.#isLeader, "a resigned partition gets no leadership update");
    assert(
      leadership.leaderEpoch >= this.#leadership.leaderEpoch,
      "the leader epoch does not decrease",
      () => ({ topic: this.topic, from: this.#leadership, to: leadership }),
    );
    this.#verifyLeadership(leadership);
    if (leadership.leaderEpoch > this.#leadership.leaderEpoch) {
      this.#leaderEpochStartOffset = this.log.logEndOffset;
      this.#sessions.endAll("FENCED_LEADER_EPOCH");
      this.#notifyChange();
    }
    this.#leadership = leadership;
    this.#isr.update(leadership, this.#context.nowMs());
    this.updateConfig(config);
    // A follower may catch up before we learn that it left the ISR. Below min ISR it has no further
    // progress to report, so propose the expansion now.
    if (this.#isr.hasCaughtUpNonMember(this.#offsets())) this.#context.onIsrMayChange(this);
  }

  /** Applies a changed topic config. Called only by ReplicaManager. */
  updateConfig(config: PartitionConfig): void {
    this.#config = config;
    this.#isrSizes = isrSizesOf(this.#leadership, config);
    this.log.updateConfig(config.log);
    // A new ISR or a lower min.insync.replicas may unblock the high watermark, or let a follower
    // with a full disk leave.
    this.#advance();
    if (this.#isr.hasFullMember()) this.#context.onIsrMayChange(this);
  }

  /**
   * Stops leading. Pending acks fail, and nothing more is acknowledged (invariant
   * `no-deposed-leader-ack`). Idempotent.
   */
  resign(): void {
    if (!this.#isLeader) return;
    this.#isLeader = false;
    this.#end(new KafkaError("NOT_LEADER_OR_FOLLOWER"));
  }

  /**
   * Stops serving rather than make a follower remove committed records, provided that the controller
   * can elect that follower instead (rule `leader-yields-to-committed`). Any other follower's records
   * may have been given up in an unclean election.
   */
  #checkCommitted({ brokerId }: Follower, position: ReplicaPosition): void {
    if (this.#context.truncatesCommittedRecords === true) return;
    if (hasCommittedRecords(leaderLogView(this), position)) return;
    const { isr, eligibleLeaderReplicas, completeCandidates } = this.#leadership;
    this.#verify(
      !isr.includes(brokerId) && !eligibleLeaderReplicas.includes(brokerId),
      "the leader has the committed records of every ISR and ELR member",
      () => ({ brokerId, committed: position.committed }),
    );
    // This is no violation: an earlier best-log election may have had to leave that log out.
    if (completeCandidates.includes(brokerId) && isAheadOf(this.log, position)) this.#stopServing();
  }

  /**
   * Returns the offset that the follower must reach to count as having all committed records. A new
   * leader's high watermark is only a lower bound, and 0 if its checkpoint was lost. So it suffices
   * only for a follower that the controller knows to have received them all.
   */
  #committedEndFor({ brokerId }: Follower): number {
    const { isr, eligibleLeaderReplicas, completeCandidates } = this.#leadership;
    const isComplete = [...isr, ...eligibleLeaderReplicas, ...completeCandidates].includes(
      brokerId,
    );
    return Math.max(this.#highWatermark, isComplete ? 0 : this.#leaderEpochStartOffset);
  }

  /** Checks the controller's state (invariants `leader-in-isr` and `partition-epoch-increases`). */
  #verifyLeadership({
    partitionEpoch,
    replicas,
    isr,
    eligibleLeaderReplicas: elr,
  }: Leadership): void {
    const details = () => ({ partitionEpoch, replicas, isr, elr });
    const isAssigned = (brokerId: number): boolean => replicas.includes(brokerId);
    this.#verify(isr.includes(this.#context.nodeId), "the leader is in the ISR", details);
    this.#verify(isr.every(isAssigned), "every ISR member is a replica", details);
    this.#verify(new Set(isr).size === isr.length, "no ISR member counts twice", details);
    this.#verify(!elr.some((id) => isr.includes(id)), "no ELR member is in the ISR", details);
    const isCurrent = partitionEpoch >= this.#leadership.partitionEpoch;
    this.#verify(isCurrent, "the partition epoch does not decrease", details);
  }

  /**
   * Checks the offsets of a log that is being served, before followers adopt them (invariants
   * `log-offsets-ordered` and `delete-only-committed`).
   */
  #verifyOffsets(): void {
    if (!this.isServing) return;
    const { logStartOffset, logEndOffset } = this.log;
    this.#verify(this.#highWatermark <= logEndOffset, "the log reaches the high watermark");
    // An only replica carries on after the first segments that it has lost.
    if (this.replicas.length === 1) return;
    this.#verify(logStartOffset <= this.#highWatermark, "only committed records are deleted");
  }

  /**
   * Asserts an invariant that depends on files or on other nodes. A restart could find the same
   * state, so a violation stops this partition instead of the process.
   */
  #verify(condition: boolean, invariant: string, details?: () => unknown): void {
    if (condition) return;
    const { topic, partitionIndex, leaderEpoch, logStartOffset, highWatermark, logEndOffset } =
      this;
    const error = new InvariantError(invariant, details?.());
    this.#context.logger.error(
      { topic, partitionIndex, leaderEpoch, logStartOffset, highWatermark, logEndOffset, error },
      `Stopped leading ${topic}-${partitionIndex} because an invariant is violated; its files are kept. ` +
        "Check this broker's disk, and report a bug. Restart the broker if no other replica takes over",
    );
    this.#stopServing();
  }

  #stopServing(): void {
    this.#hasLostRecords = true;
    this.#end(new KafkaError("NOT_LEADER_OR_FOLLOWER"));
  }

  #onFollowerProgress(follower: Follower, receivedOffset: number, safeOffset: number): void {
    const progress = { receivedOffset, safeOffset };
    this.#isr.progress(follower, progress, this.#offsets(), this.#context.nowMs());
    this.#advance();
    if (!this.#leadership.isr.includes(follower.brokerId)) this.#context.onIsrMayChange(this);
  }

  #isOnlyElectable(): boolean {
    return isOnlyElectable(this.#leadership, this.#config) && !this.#isr.hasPendingFollower;
  }

  #listen(): void {
    this.#log.setListener({
      onAdvance: () => this.#advance(),
      onFailure: (error) => {
        this.#writtenBeforeFailure = this.log.writtenEndOffset;
        this.#end(new KafkaError("KAFKA_STORAGE_ERROR", undefined, { cause: error }));
      },
      onLogStartAdvance: () => {
        this.#verifyOffsets();
        this.#notifyChange();
        this.#sessions.notifyAll();
      },
      onRecovered: () => this.#resume(),
      purgeLimitOffset: () =>
        this.#context.ignoresMissedPurges === true ? Infinity : this.#sessions.minCopiedOffset,
      onPurge: (endOffset) => this.#sessions.onPurge(endOffset),
    });
  }

  #appendToLog(batch: Buffer, { origin, transactionVersion }: AppendOptions): LogAppendResult {
    try {
      return this.log.append(batch, { leaderEpoch: this.leaderEpoch, origin, transactionVersion });
    } catch (error) {
      throw this.mayAck ? error : errorWithoutLease(error);
    }
  }

  /** Rejects a batch that may have overtaken its producer's first one (rule `first-batch-first`). */
  #checkFirstSequence(batch: Buffer, options: AppendOptions): void {
    const { restartsSequence = false, connectionId } = options;
    const producerId = batchExactProducerId(batch);
    const sequence = batchBaseSequence(batch);
    if (producerId < 0) return;
    if (sequence <= 0) {
      this.#unknownProducers?.forget(producerId);
      return;
    }
    const isKnown = restartsSequence
      ? this.log.producerStatus(producerId) !== null
      : this.log.hasSeenProducer(producerId) || this.#context.acceptsAnyFirstSequence === true;
    if (isKnown) return;
    // Without a lease, the earlier batches may be on a newer leader.
    if (!this.mayAck) {
      // The next batch must not pass for the first retry.
      this.#unknownProducers = null;
      throw new KafkaError("NOT_LEADER_OR_FOLLOWER");
    }
    const problem = `Producer ${producerId} is new to this partition but sent sequence number ${sequence}`;
    // If sequences restart, the missing batches belong to this transaction, which must not commit
    // without them.
    if (restartsSequence) {
      throw new KafkaError("OUT_OF_ORDER_SEQUENCE_NUMBER", `${problem}, expected 0.`);
    }
    this.#unknownProducers ??= new UnknownProducers();
    if (this.#unknownProducers.admit(batch, connectionId)) return;
    // Every client retries this error, which Kafka also uses to make a producer retry (KIP-890). A
    // sequence error is fatal for librdkafka, or makes it bump its epoch and duplicate other batches.
    throw new KafkaError(
      "NOT_ENOUGH_REPLICAS",
      `${problem}; waiting for its earlier batches. Retry the request.`,
    );
  }

  #checkAppendable({ requiredAcks }: AppendOptions): void {
    this.#verifyOffsets();
    const rejection = this.notServingError ?? (this.log.isDiskFull ? "KAFKA_STORAGE_ERROR" : null);
    if (rejection !== null || (requiredAcks === -1 && !hasEnoughInsyncReplicas(this.#isrSizes))) {
      // The rejected batch may be the one that an unknown producer's later batch is waiting for.
      this.#unknownProducers = null;
      throw new KafkaError(rejection ?? "NOT_ENOUGH_REPLICAS");
    }
    const { latestLeaderEpoch } = this.log;
    if (latestLeaderEpoch > this.#leadership.leaderEpoch) {
      // The log directory probably came from another cluster. Leader epochs in a log must never
      // decrease (invariant `epoch-cache-matches-log`). The client retries while LeaderEpochRaiser
      // obtains a higher epoch.
      throw new KafkaError(
        "KAFKA_STORAGE_ERROR",
        `Cannot append: the log contains leader epoch ${latestLeaderEpoch}, which is newer than the partition's leader epoch ${this.leaderEpoch}`,
      );
    }
  }

  /**
   * Recomputes the high watermark from the replicas' safe offsets, then releases due acks and wakes
   * followers and waiting fetches.
   */
  #advance(): void {
    this.#verifyOffsets();
    if (!this.isServing) return;
    const { safeEndOffset, writtenEndOffset, logStartOffset, logEndOffset } = this.log;
    if (writtenEndOffset > this.#writtenEndOffset && this.#leadership.replicas.length > 1)
      this.#isr.wroteBeyond(this.#writtenEndOffset, this.#context.nowMs());
    this.#writtenEndOffset = writtenEndOffset;
    const highWatermark = nextHighWatermark(
      Math.max(this.#highWatermark, logStartOffset),
      Math.min(safeEndOffset, this.#isr.minFollowerSafeOffset()),
      this.#isrSizes,
    );
    const bytes = this.#setHighWatermark(highWatermark, logEndOffset);
    this.#acks.releaseWritten(this);
    this.#releaseDueAcks();
    this.#sessions.notifyAll();
    if (bytes === null) return;
    for (const watcher of this.#watchers) watcher.onCommitted(bytes);
  }

  /**
   * Sets the high watermark. Returns the approximate number of bytes it passed, or null if it did
   * not move.
   */
  #setHighWatermark(highWatermark: number, logEndOffset: number): number | null {
    if (highWatermark === this.#highWatermark) return null;
    assert(highWatermark > this.#highWatermark, "the high watermark does not decrease");
    assert(
      highWatermark <= logEndOffset,
      "the high watermark is not beyond the log end offset",
      () => ({
        topic: this.topic,
        partitionIndex: this.partitionIndex,
        highWatermark,
        logEndOffset,
      }),
    );
    this.#highWatermark = highWatermark;
    return this.#committedBytes.commitUpTo(highWatermark);
  }

  /**
   * Releases the acks that are due, or withholds them if the lease has expired (rule
   * `leader-lease`).
   */
  #releaseDueAcks(): void {
    if (!this.#acks.areDue(this)) return;
    assert(this.#isLeader, "a deposed leader releases no acks");
    if (this.mayAck) this.#acks.release(this);
    else this.#context.onAcksWithheld(this);
  }

  #offsets(): LeaderOffsets {
    return {
      highWatermark: this.#highWatermark,
      writtenEndOffset: this.log.writtenEndOffset,
      leaderEpochStartOffset: this.#leaderEpochStartOffset,
    };
  }

  /**
   * Resumes serving in the same leader epoch after the log has recovered or moved. Records that
   * were assigned offsets but never written are gone. Their acks failed with the log, so their
   * offsets can be reused, unless a follower has reported them. A follower that has them from an
   * earlier leader and has not reported them truncates them when it connects.
   */
  #resume(): void {
    if (!this.#isLeader) return;
    this.#notifyChange();
    const { logEndOffset } = this.log;
    // A leader sends only what it has written, but followers got the records of earlier epochs from
    // an earlier leader. Their reported progress would count for new records at the same offsets.
    const replicatedEndOffset = Math.max(
      this.#writtenBeforeFailure,
      this.#isr.maxFollowerSafeOffset(),
    );
    this.#hasLostRecords ||=
      this.#leadership.replicas.length > 1 &&
      (logEndOffset < replicatedEndOffset || this.log.hasUnreportedLoss);
    if (this.#hasLostRecords) {
      this.#end(new KafkaError("NOT_LEADER_OR_FOLLOWER"));
      return;
    }
    assert(
      this.#highWatermark <= logEndOffset,
      "the recovered log contains all committed records",
      () => ({
        topic: this.topic,
        partitionIndex: this.partitionIndex,
        highWatermark: this.#highWatermark,
        logEndOffset,
      }),
    );
    this.#leaderEpochStartOffset = Math.min(this.#leaderEpochStartOffset, logEndOffset);
    this.#committedBytes.truncateTo(logEndOffset);
    this.#advance();
    this.#onRecovered();
  }

  #notifyChange(): void {
    for (const watcher of this.#watchers) watcher.onChange?.();
  }

  #end(rejection: KafkaError): void {
    this.#sessions.endAll(rejection.errorName);
    this.#acks.reject(rejection);
    const watchers = [...this.#watchers];
    this.#watchers.clear();
    for (const watcher of watchers) watcher.onEnd();
  }
}
