import type { Disk } from "../../base/disk.ts";
import type { Limiter } from "../../base/limiter.ts";
import type { Logger } from "../../base/logger.ts";
import { readSmallFile } from "../format/atomic-file.ts";
import { openUnlessMissing } from "../format/log-files.ts";
import { decodeJournal, isJournalFileName, type JournalEntry } from "./format.ts";

export interface ReplayDependencies {
  readonly disk: Disk;
  readonly logger: Logger;
  /** Limits how many segments are restored concurrently. */
  readonly limiter: Limiter;
}

/** Consecutive bytes of a segment file. */
interface Extent {
  readonly position: number;
  endPosition: number;
  readonly buffers: Buffer[];
}

/**
 * Writes the entries of a log directory's journal files to their segments, fsyncs the segments and
 * deletes the journal files. The caller must fsync the directory before it opens any log.
 *
 * No two entries overlap, so their order does not matter, and an interrupted replay can be repeated.
 * If a corrupt frame held the only copy of some batches, the recovery of each log finds the hole and
 * treats it like corruption of the segment. Throws DiskError.
 */
export async function replayJournal(
  dependencies: ReplayDependencies,
  directory: string,
  wasShutDownCleanly: boolean,
): Promise<void> {
  const { disk, logger } = dependencies;
  for (const name of (await disk.list(directory)).filter(isJournalFileName)) {
    const file = `${directory}/${name}`;
    // This broker leaves no journal at a clean shutdown. So Kafka or an older version has used the
    // directory since, and may have truncated the segments.
    if (wasShutDownCleanly)
      logger.warn({ file }, "Deleting a journal that predates the last clean shutdown");
    else await replayFile(dependencies, directory, name);
    await disk.remove(file);
  }
}

async function replayFile(
  { disk, logger, limiter }: ReplayDependencies,
  directory: string,
  name: string,
): Promise<void> {
  const file = `${directory}/${name}`;
  const { entries, invalidBytes } = decodeJournal(name, await readSmallFile(disk, file));
  const segments = extentsByPath(entries);
  await limiter.runEach(segments, ([path, extents]) =>
    restoreSegment(disk, `${directory}/${path}`, extents),
  );
  const fields = { file, segments: segments.size, entries: entries.length, invalidBytes };
  if (invalidBytes === 0) logger.info(fields, "Replayed journal");
  else
    logger.warn(
      fields,
      "Replayed journal, skipping incomplete or corrupt entries. This is expected after a power loss or a full disk; otherwise, check the disk",
    );
}

function extentsByPath(entries: readonly JournalEntry[]): Map<string, Extent[]> {
  const byPath = new Map<string, Extent[]>();
  for (const { path, position, data } of entries) {
    const extents = byPath.get(path) ?? [];
    byPath.set(path, extents);
    const last = extents.at(-1);
    if (last?.endPosition === position) {
      last.buffers.push(data);
      last.endPosition += data.length;
    } else {
      extents.push({ position, endPosition: position + data.length, buffers: [data] });
    }
  }
  return byPath;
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
    for (const { buffers, position } of extents) await file.writev(buffers, position);
    await file.datasync();
  } finally {
    await file.close();
  }
}
