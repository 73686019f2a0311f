import type { Disk } from "../../base/disk.ts";
import {
  CorruptFileError,
  decodeGapCheckpoint,
  encodeGapCheckpoint,
  type SegmentGap,
} from "../format/checkpoint.ts";
import { GAP_CHECKPOINT } from "../format/file-names.ts";
import { readUnlessMissing, replaceLogFile } from "../format/log-files.ts";

// The file `gap-checkpoint` lists the gaps between segments that compaction has left. Any other gap
// is a missing segment. Most logs have no such file, because our cleaner keeps the
// last batch of each segment. Kafka's does not, and a repair copies what another replica has kept.

/** Returns the listed gaps, or none if the file is missing or corrupt. Throws DiskError. */
export async function loadCompactionGaps(disk: Disk, directory: string): Promise<SegmentGap[]> {
  return parseCompactionGaps(await readUnlessMissing(disk, `${directory}/${GAP_CHECKPOINT}`));
}

/** Like `loadCompactionGaps`, for a file that has been read. */
export function parseCompactionGaps(bytes: Buffer | null): SegmentGap[] {
  try {
    return bytes === null ? [] : decodeGapCheckpoint(bytes);
  } catch (error) {
    if (error instanceof CorruptFileError) return [];
    throw error;
  }
}

/**
 * Adds gaps to the list. The next fsync of the directory makes that durable. Throws DiskError.
 */
export async function addCompactionGaps(
  disk: Disk,
  directory: string,
  gaps: readonly SegmentGap[],
): Promise<void> {
  if (gaps.length === 0) return;
  const listed = await loadCompactionGaps(disk, directory);
  const added = gaps.filter((gap) => !includesGap(listed, gap));
  if (added.length > 0) await store(disk, directory, [...listed, ...added]);
}

/**
 * Removes the gaps that a truncation to `endOffset` removes, since their offsets will be written
 * again. The next fsync of the directory makes that durable. Throws DiskError.
 */
export async function truncateCompactionGaps(
  disk: Disk,
  directory: string,
  endOffset: number,
): Promise<void> {
  const listed = await loadCompactionGaps(disk, directory);
  const kept = listed.filter((gap) => gap.endOffset <= endOffset);
  if (kept.length < listed.length) await store(disk, directory, kept);
}

export function includesGap(
  gaps: readonly SegmentGap[],
  { offset, endOffset }: SegmentGap,
): boolean {
  return gaps.some((gap) => gap.offset === offset && gap.endOffset === endOffset);
}

function store(disk: Disk, directory: string, gaps: readonly SegmentGap[]): Promise<void> {
  return replaceLogFile(disk, directory, GAP_CHECKPOINT, encodeGapCheckpoint(gaps));
}
