import type { Disk, DiskFile } from "../../base/disk.ts";

/** Suffix of a file that is still being written. Leftovers are deleted when the log is opened. */
export const TEMPORARY_SUFFIX = ".tmp";

/** Max number of bytes read from a small file such as a checkpoint or a properties file. */
const MAX_SMALL_FILE_BYTES = 64 * 1024 * 1024;
const FIRST_READ_BYTES = 4096;

/**
 * Replaces a file atomically: a crash leaves either the old or the new content. The new content is
 * durable when this resolves, but the rename is durable only after a `syncDir` of the directory.
 */
export async function replaceFile(disk: Disk, path: string, content: Buffer): Promise<void> {
  const temporaryPath = `${path}${TEMPORARY_SUFFIX}`;
  const file = await disk.open(temporaryPath, { create: true, truncate: true });
  try {
    await file.writev([content], 0);
    // Without this fsync, a power loss could keep the rename but not the data, leaving a file of
    // zeros under the final name.
    await file.datasync();
  } finally {
    await file.close();
  }
  await disk.rename(temporaryPath, path);
}

/**
 * Creates or overwrites a file and fsyncs it. Its directory entry is durable only after a
 * `syncDir`. The write is not atomic, so use this only for files that are validated when they are
 * read.
 */
export async function writeSynced(disk: Disk, path: string, content: Buffer): Promise<void> {
  const file = await disk.open(path, { create: true, truncate: true });
  try {
    await file.writev([content], 0);
    await file.datasync();
  } finally {
    await file.close();
  }
}

/**
 * Reads a whole small file (at most 64 MiB of it). Throws DiskError, with ENOENT if the file is
 * missing.
 */
export async function readSmallFile(disk: Disk, path: string): Promise<Buffer> {
  const file = await disk.open(path);
  try {
    const first = Buffer.allocUnsafe(FIRST_READ_BYTES);
    const readBytes = await file.read(first, 0);
    if (readBytes < first.length) return first.subarray(0, readBytes);
    return await readWhole(file);
  } finally {
    await file.close();
  }
}

/** Reads the content of an open file, up to 64 MiB. */
export async function readWhole(file: DiskFile): Promise<Buffer> {
  const sizeBytes = Math.min(await file.size(), MAX_SMALL_FILE_BYTES);
  const content = Buffer.allocUnsafe(sizeBytes);
  const readBytes = await file.read(content, 0);
  return content.subarray(0, readBytes);
}
