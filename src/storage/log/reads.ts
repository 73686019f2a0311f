import { must } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import { DiskError, isNotFound, isResourceExhausted } from "../../base/disk.ts";
import { maxInt64, toWideInt64 } from "../../base/int64.ts";
import type { Offload } from "../../base/offload.ts";
import { isCorruptMessage, KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { LogReadOptions, SegmentSummary } from "./types.ts";
import type { LogReadResult } from "../segment/batch-reader.ts";
import {
  findFirstAtOrAfter,
  findMaxTimestamp,
  type SearchDependencies,
  type SearchRange,
  type TimestampedOffset,
} from "../segment/timestamp-search.ts";
import type { LogSegments } from "./segments.ts";
import { readSegment } from "../segment/reader.ts";
import type { Segment, SegmentContext, SegmentLimits } from "../segment/segment.ts";
import type { LogTail } from "../segment/tail-cache.ts";
import type { AbortedTransaction } from "../format/txn-index.ts";

const NO_BYTES = Buffer.alloc(0);
/** Bytes that one verification step reads. A truncation or shutdown has to wait for that step. */
const VERIFICATION_STEP_BYTES = 64 * 1024 * 1024;
/** How long a read error counts as recent. */
const READ_ERROR_MEMORY_MS = 2_000;

/** The view of a Log that reads need. Its values change, so each read fetches them again. */
export interface ReadableLog {
  readonly segments: LogSegments;
  readonly logStartOffset: number;
  readonly logEndOffset: number;
  readonly writtenEndOffset: number;
  readonly awaitsRepair: boolean;
  leaderEpochAt(offset: number): number;
  markRemovedSegments(): Promise<void>;
  /**
   * Throws KafkaError KAFKA_STORAGE_ERROR if the log has failed, or NOT_LEADER_OR_FOLLOWER if it is
   * closed.
   */
  ensureUsable(): void;
}

/**
 * A failed read that has no consequence for the log or its leader, and that a client gets as
 * UNKNOWN_SERVER_ERROR. Kafka's RecordBatchIterator wraps the IOException in a KafkaException, so
 * the handler that takes a log directory offline does not see it.
 */
export class IgnoredReadError extends KafkaError {}

/**
 * The read path of a log: fetches, timestamp lookups and aborted transaction lookups. See the Log
 * methods of the same names for their contracts.
 */
export class LogReads {
  readonly #clock: Clock;
  readonly #log: ReadableLog;
  readonly #tail: LogTail;
  readonly #ignoresErrors: boolean;
  #lastReadErrorMs = -Infinity;

  constructor(clock: Clock, log: ReadableLog, tail: LogTail, ignoresErrors = false) {
    this.#clock = clock;
    this.#log = log;
    this.#tail = tail;
    this.#ignoresErrors = ignoresErrors;
  }

  get hasRecentReadError(): boolean {
    return this.#clock.nowMs() - this.#lastReadErrorMs < READ_ERROR_MEMORY_MS;
  }

  readCached(options: LogReadOptions): LogReadResult | null {
    const { offset, maxBytes, minOneBatch, wantsPartialBatch, mayLend = false } = options;
    if (offset < this.#log.logStartOffset || offset > this.#log.logEndOffset) return null;
    const limitOffset = Math.min(options.endOffset, this.#log.writtenEndOffset);
    const isEmpty = offset >= limitOffset || (maxBytes <= 0 && !minOneBatch);
    if (isEmpty) return { records: NO_BYTES, nextOffset: offset };
    return this.#tail.read({
      offset,
      limitOffset,
      maxBytes,
      minOneBatch,
      wantsPartialBatch,
      mayLend,
    });
  }

  read(options: LogReadOptions): Promise<LogReadResult> {
    const { offset, maxBytes, minOneBatch, wantsPartialBatch } = options;
    return this.#runRead(async () => {
      const { logStartOffset, logEndOffset } = this.#log;
      if (offset < logStartOffset || offset > logEndOffset) {
        const range = `${logStartOffset} to ${logEndOffset}`;
        throw new KafkaError(
          "OFFSET_OUT_OF_RANGE",
          `offset ${offset} is outside the log's range of ${range}`,
        );
      }
      const cached = this.readCached(options);
      if (cached !== null) return cached;
      const limitOffset = Math.min(options.endOffset, this.#log.writtenEndOffset);
      const segments = this.#log.segments.from(offset);
      for (const [index, segment] of segments.entries()) {
        if (segment.baseOffset >= limitOffset) break;
        // After a gap, the read must fail if the next segment starts with a corrupt range.
        const startOffset = Math.max(offset, segment.baseOffset);
        const found = await readSegment(
          segment,
          { offset: startOffset, limitOffset, maxBytes, minOneBatch, wantsPartialBatch },
          {
            pool: this.#tail.readPool,
            endOffset: () => segments[index + 1]?.baseOffset ?? this.#log.logEndOffset,
            leaderEpochAt: (baseOffset) => this.#log.leaderEpochAt(baseOffset),
          },
        );
        if (found?.records.length === 0) break;
        if (found !== null) return found;
      }
      return { records: NO_BYTES, nextOffset: offset };
    });
  }

  async findByTimestamp(
    timestampMs: bigint,
    endOffset: number,
    offload: Offload,
  ): Promise<TimestampedOffset | null> {
    const target = maxInt64(toWideInt64(timestampMs), -1);
    const dependencies = this.#searchDependencies(offload);
    return await this.#runRead(() =>
      findFirstAtOrAfter(dependencies, this.#log.segments.list, target, this.#range(endOffset)),
    );
  }

  async findMaxTimestamp(endOffset: number, offload: Offload): Promise<TimestampedOffset | null> {
    const dependencies = this.#searchDependencies(offload);
    return await this.#runRead(() =>
      findMaxTimestamp(dependencies, this.#log.segments.list, this.#range(endOffset)),
    );
  }

  async abortedTransactions(
    startOffset: number,
    endOffset: number,
  ): Promise<readonly AbortedTransaction[]> {
    return await this.#runRead(async () => {
      const found: AbortedTransaction[] = [];
      const context = this.#segmentContext();
      for (const segment of this.#log.segments.from(startOffset)) {
        // Without this check, a log that has no aborts would be scanned to its end.
        if (!segment.isTxnIndexVerified && segment.baseOffset >= endOffset) {
          const open = await segment.openTransactionsAtStart(context);
          if (open.every(({ currentTxnFirstOffset }) => currentTxnFirstOffset >= endOffset)) break;
        }
        const entries = await segment.abortedTransactions(context);
        // Search from the end, where most consumers read.
        const first = entries.findLastIndex(({ lastOffset }) => lastOffset < startOffset) + 1;
        for (const aborted of entries.slice(first)) {
          const { firstOffset, lastStableOffset } = aborted;
          if (firstOffset < endOffset) found.push(aborted);
          // No later marker can end a transaction that started before `endOffset`.
          if (lastStableOffset >= endOffset) return found;
        }
      }
      return found;
    });
  }

  async segmentSummaries(): Promise<readonly SegmentSummary[]> {
    return await this.#runRead(async () => {
      for (;;) {
        const { list } = this.#log.segments;
        const summaries: SegmentSummary[] = [];
        for (const index of list.keys()) summaries.push(await this.#summarize(list, index));
        // After a roll, the last summary would span offsets that its timestamp does not cover.
        if (list === this.#log.segments.list) return summaries;
      }
    });
  }

  async verifySegments(startOffset: number, endOffset: number): Promise<boolean> {
    return await this.#runRead(async () => {
      const segments = this.#log.segments.from(startOffset);
      let restBytes = VERIFICATION_STEP_BYTES;
      let hasAdvanced = false;
      for (const [index, segment] of segments.entries()) {
        const next = segments[index + 1];
        if (next === undefined || next.baseOffset > endOffset || restBytes <= 0) break;
        if (segment.isVerified || segment.state !== "inactive") continue;
        restBytes -= await segment.verify(this.#limitsOf(segment, segments), restBytes);
        hasAdvanced = true;
      }
      return hasAdvanced;
    });
  }

  async #summarize(list: readonly Segment[], index: number): Promise<SegmentSummary> {
    const segment = must(list[index], "the segment index must be in range");
    await segment.loadMaxTimestamp();
    while (segment.hasUnlocatedCorruption)
      await segment.verify(this.#limitsOf(segment, list), VERIFICATION_STEP_BYTES);
    const { logStartOffset } = this.#log;
    const isCorrupt = segment.corruptRanges.all.some((range) => range.endOffset > logStartOffset);
    return {
      baseOffset: segment.baseOffset,
      endOffset: list[index + 1]?.baseOffset ?? this.#log.logEndOffset,
      isActive: segment.state !== "inactive",
      sizeBytes: segment.validBytes,
      maxTimestampMs: isCorrupt ? Infinity : segment.maxTimestampMs,
      isVerified: isCorrupt || segment.isVerified,
    };
  }

  #segmentContext(): SegmentContext {
    const { list } = this.#log.segments;
    return {
      previousOf: (segment) => list[list.indexOf(segment) - 1],
      limitsOf: (segment) => this.#limitsOf(segment, list),
    };
  }

  #searchDependencies(offload: Offload): SearchDependencies {
    const limitsOf = (segment: Segment): SegmentLimits =>
      this.#limitsOf(segment, this.#log.segments.list);
    return { clock: this.#clock, offload, limitsOf };
  }

  #limitsOf({ baseOffset }: Segment, list: readonly Segment[]): Required<SegmentLimits> {
    const next = list.find((each) => each.baseOffset > baseOffset);
    return {
      endOffset: next?.baseOffset ?? this.#log.logEndOffset,
      epochAt: (offset) => this.#log.leaderEpochAt(offset),
    };
  }

  #range(endOffset: number): SearchRange {
    return {
      startOffset: this.#log.logStartOffset,
      endOffset: Math.min(endOffset, this.#log.writtenEndOffset),
    };
  }

  async #runRead<T>(task: () => Promise<T>): Promise<T> {
    for (;;) {
      this.#log.ensureUsable();
      const { list } = this.#log.segments;
      try {
        return await task();
      } catch (error) {
        if (isCorruptMessage(error) && this.#log.awaitsRepair) {
          // This error is retriable: clients refresh their metadata and fetch again.
          throw new KafkaError("NOT_LEADER_OR_FOLLOWER", error.message, { cause: error });
        }
        if (!(error instanceof DiskError)) throw error;
        if (isNotFound(error)) await this.#log.markRemovedSegments();
        // A segment may have been removed or replaced during the read. Retry on the current
        // segments.
        if (list !== this.#log.segments.list) continue;
        this.#log.ensureUsable();
        throw this.#onReadError(error);
      }
    }
  }

  /** Records a failed read, and returns the error for its caller. */
  #onReadError(cause: DiskError): KafkaError {
    const message = `failed to read the log: ${cause.message}`;
    if (this.#ignoresErrors && !isNotFound(cause))
      return new IgnoredReadError("KAFKA_STORAGE_ERROR", message, { cause });
    if (!isResourceExhausted(cause)) this.#lastReadErrorMs = this.#clock.nowMs();
    return new KafkaError("KAFKA_STORAGE_ERROR", message, { cause });
  }
}
