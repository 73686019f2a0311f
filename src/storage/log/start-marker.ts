import { type Disk, isNotFound } from "../../base/disk.ts";
import { offsetFileName } from "../format/file-names.ts";
import { listLogFiles, type LogFiles } from "../format/log-files.ts";

// The start marker is a file such as `00000000000000004711.start` in a partition directory. Its name
// says that the segments below that offset were deleted on purpose, so that recovery does not report
// them as missing. Its content has no meaning: a full disk must be able to delete
// segments, and unlike a write, a rename needs no free block. Kafka ignores the file.
//
// The marker never causes a deletion, because a file name has no checksum. A full truncation, which
// restarts the log at another offset, does not rely on it: it first empties the leader epoch checkpoint,
// and deletes nothing if that fails.

/**
 * Durably moves the start marker to `offset`. Call it before deleting the segments below `offset`, the
 * first of which starts at `oldestBaseOffset`. Throws DiskError.
 */
export async function advanceStartMarker(
  disk: Disk,
  directory: string,
  oldestBaseOffset: number,
  offset: number,
): Promise<void> {
  const markerOffset = (await listLogFiles(disk, directory))?.startMarkerOffset ?? null;
  // A full disk may not even create an empty file, so the first marker is an index of the oldest
  // segment. If a crash keeps that segment, the index is rebuilt. The marker keeps the index's size,
  // about 2 MiB for a segment of 1 GiB.
  const from =
    markerOffset === null
      ? `${directory}/${offsetFileName(oldestBaseOffset, ".index")}`
      : markerPath(directory, markerOffset);
  try {
    await disk.rename(from, markerPath(directory, offset));
  } catch (error) {
    // There is no index to rename if it was lost, or if the segment is a placeholder.
    // If even an empty file cannot be created, the deletion waits for space.
    if (!isNotFound(error)) throw error;
    const file = await disk.open(markerPath(directory, offset), { create: true });
    await file.close();
  }
  await disk.syncDir(directory);
}

/**
 * Moves a start marker that is above the first segment back to it, so that it hides no later loss. An
 * interrupted deletion leaves such a marker, and so does a log that restarts at a lower offset. The next
 * fsync of the directory makes this durable. Throws DiskError.
 */
export async function lowerStartMarker(
  disk: Disk,
  directory: string,
  { startMarkerOffset, segmentBases: [firstBase = 0] }: LogFiles,
): Promise<void> {
  if (startMarkerOffset === null || startMarkerOffset <= firstBase) return;
  await disk.rename(markerPath(directory, startMarkerOffset), markerPath(directory, firstBase));
}

function markerPath(directory: string, offset: number): string {
  return `${directory}/${offsetFileName(offset, ".start")}`;
}
