import { must } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import { type Disk, DiskError, isNotFound, isResourceExhausted } from "../../base/disk.ts";
import { batchNextOffset } from "../../protocol/records/batch.ts";
import { scanSkippingCorruption } from "./resync.ts";
import {
  offsetFileName,
  offsetOfFileName,
  SEGMENT_SUFFIXES,
  type SegmentSuffix,
} from "../format/file-names.ts";
import { removeFile, INDEX_SUFFIXES } from "../format/log-files.ts";

/** Suffix of a file that the cleaner is writing, or was writing when the process crashed. */
const CLEANED_SUFFIX = ".cleaned";
/**
 * Suffix of a file that is about to replace old segments. The swap is committed once the `.log`
 * file has this suffix.
 */
const SWAP_SUFFIX = ".swap";
/** Suffix of a file that is waiting to be deleted. Reads that already have it open can continue. */
export const DELETED_SUFFIX = ".deleted";

/**
 * Returns the temporary `.cleaned` path of a segment file. The `.log` file and all three indexes
 * must be written and fsynced before the swap.
 */
export function cleanedPath(directory: string, baseOffset: number, suffix: SegmentSuffix): string {
  return `${directory}/${offsetFileName(baseOffset, suffix)}${CLEANED_SUFFIX}`;
}

/**
 * Atomically replaces consecutive segments with the cleaned segment that has the first one's base
 * offset. A crash at any point leaves either the old segments or the new one (invariant
 * `atomic-segment-changes`).
 *
 * Renames can become durable in any order, so the directory is fsynced between these steps:
 * 1. Rename the indexes from `.cleaned` to `.swap`.
 * 2. Rename the `.log` file from `.cleaned` to `.swap`. This commits the swap.
 * 3. Rename the other old segments to `.deleted`, and give the new indexes their final names.
 * 4. Give the new `.log` file its final name.
 *
 * The caller must keep the files from being opened meanwhile. Returns the `.deleted` paths, for
 * later removal. Throws DiskError.
 */
export async function swapSegments(
  disk: Disk,
  directory: string,
  oldBaseOffsets: readonly number[],
): Promise<readonly string[]> {
  const baseOffset = must(oldBaseOffsets[0], "at least one segment must be replaced");
  for (const suffix of INDEX_SUFFIXES) await renameToSwap(disk, directory, baseOffset, suffix);
  // The indexes must be durable first: Kafka assumes that a segment without a `.txnindex` has no
  // aborted transactions.
  await disk.syncDir(directory);
  await renameToSwap(disk, directory, baseOffset, ".log");
  await syncSwapCommit(disk, directory);
  const others = oldBaseOffsets.slice(1);
  const deletedPaths: string[] = [];
  for (const other of others.toReversed()) {
    const renames = ([".log", ...INDEX_SUFFIXES] as const).map(async (suffix) => {
      const path = `${directory}/${offsetFileName(other, suffix)}`;
      const deletedPath = `${path}${DELETED_SUFFIX}`;
      if (await renameIfExists(disk, path, deletedPath)) deletedPaths.push(deletedPath);
    });
    // Snapshots are kept at segment boundaries, and this offset is no longer one.
    const snapshot = removeFile(disk, `${directory}/${offsetFileName(other, ".snapshot")}`);
    const done = [...renames, snapshot];
    // Let all operations finish before reporting a failure.
    await Promise.allSettled(done);
    await Promise.all(done);
  }
  await renameSwapToFinal(disk, directory, baseOffset);
  return deletedPaths;
}

/**
 * Deletes the partial `.cleaned` files of a segment if writing them failed because of a resource
 * shortage, to free the disk space.
 */
export async function removeCleanedAfterShortage(
  disk: Disk,
  directory: string,
  baseOffset: number,
  error: unknown,
): Promise<void> {
  if (!(error instanceof DiskError) || !isResourceExhausted(error)) return;
  try {
    await removeCleaned(disk, directory, baseOffset);
  } catch (second) {
    // The caller reports the original error.
    if (!(second instanceof DiskError)) throw second;
  }
}

/** Deletes the `.cleaned` files of a segment that will not be swapped in. Throws DiskError. */
export async function removeCleaned(
  disk: Disk,
  directory: string,
  baseOffset: number,
): Promise<void> {
  for (const suffix of [".log", ...INDEX_SUFFIXES] as const) {
    await removeFile(disk, cleanedPath(directory, baseOffset, suffix));
  }
}

/**
 * Completes or rolls back segment swaps that a crash interrupted. This is the first step of
 * recovery. A committed swap is completed, the files of an uncommitted one are deleted, and so are
 * segments that were waiting for deletion. Afterwards no file ends in `.cleaned`, `.swap` or
 * `.deleted`. It is safe to crash and repeat this at any point. Throws DiskError.
 */
export async function completeSwaps(
  { disk, clock }: { readonly disk: Disk; readonly clock: Clock },
  directory: string,
): Promise<void> {
  const names = await disk.list(directory);
  const remove = async (isGone: (name: string) => boolean): Promise<void> => {
    for (const name of names.filter(isGone)) await removeFile(disk, `${directory}/${name}`);
  };
  const committed = names.flatMap((name) => offsetOfLog(name, SWAP_SUFFIX) ?? []);
  // Also make renames to `.deleted` durable. Otherwise a power loss could bring a segment back
  // without the files deleted below.
  const isRemoving = names.some((name) => offsetOfLog(name, DELETED_SUFFIX) !== null);
  if (committed.length > 0 || isRemoving) await syncSwapCommit(disk, directory);
  await remove((name) => name.endsWith(CLEANED_SUFFIX) || name.endsWith(DELETED_SUFFIX));
  for (const baseOffset of committed) {
    const endOffset = await findEnd({ disk, clock }, directory, baseOffset);
    await remove((name) => {
      const other = offsetOfName(name);
      // Files at the swap's own base offset are replaced, not deleted: some may already be the new
      // ones.
      return other !== null && other > baseOffset && other < endOffset;
    });
    await renameSwapToFinal(disk, directory, baseOffset);
  }
  // Delete the indexes of uncommitted swaps. Those of committed swaps have already been renamed.
  await remove((name) => name.endsWith(SWAP_SUFFIX));
}

/**
 * Makes the rename that commits a swap durable, even if a crashed process performed it. All later
 * steps depend on it.
 */
async function syncSwapCommit(disk: Disk, directory: string): Promise<void> {
  await disk.syncDir(directory);
}

/**
 * Renames a segment's `.swap` files to their final names. The indexes go first, because the
 * `.log.swap` file is what tells recovery that the swap is unfinished.
 */
async function renameSwapToFinal(disk: Disk, directory: string, baseOffset: number): Promise<void> {
  for (const suffix of INDEX_SUFFIXES) {
    const path = `${directory}/${offsetFileName(baseOffset, suffix)}`;
    await renameIfExists(disk, `${path}${SWAP_SUFFIX}`, path);
  }
  await disk.syncDir(directory);
  const path = `${directory}/${offsetFileName(baseOffset, ".log")}`;
  // No fsync is needed. If a power loss undoes this rename, recovery completes the swap again. Any
  // later deletion or truncation fsyncs the directory before relying on it.
  await disk.rename(`${path}${SWAP_SUFFIX}`, path);
}

async function renameToSwap(
  disk: Disk,
  directory: string,
  baseOffset: number,
  suffix: SegmentSuffix,
): Promise<void> {
  const path = `${directory}/${offsetFileName(baseOffset, suffix)}`;
  await disk.rename(`${path}${CLEANED_SUFFIX}`, `${path}${SWAP_SUFFIX}`);
}

/** Renames a file if it exists. Returns whether it did. */
async function renameIfExists(disk: Disk, from: string, to: string): Promise<boolean> {
  try {
    await disk.rename(from, to);
    return true;
  } catch (error) {
    if (isNotFound(error)) return false;
    throw error;
  }
}

/**
 * Returns the offset after the last valid batch of a `.log.swap` file. The segments below it are
 * deleted, so a corrupt header must not raise it (rule `verify-before-delete`).
 */
async function findEnd(
  { disk, clock }: { readonly disk: Disk; readonly clock: Clock },
  directory: string,
  baseOffset: number,
): Promise<number> {
  const path = `${directory}/${offsetFileName(baseOffset, ".log")}${SWAP_SUFFIX}`;
  const file = await disk.open(path);
  try {
    let endOffset = baseOffset;
    await scanSkippingCorruption(
      { file, clock },
      {
        startPosition: 0,
        endPosition: await file.size(),
        minOffset: baseOffset,
        checksCrc: true,
        durableOffset: Infinity,
      },
      (bytes, at) => {
        endOffset = batchNextOffset(bytes, at);
        return "continue";
      },
    );
    return endOffset;
  } finally {
    await file.close();
  }
}

/**
 * Parses the base offset from a name that ends in `.log` plus `suffix`. Returns null for other
 * names.
 */
function offsetOfLog(name: string, suffix: string): number | null {
  if (!name.endsWith(suffix)) return null;
  return offsetOfFileName(name.slice(0, -suffix.length), ".log");
}

function offsetOfName(name: string): number | null {
  for (const suffix of SEGMENT_SUFFIXES) {
    const offset = offsetOfFileName(name, suffix);
    if (offset !== null) return offset;
  }
  return null;
}
