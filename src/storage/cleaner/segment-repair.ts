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
import type { DamagedStretch } from "../segment/corruption.ts";
import { scanIndexes } from "../segment/indexes.ts";
import { cleanedPath, makeRoomAgain, removeCleaned } from "../segment/swap.ts";

/** Offsets whose batches are to be had from another replica. */
export interface MissingRange {
  readonly offset: number;
  /** Exclusive. */
  readonly endOffset: number;
  /** Whoever has a record there of this epoch has the same log before it. */
  readonly anchor: { readonly offset: number; readonly leaderEpoch: number };
}

/** Whole batches with right checksums. */
export interface FetchedBatches {
  readonly records: Buffer;
  /** The offset after them; without records the one that was asked for. */
  readonly nextOffset: number;
}

/**
 * Batches of the range from the offset on, from one replica, of which the first holds the offset; without
 * records: its log has none (any more) up to the range's end. null: it does not have them, or cannot say.
 */
export type FetchMissing = (range: MissingRange, offset: number) => Promise<FetchedBatches | null>;

/** A part of a segment's file that others' batches are to take the place of. */
export interface Gap extends DamagedStretch {
  readonly range: MissingRange;
}

interface FilledGap extends Gap {
  readonly first: FetchedBatches;
  /** Whether `first` is all that there is. */
  readonly isWhole: boolean;
}

/**
 * What may take the place of a gap.
 * - "gapless": batches that follow each other from its one end to the other.
 * - "same batch": the very one that is damaged, by its header with the checksum. In a compacted log another
 *   replica's batch of the same offsets may have records that are gone here for good.
 * - "whole segment": all that a replica has of a compacted log there, which may be nothing.
 */
export type RepairRule = "gapless" | "same batch" | "whole segment";

export interface SegmentRepairOptions {
  readonly directory: string;
  /** Ascending. */
  readonly gaps: readonly Gap[];
  readonly rule: RepairRule;
  /** Where the next segment begins. */
  readonly endOffset: number;
  readonly epochAt: (offset: number) => number;
}

/** What was written under the names of a cleaned segment. */
export interface RepairedSegment {
  readonly repaired: readonly Gap[];
  /** Damage that is as it was. */
  readonly left: readonly DamagedStretch[];
}

const CHUNK_BYTES = 1024 * 1024;

/**
 * Writes the inactive segment anew, durably, beside itself: with fetched batches in the gaps that a replica
 * can fill, and as it is around them, other damage included. null: nothing could be filled. The caller swaps
 * it in, and keeps others from writing under these names. Throws DiskError, and what `fetch` throws.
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
    const filled = first === null ? null : await judge(segment, gap, first, rule);
    if (filled !== null) gaps.push(filled);
  }
  if (gaps.length === 0) return null;
  const file = await disk.open(cleanedPath(directory, segment.baseOffset, ".log"), {
    create: true,
    truncate: true,
  });
  try {
    const target = new RepairedFile(file, segment, fetch);
    const left = (await target.fill(gaps, rule))
      ? await finish(dependencies, segment, target, options)
      : null;
    if (left !== null && !gaps.some((gap) => isDamagedIn(left, gap))) {
      return { repaired: gaps, left };
    }
  } catch (error) {
    await makeRoomAgain(disk, directory, segment.baseOffset, error);
    throw error;
  } finally {
    await file.close();
  }
  await removeCleaned(disk, directory, segment.baseOffset);
  return null;
}

/** null: this is not what may take the gap's place. */
async function judge(
  segment: Segment,
  gap: Gap,
  first: FetchedBatches,
  rule: RepairRule,
): Promise<FilledGap | null> {
  if (rule !== "same batch") return { ...gap, first, isWhole: false };
  const header = Buffer.alloc(BATCH_OVERHEAD);
  await segment.use(({ file }) => file.read(header, gap.position));
  const sizeBytes = batchSizeBytes(header);
  // What follows it there, up to the gap's end, may have been compacted away here.
  const records = first.records.subarray(0, sizeBytes);
  const isSame =
    sizeBytes === gap.endPosition - gap.position &&
    records.length === sizeBytes &&
    header.equals(records.subarray(0, BATCH_OVERHEAD));
  return isSame ? { ...gap, first: { ...first, records }, isWhole: true } : null;
}

/** Checks all of it as a recovery would, and makes it durable with its indexes. Returns what is damaged in it. */
async function finish(
  { disk, clock }: { readonly disk: Disk; readonly clock: Clock },
  segment: Segment,
  { file, sizeBytes }: RepairedFile,
  { directory, endOffset, epochAt }: SegmentRepairOptions,
): Promise<readonly DamagedStretch[]> {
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
  // Derived anew by who reads it next (segment-transactions.ts).
  const txnIndex = (await readUnlessMissing(disk, segment.path(".txnindex"))) ?? Buffer.alloc(0);
  await finishSegment(disk, directory, baseOffset, { file, indexes, txnIndex });
  return scan.stretches;
}

function isDamagedIn(stretches: readonly DamagedStretch[], { range }: Gap): boolean {
  return stretches.some(
    ({ offset, endOffset }) => offset < range.endOffset && range.offset < endOffset,
  );
}

/** A segment's file while it is written anew. */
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

  /** false: the replica has not given all that it had begun with. */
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

  /** The segment is lent for a chunk at a time: nobody who wants it gone waits for another node. */
  async #copy(position: number, endPosition: number): Promise<void> {
    const chunk = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, endPosition - position));
    for (let at = position; at < endPosition;) {
      const from = at;
      const wanted = chunk.subarray(0, Math.min(chunk.length, endPosition - from));
      const readBytes = await this.#segment.use(({ file }) => file.read(wanted, from));
      // What the file has lost since is for the check of the whole to find.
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

/** The first holds the offset, and each of the others begins where the one before ends. */
function isGapless(records: Buffer, offset: number): boolean {
  let nextOffset = offset;
  for (let at = 0; at < records.length; at += batchSizeBytes(records, at)) {
    if (batchBaseOffset(records, at) > nextOffset) return false;
    nextOffset = batchNextOffset(records, at);
  }
  return true;
}
