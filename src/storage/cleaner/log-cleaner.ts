import type { Clock } from "../../base/clock.ts";
import { type Disk, DiskError, isNotFound, isResourceExhausted } from "../../base/disk.ts";
import type { WideInt64 } from "../../base/int64.ts";
import type { Logger } from "../../base/logger.ts";
import { MailboxClosedError } from "../../base/mailbox.ts";
import type { Offload } from "../../base/offload.ts";
import {
  batchLastOffset,
  batchMaxTimestamp,
  batchProducerEpoch,
  batchExactProducerId,
  isControl,
} from "../../protocol/records/batch.ts";
import { isCorruptMessage, KafkaError } from "../../protocol/errors/kafka-error.ts";
import { readFirstHeader } from "../segment/batch-source.ts";
import { CleanedTransactions } from "./cleaned-transactions.ts";
import { CleaningAbortedError, CleanerThrottle } from "./throttle.ts";
import { type CleaningPlan, groupSegments, planCleaning } from "./cleaning-plan.ts";
import type { CompactionRules } from "./compaction.ts";
import { ensurePurgeCheckpoint } from "../format/log-files.ts";
import type { Log } from "../log/log.ts";
import type { LogSegments } from "../log/segments.ts";
import { OffsetMap } from "./offset-map.ts";
import type { ProducerSnapshotEntry } from "../format/producer-snapshot.ts";
import type { Segment } from "../segment/segment.ts";
import {
  type CleanedSegment,
  cleanGroup,
  buildOffsetMap,
  type SourceSegment,
} from "./segment-cleaner.ts";
import { removeCleaned, swapSegments } from "../segment/swap.ts";
import type { SegmentSummary } from "../log/types.ts";

export interface LogCleanerDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly offload: Offload;
}

/** The broker configs of the log cleaner. */
export interface LogCleanerOptions {
  /** log.cleaner.backoff.ms: how long to sleep at startup, and when no log needs cleaning. */
  readonly backoffMs: number;
  /** log.cleaner.dedupe.buffer.size: max memory for the offset map of one round. */
  readonly dedupeBufferBytes: number;
  /** log.cleaner.io.max.bytes.per.second: limit on reads plus writes. Infinity means no limit. */
  readonly maxBytesPerSecond: number;
  /**
   * Whether only a producer's last batch outlives its records, as in Kafka. By default its last five
   * do, and so do their transaction markers.
   */
  readonly retainsLastBatchOnly?: boolean;
}

/** The cleaner's access to the logs and their checkpoints, provided by the LogManager. */
export interface CleanableLogs {
  /** Returns all open logs that have not failed, whether compacted or not. */
  logsOnline(): Iterable<Log>;
  /**
   * Returns the offset at which the log's last round ended (`cleaner-offset-checkpoint`), or 0 if
   * there was none.
   */
  cleanedOffset(log: Log): number;
  /**
   * Returns the offset below which the log may be cleaned: the lower of the high watermark and the
   * last stable offset.
   */
  stableEndOffset(log: Log): number;
  /**
   * Durably checkpoints the log's recovery point. This must precede compaction, because recovery
   * truncates the log at an offset gap above that point. Throws CleaningAbortedError if the
   * checkpoint cannot be written.
   */
  checkpointFlushed(log: Log): Promise<void>;
  /**
   * Durably checkpoints the offset at which a round ended. Throws CleaningAbortedError if the
   * checkpoint cannot be written.
   */
  checkpointCleaned(log: Log, cleanedOffset: number): Promise<void>;
  /** Deletes the expired segments of the logs with cleanup.policy=compact,delete. */
  applyRetention(): Promise<void>;
}

/** Max number of segments whose indexes are loaded concurrently. */
const MAX_CONCURRENT_INDEX_LOADS = 16;

/** A log that needs cleaning, with its segments at the time the plan was made. */
interface DirtyLog {
  readonly log: Log;
  readonly segments: LogSegments;
  readonly plan: CleaningPlan;
}

/**
 * Compacts the broker's logs in the background, one at a time and dirtiest first. Its I/O is
 * throttled, and it yields to the event loop regularly. It rewrites only inactive, flushed segments
 * below the last stable offset. A log that cannot be read is reported and skipped until it is
 * repaired or the broker restarts. As in Kafka, each round ends with the retention of compacted logs.
 */
export class LogCleaner {
  readonly #dependencies: LogCleanerDependencies;
  readonly #options: LogCleanerOptions;
  readonly #logs: CleanableLogs;
  readonly #throttle: CleanerThrottle;
  readonly #uncleanable = new WeakSet<Log>();
  /**
   * Logs whose cleaning failed for lack of disk space. They are skipped until no other log needs
   * cleaning.
   */
  readonly #outOfSpace = new Set<Log>();
  #running: Promise<void> | null = null;
  /** The length of the sleep between two rounds, or null during a round. */
  #sleepMs: number | null = null;

  constructor(
    dependencies: LogCleanerDependencies,
    logs: CleanableLogs,
    options: LogCleanerOptions,
  ) {
    this.#dependencies = dependencies;
    this.#logs = logs;
    this.#options = options;
    this.#throttle = new CleanerThrottle(dependencies.clock, options);
  }

  start(): void {
    this.#running ??= this.#run();
  }

  /** Starts a round if log.cleaner.backoff.ms has changed since the cleaner went to sleep. */
  onConfigChanged(): void {
    if (this.#sleepMs !== null && this.#sleepMs !== this.#options.backoffMs) this.#throttle.wake();
  }

  /**
   * Aborts the current round and stops the cleaner. Resolves once it no longer accesses any file.
   * Idempotent.
   */
  async close(): Promise<void> {
    this.#throttle.stop();
    await this.#running;
  }

  /**
   * Cleans the log with the highest dirty ratio. Returns false if the caller should back off,
   * usually because no log needs cleaning.
   */
  async cleanDirtiest(): Promise<boolean> {
    const found = await this.#findDirtiest();
    if (found === null) {
      this.#outOfSpace.clear();
      return false;
    }
    try {
      await found.log.rewriter.runRewrite(() => this.#clean(found));
      return true;
    } catch (error) {
      if (isCorruptMessage(error)) await locateCorruption(found);
      this.#handleError(found.log, error);
      // If this log ran out of disk space, try the other logs before backing off.
      return this.#outOfSpace.has(found.log);
    }
  }

  async #run(): Promise<void> {
    // Kafka's cleaner begins with a round, but that precedes the loading of the high watermarks, and
    // so finds nothing to do.
    await this.#backOff();
    while (!this.#throttle.isStopped) {
      const hasCleaned = await this.cleanDirtiest();
      await this.#logs.applyRetention();
      if (!hasCleaned) await this.#backOff();
    }
  }

  async #backOff(): Promise<void> {
    this.#sleepMs = this.#options.backoffMs;
    await this.#throttle.wait(this.#sleepMs);
    this.#sleepMs = null;
  }

  async #findDirtiest(): Promise<DirtyLog | null> {
    let dirtiest: DirtyLog | null = null;
    for (const log of this.#logs.logsOnline()) {
      const isSkipped = this.#uncleanable.has(log) || this.#outOfSpace.has(log);
      if (!log.config.cleanupPolicy.compacts || isSkipped) continue;
      // Skip a corrupt log until it has been repaired.
      if (log.corruptRanges.length > 0) continue;
      try {
        const found = await this.#planIfDue(log);
        if (found !== null && found.plan.dirtyRatio > (dirtiest?.plan.dirtyRatio ?? -1)) {
          dirtiest = found;
        }
      } catch (error) {
        this.#handleError(log, error);
      }
      if (this.#throttle.isStopped) return null;
    }
    return dirtiest;
  }

  /** Plans a round for the log. Returns null if the log does not need cleaning yet. */
  async #planIfDue(log: Log): Promise<DirtyLog | null> {
    // Records past max.compaction.lag.ms must not wait for an append to roll the active segment.
    if (await this.#isOverdue(log, log.segments.active)) log.rollSegment();
    const { segments } = log;
    if (segments.list.length === 1) return null;
    for (;;) {
      const plan = await this.#plan(log);
      if (this.#throttle.isStopped || !(await this.#isDue(log, plan))) return null;
      // Only the batches prove that a segment is older than min.compaction.lag.ms (rule
      // `verify-before-delete`).
      const { firstDirtyOffset, firstUncleanableOffset } = plan;
      const isProven =
        log.config.minCompactionLagMs === 0 ||
        plan.segments.every((each) => each.isVerified || each.endOffset <= firstDirtyOffset);
      if (isProven) return { log, segments, plan };
      if (!(await log.verifySegments(firstDirtyOffset, firstUncleanableOffset))) return null;
    }
  }

  async #plan(log: Log): Promise<CleaningPlan> {
    const endOffset = this.#logs.stableEndOffset(log);
    return planCleaning(await cleanableSegments(log), {
      endOffset,
      cleanedOffset: this.#logs.cleanedOffset(log),
      logStartOffset: log.logStartOffset,
      minCompactionLagMs: log.config.minCompactionLagMs,
      nowMs: this.#dependencies.clock.wallMs(),
    });
  }

  async #isDue(log: Log, plan: CleaningPlan): Promise<boolean> {
    if (plan.dirtyBytes === 0) return false;
    if (plan.dirtyRatio > log.config.minCleanableDirtyRatio) return true;
    for (const segment of segmentsOf(log, plan)) {
      if (segment.baseOffset < plan.firstDirtyOffset) continue;
      if (await this.#isOverdue(log, segment)) return true;
    }
    return false;
  }

  /** Whether the segment's first batch is older than max.compaction.lag.ms. */
  async #isOverdue(log: Log, segment: Segment): Promise<boolean> {
    const { maxCompactionLagMs } = log.config;
    if (maxCompactionLagMs === Infinity || !segment.isCreated) return false;
    const timestampMs = await firstTimestamp(segment);
    return timestampMs > 0 && timestampMs < this.#dependencies.clock.wallMs() - maxCompactionLagMs;
  }

  async #clean({ log, segments, plan }: DirtyLog): Promise<void> {
    const { clock, logger } = this.#dependencies;
    const { directory } = log;
    const { firstDirtyOffset, firstUncleanableOffset } = plan;
    const startMs = clock.nowMs();
    await this.#prepare(log);
    let rest: readonly Segment[] = segmentsOf(log, plan);
    const checkAborted = (): void => this.#checkAborted(log, segments, rest);
    checkAborted();
    const epochAt = (offset: number): number => log.leaderEpochAt(offset);
    const dependencies = { ...this.#dependencies, throttle: this.#throttle, checkAborted, epochAt };
    const map = new OffsetMap({
      keyCount: firstUncleanableOffset - firstDirtyOffset,
      maxBytes: this.#options.dedupeBufferBytes,
    });
    const mappedOffset = await buildOffsetMap(dependencies, directory, {
      segments: sourcesOf(log, rest),
      startOffset: firstDirtyOffset,
      map,
      transactions: await transactionsOf(log, firstDirtyOffset, firstUncleanableOffset),
    });
    const round = { firstDirtyOffset, mappedOffset, nowMs: clock.wallMs() };
    const rules = rulesFor(log, map, round, this.#options);
    const transactions = await transactionsOf(log, 0, firstUncleanableOffset);
    const touched = rest.filter(({ baseOffset }) => baseOffset < mappedOffset);
    const sizes = { before: 0, after: 0 };
    for (const group of await this.#group(log, plan, touched)) {
      const cleaned = await cleanGroup(dependencies, directory, {
        segments: sourcesOf(log, group),
        rules,
        transactions,
        indexIntervalBytes: log.config.indexIntervalBytes,
      });
      checkAborted();
      if (cleaned.isUnchanged) {
        await removeCleaned(this.#dependencies.disk, directory, cleaned.baseOffset);
      } else {
        await this.#replace(log, group, cleaned);
      }
      sizes.before += cleaned.oldSizeBytes;
      sizes.after += cleaned.isUnchanged ? cleaned.oldSizeBytes : cleaned.sizeBytes;
      rest = rest.filter((segment) => !group.includes(segment));
    }
    // Exclude concurrent truncation: the checkpoint must never be above the log end offset.
    await log.rewriter.withSegmentsLocked(() => {
      checkAborted();
      return this.#logs.checkpointCleaned(log, mappedOffset);
    });
    logger.info(
      {
        directory,
        fromOffset: firstDirtyOffset,
        toOffset: mappedOffset,
        keyCount: map.keyCount,
        bytesBefore: sizes.before,
        bytesAfter: sizes.after,
        durationMs: Math.round(clock.nowMs() - startMs),
      },
      "Compacted log",
    );
  }

  /** Makes durable what recovery needs to know about a cleaned log. */
  async #prepare(log: Log): Promise<void> {
    // Flush first, so that the markers that made the range stable are durable. If a power loss
    // dropped one, its transaction would be open again after its records had been compacted.
    await log.flush();
    await this.#logs.checkpointFlushed(log);
    await log.rewriter.withSegmentsLocked(() =>
      ensurePurgeCheckpoint(this.#dependencies.disk, log),
    );
  }

  /** Splits the segments into groups that are each merged into one cleaned segment. */
  async #group(
    log: Log,
    plan: CleaningPlan,
    segments: readonly Segment[],
  ): Promise<readonly (readonly Segment[])[]> {
    const summaries = new Map(plan.segments.map((each) => [each.baseOffset, each]));
    const measure = async (segment: Segment) => {
      const summary = summaries.get(segment.baseOffset);
      if (summary === undefined)
        throw new CleaningAbortedError("a segment was removed during cleaning");
      const sizes = await segment.use(({ indexes }) =>
        Promise.resolve({
          indexBytes: indexes.offsets.bytes.sizeBytes,
          timeIndexBytes: indexes.times.bytes.sizeBytes,
        }),
      );
      return { ...summary, ...sizes, segment };
    };
    const groupable = [];
    for (let start = 0; start < segments.length; start += MAX_CONCURRENT_INDEX_LOADS) {
      const some = segments.slice(start, start + MAX_CONCURRENT_INDEX_LOADS);
      groupable.push(...(await Promise.all(some.map(measure))));
    }
    const groups = groupSegments(groupable, log.config);
    return groups.map((group) => group.map(({ segment }) => segment));
  }

  async #replace(log: Log, old: readonly Segment[], cleaned: CleanedSegment): Promise<void> {
    const { disk } = this.#dependencies;
    const { nextOffset, purgedEndOffset } = cleaned;
    if (purgedEndOffset > 0) await log.recordPurge(purgedEndOffset);
    const baseOffsets = old.map(({ baseOffset }) => baseOffset);
    const isReplaced = await log.rewriter.replaceSegments(old, {
      nextOffset,
      corruptRanges: [],
      swapFiles: () => swapSegments(disk, log.directory, baseOffsets),
    });
    if (!isReplaced) throw new CleaningAbortedError("a segment was removed during cleaning");
  }

  /**
   * Throws CleaningAbortedError if the log has gone offline or its segments have changed. Called
   * after each I/O wait.
   */
  #checkAborted(log: Log, segments: LogSegments, rest: readonly Segment[]): void {
    const isOnline = log.failure === null && [...this.#logs.logsOnline()].includes(log);
    // A different LogSegments object means that the log was truncated, even if it has grown back
    // since.
    const isSame = log.segments === segments && log.corruptRanges.length === 0;
    const currentSegments = new Set(segments.list);
    if (isOnline && isSame && rest.every((segment) => currentSegments.has(segment))) return;
    throw new CleaningAbortedError("the log changed during cleaning");
  }

  /**
   * Handles a failed round. Interruptions and resource shortages are retried later, other disk
   * errors fail the log, and unreadable data makes the log uncleanable.
   */
  #handleError(log: Log, error: unknown): void {
    const { logger } = this.#dependencies;
    const { directory } = log;
    if (isCleaningInterrupted(error)) {
      logger.info({ directory, reason: (error as Error).message }, "Aborted log compaction");
    } else if (error instanceof DiskError && isResourceExhausted(error)) {
      this.#outOfSpace.add(log);
      logger.warn(
        { directory, error },
        "Not enough disk space or file descriptors to compact the log; will retry",
      );
    } else if (error instanceof DiskError) {
      log.fail(error);
    } else if (error instanceof KafkaError) {
      const isClosed = error.errorName === "NOT_LEADER_OR_FOLLOWER";
      if (log.failure !== null || isClosed) return;
      // Known corruption may still be repaired from another replica, so do not give up on such a
      // log.
      if (log.corruptRanges.length === 0) this.#uncleanable.add(log);
      logger.error(
        { directory, error },
        "Cannot compact the log, so it will keep growing. The corrupt segment is repaired automatically if another replica has it. " +
          "Otherwise restore the segment file from a backup and restart the broker",
      );
    } else {
      throw error;
    }
  }
}

/**
 * Whether an error only means that the log or one of its files was closed or removed during
 * cleaning, and not that the disk is faulty.
 */
export function isCleaningInterrupted(error: unknown): boolean {
  return (
    error instanceof CleaningAbortedError ||
    error instanceof MailboxClosedError ||
    isNotFound(error) ||
    (error instanceof DiskError && error.code === "EBADF")
  );
}

/**
 * Summarizes the log's segments for planning. Timestamps require loading the indexes, so they are
 * fetched only if min.compaction.lag.ms is set.
 */
async function cleanableSegments(log: Log): Promise<readonly SegmentSummary[]> {
  if (log.config.minCompactionLagMs > 0) return await log.segmentSummaries();
  const { list } = log.segments;
  return list.map(({ baseOffset, sizeBytes, state }, index) => ({
    baseOffset,
    endOffset: list[index + 1]?.baseOffset ?? log.logEndOffset,
    sizeBytes,
    maxTimestampMs: -1,
    isVerified: false,
    isActive: state !== "inactive",
  }));
}

/**
 * Rescans the planned segments to record their corrupt offset ranges. The cleaner knows only a file
 * position, but repair needs offsets. Read errors are ignored.
 */
async function locateCorruption({ log, plan }: DirtyLog): Promise<void> {
  const epochAt = (offset: number): number => log.leaderEpochAt(offset);
  for (const segment of segmentsOf(log, plan)) {
    // The segment may have been deleted in the meantime.
    if (!log.segments.list.includes(segment)) continue;
    const endOffset = log.segments.endOffsetOf(segment, log.logEndOffset);
    try {
      await segment.rebuildIndexes({ endOffset, epochAt });
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
    }
  }
}

function segmentsOf(log: Log, plan: CleaningPlan): readonly Segment[] {
  const bases = new Set(plan.segments.map(({ baseOffset }) => baseOffset));
  return log.segments.list.filter(({ baseOffset }) => bases.has(baseOffset));
}

/** Returns the current extents of segments. A repair may have changed them since the plan was made. */
function sourcesOf(log: Log, segments: readonly Segment[]): SourceSegment[] {
  const { list } = log.segments;
  const endOffsets = new Map(list.map((each, index) => [each, list[index + 1]?.baseOffset]));
  return segments.map((segment) => {
    const endOffset = endOffsets.get(segment);
    if (endOffset === undefined)
      throw new CleaningAbortedError("a segment was removed during cleaning");
    return { baseOffset: segment.baseOffset, endOffset, sizeBytes: segment.sizeBytes };
  });
}

async function transactionsOf(
  log: Log,
  startOffset: number,
  endOffset: number,
): Promise<CleanedTransactions> {
  const transactions = new CleanedTransactions();
  transactions.addAborted(await log.abortedTransactions(startOffset, endOffset));
  return transactions;
}

function rulesFor(
  log: Log,
  map: OffsetMap,
  round: {
    readonly firstDirtyOffset: number;
    readonly mappedOffset: number;
    readonly nowMs: number;
  },
  { retainsLastBatchOnly = false }: LogCleanerOptions,
): CompactionRules {
  const producers = new Map<WideInt64, ProducerSnapshotEntry[]>();
  for (const entry of log.producerEntries()) {
    const entries = producers.get(entry.producerId);
    if (entries === undefined || retainsLastBatchOnly) producers.set(entry.producerId, [entry]);
    else entries.push(entry);
  }
  return {
    nowMs: round.nowMs,
    deleteRetentionMs: log.config.deleteRetentionMs,
    newestOffset: (key) => map.get(key),
    endOffset: round.mappedOffset,
    // A dirty tombstone may have a delete horizon from another replica. The values that it deletes
    // must be gone before it is purged, or a follower that starts in between would copy only them.
    purgeLimitOffset: Math.min(round.firstDirtyOffset, log.purgeLimitOffset),
    // Keep the batches needed to detect retries. For a producer without data batches, keep the
    // marker that carries its epoch, for fencing.
    isNeededByProducer: (bytes, at) => {
      const entries = producers.get(batchExactProducerId(bytes, at));
      if (entries === undefined) return false;
      const lastOffset = batchLastOffset(bytes, at);
      return entries.some((entry) =>
        entry.lastOffset >= 0
          ? entry.lastOffset === lastOffset
          : isControl(bytes, at) && entry.epoch === batchProducerEpoch(bytes, at),
      );
    },
  };
}

/**
 * Returns the max timestamp of the segment's first batch, or -1 if it has none. Throws DiskError.
 */
async function firstTimestamp(segment: Segment): Promise<number> {
  return await segment.use(async ({ file }) => {
    const header = await readFirstHeader(file);
    return header === null ? -1 : batchMaxTimestamp(header);
  });
}
