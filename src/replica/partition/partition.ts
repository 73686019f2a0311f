import { assert } from "../../base/assert.ts";
import type { Uuid } from "../../base/ids.ts";
import { Mailbox } from "../../base/mailbox.ts";
import { type ErrorName, KafkaError } from "../../protocol/errors/kafka-error.ts";
import type {
  LogAppendResult,
  LogConfig,
  LogReadOptions,
  LogReadResult,
} from "../../storage/log/log.ts";
import { isrSizesOf, type Leadership, leadsAlone, type PartitionConfig } from "./assignments.ts";
import { type AckKind, type AckSource, type AckWaiter, whenAcked } from "./delayed.ts";
import { endOfEpoch } from "./end-of-epoch.ts";
import { ExposedBytes } from "./exposed-bytes.ts";
import { FollowerSessions, type SessionHost } from "./follower-sessions.ts";
import {
  type BrokerIncarnations,
  type IsrProposal,
  IsrState,
  type LeaderMarks,
} from "./isr-state.ts";
import { type AppendOptions, markOf, PartitionAcks } from "./acks.ts";
import type { PartitionLog } from "./partition-log.ts";
import { judgePosition } from "./reconcile.ts";
import { withoutLease } from "./rejection.ts";
import type {
  PartitionWatcher,
  ReadableFollower,
  ReadablePartition,
} from "./readable-partition.ts";
import type { FollowerAnswer, ReplicaPosition } from "../stream/replication-messages.ts";
import type { LeaderContext } from "./leader-context.ts";
import type {
  Follower,
  FollowerSession,
  LedPartition,
  LedPartitionWatcher,
} from "../stream/replication-ports.ts";
import { noTraffic, type Traffic } from "./traffic.ts";
import { hasEnoughInsyncReplicas, type IsrSizes, nextHighWatermark } from "./high-watermark.ts";

/**
 * One partition that this node leads. All that changes it is synchronous and runs on the event loop
 * alone (one writer): appends in the order of the calls, advances when the log says so, the end of
 * leadership. Only the log's own promises lie between.
 */
export class Partition implements AckSource, LedPartition, ReadablePartition, SessionHost {
  readonly topic: string;
  readonly partitionIndex: number;
  readonly topicId: Uuid;
  readonly #context: LeaderContext;
  #log: PartitionLog;
  readonly #isr: IsrState;
  readonly #sessions = new FollowerSessions();
  #writtenBeforeFailure = 0;
  #hasLostRecords = false;
  /** Since this replica leads. */
  readonly traffic: Traffic = noTraffic();
  #config: PartitionConfig;
  #leadership: Leadership;
  /** Of `#leadership` and `#config`. */
  #isrSizes: IsrSizes;
  #isLeader = true;
  /** Where the log ended when the leader epoch began. */
  #leaderEpochStartOffset: number;
  /** Invariant: logStartOffset <= highWatermark <= logEndOffset, and it never falls (S12, R-8). */
  #highWatermark: number;
  /** Clients' batches that are not ready yet, and all that came after them. */
  readonly #arrivals = new Mailbox();
  readonly #exposed = new ExposedBytes();
  #onHealed: () => void = () => undefined;
  readonly #acks = new PartitionAcks();
  readonly #watchers = new Set<PartitionWatcher>();

  /**
   * Takes over the log and leads from now on; `highWatermark` is the one that was checkpointed. Only
   * the manager calls it.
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
    // A power cut may have left the log shorter than the checkpoint says; so may a disk that was full, when it heals.
    this.#highWatermark = Math.min(
      Math.max(start.highWatermark, log.logStartOffset),
      log.writtenEndOffset,
    );
    this.#listen();
    this.#advance();
  }

  get log(): PartitionLog {
    return this.#log;
  }

  get leaderEpoch(): number {
    return this.#leadership.leaderEpoch;
  }

  /** As the controller has decided it. */
  get leadership(): Leadership {
    return this.#leadership;
  }

  get isLeader(): boolean {
    return this.#isLeader;
  }

  /**
   * Its log has healed without records that followers may have. Their offsets must not be given out again in this leader
   * epoch, so it serves nobody before the next one, which a new Partition begins.
   */
  get hasLostRecords(): boolean {
    return this.#hasLostRecords;
  }

  /** End of what is committed: clients never see a byte beyond it (S18). */
  get highWatermark(): number {
    return this.#highWatermark;
  }

  /** End of what read_committed sees: no transaction below it is open, or ends above the watermark (X7). */
  get lastStableOffset(): number {
    return this.log.firstUnstableOffset(this.#highWatermark) ?? this.#highWatermark;
  }

  get logStartOffset(): number {
    return this.log.logStartOffset;
  }

  get logEndOffset(): number {
    return this.log.logEndOffset;
  }

  /** Where the first record is that some replica that is up still has (KIP-107); -1: of one it is not known. */
  get lowWatermark(): number {
    const { nodeId, brokers } = this.#context;
    const others = this.replicas.filter((id) => id !== nodeId && brokers.isActive(id));
    return Math.min(this.logStartOffset, ...this.#sessions.startsOf(others));
  }

  /** Committed, and not synced here: what was acknowledged and a power cut would take from this replica. */
  get ackedUnsyncedBytes(): number {
    return Math.max(0, this.log.unsyncedBytes - this.#exposed.unexposedBytes);
  }

  get replicas(): readonly number[] {
    return this.#leadership.replicas;
  }

  /** Committed by the controller. */
  get isr(): readonly number[] {
    return this.#leadership.isr;
  }

  get isrSizes(): IsrSizes {
    return this.#isrSizes;
  }

  /** About how many bytes the high watermark has moved over since this replica leads. Never falls. */
  get exposedBytes(): number {
    return this.#exposed.totalBytes;
  }

  get config(): PartitionConfig {
    return this.#config;
  }

  get maxMessageBytes(): number {
    return this.#config.log.maxMessageBytes;
  }

  /**
   * Whether the high watermark is known to hold all that was committed before this leader epoch. Until
   * then "latest" would go backwards for clients of the leader before.
   */
  get isHighWatermarkKnown(): boolean {
    return this.#highWatermark >= this.#leaderEpochStartOffset;
  }

  /**
   * Why the partition does not serve a client that knows `currentLeaderEpoch` (-1: none), or null:
   * KAFKA_STORAGE_ERROR, FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH, NOT_LEADER_OR_FOLLOWER (KIP-320).
   */
  refusal(currentLeaderEpoch: number): ErrorName | null {
    if (this.log.failure !== null) return "KAFKA_STORAGE_ERROR";
    if (currentLeaderEpoch !== -1 && currentLeaderEpoch !== this.#leadership.leaderEpoch) {
      return currentLeaderEpoch < this.#leadership.leaderEpoch
        ? "FENCED_LEADER_EPOCH"
        : "UNKNOWN_LEADER_EPOCH";
    }
    return this.#isLeader && !this.#hasLostRecords ? null : "NOT_LEADER_OR_FOLLOWER";
  }

  /**
   * Appends synchronously: offsets are assigned and bytes queued when it returns. A client's batch has
   * been through validateClientBatch. Throws KafkaError: those of `refusal`, NOT_ENOUGH_REPLICAS (R6),
   * and what Log.append refuses; then nothing was appended. A repeat of an idempotent batch comes back as
   * "duplicate" with its old offsets, and must wait for its ack as the first did (X2).
   */
  append(batch: Buffer, options: AppendOptions): LogAppendResult {
    this.#refuseUnlessAppendable(options);
    if (this.#leadership.replicas.length > 1) {
      this.#isr.willAppend(this.log.writtenEndOffset, this.#context.nowMs());
    }
    const result = this.#appendToLog(batch, options);
    if (result.kind === "appended") {
      this.#exposed.noteBatch(result.lastOffset + 1, batch.length);
      this.traffic.messagesIn += result.lastOffset - result.baseOffset + 1;
      this.traffic.bytesIn += batch.length;
    }
    return result;
  }

  /**
   * `append` of a batch that may have to be made ready first. Batches are appended in the order of the
   * calls, however long one takes; at once when nothing has to be waited for. Throws (or rejects) as
   * `append` and `prepare` do.
   */
  appendPrepared(
    prepare: (config: LogConfig) => Buffer | Promise<Buffer>,
    options: AppendOptions,
  ): LogAppendResult | Promise<LogAppendResult> {
    this.#refuseUnlessAppendable(options);
    if (this.#arrivals.depth > 0) {
      return this.#arrivals.run(async () => this.append(await prepare(this.#config.log), options));
    }
    const prepared = prepare(this.#config.log);
    if (!(prepared instanceof Promise)) return this.append(prepared, options);
    // Whether we still lead is looked at again when it is ready.
    return this.#arrivals.run(async () => this.append(await prepared, options));
  }

  /**
   * `append`, and a promise that settles when the ack may be given: it rejects with KafkaError
   * NOT_LEADER_OR_FOLLOWER or KAFKA_STORAGE_ERROR when it never may be. Who answers many partitions at
   * once uses `append` and an AckGroup instead.
   */
  appendAsLeader(
    batch: Buffer,
    options: AppendOptions,
  ): { readonly result: LogAppendResult; readonly acked: Promise<void> } {
    const result = this.append(batch, options);
    return { result, acked: whenAcked(this, result.lastOffset + 1, options.requiredAcks) };
  }

  /** Resolves when the high watermark has reached `endOffset`; rejects as `appendAsLeader` does. */
  whenCommitted(endOffset: number): Promise<void> {
    return whenAcked(this, endOffset, -1);
  }

  /** Settles the waiter once, at once if its mark is there already. */
  awaitAck(waiter: AckWaiter, kind: AckKind): void {
    const refusal = this.refusal(-1);
    if (refusal !== null) {
      waiter.settle(new KafkaError(refusal));
      return;
    }
    const isDue = waiter.endOffset <= markOf(this, kind);
    if (isDue && this.mayAck) {
      waiter.settle(null);
      return;
    }
    this.#acks.add(waiter, kind);
    if (isDue) this.#context.onHeldBack(this);
  }

  /** No ack of any kind while another replica could have been elected without this one knowing (R15). */
  get mayAck(): boolean {
    const isAlone = leadsAlone(this.#leadership, this.#config) && !this.#isr.hasPendingFollower;
    return isAlone || this.#context.holdsLease();
  }

  /** Without a lease another leader may have gone on, and a consumer who comes from there must not begin anew (R15, R-19). */
  get beyondEnd(): ErrorName {
    return this.mayAck ? "OFFSET_OUT_OF_RANGE" : "NOT_LEADER_OR_FOLLOWER";
  }

  /** Gives the acks that have been due since the lease was lost (R15), or since another broker is gone. */
  releaseAcks(): void {
    if (this.refusal(-1) === null) this.#release();
  }

  awaitWrite(waiter: AckWaiter): void {
    this.#acks.expire(waiter, this);
  }

  /** Tells the watcher of each advance until `unwatch`. False: there will be none, the partition ended. */
  watch(watcher: PartitionWatcher): boolean {
    if (this.refusal(-1) !== null) return false;
    this.#watchers.add(watcher);
    return true;
  }

  unwatch(watcher: PartitionWatcher): void {
    this.#watchers.delete(watcher);
  }

  /** See LedPartition. */
  follow(
    follower: Follower,
    statement: ReplicaPosition & { readonly leaderEpoch: number },
    watcher: LedPartitionWatcher,
  ): FollowerSession | FollowerAnswer {
    const error =
      this.refusal(statement.leaderEpoch) ??
      (this.#isr.mayFollow(follower, this.#context.brokers) ? null : "NOT_LEADER_OR_FOLLOWER");
    if (error !== null) return { kind: "refused", error };
    const { logStartOffset, logEndOffset } = this;
    const earliestEpoch = this.log.leaderEpochAt(logStartOffset);
    const view = { logStartOffset, logEndOffset, earliestEpoch };
    const ends = { endOfEpoch: (epoch: number) => endOfEpoch(this, epoch) };
    const answer = judgePosition({ ...view, ...ends }, statement);
    if (answer !== null) return answer;
    const session = this.#sessions.begin(this, follower, statement, watcher);
    this.#isr.connect(follower, this.#marks(), this.#context.nowMs());
    return session;
  }

  /** See ReadablePartition. */
  followersWith(offset: number): readonly ReadableFollower[] {
    const { isr } = this.#leadership;
    return this.#sessions.having(offset).filter(({ brokerId }) => isr.includes(brokerId));
  }

  readForFollower(options: Omit<LogReadOptions, "endOffset">): Promise<LogReadResult> {
    return this.log.read({ endOffset: this.logEndOffset, ...options });
  }

  onProgress(follower: Follower, receivedOffset: number, safeOffset: number): void {
    const progress = { receivedOffset, safeOffset };
    this.#isr.progress(follower, progress, this.#marks(), this.#context.nowMs());
    this.#advance();
    if (!this.#leadership.isr.includes(follower.brokerId)) this.#context.onIsrNews(this);
  }

  onSessionEnd(follower: Follower): void {
    this.#isr.disconnect(follower, this.#marks(), this.#context.nowMs());
  }

  /** See IsrState. */
  proposeIsr(lagMaxMs: number, brokers: BrokerIncarnations): IsrProposal | null {
    if (this.refusal(-1) !== null) return null;
    return this.#isr.propose(this.#marks(), { nowMs: this.#context.nowMs(), lagMaxMs }, brokers);
  }

  /** See IsrState. */
  settleIsr(proposal: IsrProposal, outcome: "refused" | "unknown" | "told"): void {
    this.#isr.settle(proposal, outcome);
    this.#advance();
  }

  /** The log's start has moved: followers are to hear of it. */
  tellFollowers(): void {
    this.#sessions.tell();
  }

  /**
   * Goes on with the log in another place; the one before was closed in order. Serves again then, in the same
   * leader epoch. Only the manager calls it.
   */
  replaceLog(log: PartitionLog): void {
    this.#sessions.endAll("NOT_LEADER_OR_FOLLOWER");
    this.#log = log;
    log.updateConfig(this.#config.log);
    this.#listen();
    this.#healed();
  }

  /** Called when the partition serves again after its disk was full, or its log has moved. One; a new one replaces it. */
  setHealListener(onHealed: () => void): void {
    this.#onHealed = onHealed;
  }

  /** The controller's next decision that leaves this replica the leader. Only the manager calls it. */
  updateLeadership(leadership: Leadership): void {
    assert(this.#isLeader, "a partition that ended does not lead again");
    assert(
      leadership.leaderEpoch >= this.#leadership.leaderEpoch,
      "leader epochs do not go back",
      () => ({ topic: this.topic, from: this.#leadership, to: leadership }),
    );
    if (leadership.leaderEpoch > this.#leadership.leaderEpoch) {
      this.#leaderEpochStartOffset = this.log.logEndOffset;
      this.#sessions.endAll("FENCED_LEADER_EPOCH");
    }
    this.#leadership = leadership;
    this.#isr.update(leadership, this.#context.nowMs());
    this.#isrSizes = isrSizesOf(leadership, this.#config);
    this.#advance();
    // It caught up before it was known here to be out, and where the ISR is too small for writes it has no more news.
    if (this.#isr.hasCaughtUpOutsider(this.#marks())) this.#context.onIsrNews(this);
  }

  /** New settings of the topic. Only the manager calls it. */
  updateConfig(config: PartitionConfig): void {
    this.#config = config;
    this.#isrSizes = isrSizesOf(this.#leadership, config);
    this.log.updateConfig(config.log);
    // A lower min.insync.replicas may be what the high watermark was waiting for.
    this.#advance();
  }

  /** Leads no more: nothing that is not acknowledged yet ever will be from here. Idempotent. */
  resign(): void {
    if (!this.#isLeader) return;
    this.#isLeader = false;
    this.#end(new KafkaError("NOT_LEADER_OR_FOLLOWER"));
  }

  #listen(): void {
    this.#log.setListener({
      onAdvance: () => this.#advance(),
      onFailure: (error) => {
        this.#writtenBeforeFailure = this.log.writtenEndOffset;
        this.#end(new KafkaError("KAFKA_STORAGE_ERROR", undefined, { cause: error }));
      },
      onHealed: () => this.#healed(),
    });
  }

  #appendToLog(batch: Buffer, { origin }: AppendOptions): LogAppendResult {
    try {
      return this.log.append(batch, { leaderEpoch: this.leaderEpoch, origin });
    } catch (error) {
      throw this.mayAck ? error : withoutLease(error);
    }
  }

  #refuseUnlessAppendable({ requiredAcks }: AppendOptions): void {
    const refusal = this.refusal(-1);
    if (refusal !== null) throw new KafkaError(refusal);
    if (requiredAcks === -1 && !hasEnoughInsyncReplicas(this.#isrSizes)) {
      throw new KafkaError("NOT_ENOUGH_REPLICAS");
    }
    const { latestLeaderEpoch } = this.log;
    if (latestLeaderEpoch > this.#leadership.leaderEpoch) {
      // Its directory came from another cluster: epochs in a log never fall (S10).
      throw new KafkaError(
        "KAFKA_STORAGE_ERROR",
        `the log was written in leader epoch ${latestLeaderEpoch}, and this is ${this.leaderEpoch}`,
      );
    }
  }

  /** Moves the marks to where the log's safe position allows (R4), and wakes all who waited for it. */
  #advance(): void {
    if (this.refusal(-1) !== null) return;
    const { safeEndOffset, logStartOffset, logEndOffset } = this.log;
    const highWatermark = nextHighWatermark(
      Math.max(this.#highWatermark, logStartOffset),
      [safeEndOffset, ...this.#isr.safePositions()],
      this.#isrSizes,
    );
    const bytes = this.#expose(highWatermark, logEndOffset);
    this.#acks.releaseWritten(this);
    this.#release();
    this.#sessions.tell();
    if (bytes === null) return;
    for (const watcher of this.#watchers) watcher.onExposed(bytes);
  }

  /** Moves the high watermark; about how many bytes it has moved over, or null when it has not. */
  #expose(highWatermark: number, logEndOffset: number): number | null {
    if (highWatermark === this.#highWatermark) return null;
    assert(highWatermark <= logEndOffset, "the high watermark lies within the log", () => ({
      topic: this.topic,
      partitionIndex: this.partitionIndex,
      highWatermark,
      logEndOffset,
    }));
    this.#highWatermark = highWatermark;
    return this.#exposed.exposeUpTo(highWatermark);
  }

  /** Gives the acks that are due, or holds them back (R15). */
  #release(): void {
    if (!this.#acks.areDue(this)) return;
    if (this.mayAck) this.#acks.release(this);
    else this.#context.onHeldBack(this);
  }

  #marks(): LeaderMarks {
    return {
      highWatermark: this.#highWatermark,
      writtenEndOffset: this.log.writtenEndOffset,
      leaderEpochStartOffset: this.#leaderEpochStartOffset,
    };
  }

  /**
   * Serves again, in the same leader epoch. What was assigned and never written is gone: its acks were
   * refused when the log failed, and its offsets are given out again.
   */
  #healed(): void {
    if (!this.#isLeader) return;
    const { logEndOffset } = this.log;
    this.#hasLostRecords ||=
      this.#leadership.replicas.length > 1 && logEndOffset < this.#writtenBeforeFailure;
    if (this.#hasLostRecords) return;
    assert(this.#highWatermark <= logEndOffset, "what was committed is still there", () => ({
      topic: this.topic,
      partitionIndex: this.partitionIndex,
      highWatermark: this.#highWatermark,
      logEndOffset,
    }));
    this.#leaderEpochStartOffset = Math.min(this.#leaderEpochStartOffset, logEndOffset);
    this.#exposed.truncateTo(logEndOffset);
    this.#advance();
    this.#onHealed();
  }

  #end(refusal: KafkaError): void {
    this.#sessions.endAll(refusal.errorName);
    this.#acks.refuse(refusal);
    const watchers = [...this.#watchers];
    this.#watchers.clear();
    for (const watcher of watchers) watcher.onEnd();
  }
}
