import { assert } from "../../base/assert.ts";
import { DiskError } from "../../base/disk.ts";
import type { WideInt64 } from "../../base/int64.ts";
import { Limiter } from "../../base/limiter.ts";
import type { Offload } from "../../base/offload.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import {
  batchBaseOffset,
  batchLastOffset,
  batchLeaderEpoch,
  batchMaxTimestamp,
  batchProducerId,
  batchSizeBytes,
  stampBatch,
  stampLogAppendTime,
} from "../../protocol/records/batch.ts";
import { DirectorySync } from "../format/directory-sync.ts";
import type {
  LogAppendOptions,
  LogAppendResult,
  LogDependencies,
  LogListener,
  LogOptions,
  LogReadOptions,
  SegmentSummary,
} from "./types.ts";
import type { LogConfig } from "../segment/log-config.ts";
import type { LogReadResult } from "../segment/batch-reader.ts";
import type { TimestampedOffset } from "../segment/timestamp-search.ts";
import { LogChanges, type SegmentRewriter } from "./changes.ts";
import { WriteScheduler } from "./write-scheduler.ts";
import { LogReads } from "./reads.ts";
import type { LogSegments } from "./segments.ts";
import { LogState, type LogStateDependencies } from "./state.ts";
import type { ProducerSnapshotEntry } from "../format/producer-snapshot.ts";
import type { ProducerStatus } from "../format/producer-state.ts";
import { emptyLog, type RecoveredLog, recoverLog } from "./recovery.ts";
import type { Segment, SegmentDependencies } from "../segment/segment.ts";
import type { CorruptRange } from "../segment/corruption.ts";
import { type LogTail, TailCache } from "../segment/tail-cache.ts";
import type { AbortedTransaction } from "../format/txn-index.ts";
import { parentDirectory } from "../format/file-names.ts";
import { SegmentCache } from "../segment/cache.ts";

export type {
  LogAppendOptions,
  LogAppendResult,
  LogDependencies,
  LogListener,
  LogOptions,
  LogReadOptions,
} from "./types.ts";
export type { LogConfig } from "../segment/log-config.ts";
export type { LogReadResult } from "../segment/batch-reader.ts";
export type { TimestampedOffset } from "../segment/timestamp-search.ts";

/** Max number of open inactive segments for a log that has no shared SegmentCache. */
const OWN_CACHE_COUNT = 16;

/**
 * The log of one partition, stored in Kafka's segment format. It has one writer and any number of
 * readers.
 *
 * Data passes three offsets:
 * - `logEndOffset`: appended in memory.
 * - `writtenEndOffset`: in the page cache, so it survives a process crash.
 * - `flushedEndOffset`: fsynced in its segment or in the journal, so it survives a power loss.
 *
 * Acknowledgements and the high watermark use `safeEndOffset`, which the flush policy derives from
 * the last two (rule `flush-on-followers`).
 */
export class Log {
  readonly directory: string;
  /**
   * Whether corrupt ranges are being fetched from another replica. While true, reading them fails
   * with a retriable error.
   */
  awaitsRepair = false;
  readonly #dependencies: LogDependencies;
  readonly #segmentDependencies: SegmentDependencies;
  readonly #parentSync: DirectorySync;
  readonly #options: LogOptions;
  readonly #reads: LogReads;
  readonly #tail: LogTail;
  /** Created on first use, because most logs are only ever appended to. */
  #lazyChanges: LogChanges | null = null;
  #config: LogConfig;
  #listener: LogListener | null = null;
  #state: LogState;
  #closing: Promise<void> | null = null;
  #isClosed = false;

  private constructor(
    dependencies: LogDependencies,
    segmentDependencies: SegmentDependencies,
    options: LogOptions,
    recovered: RecoveredLog,
  ) {
    this.#dependencies = dependencies;
    this.#segmentDependencies = segmentDependencies;
    this.#parentSync =
      dependencies.parentSync ??
      new DirectorySync(dependencies.disk, parentDirectory(options.directory));
    this.#options = options;
    // This log reuses the segment names of any earlier log in the directory.
    dependencies.journal?.assertEvicted(options.directory);
    this.directory = options.directory;
    this.#config = options.config;
    const tailCache = dependencies.tailCache ?? new TailCache({ capacityBytes: 0 });
    this.#tail = tailCache.open(() => this.writtenEndOffset);
    this.#reads = new LogReads(dependencies.clock, this, this.#tail, options.ignoresReadErrors);
    this.#state = this.#newState(recovered, {
      logStartOffset: options.logStartOffset ?? 0,
      isDirectoryDurable: options.isClean === true && recovered.segments.length > 0,
    });
  }

  /**
   * Opens the log in `options.directory` and recovers it after a crash. Afterwards everything below
   * `logEndOffset` is durable, except in the case of `RecoveredLog.staysUnflushed`. Corruption below
   * the recovery point is left in place, and reads of it fail until it is repaired. Throws DiskError.
   */
  static async open(dependencies: LogDependencies, options: LogOptions): Promise<Log> {
    const segmentDependencies = segmentDependenciesOf(dependencies, options);
    // An earlier Log of this partition may have left entries, and recovery may truncate.
    await dependencies.journal?.evict(options.directory);
    const recovered = await recoverLog(segmentDependencies, options);
    const log = new Log(dependencies, segmentDependencies, options, recovered);
    try {
      await log.#state.loadSegmentSizes();
      const { flushedEndOffset, logEndOffset, staysUnflushed = false } = recovered;
      if (flushedEndOffset < logEndOffset && !staysUnflushed) await log.flush();
    } catch (error) {
      await log.abandon();
      throw log.failure ?? error;
    }
    return log;
  }

  /**
   * Creates a log whose directory is known not to exist. Performs no I/O: the first write creates
   * the directory.
   */
  static create(dependencies: LogDependencies, options: LogOptions): Log {
    const segmentDependencies = segmentDependenciesOf(dependencies, options);
    return new Log(dependencies, segmentDependencies, options, emptyLog(options));
  }

  /** The log's segments, for reads and maintenance. Modify them only through the methods of Log. */
  get segments(): LogSegments {
    return this.#state.segments;
  }

  /** An identity token that changes whenever retention, compaction or truncation removes batches. */
  get generation(): object {
    return this.segments.generation;
  }

  /** The operations with which compaction and repair replace segments. */
  get rewriter(): SegmentRewriter {
    return this.#changes();
  }

  get config(): LogConfig {
    return this.#config;
  }

  get logStartOffset(): number {
    return this.#state.logStartOffset;
  }

  /** The offset that the next appended record gets. */
  get logEndOffset(): number {
    return this.#state.logEndOffset;
  }

  /** Everything below this offset is in the page cache and survives a process crash. */
  get writtenEndOffset(): number {
    return this.#state.writer.writtenEndOffset;
  }

  /** Everything below this offset is fsynced and survives a power loss. */
  get flushedEndOffset(): number {
    return this.#state.writer.flushedEndOffset;
  }

  /** The monotonic time at which the last flush completed, or else the log was opened. */
  get lastFlushMs(): number {
    return this.#state.writer.lastFlushMs;
  }

  /** Size of the appended batches that are not fsynced yet and could be lost in a power loss. */
  get unsyncedBytes(): number {
    return this.#state.writer.unsyncedBytes;
  }

  /**
   * The offset up to which the flush policy allows acknowledgements (rule `flush-on-followers`). It
   * decreases while an fsync is overdue under flush.ms, so the high watermark must use the largest
   * value seen.
   */
  get safeEndOffset(): number {
    return this.#state.writer.safeEndOffset;
  }

  /** `safeEndOffset` without its decreases under flush.ms. Nothing above it was acknowledged. */
  get maxSafeEndOffset(): number {
    return this.#state.writer.maxSafeEndOffset;
  }

  /** The earliest leader epoch in the log's segments, or -1 if there is none. */
  get earliestLeaderEpoch(): number {
    return this.#state.epochs.entries[0]?.epoch ?? -1;
  }

  /** The latest leader epoch in the log, or -1 if there is none. */
  get latestLeaderEpoch(): number {
    return this.#state.epochs.latestEpoch;
  }

  /**
   * The disk error that failed the log, or null. A failure is permanent (rule
   * `fsync-failure-is-final`), unless it was a resource shortage and `recover` succeeds.
   */
  get failure(): DiskError | null {
    return this.#state.failure;
  }

  /**
   * Whether the log directory is running on its reserve (`DiskReserve`). The log can be read, truncated
   * and deleted from, but its owner must append no records.
   */
  get isDiskFull(): boolean {
    return this.#options.isDiskFull?.() === true;
  }

  /** Whether the disk has just failed a read, other than for a resource shortage. The log stays usable. */
  get hasRecentReadError(): boolean {
    return this.#reads.hasRecentReadError;
  }

  /** The known corrupt ranges that end above the log start offset, oldest first. */
  get corruptRanges(): readonly CorruptRange[] {
    const all = this.segments.list.flatMap(({ corruptRanges }) => corruptRanges.all);
    return all.filter(({ endOffset }) => endOffset > this.logStartOffset);
  }

  /**
   * Whether the leader epochs were rebuilt without corrupt batches that are not repaired yet. As the
   * leader, the log would misjudge where a follower diverges if an epoch starts in those batches.
   */
  get mayLackEpochs(): boolean {
    return this.#state.mayLackEpochs;
  }

  /** Whether a truncation or repair is modifying the files. Appends are rejected meanwhile. */
  get isTruncating(): boolean {
    return this.#lazyChanges?.isTruncating === true;
  }

  /**
   * Whether the log was reopened without some of its records, and the controller may not know that
   * yet. The replica must not lead meanwhile (rule `local-loss-stays-local`).
   */
  get hasUnreportedLoss(): boolean {
    return this.#lazyChanges?.hasUnreportedLoss === true;
  }

  /**
   * Whether the log is or was compacted, so that replicas may hold different batches for the same
   * offsets.
   */
  get isCompacted(): boolean {
    const { cleanedOffset = 0 } = this.#options;
    return this.#config.cleanupPolicy.compacts || cleanedOffset > 0 || this.purgedEndOffset > 0;
  }

  /**
   * The offset below which expired tombstones and transaction markers may be missing, because this
   * replica's compaction has purged them or it has copied a replica that had (rule `no-missed-purge`).
   */
  get purgedEndOffset(): number {
    return this.#state.purgedEndOffset;
  }

  /** The offset from which compaction should purge nothing, because a follower has yet to copy it. */
  get purgeLimitOffset(): number {
    return this.#listener?.purgeLimitOffset?.() ?? Infinity;
  }

  /** Whether a segment starts after `offset`, and at or before `laterOffset`. */
  hasSegmentBoundary(offset: number, laterOffset: number): boolean {
    const later = this.segments.list.findLast(({ baseOffset }) => baseOffset <= laterOffset);
    return later !== undefined && later.baseOffset > offset;
  }

  /** Base offsets of the segments, ascending. */
  get segmentBaseOffsets(): readonly number[] {
    return this.segments.list.map((segment) => segment.baseOffset);
  }

  /** Total size of all segments, including batches that are not written yet. */
  get sizeBytes(): number {
    return this.segments.list.reduce((sum, segment) => sum + segment.sizeBytes, 0);
  }

  /** Returns a summary of each segment, oldest first. Throws the same errors as `read`. */
  async segmentSummaries(): Promise<readonly SegmentSummary[]> {
    return await this.#reads.segmentSummaries();
  }

  /**
   * Checks the CRCs of the next 64 MiB of unverified, inactive segments in the offset range. Returns
   * false if there were none (rule `verify-before-delete`). Throws the same errors as `read`.
   */
  async verifySegments(startOffset: number, endOffset: number): Promise<boolean> {
    return await this.#reads.verifySegments(startOffset, endOffset);
  }

  /** Returns the current producer state as snapshot entries. */
  producerEntries(): readonly ProducerSnapshotEntry[] {
    return this.#state.producers.snapshot();
  }

  /** Returns a producer's epoch and transaction status, or null if the log has no state for it. */
  producerStatus(producerId: WideInt64): ProducerStatus | null {
    return this.#state.producers.statusOf(producerId);
  }

  /**
   * How long the oldest open transaction has had no write, counted from the opening of the log at the
   * earliest. 0 if no transaction is open.
   */
  get oldestTransactionIdleMs(): number {
    const nowMs = this.#dependencies.clock.nowMs();
    return nowMs - (this.#state.producers.oldestTransactionSeenAtMs ?? nowMs);
  }

  /** Whether the log has state for the producer, or has recently expired it. */
  hasSeenProducer(producerId: WideInt64): boolean {
    return this.#state.producers.hasSeen(producerId);
  }

  /** Sets the log's only listener, replacing any previous one. */
  setListener(listener: LogListener): void {
    this.#listener = listener;
  }

  updateConfig(config: LogConfig): void {
    this.#config = config;
    this.#state.updateConfig(config);
  }

  /**
   * Appends one batch as the leader, synchronously. It validates the batch against the producer
   * state, writes the assigned offsets and leader epoch into `batch`, and queues a copy, so the
   * caller may reuse the buffer. A client's batch must have passed `validateClientBatch`, and the
   * leader epoch must not decrease.
   *
   * Throws KafkaError OUT_OF_ORDER_SEQUENCE_NUMBER, INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE,
   * TRANSACTION_COORDINATOR_FENCED, INVALID_TIMESTAMP, RECORD_LIST_TOO_LARGE, KAFKA_STORAGE_ERROR, or
   * NOT_LEADER_OR_FOLLOWER if the log is closed or being repaired.
   */
  append(batch: Buffer, options: LogAppendOptions): LogAppendResult {
    this.ensureUsable();
    // A corrupt range may hold a producer's last batch, so a retry of it would be appended as a
    // duplicate.
    const isProducerStateIncomplete = this.awaitsRepair && this.#state.hasSkippedCorruption;
    if (this.isTruncating || (isProducerStateIncomplete && batchProducerId(batch) >= 0)) {
      throw new KafkaError("NOT_LEADER_OR_FOLLOWER", "the log is being repaired");
    }
    assert(batch.length === batchSizeBytes(batch), "append requires exactly one complete batch");
    const isStamped = options.origin === "client" && this.#config.timestampType === "LogAppendTime";
    const nowMs = this.#dependencies.clock.wallMs();
    if (options.origin === "client") checkClientBatch(batch, this.#config, nowMs);
    const duplicate = this.#state.producers.check(batch, options);
    if (duplicate !== null) {
      return {
        kind: "duplicate",
        baseOffset: duplicate.baseOffset,
        lastOffset: duplicate.lastOffset,
        logAppendTimeMs: isStamped ? duplicate.timestampMs : -1,
        logStartOffset: this.logStartOffset,
      };
    }
    const baseOffset = this.logEndOffset;
    stampBatch(batch, 0, baseOffset, options.leaderEpoch);
    if (isStamped) stampLogAppendTime(batch, 0, nowMs);
    const lastOffset = batchLastOffset(batch);
    this.#state.append(batch, this.#tail.add(batch, lastOffset + 1), options.leaderEpoch);
    return {
      kind: "appended",
      baseOffset,
      lastOffset,
      logAppendTimeMs: isStamped ? nowMs : -1,
      logStartOffset: this.logStartOffset,
    };
  }

  /**
   * Appends a copy of one batch fetched from the leader, synchronously, keeping its offsets and
   * leader epoch. The caller has verified the CRC. The batch must start at the log end offset (or
   * above it, if the leader's log is compacted), and its epoch must not decrease. Throws KafkaError
   * KAFKA_STORAGE_ERROR, or NOT_LEADER_OR_FOLLOWER if the log is closed.
   */
  appendReplicated(batch: Buffer): void {
    this.ensureUsable();
    assert(!this.isTruncating, "a log must not be appended to during a truncation");
    assert(batch.length === batchSizeBytes(batch), "append requires exactly one complete batch");
    assert(
      batchBaseOffset(batch) >= this.logEndOffset,
      "a replicated batch must not start below the log end offset",
    );
    const endOffset = batchLastOffset(batch) + 1;
    this.#state.append(batch, this.#tail.add(batch, endOffset), batchLeaderEpoch(batch));
  }

  /**
   * Reads complete batches, starting with the one that contains `offset` and staying below both
   * `endOffset` and `writtenEndOffset`. Returns at most `maxBytes`, except that `minOneBatch`
   * forces at least one batch. A read never crosses a segment boundary. An empty result means that
   * no more data is available (or that the first batch is too large).
   *
   * Throws KafkaError OFFSET_OUT_OF_RANGE, CORRUPT_MESSAGE, KAFKA_STORAGE_ERROR or
   * NOT_LEADER_OR_FOLLOWER.
   */
  read(options: LogReadOptions): Promise<LogReadResult> {
    return this.#reads.read(options);
  }

  /** A synchronous `read` from the tail cache. Returns null if `read` would use the disk or throw. */
  readCached(options: LogReadOptions): LogReadResult | null {
    return this.failure !== null || this.#isClosed ? null : this.#reads.readCached(options);
  }

  /**
   * Returns the first record below `endOffset` with a timestamp at or after `timestampMs`, or null.
   * Throws the same errors as `read`.
   */
  async findByTimestamp(
    timestampMs: bigint,
    endOffset: number,
    offload: Offload,
  ): Promise<TimestampedOffset | null> {
    return await this.#reads.findByTimestamp(timestampMs, endOffset, offload);
  }

  /**
   * Returns the first record below `endOffset` that has the max timestamp (KIP-734), or null.
   * Throws the same errors as `read`.
   */
  async findMaxTimestamp(endOffset: number, offload: Offload): Promise<TimestampedOffset | null> {
    return await this.#reads.findMaxTimestamp(endOffset, offload);
  }

  /**
   * Returns the leader epoch that contains the offset (the latest epoch for offsets past the end),
   * or -1 if it is unknown.
   */
  leaderEpochAt(offset: number): number {
    return this.#state.epochs.epochAt(offset);
  }

  /**
   * Computes the OffsetForLeaderEpoch result (KIP-101, KIP-279). Both fields are -1 if the epoch is
   * unknown.
   */
  endOffsetForEpoch(epoch: number): { leaderEpoch: number; endOffset: number } {
    return this.#state.epochs.endOffsetFor(epoch, this.logEndOffset);
  }

  /**
   * Returns the first offset of the oldest transaction that is open or whose marker is at or above
   * the high watermark. Returns null if there is none. The result may lie above the high
   * watermark or below the log start offset.
   */
  firstUnstableOffset(highWatermark: number): number | null {
    return this.#state.producers.firstUnstableOffset(highWatermark);
  }

  /**
   * Drops the completed transactions below the high watermark, so that they do not pile up if
   * `firstUnstableOffset` is never called.
   */
  pruneCompletedTransactions(highWatermark: number): void {
    this.#state.producers.removeCompletedBelow(highWatermark);
  }

  /**
   * Returns the aborted transactions that overlap the offset range, in marker order. Throws the
   * same errors as `read`.
   */
  async abortedTransactions(
    startOffset: number,
    endOffset: number,
  ): Promise<readonly AbortedTransaction[]> {
    return await this.#reads.abortedTransactions(startOffset, endOffset);
  }

  /** Whether `abortedTransactions` may find any from `startOffset` on. Performs no I/O. */
  mayHaveAbortFrom(startOffset: number): boolean {
    const { active } = this.segments;
    return startOffset < active.baseOffset || active.mayHaveAbortFrom(startOffset);
  }

  /** The largest producer id that the log's producer state has seen since it was loaded, or -1. */
  get maxProducerId(): number {
    return this.#state.producers.maxProducerId;
  }

  /**
   * Expires the idempotent producers that have not written for `idleMs`
   * (producer.id.expiration.ms).
   */
  expireProducers(idleMs: number): void {
    this.#state.producers.removeSeenBefore(this.#dependencies.clock.nowMs() - idleMs);
  }

  /**
   * Resolves once everything appended before the call is durable. Throws KafkaError
   * KAFKA_STORAGE_ERROR.
   */
  async flush(): Promise<void> {
    this.ensureUsable();
    await this.#state.writer.flush(this.logEndOffset);
  }

  /**
   * Shuts the log down cleanly: rejects further appends, flushes, and writes the indexes and a
   * producer snapshot, so that the next open with `isClean` needs no scan. A failed log only closes
   * its files. Idempotent.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close(true);
    return this.#closing;
  }

  /**
   * Closes the files without flushing, for a log that is about to be deleted or set aside. Pending
   * flushes fail with NOT_LEADER_OR_FOLLOWER.
   */
  abandon(): Promise<void> {
    this.#closing ??= this.#close(false);
    return this.#closing;
  }

  /**
   * Fails the log because of a disk error elsewhere, for example one that took its log directory
   * offline.
   */
  fail(error: DiskError): void {
    this.#state.writer.fail(error);
  }

  /**
   * Rolls a new segment and starts creating its file. Returns false, and does nothing, if the
   * active segment is empty or a truncation is in progress.
   */
  rollSegment(): boolean {
    this.ensureUsable();
    return !this.isTruncating && this.#state.maybeRoll();
  }

  /**
   * Makes the segment inactive, rolling it if necessary, and resolves once it is fully durable.
   * Returns false if it cannot be rolled now. Throws KafkaError.
   */
  async retireSegment(segment: Segment): Promise<boolean> {
    if (segment === this.segments.active && !this.rollSegment()) return false;
    await this.#state.writer.whenFinished(segment);
    return true;
  }

  /**
   * Advances the log start offset, which takes effect for reads at once, and deletes the inactive
   * segments that are entirely below it. Once this resolves, a crash cannot bring those segments
   * back. The exact offset is durable only after the LogManager has checkpointed it. The caller
   * must ensure that `offset` is at most the high watermark (invariant `delete-only-committed`).
   * Throws KafkaError KAFKA_STORAGE_ERROR.
   */
  async advanceLogStartOffset(offset: number): Promise<void> {
    this.ensureUsable();
    if (offset <= this.logStartOffset) return;
    assert(offset <= this.logEndOffset, "the log start offset must not exceed the log end offset");
    this.#state.advanceStartOffset(offset);
    this.#listener?.onLogStartAdvance?.();
    await this.removeSegmentsBelow(offset, "the log start offset was advanced");
  }

  /**
   * Deletes the inactive segments that end at or below `offset`, advances the log start offset past
   * them, and returns their number. The files are removed after file.delete.delay.ms, or at once if
   * the disk is full. `reason` is for the log message. Throws KafkaError KAFKA_STORAGE_ERROR.
   */
  async removeSegmentsBelow(offset: number, reason: string): Promise<number> {
    this.ensureUsable();
    const removedCount = await this.#changes().removeSegmentsBelow(offset, reason);
    if (removedCount === 0) return 0;
    this.#listener?.onLogStartAdvance?.();
    this.#listener?.onAdvance();
    return removedCount;
  }

  /**
   * Raises `purgedEndOffset` to `endOffset` and notifies the listener. The log's directory must
   * exist, and its next fsync makes this durable: the one before a segment swap commits, or that of
   * an empty log's first write. Throws KafkaError KAFKA_STORAGE_ERROR.
   */
  async recordPurge(endOffset: number): Promise<void> {
    await this.#changes().recordPurge(endOffset);
    this.#listener?.onPurge?.(endOffset);
  }

  /**
   * Looks for inactive segments whose files were removed while the log was open, and replaces them
   * with placeholders, which are repaired like corruption (rule `local-loss-stays-local`). Throws
   * KafkaError KAFKA_STORAGE_ERROR, or NOT_LEADER_OR_FOLLOWER if the log is closed.
   */
  async markRemovedSegments(): Promise<void> {
    this.ensureUsable();
    if (this.#options.replicaRole === undefined || this.segments.list.length === 1) return;
    await this.#changes().markRemovedSegments();
  }

  /**
   * Durably removes all batches that contain offsets at or above `endOffset`. Afterwards the log
   * ends after the last remaining batch, and the producer state and leader epoch cache match that
   * point. Corrupt or missing batches below `endOffset` remain as corrupt ranges. The caller must not
   * append until this resolves. Throws KafkaError KAFKA_STORAGE_ERROR.
   */
  truncateTo(endOffset: number): Promise<void> {
    return this.#changes().truncateTo(endOffset);
  }

  /**
   * Durably removes all batches and restarts the empty log at `offset`. The caller must not append
   * until this resolves. Throws KafkaError KAFKA_STORAGE_ERROR.
   */
  truncateFullyAndStartAt(offset: number): Promise<void> {
    return this.#changes().truncateFullyAndStartAt(offset);
  }

  /**
   * Brings the log back after a resource shortage such as a full disk: discards the in-memory state
   * and recovers from the files. Callers that were waiting for the unwritten batches have already
   * received errors. Does nothing if the log has not failed.
   *
   * Throws DiskError, leaving the log failed, if the original failure is permanent or the recovery
   * fails.
   */
  async recover(): Promise<void> {
    if (this.failure === null || this.#isClosed) return;
    if (await this.#changes().recover()) this.#listener?.onRecovered?.();
  }

  /** Notifies the listener that `isDiskFull` has become false. */
  onDiskSpace(): void {
    if (this.failure === null && !this.#isClosed) this.#listener?.onDiskSpace?.();
  }

  #changes(): LogChanges {
    if (this.#lazyChanges !== null) return this.#lazyChanges;
    const { timers, journal } = this.#dependencies;
    const dependencies = {
      timers,
      journal,
      parentSync: this.#parentSync,
      ...this.#segmentDependencies,
    };
    this.#lazyChanges = new LogChanges(dependencies, {
      state: () => this.#state,
      config: () => this.#config,
      options: this.#options,
      ensureUsable: () => this.ensureUsable(),
      newState: (recovered, options) => this.#newState(recovered, options),
      replaceState: (state) => {
        this.#tail.clear();
        this.#state = state;
        // Config changes and repair attempts during the recovery saw only the old state.
        state.updateConfig(this.#config);
        if (this.corruptRanges.length > 0) this.#options.onCorruption?.();
      },
      onRepaired: () => this.#listener?.onRecovered?.(),
      invalidateCacheBelow: (offset) => {
        this.#tail.invalidateBelow(offset);
      },
    });
    return this.#lazyChanges;
  }

  #newState(
    recovered: RecoveredLog,
    options: { readonly logStartOffset: number; readonly isDirectoryDurable: boolean },
  ): LogState {
    const dependencies: LogStateDependencies = {
      timers: this.#dependencies.timers,
      parentSync: this.#parentSync,
      scheduler: this.#dependencies.writeScheduler ?? new WriteScheduler(this.#dependencies.clock),
      journal: this.#dependencies.journal,
      flushSlots: this.#dependencies.flushSlots ?? new Limiter(Infinity),
      random: this.#dependencies.random,
      recordFlushTime: this.#dependencies.recordFlushTime,
      // Ignore events from a state that has been replaced or is not installed yet.
      onAdvance: () => {
        if (this.#state === state) this.#listener?.onAdvance();
      },
      onFailure: (error) => {
        if (this.#state === state) this.#onFailure(error);
      },
      ...this.#segmentDependencies,
    };
    const { directory, topicId } = this.#options;
    const state: LogState = new LogState(
      dependencies,
      { directory, topicId, config: this.#config, ...options },
      recovered,
    );
    return state;
  }

  async #close(isClean: boolean): Promise<void> {
    this.#isClosed = true;
    // Stop the writer first, so that a change in progress does not wait for an fsync that is no
    // longer needed.
    if (!isClean) this.#state.writer.stop();
    await this.#changes().close();
    try {
      if (isClean) await this.#settle();
    } finally {
      await this.#state.release();
      this.#tail.clear();
    }
  }

  async #settle(): Promise<void> {
    await this.#state.writer.drain();
    if (this.failure !== null) return;
    try {
      await this.#state.storeForCleanShutdown();
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      this.#state.writer.fail(error);
    }
  }

  #onFailure(error: DiskError): void {
    this.#dependencies.logger.error(
      { directory: this.directory, error },
      "Log failed because of a disk error",
    );
    this.#tail.clear();
    this.#options.onFailure?.(error);
    this.#listener?.onFailure(error);
  }

  /**
   * Throws KafkaError KAFKA_STORAGE_ERROR if the log has failed, or NOT_LEADER_OR_FOLLOWER if it is
   * closed.
   */
  ensureUsable(): void {
    if (this.failure !== null) {
      throw new KafkaError("KAFKA_STORAGE_ERROR", this.failure.message, { cause: this.failure });
    }
    if (this.#isClosed) throw new KafkaError("NOT_LEADER_OR_FOLLOWER", "the log is closed");
  }
}

/** Derives the dependencies of a log's segments from those of the log. */
function segmentDependenciesOf(
  { disk, clock, logger, segmentCache, recoveryReport: report }: LogDependencies,
  { onCorruption }: LogOptions,
): SegmentDependencies {
  const cache = segmentCache ?? new SegmentCache(OWN_CACHE_COUNT);
  return { disk, clock, logger, cache, report, onCorruption };
}

/**
 * Validates a client's batch against the topic's segment size and timestamp limits. Throws
 * KafkaError RECORD_LIST_TOO_LARGE or INVALID_TIMESTAMP.
 */
function checkClientBatch(batch: Buffer, config: LogConfig, nowMs: number): void {
  const { segmentBytes, timestampType, timestampBeforeMaxMs, timestampAfterMaxMs } = config;
  if (batch.length > segmentBytes) {
    throw new KafkaError(
      "RECORD_LIST_TOO_LARGE",
      `batch of ${batch.length} bytes exceeds segment.bytes (${segmentBytes})`,
    );
  }
  const timestampMs = batchMaxTimestamp(batch);
  if (timestampType === "LogAppendTime" || timestampMs < 0) return;
  if (nowMs - timestampMs > timestampBeforeMaxMs || timestampMs - nowMs > timestampAfterMaxMs) {
    throw new KafkaError(
      "INVALID_TIMESTAMP",
      `timestamp ${timestampMs} is not within ${timestampBeforeMaxMs} ms before and ` +
        `${timestampAfterMaxMs} ms after the broker's time ${nowMs}`,
    );
  }
}
