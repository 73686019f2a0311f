import { assert } from "../../base/assert.ts";
import { DiskError } from "../../base/disk.ts";
import type { Uuid } from "../../base/ids.ts";
import type { Limiter } from "../../base/limiter.ts";
import { type Random, randomBelow } from "../../base/random.ts";
import type { TimerQueue } from "../../base/timer-queue.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import {
  batchBaseOffset,
  batchLastOffset,
  batchMaxTimestamp,
} from "../../protocol/records/batch.ts";
import type { EpochStart } from "../format/checkpoint.ts";
import type { DirectorySync } from "../format/directory-sync.ts";
import { offsetFileName } from "../format/file-names.ts";
import type { LeaderEpochs } from "../format/leader-epochs.ts";
import { EpochCheckpoint } from "./epoch-checkpoint.ts";
import type { Journal } from "../journal/journal.ts";
import type { WriteScheduler } from "./write-scheduler.ts";
import type { LogConfig } from "../segment/log-config.ts";
import { createPartitionDirectory } from "../format/log-files.ts";
import { LogSegments } from "./segments.ts";
import { LogWriter } from "./writer.ts";
import type { ProducerState } from "../format/producer-state.ts";
import type { RecoveredLog } from "./recovery.ts";
import {
  type CorruptRange,
  isMissingRange,
  MISSING_SEGMENT_PLACEHOLDER,
  placeholderRange,
} from "../segment/corruption.ts";
import { Segment, type SegmentDependencies } from "../segment/segment.ts";

export interface LogStateDependencies extends SegmentDependencies {
  readonly timers: TimerQueue;
  readonly scheduler: WriteScheduler;
  readonly journal: Journal | undefined;
  readonly flushSlots: Limiter;
  readonly parentSync: DirectorySync;
  /** Source of randomness for segment.jitter.ms. Undefined disables jitter. */
  readonly random: Random | undefined;
  readonly recordFlushTime: ((elapsedMs: number) => void) | undefined;
  readonly onAdvance: () => void;
  readonly onFailure: (error: DiskError) => void;
}

export interface LogStateOptions {
  readonly directory: string;
  readonly topicId: Uuid | undefined;
  readonly config: LogConfig;
  readonly logStartOffset: number;
  /** Whether the partition directory and its `partition.metadata` are known to exist durably. */
  readonly isDirectoryDurable: boolean;
}

/**
 * The in-memory state of a log between two recoveries: its segments, leader epoch cache, producer
 * state and writer. A truncation, or recovery from a full disk, builds a new LogState from the
 * files.
 */
export class LogState {
  readonly segments: LogSegments;
  readonly epochs: LeaderEpochs;
  readonly producers: ProducerState;
  readonly writer: LogWriter;
  /**
   * Whether recovery skipped corrupt batches, so that the producer and transaction state may be
   * incomplete.
   */
  readonly hasSkippedCorruption: boolean;
  /**
   * Invariant: logStartOffset <= flushedEndOffset <= writtenEndOffset <= logEndOffset
   * (`log-offsets-ordered`).
   */
  logStartOffset = 0;
  logEndOffset: number;
  purgedEndOffset: number;
  /** The offset from which a truncation has begun to remove records. A full disk can interrupt it. */
  truncationOffset = Infinity;

  readonly #dependencies: LogStateDependencies;
  readonly #directory: string;
  readonly #topicId: Uuid | undefined;
  readonly #epochCheckpoint: EpochCheckpoint;
  /** The corrupt ranges whose batches the producer state may lack. */
  #skippedRanges: readonly CorruptRange[];
  /** The end of the last corrupt range in which an unknown leader epoch may start, or 0. */
  readonly #unknownEpochsEndOffset: number;
  #config: LogConfig;
  #snapshotOffset = -1;
  #isDirectoryDurable: boolean;

  constructor(
    dependencies: LogStateDependencies,
    options: LogStateOptions,
    recovered: RecoveredLog,
  ) {
    this.#dependencies = dependencies;
    this.#directory = options.directory;
    this.#topicId = options.topicId;
    this.#config = options.config;
    this.#isDirectoryDurable = options.isDirectoryDurable;
    this.epochs = recovered.epochs;
    this.producers = recovered.producers;
    this.#skippedRanges = recovered.segments.flatMap(({ corruptRanges }) => corruptRanges.all);
    this.hasSkippedCorruption = this.#skippedRanges.length > 0;
    this.#unknownEpochsEndOffset =
      recovered.areEpochsRebuilt === true ? (this.#skippedRanges.at(-1)?.endOffset ?? 0) : 0;
    this.logEndOffset = recovered.logEndOffset;
    this.purgedEndOffset = recovered.purgedEndOffset;
    const firstBase = recovered.segments[0]?.baseOffset ?? recovered.logEndOffset;
    this.advanceStartOffset(Math.max(options.logStartOffset, firstBase));
    this.segments = new LogSegments(
      recovered.segments.length > 0 ? recovered.segments : [this.#newSegment()],
    );
    this.segments.active.rollJitterMs = this.#rollJitterMs();
    this.#epochCheckpoint = new EpochCheckpoint(
      dependencies.disk,
      options.directory,
      this.epochs,
      () => this.mayLackEpochs,
    );
    this.writer = new LogWriter(
      {
        clock: dependencies.clock,
        timers: dependencies.timers,
        scheduler: dependencies.scheduler,
        journal: dependencies.journal,
        flushSlots: dependencies.flushSlots,
        epochCheckpoint: this.#epochCheckpoint,
        syncDirectory: () => this.syncDirectory(),
        recordFlushTime: dependencies.recordFlushTime,
        onAdvance: dependencies.onAdvance,
        onFailure: dependencies.onFailure,
      },
      {
        topicId: options.topicId,
        segment: this.segments.active,
        endOffset: recovered.logEndOffset,
        flushedEndOffset: recovered.flushedEndOffset,
        isDirectoryDirty: !options.isDirectoryDurable,
        config: options.config,
      },
    );
  }

  get failure(): DiskError | null {
    return this.writer.failure;
  }

  get isDirectoryDurable(): boolean {
    return this.#isDirectoryDurable;
  }

  get mayLackEpochs(): boolean {
    return this.logStartOffset < this.#unknownEpochsEndOffset;
  }

  updateConfig(config: LogConfig): void {
    this.#config = config;
    this.segments.active.indexIntervalBytes = config.indexIntervalBytes;
    this.writer.updateConfig(config);
  }

  /**
   * Raises the log start offset to at least `offset`. Corruption below it is never repaired, so a
   * transaction whose marker may be there would block read_committed consumers forever. It is
   * dropped: all its records are deleted, so its outcome no longer matters.
   */
  advanceStartOffset(offset: number): void {
    this.logStartOffset = Math.max(this.logStartOffset, offset);
    for (const range of this.#skippedRanges) {
      if (range.offset >= this.logStartOffset) continue;
      this.producers.removeOpenBelow(Math.min(range.endOffset, this.logStartOffset));
    }
  }

  /**
   * Appends a batch whose offsets are already assigned, rolling the segment if necessary. `bytes`
   * is a copy of `batch` that stays valid until it has been written.
   */
  append(batch: Buffer, bytes: Buffer, leaderEpoch: number): void {
    const lastOffset = batchLastOffset(batch);
    assert(lastOffset >= this.logEndOffset, "a batch must contain at least one new offset");
    const timestampMs = batchMaxTimestamp(batch);
    const next = { sizeBytes: batch.length, lastOffset, timestampMs };
    if (this.segments.active.shouldRoll(next, rollLimits(this.#config))) this.#roll();
    this.epochs.assign(leaderEpoch, batchBaseOffset(batch));
    const completed = this.producers.update(batch, 0, this.#dependencies.clock.nowMs());
    const { active } = this.segments;
    active.add(batch);
    if (completed?.isAborted === true) active.addAbortedTransaction(completed);
    this.logEndOffset = lastOffset + 1;
    this.writer.write(active, bytes, lastOffset + 1);
  }

  /**
   * Rolls a new segment and starts creating its file, unless the active segment is empty. Returns
   * whether it rolled.
   */
  maybeRoll(): boolean {
    if (this.segments.active.sizeBytes === 0) return false;
    this.#roll();
    this.writer.begin(this.segments.active);
    return true;
  }

  /**
   * Writes and fsyncs everything appended so far, and finishes the rolled segments. The caller must
   * not append meanwhile. Throws DiskError, or KafkaError NOT_LEADER_OR_FOLLOWER if the log is
   * closed first.
   */
  async drain(): Promise<void> {
    await this.writer.drain();
    if (this.failure !== null) throw this.failure;
    if (this.writer.isStopped) {
      throw new KafkaError("NOT_LEADER_OR_FOLLOWER", "the log is closed");
    }
  }

  /**
   * Writes the active segment's indexes and a producer snapshot, so that a start after a clean
   * shutdown needs no scan. Throws DiskError.
   */
  async storeForCleanShutdown(): Promise<void> {
    const { active } = this.segments;
    if (!active.isCreated) return;
    if (active.sizeBytes > 0) await active.storeIndexes(true, true);
    // Retention may have advanced the first leader epoch, which shows where the log starts.
    await this.#epochCheckpoint.sync();
    // Kafka takes a missing `.txnindex` to mean that nothing was aborted, so the file's
    // directory entry must be durable too.
    if (active.hasTxnIndexEntries) await this.syncDirectory();
    // The snapshot is not fsynced. If a power loss corrupts it, the next start just replays more
    // batches.
    if (this.#snapshotOffset === this.logEndOffset || !this.#maySnapshotProducers) return;
    const path = `${this.#directory}/${offsetFileName(this.logEndOffset, ".snapshot")}`;
    const file = await this.#dependencies.disk.open(path, { create: true, truncate: true });
    try {
      await file.writev([this.producers.encode()], 0);
    } finally {
      await file.close();
    }
  }

  /**
   * Reads the file sizes of the segments that recovery did not scan, and records the offsets of
   * placeholders for missing segments as corrupt. Throws DiskError.
   */
  async loadSegmentSizes(): Promise<void> {
    for (const segment of this.segments.list) {
      // One at a time, because a log can have more segments than the limit on open files.
      await segment.loadSize();
      if (segment.sizeBytes !== MISSING_SEGMENT_PLACEHOLDER.length) continue;
      if (segment.corruptRanges.all.length > 0) continue;
      const endOffset = this.segments.endOffsetOf(segment, this.logEndOffset);
      segment.corruptRanges.add(placeholderRange(segment.baseOffset, endOffset));
    }
  }

  /**
   * Takes over what the files do not show from the state that this one replaces: a log start offset
   * that advanced during the recovery, and the corruption that reads had found below `scanOffset`.
   */
  inherit(old: LogState, scanOffset: number): void {
    // A repair leaves no trace of the part of a range that is below the log start offset.
    const deleted = old.#skippedRanges.filter(({ offset }) => offset < old.logStartOffset);
    this.#skippedRanges = [...deleted, ...this.#skippedRanges];
    this.advanceStartOffset(Math.min(old.logStartOffset, this.logEndOffset));
    for (const { baseOffset, sizeBytes, corruptRanges } of old.segments.list) {
      const ranges = corruptRanges.all.filter((range) => !isMissingRange(range));
      if (ranges.length === 0 || baseOffset >= scanOffset) continue;
      const segment = this.segments.list.find((each) => each.baseOffset === baseOffset);
      if (segment?.sizeBytes !== sizeBytes || hasCorruption([segment])) continue;
      for (const range of ranges) segment.corruptRanges.add(range);
    }
  }

  /**
   * Adds epoch starts that a repair has found, while the writer is stopped. The repaired batches
   * may be written once this resolves. Throws DiskError.
   */
  async restoreEpochs(starts: readonly EpochStart[]): Promise<void> {
    for (const start of starts) this.epochs.insert(start);
    await this.#epochCheckpoint.prepareWrite();
  }

  /** Stops the writer, waits for its I/O in flight, and closes all segments. */
  async release(): Promise<void> {
    this.writer.stop();
    await this.writer.waitUntilIdle();
    await Promise.all(this.segments.list.map((segment) => segment.close()));
  }

  /** Fsyncs the partition directory, creating it first if necessary. Throws DiskError. */
  async syncDirectory(): Promise<void> {
    const { disk, parentSync } = this.#dependencies;
    const directory = this.#directory;
    // Segments are only created in a durable directory, so an existing segment implies one.
    if (this.#isDirectoryDurable || this.#hasFiles) {
      await disk.syncDir(directory);
    } else {
      await parentSync.creations.run(async () => {
        await createPartitionDirectory(disk, directory, { topicId: this.#topicId, parentSync });
      });
    }
    this.#isDirectoryDurable = true;
  }

  #roll(): void {
    const offset = this.logEndOffset;
    const snapshot = this.#maySnapshotProducers ? { offset, bytes: this.producers.encode() } : null;
    this.segments.active.roll(snapshot);
    this.#snapshotOffset = offset;
    const segment = this.#newSegment();
    segment.rollJitterMs = this.#rollJitterMs();
    this.segments.push(segment);
  }

  #newSegment(): Segment {
    return Segment.active(this.#dependencies, {
      directory: this.#directory,
      baseOffset: this.logEndOffset,
      indexIntervalBytes: this.#config.indexIntervalBytes,
    });
  }

  #rollJitterMs(): number {
    const { segmentJitterMs, segmentMs } = this.#config;
    const { random } = this.#dependencies;
    const boundMs = Math.min(segmentJitterMs, segmentMs, 2 ** 32);
    return boundMs > 0 && random !== undefined ? randomBelow(random, boundMs) : 0;
  }

  /**
   * False while the producer state lacks batches that a repair may yet restore. The next recovery
   * would trust a snapshot of it, and accept producers before the repair.
   */
  get #maySnapshotProducers(): boolean {
    return !this.hasSkippedCorruption || !hasCorruption(this.segments.list);
  }

  get #hasFiles(): boolean {
    return this.segments.list.some((segment) => segment.isCreated);
  }
}

function hasCorruption(segments: readonly Segment[]): boolean {
  return segments.some(({ corruptRanges }) => corruptRanges.all.length > 0);
}

/**
 * Returns the roll limits of a log. For a compacted topic, max.compaction.lag.ms caps segment.ms
 * (KIP-354).
 */
function rollLimits(config: LogConfig): LogConfig {
  const { cleanupPolicy, segmentMs, maxCompactionLagMs } = config;
  if (!cleanupPolicy.compacts || maxCompactionLagMs >= segmentMs) return config;
  return { ...config, segmentMs: maxCompactionLagMs };
}
