/**
 * Detects a segment that was replaced or rewritten after a crash, by an operator or by a broker that
 * ignores the journal. A replay would put the old log's records into it.
 *
 * A conflict prevents the start, so each check must pass for everything that a crash or a flipped
 * bit can leave in the original segment.
 */
import type { Clock } from "../../base/clock.ts";
import { type Disk, DiskError, type DiskFile } from "../../base/disk.ts";
import type { Limiter } from "../../base/limiter.ts";
import {
  BATCH_OVERHEAD,
  batchBaseOffset,
  batchCrc,
  batchLastOffsetDelta,
  batchLeaderEpoch,
  batchRecordCount,
  batchSizeBytes,
  computeCrc,
} from "../../protocol/records/batch.ts";
import { CorruptFileError } from "../format/checkpoint.ts";
import { DirectoryError } from "../format/directory-error.ts";
import { offsetOfFileName, PARTITION_METADATA, parentDirectory } from "../format/file-names.ts";
import { loadLeaderEpochs, openUnlessMissing, readUnlessMissing } from "../format/log-files.ts";
import { decodePartitionMetadata, isMetadataWithinOneBit } from "../format/partition-metadata.ts";
import { scanBatches } from "../segment/batch-scanner.ts";
import { isBatchStart } from "../segment/batch-source.ts";
import type { SegmentLabel } from "./format.ts";

/** Consecutive batches that the journal has for a segment, and their position in its file. */
export interface Extent {
  readonly position: number;
  readonly data: Buffer;
}

/** The journal's entries for one segment. `path` includes the log directory. */
export interface JournaledSegment extends SegmentLabel {
  /** In file order. */
  readonly extents: readonly Extent[];
}

/** The file that is now at the path of a JournaledSegment. */
interface StoredSegment {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly file: DiskFile;
}

/** Throws DirectoryError if a segment file is not the one that its entries were written to. */
export async function ensureNoConflicts(
  {
    disk,
    clock,
    limiter,
  }: { readonly disk: Disk; readonly clock: Clock; readonly limiter: Limiter },
  segments: readonly JournaledSegment[],
): Promise<void> {
  const directories = new Set<string>();
  await limiter.runEach(segments, async (segment) => {
    const file = await openUnlessMissing(disk, segment.path);
    if (file === null) return;
    try {
      if (await hasConflict({ disk, clock, file }, segment))
        directories.add(parentDirectory(segment.path));
    } catch (error) {
      // Replay an unreadable segment unchecked: throwing here would fail the whole log directory.
      if (!(error instanceof DiskError)) throw error;
    } finally {
      await file.close();
    }
  });
  if (directories.size === 0) return;
  throw new DirectoryError(
    "JOURNAL_CONFLICT",
    "replaying the journal would write into partition directories that were replaced or changed " +
      `after an unclean shutdown (${[...directories].sort().join(", ")}): move them out of the log ` +
      "directory, start the broker without clients, stop it cleanly, and move them back. If you " +
      "need the journal's records for these partitions, restore the original directories before that start",
  );
}

async function hasConflict(stored: StoredSegment, segment: JournaledSegment): Promise<boolean> {
  if (await hasOtherTopicId(stored.disk, segment)) return true;
  if (await hasOtherFirstBatch(stored.file, segment)) return true;
  // It is the same log, but another broker may have truncated it and appended other batches.
  for (const extent of segment.extents) {
    // Finding the batch boundaries takes a scan from the start of the file, which is rarely needed.
    if (await hasOtherBytes(stored.file, extent)) return hasOtherBatch(stored, segment);
  }
  return false;
}

async function hasOtherTopicId(disk: Disk, { path, topicId }: SegmentLabel): Promise<boolean> {
  if (topicId === null) return false;
  const bytes = await readUnlessMissing(disk, `${parentDirectory(path)}/${PARTITION_METADATA}`);
  if (bytes === null || isMetadataWithinOneBit(topicId, bytes)) return false;
  try {
    return decodePartitionMetadata(bytes) !== topicId;
  } catch (error) {
    if (error instanceof CorruptFileError) return false;
    throw error;
  }
}

/**
 * Whether the file starts with the header of another batch, valid or not. This finds a log that was
 * copied in and given the topic's id.
 */
async function hasOtherFirstBatch(file: DiskFile, label: SegmentLabel): Promise<boolean> {
  const { firstBatchCrc } = label;
  if (firstBatchCrc === null) return false;
  const header = await readAt(file, 0, BATCH_OVERHEAD);
  // The label itself may come from a header that was read with a flipped bit.
  const isLabeled = (crc: number): boolean => hasOneBitAtMost(crc ^ firstBatchCrc);
  if (!isBatchHeader(header) || isLabeled(batchCrc(header))) return false;
  // If only the CRC field is corrupt, the rest of the batch still yields the original CRC.
  const sizeBytes = batchSizeBytes(header);
  if (sizeBytes > (await file.size())) return true;
  return !isLabeled(computeCrc(await readAt(file, 0, sizeBytes), 0));
}

/** Whether the fields on both sides of the CRC make sense, as they do not in a torn write. */
function isBatchHeader(header: Buffer): boolean {
  const recordCount = batchRecordCount(header);
  return isBatchStart(header) && recordCount > 0 && recordCount <= batchLastOffsetDelta(header) + 1;
}

function hasOneBitAtMost(bits: number): boolean {
  return (bits & (bits - 1)) === 0;
}

/** Reads a range of the file. Bytes beyond its end are zero. */
async function readAt(file: DiskFile, position: number, sizeBytes: number): Promise<Buffer> {
  const bytes = Buffer.alloc(sizeBytes);
  await file.read(bytes, position);
  return bytes;
}

/** Whether the file differs from the extent, apart from the zeros that lost writes leave. */
async function hasOtherBytes(file: DiskFile, { position, data }: Extent): Promise<boolean> {
  const stored = await readAt(file, position, data.length);
  return !stored.equals(data) && stored.some((byte, at) => byte !== 0 && byte !== data[at]);
}

/**
 * Whether an extent overlaps a valid batch that is not its own. The scan ends at the first corrupt
 * batch: searching beyond a torn write could mistake a record's value for a batch.
 */
async function hasOtherBatch(stored: StoredSegment, segment: JournaledSegment): Promise<boolean> {
  const { path, extents } = segment;
  const checkpoint = await loadLeaderEpochs(stored.disk, parentDirectory(path));
  const isSameBatch = (own: Buffer | null, found: Buffer): boolean => {
    if (own === null || batchCrc(own) !== batchCrc(found)) return false;
    // The CRC does not cover the leader epoch. Another epoch is corruption, unless the checkpoint
    // confirms it: then the producer has retried the batch under another leader.
    const epoch = batchLeaderEpoch(found);
    return (
      epoch === batchLeaderEpoch(own) || epoch !== checkpoint?.epochs.epochAt(batchBaseOffset(own))
    );
  };
  const minOffset = offsetOfFileName(path.slice(path.lastIndexOf("/") + 1), ".log") ?? 0;
  const endPosition = await stored.file.size();
  const options = { startPosition: 0, endPosition, minOffset, checksCrc: true };
  let isFound = false;
  let next = 0;
  await scanBatches(stored, options, (bytes, at, position) => {
    let extent = extents[next];
    while (extent !== undefined && extent.position + extent.data.length <= position) {
      next += 1;
      extent = extents[next];
    }
    if (extent === undefined) return "stop";
    const overlaps = position + batchSizeBytes(bytes, at) > extent.position;
    isFound = overlaps && !isSameBatch(headerAt(extent, position), bytes.subarray(at));
    return isFound ? "stop" : "continue";
  });
  return isFound;
}

/** Returns the header of a batch at a file position, or null if the extent lacks it. */
function headerAt({ position, data }: Extent, batchPosition: number): Buffer | null {
  const at = batchPosition - position;
  const end = at + BATCH_OVERHEAD;
  return at >= 0 && end <= data.length ? data.subarray(at, end) : null;
}
