import type { Clock } from "../../base/clock.ts";
import { type Disk, DiskError, type DiskFile, isNotFound, isOutOfSpace } from "../../base/disk.ts";
import type { Logger } from "../../base/logger.ts";
import {
  batchBaseOffset,
  batchCrc,
  batchLastOffset,
  batchMaxTimestamp,
  batchSizeBytes,
} from "../../protocol/records/batch.ts";
import { readSmallFile } from "../format/atomic-file.ts";
import {
  MAX_RELATIVE_OFFSET,
  scanBatches,
  type ScanOptions,
  type AwaitableBatchVisitor,
} from "./batch-scanner.ts";
import { CorruptFileError } from "../format/checkpoint.ts";
import { OffsetIndex } from "../format/offset-index.ts";
import { type TolerantScanResult, scanSkippingCorruption } from "./resync.ts";
import { TimeIndex, type TimestampOffset } from "../format/time-index.ts";

/** Scan options for validating an index, which reads only a few batches. */
const INDEX_VALIDATION_SCAN = { checksCrc: true, chunkBytes: 16 * 1024 } as const;

/** Paths of a segment's offset index and time index. */
export interface IndexPaths {
  readonly offsets: string;
  readonly times: string;
}

/**
 * The offset index and time index of a segment, with the state needed to append to them. Both can
 * be rebuilt from the batches: `scanIndexes` produces the same entries as `addBatch` did at append
 * time (invariant `indexes-match-log`).
 */
export class SegmentIndexes {
  readonly offsets: OffsetIndex;
  readonly times: TimeIndex;
  /** The max timestamp so far (-1 if none), and the last offset of the batch that contains it. */
  maxTimestamp: TimestampOffset;
  /**
   * Max timestamp of the first batch, from which the segment's age is measured. Null if the segment
   * is empty or that batch has no timestamp.
   */
  firstTimestampMs: number | null = null;
  /** The CRC field of the first batch, or null if the segment is empty or that batch was skipped. */
  firstBatchCrc: number | null = null;
  #bytesSinceEntry = 0;

  constructor(offsets: OffsetIndex, times: TimeIndex) {
    this.offsets = offsets;
    this.times = times;
    this.maxTimestamp = times.last() ?? { timestampMs: -1, offset: offsets.baseOffset };
  }

  static empty(baseOffset: number): SegmentIndexes {
    return new SegmentIndexes(OffsetIndex.empty(baseOffset), TimeIndex.empty(baseOffset));
  }

  /**
   * Indexes the batch at `position` of the segment. As in Kafka, an entry is added once more than
   * `intervalBytes` have been appended since the last one.
   */
  addBatch(bytes: Buffer, at: number, position: number, intervalBytes: number): void {
    const timestampMs = batchMaxTimestamp(bytes, at);
    const lastOffset = batchLastOffset(bytes, at);
    if (position === 0) this.#noteFirstBatch(bytes, at);
    if (timestampMs > this.maxTimestamp.timestampMs) {
      this.maxTimestamp = { timestampMs, offset: lastOffset };
    }
    if (this.#bytesSinceEntry > intervalBytes) {
      this.offsets.append(lastOffset, position);
      this.times.maybeAppend(this.maxTimestamp);
      this.#bytesSinceEntry = 0;
    }
    this.#bytesSinceEntry += batchSizeBytes(bytes, at);
  }

  /**
   * Appends the max timestamp to the time index, so that it can be found without a scan. Called
   * when the segment is rolled or closed.
   */
  appendMaxTimestamp(): void {
    this.times.maybeAppend(this.maxTimestamp);
  }

  /**
   * Restores the append state after a clean shutdown. `bytesSinceEntry` is the distance from the
   * last index entry to the end of the segment.
   */
  resume(bytesSinceEntry: number, firstHeader: Buffer | null): void {
    this.#bytesSinceEntry = bytesSinceEntry;
    if (firstHeader !== null) this.#noteFirstBatch(firstHeader, 0);
  }

  #noteFirstBatch(bytes: Buffer, at: number): void {
    const timestampMs = batchMaxTimestamp(bytes, at);
    this.firstTimestampMs = timestampMs >= 0 ? timestampMs : null;
    this.firstBatchCrc = batchCrc(bytes, at);
  }

  /**
   * Copies the entries of `older` that are at or after the given position and offset. A rebuild
   * uses this for batches appended during its scan.
   */
  addTail(older: SegmentIndexes, endPosition: number, endOffset: number): void {
    for (let i = 0; i < older.offsets.entryCount; i += 1) {
      const entry = older.offsets.entry(i);
      if (entry.position >= endPosition) this.offsets.append(entry.offset, entry.position);
    }
    for (let i = 0; i < older.times.entryCount; i += 1) {
      const entry = older.times.entry(i);
      if (entry.offset >= endOffset) this.times.maybeAppend(entry);
    }
    // Below `endOffset` the scan is authoritative: the old max timestamp may belong to a batch that
    // is now corrupt.
    const { timestampMs, offset } = older.maxTimestamp;
    if (offset >= endOffset && timestampMs > this.maxTimestamp.timestampMs) {
      this.maxTimestamp = older.maxTimestamp;
    }
    this.#bytesSinceEntry = older.#bytesSinceEntry;
  }

  /**
   * Writes the unwritten entries to the index files. With `isFinal`, the files are created even if
   * empty and are truncated to size. With `isSynced`, they are fsynced: the recovery point may pass
   * a segment only once its indexes are durable.
   */
  async store(disk: Disk, paths: IndexPaths, isFinal: boolean, isSynced: boolean): Promise<void> {
    const pairs = [
      { path: paths.offsets, bytes: this.offsets.bytes },
      { path: paths.times, bytes: this.times.bytes },
    ];
    for (const { path, bytes } of pairs) {
      if (bytes.unstoredBytes === 0 && !isFinal) continue;
      const portion = bytes.takeUnstored();
      const file = await disk.open(path, { create: true });
      try {
        if (portion.bytes.length > 0) await file.writev([portion.bytes], portion.position);
        if (isFinal) await file.truncate(portion.position + portion.bytes.length);
        if (isSynced) await file.datasync();
      } finally {
        await file.close();
      }
    }
  }
}

interface IndexDependencies {
  readonly disk: Disk;
  /** The segment's `.log` file. */
  readonly file: DiskFile;
  readonly clock: Clock;
}

interface IndexedSegment {
  readonly baseOffset: number;
  readonly logBytes: number;
  readonly intervalBytes: number;
}

/**
 * Loads a segment's indexes, or returns null if they are missing or invalid and must be rebuilt. It
 * checks that the entries are ordered, that the last ones match their batches and that none are
 * missing at the end. A wrong entry earlier in the file is detected when it is used. Throws
 * DiskError.
 */
export async function loadIndexes(
  dependencies: IndexDependencies,
  paths: IndexPaths,
  segment: IndexedSegment,
): Promise<SegmentIndexes | null> {
  const { disk } = dependencies;
  const { baseOffset, logBytes } = segment;
  // An empty segment may have no index files yet.
  if (logBytes === 0) return SegmentIndexes.empty(baseOffset);
  try {
    const offsets = OffsetIndex.decode(
      baseOffset,
      await readSmallFile(disk, paths.offsets),
      logBytes,
    );
    const times = TimeIndex.decode(baseOffset, await readSmallFile(disk, paths.times));
    const isValid =
      (await isTailValid(dependencies, offsets, times, segment)) &&
      (await isLastTimeEntryValid(dependencies, offsets, times, logBytes));
    return isValid ? new SegmentIndexes(offsets, times) : null;
  } catch (error) {
    if (isNotFound(error) || error instanceof CorruptFileError) return null;
    throw error;
  }
}

/**
 * Loads the indexes of an inactive segment. If that fails, rebuilds them from the valid batches,
 * skipping any others, and writes them to disk if they fit. Throws DiskError.
 */
export async function loadOrScanIndexes(
  { logger, ...dependencies }: IndexDependencies & { readonly logger: Logger },
  paths: IndexPaths,
  segment: IndexedSegment,
): Promise<{ readonly indexes: SegmentIndexes; readonly hasSkippedBytes: boolean }> {
  const stored = await loadIndexes(dependencies, paths, segment);
  if (stored !== null) return { indexes: stored, hasSkippedBytes: false };
  logger.warn(
    { segment: dependencies.file.path },
    "Segment indexes are missing or corrupt; rebuilding them",
  );
  const { logBytes: endPosition, ...options } = segment;
  const { indexes, scan } = await scanIndexes(dependencies, {
    ...options,
    endPosition,
    endOffset: segment.baseOffset + MAX_RELATIVE_OFFSET + 1,
    checksCrc: true,
    durableOffset: Infinity,
  });
  indexes.appendMaxTimestamp();
  try {
    await indexes.store(dependencies.disk, paths, true, false);
  } catch (error) {
    // Retention needs the indexes to free a full disk. The next load rebuilds them again.
    if (!(error instanceof DiskError && isOutOfSpace(error))) throw error;
  }
  return { indexes, hasSkippedBytes: scan.corruptRanges.length > 0 };
}

/**
 * Checks that the last offset index entry matches its batch, and that the batches after it needed
 * no further index entry.
 */
async function isTailValid(
  dependencies: { readonly file: DiskFile; readonly clock: Clock },
  offsets: OffsetIndex,
  times: TimeIndex,
  segment: { readonly logBytes: number; readonly intervalBytes: number },
): Promise<boolean> {
  const entry = offsets.last();
  const startPosition = entry?.position ?? 0;
  const maxMs = times.last()?.timestampMs ?? -1;
  const found = { isValid: true };
  const scan = await scanBatches(
    dependencies,
    {
      ...INDEX_VALIDATION_SCAN,
      startPosition,
      endPosition: segment.logBytes,
      minOffset: offsets.baseOffset,
    },
    (bytes, at, position) => {
      const isMisplaced =
        entry !== null && position === startPosition && batchLastOffset(bytes, at) !== entry.offset;
      const isDue = position - startPosition > segment.intervalBytes;
      const isNewer = batchMaxTimestamp(bytes, at) > maxMs;
      found.isValid = !isMisplaced && !isDue && !isNewer;
      return found.isValid ? "continue" : "stop";
    },
  );
  return found.isValid && scan.corruption === null;
}

/** Checks that the last time index entry holds the max timestamp of the batch that it points to. */
async function isLastTimeEntryValid(
  dependencies: { readonly file: DiskFile; readonly clock: Clock },
  offsets: OffsetIndex,
  times: TimeIndex,
  logBytes: number,
): Promise<boolean> {
  const entry = times.last();
  if (entry === null) return true;
  const startPosition = offsets.floor(entry.offset)?.position ?? 0;
  const found = { isValid: false };
  await scanBatches(
    dependencies,
    {
      ...INDEX_VALIDATION_SCAN,
      startPosition,
      endPosition: logBytes,
      minOffset: offsets.baseOffset,
    },
    (bytes, at) => {
      if (batchLastOffset(bytes, at) < entry.offset) return "continue";
      found.isValid =
        batchBaseOffset(bytes, at) <= entry.offset &&
        batchMaxTimestamp(bytes, at) === entry.timestampMs;
      return "stop";
    },
  );
  return found.isValid;
}

export interface IndexScanOptions extends Partial<ScanOptions> {
  readonly baseOffset: number;
  readonly endPosition: number;
  readonly intervalBytes: number;
  readonly checksCrc: boolean;
  /**
   * Corruption below this offset is skipped and recorded instead of ending the scan. Default: any
   * corruption ends it.
   */
  readonly durableOffset?: number;
}

/**
 * Builds a segment's indexes by scanning its batches, and passes each batch to `visit`. The first
 * batch after a corrupt range always gets an index entry, so that reads can find it. Throws
 * DiskError.
 */
export async function scanIndexes(
  dependencies: { readonly file: DiskFile; readonly clock: Clock },
  options: IndexScanOptions,
  visit: AwaitableBatchVisitor = () => "continue",
): Promise<{ readonly indexes: SegmentIndexes; readonly scan: TolerantScanResult }> {
  const indexes = SegmentIndexes.empty(options.baseOffset);
  let endPosition = 0;
  const scan = await scanSkippingCorruption(
    dependencies,
    {
      startPosition: 0,
      minOffset: options.baseOffset,
      durableOffset: -1,
      readsAhead: true,
      ...options,
    },
    (bytes, at, position) => {
      const followsCorruption = position > endPosition;
      indexes.addBatch(bytes, at, position, followsCorruption ? -1 : options.intervalBytes);
      endPosition = position + batchSizeBytes(bytes, at);
      return visit(bytes, at, position);
    },
  );
  indexes.offsets.bytes.markAllUnstored();
  indexes.times.bytes.markAllUnstored();
  return { indexes, scan };
}
