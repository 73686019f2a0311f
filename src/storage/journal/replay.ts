import type { Clock } from "../../base/clock.ts";
import type { Disk } from "../../base/disk.ts";
import type { Limiter } from "../../base/limiter.ts";
import type { Logger } from "../../base/logger.ts";
import { readSmallFile } from "../format/atomic-file.ts";
import { openUnlessMissing } from "../format/log-files.ts";
import { ensureNoConflicts, type Extent, type JournaledSegment } from "./conflicts.ts";
import {
  decodeJournal,
  isJournalFileName,
  type JournalContent,
  type JournalEntry,
} from "./format.ts";

export interface ReplayDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Limits how many segments are restored concurrently. */
  readonly limiter: Limiter;
}

/**
 * Writes the entries of a log directory's journal files to their segments, fsyncs the segments and
 * deletes the journal files. The caller must fsync the directory before it opens any log.
 *
 * No two entries overlap, so their order does not matter, and an interrupted replay can be repeated.
 * If a corrupt frame held the only copy of some batches, the recovery of each log finds the hole and
 * treats it like corruption of the segment.
 *
 * Throws DiskError, or DirectoryError if a segment is not the one that its entries were written to.
 */
export async function replayJournal(
  dependencies: ReplayDependencies,
  directory: string,
  wasShutDownCleanly: boolean,
): Promise<void> {
  const { disk, logger, limiter } = dependencies;
  const names = (await disk.list(directory)).filter(isJournalFileName);
  if (names.length === 0) return;
  if (wasShutDownCleanly) {
    // This broker leaves no journal at a clean shutdown. So Kafka has used the directory since,
    // and may have truncated the segments.
    logger.warn({ directory }, "Deleting a journal that predates the last clean shutdown");
  } else {
    const { entries, invalidBytes } = await readJournal(disk, directory, names);
    const segments = segmentsOf(directory, entries);
    await ensureNoConflicts(dependencies, segments);
    await limiter.runEach(segments, ({ path, extents }) => restoreSegment(disk, path, extents));
    const fields = { directory, segments: segments.length, entries: entries.length, invalidBytes };
    if (invalidBytes === 0) logger.info(fields, "Replayed journal");
    else
      logger.warn(
        fields,
        "Replayed journal, skipping incomplete or corrupt entries. This is expected after a power loss or a full disk; otherwise, check the disk",
      );
  }
  for (const name of names) await disk.remove(`${directory}/${name}`);
}

async function readJournal(
  disk: Disk,
  directory: string,
  names: readonly string[],
): Promise<JournalContent> {
  const files: JournalContent[] = [];
  for (const name of names)
    files.push(decodeJournal(name, await readSmallFile(disk, `${directory}/${name}`)));
  return {
    entries: files.flatMap(({ entries }) => entries),
    invalidBytes: files.reduce((sum, { invalidBytes }) => sum + invalidBytes, 0),
  };
}

/** Groups the entries by segment. A path stands for one segment, because its reuse evicts them. */
function segmentsOf(directory: string, entries: readonly JournalEntry[]): JournaledSegment[] {
  const sorted = entries.toSorted((a, b) => a.position - b.position);
  return [...Map.groupBy(sorted, ({ path }) => path)].map(([path, group]) => ({
    path: `${directory}/${path}`,
    topicId: group[0].topicId,
    firstBatchCrc: group[0].firstBatchCrc,
    extents: extentsOf(group),
  }));
}

/** Merges the adjacent entries of one segment. */
function extentsOf(entries: readonly JournalEntry[]): Extent[] {
  const runs: { position: number; buffers: Buffer[] }[] = [];
  let endPosition = -1;
  for (const { position, data } of entries) {
    if (position === endPosition) runs.at(-1)?.buffers.push(data);
    else runs.push({ position, buffers: [data] });
    endPosition = position + data.length;
  }
  return runs.map(({ position, buffers }) => ({ position, data: Buffer.concat(buffers) }));
}

/**
 * Writes the extents even if the file seems to have them: after a failed fsync, the page cache shows
 * data that the device lacks (rule `fsync-failure-is-final`).
 */
async function restoreSegment(disk: Disk, path: string, extents: readonly Extent[]): Promise<void> {
  const file = await openUnlessMissing(disk, path);
  // The file existed durably before its first entry, so it has been deleted and must stay deleted.
  if (file === null) return;
  try {
    await file.writeLostPages?.(extents[0]?.position ?? 0, Infinity);
    for (const { data, position } of extents) await file.writev([data], position);
    await file.datasync();
  } finally {
    await file.close();
  }
}
