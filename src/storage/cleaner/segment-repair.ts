import type { Clock } from "../../base/clock.ts";
import type { Disk, DiskFile } from "../../base/disk.ts";
import {
  BATCH_OVERHEAD,
  batchBaseOffset,
  batchNextOffset,
  batchSizeBytes,
} from "../../protocol/records/batch.ts";
import { readUnlessMissing } from "../format/log-files.ts";
import { finishSegment } from "./segment-cleaner.ts";
import type { Segment } from "../segment/segment.ts";
import type { CorruptRange } from "../segment/corruption.ts";
import { scanIndexes } from "../segment/indexes.ts";
import { cleanedPath, removeCleanedAfterShortage, removeCleaned } from "../segment/swap.ts";

/** A range of offsets whose batches must be fetched from another replica. */
export interface MissingRange {
  readonly offset: number;
  /** End of the range (exclusive). */
  readonly endOffset: number;
  /**
   * An offset and its leader epoch. A replica that has the same epoch at that offset has the same
   * log up to it (invariant `replica-log-matching`).
   */
  readonly anchor: { readonly offset: number; readonly leaderEpoch: number };
}

/** Complete batches fetched from another replica, with their CRCs verified. */
export interface FetchedBatches {
  readonly records: Buffer;
  /** The offset after the last batch, or the requested offset if there are no batches. */
  readonly nextOffset: number;
  /** `Log.purgedEndOffset` of that replica. Default: 0. */
  readonly purgedEndOffset?: number;
}

/**
 * Fetches batches of a missing range from one replica, starting with the batch that contains
 * `offset`. Empty records mean that the replica's log has no more batches in the range. Null means
 * that the replica cannot supply the range.
 */
export type FetchMissing = (range: MissingRange, offset: number) => Promise<FetchedBatches | null>;

/** A part of a segment file that is to be replaced with batches from another replica. */
export interface Gap extends CorruptRange {
  readonly range: MissingRange;
}

interface FilledGap extends Gap {
  readonly first: FetchedBatches;
  /** Whether `first` fills the whole gap, so that no further fetch is needed. */
  readonly isWhole: boolean;
}

/**
 * The condition that fetched batches must meet to replace a gap:
 * - "gapless": consecutive batches that cover all offsets of the gap.
 * - "same batch": exactly the corrupt batch, identified by its header including the CRC. In a
 *   compacted log, another replica's batch at the same offsets may still contain records that were
 *   removed here. The batch must end where the gap does: offsets after it may have been lost with
 *   the file's tail or the next segment, and would then pass for a gap of compaction.
 * - "whole segment": whatever the replica has for those offsets of a compacted log, possibly
 *   nothing.
 */
export type RepairRule = "gapless" | "same batch" | "whole segment";

export interface SegmentRepairOptions {
  readonly directory: string;
  /** The gaps to fill, ascending. */
  readonly gaps: readonly Gap[];
  readonly rule: RepairRule;
  /** The next segment's base offset. */
  readonly endOffset: number;
  readonly epochAt: (offset: number) => number;
}

/** The result of writing a repaired segment to `.cleaned` files. */
export interface RepairedSegment {
  readonly repaired: readonly Gap[];
  /** The offset after the last batch or corrupt range of the new file. */
  readonly nextOffset: number;
}

const CHUNK_BYTES = 1024 * 1024;

/**
 * Writes a repaired copy of an inactive segment to `.cleaned` files and fsyncs it. Gaps that the
 * replica can fill get the fetched batches, and everything else is copied as is, including other
 * corruption. Returns null if no gap could be filled. The caller must be in `runRewrite`, and
 * swaps the copy in. Throws DiskError, or any error from `fetch`.
 */
export async function repairSegment(
  dependencies: { readonly disk: Disk; readonly clock: Clock },
  segment: Segment,
  fetch: FetchMissing,
  options: SegmentRepairOptions,
): Promise<RepairedSegment | null> {
  const { disk } = dependencies;
  const { directory, rule } = options;
  const gaps: FilledGap[] = [];
  for (const gap of options.gaps) {
    const first = await fetch(gap.range, gap.range.offset);
    const filled = first === null ? null : await validateFetched(segment, gap, first, rule);
    if (filled !== null) gaps.push(filled);
  }
  if (gaps.length === 0) return null;
  const file = await disk.open(cleanedPath(directory, segment.baseOffset, ".log"), {
    create: true,
    truncate: true,
  });
  try {
    const target = new RepairedFile(file, segment, fetch);
    if (await target.fill(gaps, rule)) {
      const { remaining, nextOffset } = await finish(dependencies, segment, target, options);
      const isRepaired = !gaps.some((gap) => isStillCorrupt(remaining, gap));
      if (isRepaired) return { repaired: gaps, nextOffset };
    }
  } catch (error) {
    await removeCleanedAfterShortage(disk, directory, segment.baseOffset, error);
    throw error;
  } finally {
    await file.close();
  }
  await removeCleaned(disk, directory, segment.baseOffset);
  return null;
}

/**
 * Checks the first fetched batches against the repair rule. Returns null if they must not replace
 * the gap.
 */
async function validateFetched(
  segment: Segment,
  gap: Gap,
  first: FetchedBatches,
  rule: RepairRule,
): Promise<FilledGap | null> {
  if (rule !== "same batch") return { ...gap, first, isWhole: false };
  const header = Buffer.alloc(BATCH_OVERHEAD);
  await segment.use(({ file }) => file.read(header, gap.position));
  const sizeBytes = batchSizeBytes(header);
  const records = first.records.subarray(0, sizeBytes);
  const isSame =
    sizeBytes === gap.endPosition - gap.position &&
    records.length === sizeBytes &&
    header.equals(records.subarray(0, BATCH_OVERHEAD)) &&
    batchNextOffset(records, 0) === gap.endOffset;
  return isSame ? { ...gap, first: { ...first, records }, isWhole: true } : null;
}

/**
 * Validates the repaired file as recovery would, and fsyncs it with new indexes. Returns the ranges
 * that are still corrupt.
 */
async function finish(
  { disk, clock }: { readonly disk: Disk; readonly clock: Clock },
  segment: Segment,
  { file, sizeBytes }: RepairedFile,
  { directory, endOffset, epochAt, gaps }: SegmentRepairOptions,
): Promise<{ readonly remaining: readonly CorruptRange[]; readonly nextOffset: number }> {
  const { baseOffset, indexIntervalBytes: intervalBytes } = segment;
  const { indexes, scan } = await scanIndexes(
    { file, clock },
    {
      baseOffset,
      intervalBytes,
      endOffset,
      epochAt,
      endPosition: sizeBytes,
      checksCrc: true,
      durableOffset: Infinity,
    },
  );
  // Copy the old transaction index as is. The next read of a transaction rebuilds it.
  const txnIndex = (await readUnlessMissing(disk, segment.path(".txnindex"))) ?? Buffer.alloc(0);
  await finishSegment(disk, directory, baseOffset, { file, indexes, txnIndex });
  // A scan cannot see that batches are still absent from the end of the file.
  const absent = gaps.find(({ position, endPosition }) => position > 0 && position === endPosition);
  if (absent === undefined || absent.endOffset <= scan.nextOffset) {
    return { remaining: scan.corruptRanges, nextOffset: scan.nextOffset };
  }
  const tail = { ...absent, position: sizeBytes, endPosition: sizeBytes };
  return { remaining: [...scan.corruptRanges, tail], nextOffset: endOffset };
}

function isStillCorrupt(corruptRanges: readonly CorruptRange[], { range }: Gap): boolean {
  return corruptRanges.some(
    ({ offset, endOffset }) => offset < range.endOffset && range.offset < endOffset,
  );
}

/** The repaired copy of a segment file while it is being written. */
class RepairedFile {
  readonly file: DiskFile;
  readonly #segment: Segment;
  readonly #fetch: FetchMissing;
  #sizeBytes = 0;

  constructor(file: DiskFile, segment: Segment, fetch: FetchMissing) {
    this.file = file;
    this.#segment = segment;
    this.#fetch = fetch;
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  /**
   * Writes the whole file, with fetched batches in the gaps. Returns false if the replica failed to
   * supply a complete gap.
   */
  async fill(gaps: readonly FilledGap[], rule: RepairRule): Promise<boolean> {
    let position = 0;
    for (const gap of gaps) {
      await this.#copy(position, gap.position);
      if (!(await this.#fillGap(gap, rule))) return false;
      position = gap.endPosition;
    }
    await this.#copy(position, this.#segment.writtenBytes);
    return true;
  }

  async #fillGap({ range, first, isWhole }: FilledGap, rule: RepairRule): Promise<boolean> {
    let { offset } = range;
    let found: FetchedBatches | null = first;
    while (found !== null && found.records.length > 0) {
      if (rule === "gapless" && !isGapless(found.records, offset)) return false;
      await this.#write(found.records);
      offset = found.nextOffset;
      if (isWhole || offset >= range.endOffset) return true;
      found = await this.#fetch(range, offset);
    }
    return found !== null && rule !== "gapless";
  }

  /**
   * Copies a byte range of the old segment. The segment is held for one chunk at a time, so that
   * deleting or truncating it never waits for a remote fetch.
   */
  async #copy(position: number, endPosition: number): Promise<void> {
    const chunk = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, endPosition - position));
    for (let at = position; at < endPosition;) {
      const from = at;
      const wanted = chunk.subarray(0, Math.min(chunk.length, endPosition - from));
      const readBytes = await this.#segment.use(({ file }) => file.read(wanted, from));
      // The file has shrunk. The final validation detects the missing data.
      if (readBytes === 0) return;
      await this.#write(wanted.subarray(0, readBytes));
      at += readBytes;
    }
  }

  async #write(bytes: Buffer): Promise<void> {
    await this.file.writev([bytes], this.#sizeBytes);
    this.#sizeBytes += bytes.length;
  }
}

/** Whether the batches cover consecutive offsets from `offset` on, with no gaps. */
export function isGapless(records: Buffer, offset: number): boolean {
  let nextOffset = offset;
  for (let at = 0; at < records.length; at += batchSizeBytes(records, at)) {
    if (batchBaseOffset(records, at) > nextOffset) return false;
    nextOffset = batchNextOffset(records, at);
  }
  return true;
}
