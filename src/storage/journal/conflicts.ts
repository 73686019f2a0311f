/**
 * Detects a segment that was replaced after a crash, by an operator or by a broker that ignores the
 * journal. Entries identify their segment only by path, so a replay would overwrite its records.
 */
import type { Clock } from "../../base/clock.ts";
import { type Disk, DiskError, type DiskFile } from "../../base/disk.ts";
import type { Limiter } from "../../base/limiter.ts";
import { BATCH_OVERHEAD, batchCrc, batchSizeBytes } from "../../protocol/records/batch.ts";
import { DirectoryError } from "../format/directory-error.ts";
import { offsetOfFileName, parentDirectory } from "../format/file-names.ts";
import { openUnlessMissing } from "../format/log-files.ts";
import { scanBatches } from "../segment/batch-scanner.ts";

/** Consecutive batches that the journal has for a segment, and their position in its file. */
export interface Extent {
  readonly position: number;
  readonly data: Buffer;
}

interface SegmentFile {
  readonly file: DiskFile;
  readonly baseOffset: number;
  readonly clock: Clock;
}

/**
 * Throws DirectoryError if writing the extents would destroy a valid batch. A crash alone leaves
 * either the journal's own batches or bytes that fail the CRC check. `segments` has the extents of
 * each path in file order.
 */
export async function ensureNoConflicts(
  {
    disk,
    clock,
    limiter,
  }: { readonly disk: Disk; readonly clock: Clock; readonly limiter: Limiter },
  segments: ReadonlyMap<string, readonly Extent[]>,
): Promise<void> {
  const directories = new Set<string>();
  await limiter.runEach(segments, async ([path, extents]) => {
    const baseOffset = offsetOfFileName(path.slice(path.lastIndexOf("/") + 1), ".log") ?? 0;
    const file = await openUnlessMissing(disk, path);
    if (file === null) return;
    try {
      if (await hasConflict({ file, baseOffset, clock }, extents))
        directories.add(parentDirectory(path));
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
    "replaying the journal would overwrite records in partition directories that were changed " +
      `after an unclean shutdown (${[...directories].sort().join(", ")}): move them out of the log ` +
      "directory, start the broker without clients, stop it cleanly, and move them back. If you " +
      "need the journal's records for these partitions, restore the original directories before that start",
  );
}

async function hasConflict(segment: SegmentFile, extents: readonly Extent[]): Promise<boolean> {
  for (const extent of extents) {
    // Finding the batch boundaries takes a scan from the start of the file, which is rarely needed.
    if (await hasOtherBytes(segment.file, extent)) return hasOtherBatch(segment, extents);
  }
  return false;
}

/** Whether the file differs from the extent, apart from the zeros that lost writes leave. */
async function hasOtherBytes(file: DiskFile, { position, data }: Extent): Promise<boolean> {
  const stored = Buffer.alloc(data.length);
  await file.read(stored, position);
  return !stored.equals(data) && stored.some((byte, at) => byte !== 0 && byte !== data[at]);
}

/**
 * Whether an extent overlaps a valid batch that is not its own. The scan ends at the first corrupt
 * batch: searching beyond a torn write could mistake a record's value for a batch.
 */
async function hasOtherBatch(segment: SegmentFile, extents: readonly Extent[]): Promise<boolean> {
  const endPosition = await segment.file.size();
  const options = { startPosition: 0, endPosition, minOffset: segment.baseOffset, checksCrc: true };
  let isFound = false;
  let next = 0;
  await scanBatches(segment, options, (bytes, at, position) => {
    let extent = extents[next];
    while (extent !== undefined && extent.position + extent.data.length <= position) {
      next += 1;
      extent = extents[next];
    }
    if (extent === undefined) return "stop";
    const overlaps = position + batchSizeBytes(bytes, at) > extent.position;
    isFound = overlaps && crcAt(extent, position) !== batchCrc(bytes, at);
    return isFound ? "stop" : "continue";
  });
  return isFound;
}

/** Returns the CRC field of a batch at a file position, or null if the extent lacks its header. */
function crcAt({ position, data }: Extent, batchPosition: number): number | null {
  const at = batchPosition - position;
  return at >= 0 && at + BATCH_OVERHEAD <= data.length ? batchCrc(data, at) : null;
}
