import { type Disk, DiskError, isNotFound } from "../../base/disk.ts";
import { removeFile } from "../format/log-files.ts";

const FOREIGN_CODES: ReadonlySet<string> = new Set(["EACCES", "EPERM", "EINVAL", "ENOTSUP"]);

/** Fsyncs all ancestors of a directory, so that its whole path is durable. Throws DiskError. */
export async function syncParents(disk: Disk, path: string): Promise<void> {
  let at = path;
  for (let parent = parentOf(at); parent !== at; parent = parentOf(at)) {
    try {
      await disk.syncDir(parent);
    } catch (error) {
      // An ancestor that cannot be opened or fsynced was not created by this broker, so it is
      // already durable.
      if (!(error instanceof DiskError) || !FOREIGN_CODES.has(error.code)) throw error;
    }
    at = parent;
  }
}

/**
 * Deletes a directory file by file, so that no single call blocks other I/O for long. Stops early
 * if `isWanted` returns false, leaving the rest for the next startup. Throws DiskError.
 */
export async function removeDirectory(
  disk: Disk,
  path: string,
  isWanted: () => boolean,
): Promise<void> {
  try {
    for (const name of await disk.list(path)) {
      if (!isWanted()) return;
      await removeFile(disk, `${path}/${name}`);
    }
  } catch (error) {
    if (!isNotFound(error)) throw error;
  }
  await removeFile(disk, path);
}

/**
 * Returns the total size of the files in a directory, for logging. On a disk error, returns the
 * size counted so far.
 */
export async function sizeOf(disk: Disk, path: string): Promise<number> {
  let sizeBytes = 0;
  try {
    for (const name of await disk.list(path)) {
      const file = await disk.open(`${path}/${name}`);
      try {
        sizeBytes += await file.size();
      } finally {
        await file.close();
      }
    }
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
  }
  return sizeBytes;
}

/** Returns the parent of a path, or "." for a relative path with one component. */
function parentOf(path: string): string {
  const slash = path.lastIndexOf("/");
  if (slash < 0) return ".";
  return slash === 0 ? "/" : path.slice(0, slash);
}
