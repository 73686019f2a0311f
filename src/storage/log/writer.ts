import { assert, must } from "../../base/assert.ts";
import type { Clock, Timer } from "../../base/clock.ts";
import { DiskError, isResourceExhausted } from "../../base/disk.ts";
import type { Uuid } from "../../base/ids.ts";
import type { Limiter } from "../../base/limiter.ts";
import type { TimerQueue } from "../../base/timer-queue.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { EpochCheckpoint } from "./epoch-checkpoint.ts";
import { FlushPolicy } from "./flush-policy.ts";
import type { ScheduledWriter, WriteScheduler } from "./write-scheduler.ts";
import type { Journal } from "../journal/journal.ts";
import type { JournalClient } from "../journal/journal-file.ts";
import type { LogConfig } from "../segment/log-config.ts";
import { allSynced, type Segment } from "../segment/segment.ts";

export interface LogWriterDependencies {
  readonly clock: Clock;
  readonly timers: TimerQueue;
  readonly scheduler: WriteScheduler;
  readonly journal: Journal | undefined;
  readonly flushSlots: Limiter;
  readonly epochCheckpoint: EpochCheckpoint;
  /** Fsyncs the partition directory, creating it first if necessary. */
  readonly syncDirectory: () => Promise<void>;
  readonly recordFlushTime?: ((elapsedMs: number) => void) | undefined;
  readonly onAdvance: () => void;
  readonly onFailure: (error: DiskError) => void;
}

/**
 * Max number of concurrent data-only fsyncs. With only one, a write that arrives during an fsync
 * would wait for that one to finish before its own could start. On ext4, two concurrent fsyncs of a
 * file also complete about 1.7 times as many per second.
 */
const MAX_SYNCS = 2;

/**
 * A batch of at least this size is written without waiting for the rest of the event loop tick,
 * unless flush.messages is set. At this size, the delay costs more than the extra system call.
 */
const MIN_PROMPT_BYTES = 8 * 1024;

/** Consecutive batches for one segment, written with a single `writev`. */
interface Run {
  readonly segment: Segment;
  readonly buffers: Buffer[];
  readonly batchEnds: number[];
  byteCount: number;
}

/** An fsync or a journal entry that makes the log durable up to `endOffset`. */
interface Flush {
  readonly endOffset: number;
  /** The writer's count of written bytes when the flush started. */
  readonly writtenBytes: number;
  state: "syncing" | "journaling" | "done";
}

interface FlushWaiter {
  readonly isDone: () => boolean;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/**
 * Performs all writes and fsyncs of one log.
 *
 * Batches queued in the same event loop tick, or while a write is running, go out in one `writev`.
 * Fsyncs run concurrently with writes and with each other, and each covers everything written
 * before it started (group commit). If several logs need an fsync for each write, the journal
 * provides one for all of them. A flush of either kind counts only once all earlier ones have too.
 * The first batch of a leader epoch is written only after the leader epoch checkpoint has that epoch.
 * A failed write or fsync stops the writer permanently (rule `fsync-failure-is-final`).
 *
 * The invariant is that the flushed batches are a prefix of the written ones, which are a prefix of
 * the queued ones, and that a power loss keeps every flushed batch. `#assertInvariants` checks that
 * order, and the state that moves batches along it.
 *
 * For example, take flush.messages=1 and a log that is flushed up to offset 10:
 *
 * 1. Batch A (offsets 10-19) is written, and its fsync starts.
 * 2. Batch B (20-29) is written and copied to the journal.
 * 3. The journal commits first. B is durable, but the flushed offset stays at 10.
 * 4. The power fails before A reaches the device.
 * 5. Recovery finds a hole where A was, and ends the log at 10 (invariant `recovery-yields-prefix`).
 *
 * Both batches are lost, and this replica has acknowledged neither. Had B's flush counted in step 3,
 * it would have acknowledged both.
 */
export class LogWriter implements ScheduledWriter, JournalClient {
  readonly topicId: Uuid | null;
  readonly #dependencies: LogWriterDependencies;
  readonly #policy: FlushPolicy;
  /** The segments that are not inactive yet, oldest first. The last one is active. */
  readonly #segments: Segment[];
  #queue: Run[] = [];
  /**
   * Bytes queued since this writer was created. The next two fields count the bytes written and
   * fsynced.
   */
  #queuedBytes = 0;
  #writtenBytes = 0;
  #flushedBytes = 0;
  /** Whether `writeQueued` is scheduled, running, or waiting for the disk. */
  #isPumping = false;
  /** Whether a flush has been requested and has not started yet. */
  #isFlushWanted = false;
  /** Whether the wanted flush is waiting for a flush slot. */
  #isFlushQueued = false;
  /** Cancels the wait for a flush slot in which to checkpoint a new epoch. Null if none is queued. */
  #cancelCheckpoint: (() => void) | null = null;
  /** Number of flushes in the state "syncing". Only data-only ones run concurrently. */
  #flushCount = 0;
  /** Whether the fsyncs in flight were data-only when they started. See `#isDataOnly`. */
  #isDataOnlyFlush = false;
  /** The flushes that have started and do not count yet, oldest first. */
  readonly #flushes: Flush[] = [];
  #flushTimer: Timer | null = null;
  #lastFlushMs: number;
  #waiters: FlushWaiter[] = [];
  #idleWaiters: (() => void)[] = [];
  #failure: DiskError | null = null;
  /** An unexpected error other than a DiskError. Work in progress cannot be trusted after it. */
  #bug: { readonly error: unknown } | null = null;
  /** Whether the writer has stopped for good. I/O that is still in flight advances no offset. */
  #isStopped = false;
  /** Whether files have been created since the last directory fsync started. */
  #isDirectoryDirty: boolean;
  /** The segments whose directory entry may not be durable yet. The next flush ensures that it is. */
  readonly #unsyncedEntries = new Set<Segment>();

  constructor(
    dependencies: LogWriterDependencies,
    options: {
      readonly topicId?: Uuid | undefined;
      readonly segment: Segment;
      readonly endOffset: number;
      /**
       * The offset below which the log is known to be durable. Data above it needs an fsync first.
       */
      readonly flushedEndOffset: number;
      /** Whether the directory may have entries that are not durable. */
      readonly isDirectoryDirty: boolean;
      readonly config: LogConfig;
    },
  ) {
    this.topicId = options.topicId ?? null;
    this.#dependencies = dependencies;
    this.#lastFlushMs = dependencies.clock.nowMs();
    this.#segments = [options.segment];
    this.#isDirectoryDirty = options.isDirectoryDirty;
    if (options.isDirectoryDirty && options.segment.isCreated)
      this.#unsyncedEntries.add(options.segment);
    this.#policy = new FlushPolicy(options.config, options.endOffset);
    this.#policy.markUnflushedFrom(options.flushedEndOffset, dependencies.clock.nowMs());
  }

  get writtenEndOffset(): number {
    return this.#policy.writtenEndOffset;
  }

  get flushedEndOffset(): number {
    return this.#policy.flushedEndOffset;
  }

  get safeEndOffset(): number {
    // This is called several times per batch. Skip the clock read unless flush.ms is set.
    const isTimed = this.#policy.flushMs !== Infinity;
    return this.#policy.safeEndOffset(isTimed ? this.#dependencies.clock.nowMs() : 0);
  }

  get maxSafeEndOffset(): number {
    return this.#policy.maxSafeEndOffset;
  }

  get lastFlushMs(): number {
    return this.#lastFlushMs;
  }

  /** Size of the batches that have been queued but not fsynced yet. */
  get unsyncedBytes(): number {
    return this.#queuedBytes - this.#flushedBytes;
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  get failure(): DiskError | null {
    return this.#failure;
  }

  updateConfig(config: LogConfig): void {
    // Most calls come from leader or ISR changes that leave the flush policy unchanged, and need no
    // fsync.
    if (!this.#policy.maybeUpdate(config)) return;
    this.#flushTimer?.cancel();
    this.#flushTimer = null;
    // The new policy may be stricter. Flush now, so that it starts with no unflushed data.
    if (this.writtenEndOffset > this.flushedEndOffset) this.#requestFlush();
  }

  /**
   * Queues a batch to be written after all earlier ones. The buffer must not change until it has
   * been written.
   */
  write(segment: Segment, batch: Buffer, endOffset: number): void {
    assert(!this.#isStopped, "a stopped writer must not be given batches");
    const run = this.#queue.at(-1);
    if (run?.segment === segment) {
      run.buffers.push(batch);
      run.batchEnds.push(endOffset);
      run.byteCount += batch.length;
    } else {
      this.#queue.push({
        segment,
        buffers: [batch],
        batchEnds: [endOffset],
        byteCount: batch.length,
      });
      if (this.#segments.at(-1) !== segment) this.#segments.push(segment);
    }
    this.#queuedBytes += batch.length;
    this.#startPump(batch.length >= MIN_PROMPT_BYTES && !this.#policy.hasMessageLimit);
  }

  /** Registers a new, empty segment and queues the creation of its file. */
  begin(segment: Segment): void {
    this.#segments.push(segment);
    this.#queueFileCreation(segment);
  }

  /**
   * Resolves once the segment's file exists and its directory entry is durable. Throws KafkaError.
   */
  ensureFileDurable(segment: Segment): Promise<void> {
    // After trailing corruption, recovery starts a new segment whose file would only be created by
    // the next append.
    if (!segment.isCreated) this.#queueFileCreation(segment);
    return this.#waitFor(() => segment.isCreated && !this.#unsyncedEntries.has(segment));
  }

  /** Resolves once the rolled segment is fully durable and inactive. Throws KafkaError. */
  whenFinished(segment: Segment): Promise<void> {
    return this.#waitFor(() => segment.state === "inactive");
  }

  /**
   * Resolves once everything below `endOffset` is durable. Throws KafkaError KAFKA_STORAGE_ERROR.
   */
  flush(endOffset: number): Promise<void> {
    return this.#waitFor(() => this.flushedEndOffset >= endOffset);
  }

  #waitFor(isDone: () => boolean): Promise<void> {
    if (this.#failure !== null) return Promise.reject(storageError(this.#failure));
    assert(this.#bug === null, "a writer must not flush after an unexpected error");
    if (isDone()) return Promise.resolve();
    if (this.#isStopped) return Promise.reject(closedError());
    return new Promise((resolve, reject) => {
      this.#waiters.push({ isDone, resolve, reject });
      this.#requestFlush();
    });
  }

  /** Treats everything from `endOffset` on as unflushed, because it is about to be truncated. */
  markUnflushedFrom(endOffset: number): void {
    this.#policy.markUnflushedFrom(endOffset, this.#dependencies.clock.nowMs());
  }

  /**
   * Resolves once everything queued is written and fsynced and no I/O is in flight, or once the
   * writer has stopped. The caller must not queue batches meanwhile. Rethrows an unexpected error
   * that stopped the writer, so that a half-finished state is never recorded as a clean shutdown.
   */
  async drain(): Promise<void> {
    while (!this.#isStopped && !this.#isDrained()) {
      const isUnflushed = this.writtenEndOffset > this.flushedEndOffset || this.#isDirty();
      if (isUnflushed && this.#flushes.length === 0) this.#requestFlush();
      await new Promise<void>((resolve) => this.#idleWaiters.push(resolve));
    }
    if (this.#bug !== null) throw this.#bug.error;
  }

  /** Stops the writer because of a disk error, rejects the pending flushes and notifies the log. */
  fail(error: DiskError): void {
    // A permanent failure replaces a recoverable one.
    const isWorse =
      this.#failure !== null && isResourceExhausted(this.#failure) && !isResourceExhausted(error);
    if (this.#failure !== null && !isWorse) return;
    this.#failure = error;
    this.#rejectWaiters(storageError(error));
    this.stop();
    this.#dependencies.onFailure(error);
  }

  /** Stops all further writes and fsyncs, and rejects the pending flushes. */
  stop(): void {
    this.#isStopped = true;
    this.#rejectWaiters(closedError());
    this.#cancelCheckpoint?.();
    this.#wake();
    this.#queue = [];
    this.#flushTimer?.cancel();
    this.#flushTimer = null;
  }

  /** Resolves once no write or fsync is in flight. Call it after `stop`. */
  async waitUntilIdle(): Promise<void> {
    while (this.#isPumping || this.#flushCount > 0) {
      await new Promise<void>((resolve) => this.#idleWaiters.push(resolve));
    }
  }

  /**
   * Queues the creation of the segment's file. Has no effect if an earlier write creates the file
   * first.
   */
  #queueFileCreation(segment: Segment): void {
    assert(!this.#isStopped, "a stopped writer must not create files");
    this.#queue.push({ segment, buffers: [], batchEnds: [], byteCount: 0 });
    this.#startPump();
  }

  #startPump(isPrompt = false): void {
    if (this.#isPumping) return;
    this.#isPumping = true;
    if (isPrompt) this.#dependencies.scheduler.afterEvent(this);
    else this.#dependencies.scheduler.afterTick(this);
  }

  /** Writes the queued batches, synchronously as far as the disk allows. Called by the scheduler. */
  writeQueued(): void {
    try {
      for (let run = this.#queue.shift(); run !== undefined; run = this.#queue.shift()) {
        const mustWait = run.byteCount === 0 || this.#dependencies.epochCheckpoint.blocksWrites;
        if (mustWait || !run.segment.tryWrite(run.buffers, run.byteCount)) {
          void this.#writeAndResume(run);
          return;
        }
        this.#afterWrite(run);
      }
    } catch (error) {
      this.#endPump();
      this.#handleError(error);
      return;
    }
    this.#endPump();
    this.#assertInvariants();
  }

  async #writeAndResume(run: Run): Promise<void> {
    try {
      if (!run.segment.isCreated) await this.#createSegment(run.segment);
      if (this.#hasEnded() || run.byteCount === 0) return;
      if (this.#dependencies.epochCheckpoint.blocksWrites) await this.#checkpointEpochs();
      if (this.#hasEnded()) return;
      await run.segment.write(run.buffers, run.byteCount);
      if (!this.#hasEnded()) this.#afterWrite(run);
    } catch (error) {
      this.#handleError(error);
    } finally {
      this.writeQueued();
    }
  }

  /** Prepares the leader epoch checkpoint for a write. It fsyncs no records, whatever the flush policy. */
  #checkpointEpochs(): Promise<void> {
    const { epochCheckpoint, flushSlots } = this.#dependencies;
    return new Promise((resolve, reject) => {
      this.#cancelCheckpoint = resolve;
      const checkpoint = async (): Promise<void> => {
        this.#cancelCheckpoint = null;
        if (this.#hasEnded()) return;
        const hasSyncedDirectory = await epochCheckpoint.prepareWrite();
        // That fsync covers the segments too, because none is created while a write waits here.
        if (hasSyncedDirectory) this.#isDirectoryDirty = false;
      };
      flushSlots.run(checkpoint).then(resolve, reject);
    });
  }

  #endPump(): void {
    this.#isPumping = false;
    this.#wake();
  }

  async #createSegment(segment: Segment): Promise<void> {
    // Directory entries become durable in any order. Sync the earlier ones first, so that a power
    // loss cannot keep this segment while losing its predecessor or `partition.metadata`.
    if (this.#isDirectoryDirty || this.#unsyncedEntries.size > 0) await this.#syncNewEntries();
    if (this.#hasEnded()) return;
    await segment.create();
    this.#isDirectoryDirty = true;
    this.#unsyncedEntries.add(segment);
    // The previous segment is complete. Finish it concurrently with the writes to this one.
    if (this.#segments.length > 1 || this.#waiters.length > 0) this.#requestFlush();
  }

  async #syncNewEntries(): Promise<void> {
    const unsyncedEntries = [...this.#unsyncedEntries];
    this.#isDirectoryDirty = false;
    await this.#dependencies.syncDirectory();
    for (const segment of unsyncedEntries) this.#unsyncedEntries.delete(segment);
  }

  #afterWrite(run: Run): void {
    const wasCovered = this.#policy.isCovered;
    this.#writtenBytes += run.byteCount;
    this.#policy.wrote(run.batchEnds, this.#dependencies.clock.nowMs());
    if (run.segment.needsIndexWrite) {
      run.segment.storeIndexes(false).catch((error: unknown) => {
        this.#handleError(error);
      });
    }
    if (this.#waiters.length > 0) this.#requestFlush();
    else if (!this.#policy.isFlushDue()) this.#armTimer();
    // The journal gets only this run, so earlier writes must have a flush of their own.
    else if (!wasCovered || !this.#tryJournal(run)) this.#requestFlush();
    this.#dependencies.onAdvance();
  }

  /** Copies a written run to the journal. Returns false if the segment must be fsynced instead. */
  #tryJournal({ segment, buffers, byteCount }: Run): boolean {
    const { journal } = this.#dependencies;
    if (journal === undefined || !this.#isDataOnly()) return false;
    if (!journal.tryAppend(this, segment, buffers, byteCount)) return false;
    this.#beginFlush("journaling");
    return true;
  }

  onJournaled(): void {
    this.#completeFlush(must(this.#flushes.find(isJournaling), "a journal entry must be pending"));
    this.#startFlush();
    this.#wake();
    this.#assertInvariants();
  }

  /**
   * Arms the flush.ms timer. An fsync does not cancel it, since thousands may happen per interval.
   * Instead, the timer rechecks the deadline when it fires.
   */
  #armTimer(): void {
    const { clock, timers } = this.#dependencies;
    const { oldestUncoveredMs, flushMs } = this.#policy;
    if (this.#flushTimer !== null || oldestUncoveredMs === null || flushMs === Infinity) return;
    const delayMs = oldestUncoveredMs + flushMs - clock.nowMs();
    this.#flushTimer = timers.after(delayMs, () => {
      this.#flushTimer = null;
      if ((this.#policy.oldestUncoveredMs ?? Infinity) + flushMs > clock.nowMs()) this.#armTimer();
      else this.#requestFlush();
    });
  }

  #requestFlush(): void {
    this.#isFlushWanted = true;
    this.#startFlush();
  }

  /** Starts the requested flush, synchronously if a flush slot is free. */
  #startFlush(): void {
    if (this.#isFlushQueued || !this.#mayStartFlush()) return;
    this.#isFlushQueued = true;
    void this.#dependencies.flushSlots.run(async () => {
      this.#isFlushQueued = false;
      if (this.#mayStartFlush()) await this.#flush();
    });
  }

  /** Whether a flush has been requested, and may run alongside those in flight. */
  #mayStartFlush(): boolean {
    if (!this.#isFlushWanted || this.#isStopped) return false;
    return this.#flushCount < (this.#isDataOnly() && this.#isDataOnlyFlush ? MAX_SYNCS : 1);
  }

  /** Fsyncs everything written so far. */
  async #flush(): Promise<void> {
    this.#isFlushWanted = false;
    this.#isDataOnlyFlush = this.#isDataOnly();
    this.#flushCount += 1;
    const flush = this.#beginFlush("syncing");
    this.#assertInvariants();
    const parts: Promise<unknown>[] = [];
    try {
      await this.#sync(parts);
      this.#completeFlush(flush);
    } catch (error) {
      this.#handleError(error);
    } finally {
      // The first error is reported at once, but the other parts may still be doing I/O.
      if (this.#hasEnded()) await Promise.allSettled(parts);
      this.#flushCount -= 1;
      this.#startFlush();
      this.#wake();
      this.#assertInvariants();
    }
  }

  #beginFlush(state: Flush["state"]): Flush {
    const flush = { endOffset: this.#policy.startFlush(), writtenBytes: this.#writtenBytes, state };
    this.#flushes.push(flush);
    return flush;
  }

  /** Marks a flush as done, and advances the flushed offset up to the first one that is not. */
  #completeFlush(flush: Flush): void {
    flush.state = "done";
    if (this.#isStopped) return;
    for (let oldest = this.#flushes[0]; oldest?.state === "done"; oldest = this.#flushes[0]) {
      this.#flushes.shift();
      this.#flushedBytes = oldest.writtenBytes;
      this.#policy.flushed(oldest.endOffset);
      this.#lastFlushMs = this.#dependencies.clock.nowMs();
    }
    if (this.#policy.isFlushDue()) this.#isFlushWanted = true;
    this.#armTimer();
    this.#settleWaiters();
    this.#dependencies.onAdvance();
  }

  /**
   * Fsyncs the dirty segments and the leader epoch checkpoint, then the directory if it has new
   * entries. Adds each started operation to `parts`.
   */
  async #sync(parts: Promise<unknown>[]): Promise<void> {
    // Neither the file nor the directory exists yet. The first write creates them.
    if (!this.#segments.some((segment) => segment.isCreated)) return;
    const dirty = this.#segments.filter((segment) => segment.needsFlush);
    const hasFinished = dirty.some((segment) => segment.isFinishable);
    const isDirectoryDirty = this.#isDirectoryDirty || hasFinished;
    const unsyncedEntries = [...this.#unsyncedEntries];
    this.#isDirectoryDirty = false;
    const { clock, epochCheckpoint, recordFlushTime } = this.#dependencies;
    const startMs = clock.nowMs();
    const epochs = epochCheckpoint.sync();
    const segments = dirty.map((one) => (one.isFinishable ? one.finish() : one.datasync()));
    parts.push(epochs, ...segments);
    await allSynced(parts);
    // A write may have failed to fsync the directory meanwhile, and that must not be retried.
    if (this.#hasEnded()) return;
    if (isDirectoryDirty) await this.#dependencies.syncDirectory();
    if (dirty.length > 0) recordFlushTime?.(clock.nowMs() - startMs);
    for (const segment of unsyncedEntries) this.#unsyncedEntries.delete(segment);
    if (hasFinished) {
      const rest = this.#segments.filter((segment) => segment.state !== "inactive");
      this.#segments.splice(0, this.#segments.length, ...rest);
    }
  }

  /**
   * Whether a flush would only fsync one segment's data, with no indexes, checkpoints or directory
   * entries.
   */
  #isDataOnly(): boolean {
    const hasNames = this.#isDirectoryDirty || this.#unsyncedEntries.size > 0;
    return this.#segments.length === 1 && !hasNames && !this.#dependencies.epochCheckpoint.isDirty;
  }

  /** Runs when the queue has been written, when an fsync starts, and when a flush ends. */
  #assertInvariants(): void {
    assert(this.#flushedBytes <= this.#writtenBytes, "only written bytes are flushed");
    assert(this.#writtenBytes <= this.#queuedBytes, "only queued bytes are written");
    const maxSyncs = this.#isDataOnlyFlush ? MAX_SYNCS : 1;
    assert(this.#flushCount <= maxSyncs, "only data-only fsyncs overlap");
    if (this.#isStopped) {
      assert(this.#queue.length === 0, "a stopped writer has nothing queued");
      assert(this.#waiters.length === 0, "a stopped writer has rejected its waiters");
      return;
    }
    assert(this.#failure === null && this.#bug === null, "an error stops the writer");
    assert(this.#queue.length === 0 || this.#isPumping, "a queued batch has a write scheduled");
    assert(
      !this.#isFlushWanted || this.#isFlushQueued || this.#flushCount > 0,
      "a wanted flush waits only for a flush slot or for an fsync in flight",
    );
  }

  #isDrained(): boolean {
    const isIdle = !this.#isPumping && this.#flushes.length === 0 && !this.#isFlushWanted;
    return isIdle && this.#segments.length === 1 && !this.#isDirty();
  }

  #isDirty(): boolean {
    return this.#segments.some((segment) => segment.needsFlush);
  }

  /** Wakes the callers of `drain` and `waitUntilIdle`, so that they recheck their condition. */
  #wake(): void {
    const waiters = this.#idleWaiters;
    if (waiters.length === 0) return;
    this.#idleWaiters = [];
    for (const resolve of waiters) resolve();
  }

  /**
   * Whether the writer has stopped. This is a method so that TypeScript does not narrow the value
   * across an `await`.
   */
  #hasEnded(): boolean {
    return this.#isStopped;
  }

  #settleWaiters(): void {
    if (this.#waiters.length === 0) return;
    const ready = this.#waiters.filter((waiter) => waiter.isDone());
    this.#waiters = this.#waiters.filter((waiter) => !ready.includes(waiter));
    for (const waiter of ready) waiter.resolve();
  }

  #rejectWaiters(error: unknown): void {
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const waiter of waiters) waiter.reject(error);
  }

  /**
   * Fails the writer on a DiskError. Any other error is a bug and is rethrown, which crashes the
   * process.
   */
  #handleError(error: unknown): void {
    if (error instanceof DiskError) {
      // An fsync that was in flight during a recoverable failure may still fail permanently.
      if (!this.#isStopped || this.#failure !== null) this.fail(error);
      return;
    }
    this.#bug ??= { error };
    this.#rejectWaiters(error);
    this.stop();
    throw error;
  }
}

function isJournaling({ state }: Flush): boolean {
  return state === "journaling";
}

function storageError(cause: DiskError): KafkaError {
  return new KafkaError("KAFKA_STORAGE_ERROR", `disk error: ${cause.message}`, { cause });
}

function closedError(): KafkaError {
  return new KafkaError("NOT_LEADER_OR_FOLLOWER", "the log is closed");
}
