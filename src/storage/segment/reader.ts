import type { BufferPool } from "../../base/buffer-pool.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import {
  type BatchRange,
  BatchReader,
  type LogReadResult,
  UnexpectedBatchError,
} from "./batch-reader.ts";
import type { Segment, SegmentView } from "./segment.ts";

/**
 * Extra bytes to read, on top of the index interval, so that one read usually reaches from the
 * index entry to the target batch.
 */
const SLACK_BYTES = 16 * 1024;

/**
 * Max size of one read. Every CRC is verified, so a larger read would block the event loop for too
 * long.
 */
export const MAX_READ_BYTES = 4 * 1024 * 1024;

/** The offset range and size limit of a read from one segment. */
export interface SegmentReadOptions {
  readonly offset: number;
  /**
   * Exclusive upper bound of the read. All batches below it must already be written to the file.
   */
  readonly limitOffset: number;
  readonly maxBytes: number;
  readonly minOneBatch: boolean;
  readonly wantsPartialBatch?: boolean | undefined;
}

/** The resources and log-level state that a segment read needs. */
export interface SegmentReadContext {
  readonly pool: BufferPool;
  /** Returns the next segment's base offset, or the current log end offset. */
  readonly endOffset: () => number;
  /**
   * Returns the expected leader epoch of the batch that starts at `offset`, or -1 if it is unknown.
   */
  readonly leaderEpochAt: (offset: number) => number;
}

/**
 * Reads validated batches from one segment, starting with the batch that contains `offset` (or the
 * first one after it). Returns null if the segment ends before that offset.
 *
 * If validation fails, the indexes are rebuilt and the read is retried once. That distinguishes a
 * wrong index entry from a corrupt batch, and records the corrupt ranges in the segment. Throws
 * KafkaError CORRUPT_MESSAGE if the offset is in a corrupt range, or DiskError.
 */
export async function readSegment(
  segment: Segment,
  options: SegmentReadOptions,
  context: SegmentReadContext,
): Promise<LogReadResult | null> {
  throwIfCorrupt(segment, options.offset);
  try {
    return await locateAndRead(segment, options, context);
  } catch (error) {
    if (!(error instanceof UnexpectedBatchError)) throw error;
  }
  segment.hints.clear();
  const limits = { endOffset: context.endOffset(), epochAt: context.leaderEpochAt };
  await segment.rebuildIndexes(limits);
  throwIfCorrupt(segment, options.offset);
  try {
    return await locateAndRead(segment, options, context);
  } catch (error) {
    if (!(error instanceof UnexpectedBatchError)) throw error;
    const { position, message: reason } = error;
    // Record the corruption, so that the next read of this offset does not rescan the segment.
    const { offset } = options;
    segment.corruptRanges.add({
      position,
      endPosition: position + 1,
      offset,
      endOffset: offset + 1,
      reason,
    });
    throw corruptMessageError(segment, offset, position, reason, error);
  }
}

function throwIfCorrupt(segment: Segment, offset: number): void {
  const range = segment.corruptRanges.at(offset);
  if (range !== null) throw corruptMessageError(segment, offset, range.position, range.reason);
}

function corruptMessageError(
  segment: Segment,
  offset: number,
  position: number,
  reason: string,
  cause?: Error,
): KafkaError {
  const location = `${segment.path(".log")} is corrupt at position ${position}`;
  return new KafkaError("CORRUPT_MESSAGE", `${location} (offset ${offset}): ${reason}`, {
    cause,
  });
}

async function locateAndRead(
  segment: Segment,
  options: SegmentReadOptions,
  context: SegmentReadContext,
): Promise<LogReadResult | null> {
  const { offset } = options;
  const hint = segment.hints.get(offset);
  return await segment.use(async (view) => {
    const validRange = validRangeAround(segment, offset, context);
    const { range, entryOffset, slackBytes } =
      hint === undefined
        ? locate(segment, view, offset, validRange)
        : { range: { ...validRange, position: hint, offset }, entryOffset: null, slackBytes: 0 };
    const maxBytes = Math.min(Math.max(options.maxBytes, 0), MAX_READ_BYTES);
    const reader = new BatchReader(view.file, context.pool, range);
    try {
      // A share fetch has just looked up the batch at which it ends, often far short of `maxBytes`.
      const limitBytes = (segment.hints.get(options.limitOffset) ?? Infinity) - range.position;
      await reader.fill(Math.min(maxBytes + slackBytes, Math.max(limitBytes, 0)));
      if (entryOffset !== null) reader.expect(entryOffset);
      if (!(await reader.findOffset(offset, maxBytes))) return null;
      const result = await takeBatches(reader, { ...options, maxBytes });
      if (result.records.length > 0) segment.hints.put(result.nextOffset, reader.position);
      return result;
    } finally {
      reader.release();
    }
  });
}

async function takeBatches(
  reader: BatchReader,
  options: SegmentReadOptions,
): Promise<LogReadResult> {
  const nothing = { records: Buffer.alloc(0), nextOffset: options.offset };
  if (reader.sizeBytes > options.maxBytes && !options.minOneBatch) return nothing;
  // A first batch that is larger than `maxBytes` is returned whole, on its own.
  await reader.fill(Math.max(reader.sizeBytes, options.wantsPartialBatch ? options.maxBytes : 0));
  if (reader.lastOffset >= options.limitOffset) {
    // A consumer retries after an empty response, so a corrupt offset in this header would stall it
    // forever.
    reader.validateBatch();
    return nothing;
  }
  return reader.take(options.limitOffset, options.maxBytes, options.wantsPartialBatch);
}

interface Location {
  readonly range: BatchRange;
  /**
   * Last offset of the first batch in the range according to the index, or null if no index entry
   * was used.
   */
  readonly entryOffset: number | null;
  /** Number of bytes that may lie between the start of the range and the target batch. */
  readonly slackBytes: number;
}

/** Uses the offset index to find the position in `range` at which to start reading. */
function locate(
  segment: Segment,
  { indexes }: SegmentView,
  offset: number,
  range: BatchRange,
): Location {
  const slackBytes = segment.indexIntervalBytes + SLACK_BYTES;
  const entry = indexes.offsets.floor(offset);
  if (entry === null || entry.position <= range.position) {
    return { range, entryOffset: null, slackBytes };
  }
  const { position, offset: entryOffset } = entry;
  return { range: { ...range, position }, entryOffset, slackBytes };
}

/**
 * Returns the part of the segment between the nearest corrupt ranges before and after the offset.
 */
function validRangeAround(
  segment: Segment,
  offset: number,
  { endOffset, leaderEpochAt }: SegmentReadContext,
): BatchRange {
  const before = segment.corruptRanges.all.findLast((range) => range.endOffset <= offset);
  const after = segment.corruptRanges.all.find((range) => range.offset > offset);
  return {
    position: before?.endPosition ?? 0,
    offset: before?.endOffset ?? segment.baseOffset,
    endPosition: after?.position ?? segment.writtenBytes,
    endOffset: after?.offset ?? endOffset(),
    leaderEpochAt,
  };
}
