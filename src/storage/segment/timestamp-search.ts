import type { Clock } from "../../base/clock.ts";
import { clampInt64, maxInt64, toWideInt64, type WideInt64 } from "../../base/int64.ts";
import type { Offload } from "../../base/offload.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import {
  batchBaseOffset,
  batchExactMaxTimestamp,
  batchLastOffset,
  batchLeaderEpoch,
  batchMaxTimestamp,
  batchRecordCount,
  batchSizeBytes,
} from "../../protocol/records/batch.ts";
import { decompressBatch, iterateBatchRecords } from "../../protocol/records/record.ts";
import { type BatchVisitor, scanBatches, BatchTimeSlice } from "./batch-scanner.ts";
import type { Segment, SegmentLimits, SegmentView } from "./segment.ts";
import type { TimestampOffset } from "../format/time-index.ts";

/** Max decompressed size of a batch during a timestamp lookup. */
const MAX_DECOMPRESSED_BYTES = 64 * 1024 * 1024;

/** The record found by a timestamp lookup. */
export interface TimestampedOffset {
  readonly offset: number;
  readonly timestampMs: WideInt64;
  readonly leaderEpoch: number;
}

export interface SearchDependencies {
  readonly clock: Clock;
  readonly offload: Offload;
  /** Bounds a corrupt range at the end of a segment, so that another replica can fill it. */
  readonly limitsOf: (segment: Segment) => SegmentLimits;
}

/** The offsets that a timestamp lookup considers. */
export interface SearchRange {
  /** First offset to consider (inclusive). */
  readonly startOffset: number;
  /** End of the range (exclusive). All batches below it must already be written. */
  readonly endOffset: number;
}

/**
 * Thrown when an index entry contradicts the batches, or a scan hits unknown corruption. The caller
 * rebuilds the indexes and retries.
 */
class IndexMismatchError extends Error {
  override readonly name = "IndexMismatchError";
}

/**
 * Returns the first record in the range with a timestamp at or after `timestampMs`, or null. The
 * time index determines where the scan starts. Throws KafkaError CORRUPT_MESSAGE or DiskError.
 */
export async function findFirstAtOrAfter(
  dependencies: SearchDependencies,
  segments: readonly Segment[],
  timestampMs: WideInt64,
  range: SearchRange,
): Promise<TimestampedOffset | null> {
  for (const segment of segmentsIn(segments, range)) {
    await segment.loadMaxTimestamp();
    if (isAllBefore(segment, timestampMs)) continue;
    const found = await withRebuild(dependencies, segment, (view) =>
      searchSegment(dependencies, segment, view, timestampMs, range),
    );
    throwIfCorrupt(segment, { ...range, endOffset: found?.offset ?? range.endOffset });
    if (found !== null) return found;
  }
  return null;
}

/**
 * Returns the first record in the range that has the max timestamp, or null. Throws KafkaError
 * CORRUPT_MESSAGE or DiskError.
 */
export async function findMaxTimestamp(
  dependencies: SearchDependencies,
  segments: readonly Segment[],
  range: SearchRange,
): Promise<TimestampedOffset | null> {
  let best: TimestampedOffset | null = null;
  const candidates = segmentsIn(segments, range);
  for (const segment of candidates) await segment.loadMaxTimestamp();
  // The first segment in this order usually has the result, which rules out the others.
  for (const segment of candidates.sort((a, b) => b.maxTimestampMs - a.maxTimestampMs)) {
    let minMs: WideInt64 = best === null ? 0 : best.timestampMs;
    // Of two records with the same timestamp, the one with the lower offset wins.
    if (best !== null && best.offset < segment.baseOffset) minMs = toWideInt64(BigInt(minMs) + 1n);
    if (isAllBefore(segment, minMs)) continue;
    const found: TimestampedOffset | null = await withRebuild(dependencies, segment, (view) =>
      searchMaxTimestamp(dependencies, segment, view, minMs, range),
    );
    throwIfCorrupt(segment, range);
    if (found !== null) best = found;
  }
  return best;
}

/**
 * Whether the segment's remembered max timestamp rules out a record at or after `timestampMs`. Opening
 * each segment instead would evict from the SegmentCache what the next lookup needs.
 */
function isAllBefore(segment: Segment, timestampMs: WideInt64): boolean {
  const isCorrupt = segment.hasUnlocatedCorruption || segment.corruptRanges.all.length > 0;
  return !isCorrupt && segment.maxTimestampMs < clampInt64(timestampMs);
}

/**
 * Throws KafkaError CORRUPT_MESSAGE if records in the range are corrupt or missing. One of them may be
 * the first match, and a consumer that seeks to a later one would skip them unnoticed.
 */
function throwIfCorrupt(segment: Segment, { startOffset, endOffset }: SearchRange): void {
  const corrupt = segment.corruptRanges.all.find(
    (range) => range.offset < endOffset && range.endOffset > startOffset,
  );
  if (corrupt === undefined) return;
  const offsets = `offsets ${corrupt.offset} to ${corrupt.endOffset - 1}`;
  throw new KafkaError("CORRUPT_MESSAGE", `${segment.directory}, ${offsets}: ${corrupt.reason}`);
}

function segmentsIn(segments: readonly Segment[], range: SearchRange): Segment[] {
  return segments.filter((segment, index) => {
    const nextBase = segments[index + 1]?.baseOffset ?? Infinity;
    return segment.baseOffset < range.endOffset && nextBase > range.startOffset;
  });
}

async function withRebuild<T>(
  { limitsOf }: SearchDependencies,
  segment: Segment,
  search: (view: SegmentView) => Promise<T>,
): Promise<T> {
  try {
    const found = await segment.use(search);
    if (!segment.hasUnlocatedCorruption) return found;
  } catch (error) {
    if (!(error instanceof IndexMismatchError)) throw error;
  }
  segment.hints.clear();
  await segment.rebuildIndexes(limitsOf(segment));
  try {
    return await segment.use(search);
  } catch (error) {
    if (!(error instanceof IndexMismatchError)) throw error;
    throw new KafkaError("CORRUPT_MESSAGE", `${segment.path(".log")}: ${error.message}`, {
      cause: error,
    });
  }
}

async function searchSegment(
  dependencies: SearchDependencies,
  segment: Segment,
  view: SegmentView,
  timestampMs: WideInt64,
  range: SearchRange,
): Promise<TimestampedOffset | null> {
  const { times, offsets } = view.indexes;
  // The indexes hold clamped timestamps.
  const indexedMs = clampInt64(timestampMs);
  if (view.indexes.maxTimestamp.timestampMs < indexedMs) return null;
  const before = times.lastBefore(indexedMs);
  // An entry past the range cannot be validated, because its batch may not be written yet.
  const isInRange = before === null || before.offset < range.endOffset;
  let entry = isInRange ? before : times.lastBelowOffset(range.endOffset);
  let position = offsets.floor(entry?.offset ?? segment.baseOffset)?.position ?? 0;
  while (position < segment.writtenBytes) {
    const candidate = await nextCandidate(dependencies, segment, view, {
      position,
      entry,
      range,
      timestampMs,
    });
    if (candidate.batch === null) return null;
    for await (const record of recordsIn(dependencies, candidate.batch, range)) {
      if (record.timestampMs < timestampMs) continue;
      return { ...record, leaderEpoch: batchLeaderEpoch(candidate.batch) };
    }
    position = candidate.endPosition;
    entry = null;
  }
  return null;
}

/**
 * Yields the offset and timestamp of each of the batch's records within the range. If the batch is
 * malformed or too large to decompress, yields its first offset with its max timestamp: a consumer
 * that seeks there starts early but misses nothing.
 */
async function* recordsIn(
  { clock, offload }: SearchDependencies,
  batch: Buffer,
  { startOffset, endOffset }: SearchRange,
): AsyncGenerator<Omit<TimestampedOffset, "leaderEpoch">> {
  const slices = new BatchTimeSlice(clock);
  try {
    const body = await decompressBatch(batch, 0, offload, MAX_DECOMPRESSED_BYTES);
    const maxHeaderCount = 0;
    const records = iterateBatchRecords(batch, 0, body, maxHeaderCount);
    for (const { offset, timestamp: timestampMs } of records) {
      if (offset >= startOffset && offset < endOffset) yield { offset, timestampMs };
      if (slices.isOver()) await slices.next();
    }
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    const offset = Math.max(startOffset, batchBaseOffset(batch));
    yield { offset, timestampMs: batchExactMaxTimestamp(batch) };
  }
}

/**
 * Returns the next batch from `position` that may contain a matching record. If a time index entry
 * led here, it is validated against its batch on the way.
 */
async function nextCandidate(
  dependencies: SearchDependencies,
  segment: Segment,
  view: SegmentView,
  from: {
    readonly position: number;
    readonly entry: TimestampOffset | null;
    readonly range: SearchRange;
    readonly timestampMs: WideInt64;
  },
): Promise<{ readonly batch: Buffer | null; readonly endPosition: number }> {
  // Wrapped in an object because TypeScript's narrowing ignores assignments in callbacks.
  const found: { batch: Buffer | null } = { batch: null };
  const entryCheck = new TimeEntryCheck(from.entry);
  const endPosition = await visitValidBatches(
    dependencies,
    segment,
    view,
    from.position,
    (bytes, at) => {
      if (batchBaseOffset(bytes, at) >= from.range.endOffset) return "stop";
      entryCheck.check(bytes, at);
      const isEarlier = batchExactMaxTimestamp(bytes, at) < from.timestampMs;
      if (isEarlier || batchLastOffset(bytes, at) < from.range.startOffset) return "continue";
      found.batch = copyOf(bytes, at);
      return "stop";
    },
  );
  entryCheck.checkEnd();
  return { batch: found.batch, endPosition };
}

function copyOf(bytes: Buffer, at: number): Buffer {
  return Buffer.from(bytes.subarray(at, at + batchSizeBytes(bytes, at)));
}

/**
 * Returns the first record in the range with the segment's max timestamp, or null if that is below
 * `minMs`.
 */
async function searchMaxTimestamp(
  dependencies: SearchDependencies,
  segment: Segment,
  view: SegmentView,
  minMs: WideInt64,
  range: SearchRange,
): Promise<TimestampedOffset | null> {
  const max = await maxBatchTimestamp(dependencies, segment, view, range);
  if (max.timestampMs < clampInt64(minMs)) return null;
  if (max.offset >= range.startOffset && max.timestampMs < Number.MAX_SAFE_INTEGER) {
    const { timestampMs } = max;
    const found = await searchSegment(dependencies, segment, view, timestampMs, range);
    if (found !== null) return found;
  }
  // The record with the max timestamp was deleted or compacted away, or the index has clamped it.
  const remainingMaxMs = await scanMaxTimestamp(dependencies, segment, view, range);
  if (remainingMaxMs < minMs) return null;
  return await searchSegment(dependencies, segment, view, remainingMaxMs, range);
}

/**
 * Scans the segment for the max timestamp of the records that remain in the range, which no index
 * provides. Returns -1 if there is none.
 */
async function scanMaxTimestamp(
  dependencies: SearchDependencies,
  segment: Segment,
  view: SegmentView,
  range: SearchRange,
): Promise<WideInt64> {
  const entry = view.indexes.offsets.floor(range.startOffset);
  const startPosition = entry?.position ?? 0;
  const found: { partialBatch: Buffer | null } = { partialBatch: null };
  let maxMs: WideInt64 = -1;
  await visitValidBatches(dependencies, segment, view, startPosition, (bytes, at, position) => {
    const lastOffset = batchLastOffset(bytes, at);
    if (position === entry?.position && lastOffset !== entry.offset) throwIndexMismatch("offset");
    if (batchBaseOffset(bytes, at) >= range.endOffset) return "stop";
    if (lastOffset < range.startOffset || batchRecordCount(bytes, at) === 0) return "continue";
    if (batchBaseOffset(bytes, at) < range.startOffset) found.partialBatch = copyOf(bytes, at);
    else maxMs = maxInt64(maxMs, batchExactMaxTimestamp(bytes, at));
    return "continue";
  });
  if (found.partialBatch === null) return maxMs;
  for await (const { timestampMs } of recordsIn(dependencies, found.partialBatch, range)) {
    maxMs = maxInt64(maxMs, timestampMs);
  }
  return maxMs;
}

/**
 * Returns the max timestamp, with its offset, of the segment's batches below the end of the range.
 */
async function maxBatchTimestamp(
  dependencies: SearchDependencies,
  segment: Segment,
  view: SegmentView,
  range: SearchRange,
): Promise<TimestampOffset> {
  const { maxTimestamp, times, offsets } = view.indexes;
  if (maxTimestamp.offset < range.endOffset) return maxTimestamp;
  const entry = times.lastBelowOffset(range.endOffset);
  let best: TimestampOffset = entry ?? { timestampMs: -1, offset: segment.baseOffset };
  const entryCheck = new TimeEntryCheck(entry);
  const position = offsets.floor(best.offset)?.position ?? 0;
  await visitValidBatches(dependencies, segment, view, position, (bytes, at) => {
    if (batchBaseOffset(bytes, at) >= range.endOffset) return "stop";
    entryCheck.check(bytes, at);
    const timestampMs = batchMaxTimestamp(bytes, at);
    if (timestampMs > best.timestampMs) best = { timestampMs, offset: batchLastOffset(bytes, at) };
    return "continue";
  });
  entryCheck.checkEnd();
  return best;
}

/**
 * Validates a time index entry against the batches of a scan, because the index has no checksum.
 */
class TimeEntryCheck {
  #entry: TimestampOffset | null;

  constructor(entry: TimestampOffset | null) {
    this.#entry = entry;
  }

  /** Checks the entry against the next batch of the scan. Throws IndexMismatchError. */
  check(bytes: Buffer, at: number): void {
    if (this.#entry === null) return;
    const timestampMs = batchMaxTimestamp(bytes, at);
    const holdsOffset = batchLastOffset(bytes, at) >= this.#entry.offset;
    if (timestampMs > this.#entry.timestampMs) throwIndexMismatch("time");
    if (!holdsOffset) return;
    const isThere = batchBaseOffset(bytes, at) <= this.#entry.offset;
    if (!isThere || timestampMs !== this.#entry.timestampMs) throwIndexMismatch("time");
    this.#entry = null;
  }

  /** Throws IndexMismatchError if the scan ended without reaching the entry's batch. */
  checkEnd(): void {
    if (this.#entry !== null) throwIndexMismatch("time");
  }
}

function throwIndexMismatch(index: "time" | "offset"): never {
  throw new IndexMismatchError(`the ${index} index does not match the batches`);
}

/**
 * Visits the batches from `startPosition` on, verifying CRCs and skipping known corrupt ranges.
 * Returns the position at which it stopped. Throws IndexMismatchError for corruption that was not
 * known yet.
 */
async function visitValidBatches(
  { clock, limitsOf }: SearchDependencies,
  segment: Segment,
  { file }: SegmentView,
  startPosition: number,
  visit: BatchVisitor,
): Promise<number> {
  const visited = { isStopped: false };
  let position = startPosition;
  while (position < segment.writtenBytes && !visited.isStopped) {
    const start = position;
    const range = segment.corruptRanges.all.find(({ endPosition }) => endPosition > start);
    if (range !== undefined && range.position <= start) {
      position = range.endPosition;
      continue;
    }
    const scan = await scanBatches(
      { file, clock },
      {
        startPosition: start,
        endPosition: Math.min(segment.writtenBytes, range?.position ?? Infinity),
        minOffset: segment.baseOffset,
        checksCrc: true,
        ...limitsOf(segment),
      },
      (bytes, at, batchPosition) => {
        const next = visit(bytes, at, batchPosition);
        visited.isStopped = next === "stop";
        return next;
      },
    );
    if (scan.corruption !== null) throw new IndexMismatchError(scan.corruption);
    position = scan.endPosition;
  }
  return position;
}
