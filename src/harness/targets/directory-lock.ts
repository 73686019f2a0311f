import { lstatSync } from "node:fs";
import { join } from "node:path";
import type { DiskLock } from "../../base/disk.ts";
import { LOCK_NAME } from "../../storage/disk/directory-lock.ts";
import { NodeDisk } from "../../storage/disk/node-disk.ts";

/**
 * Creates a directory that the user has named, and locks it as a broker locks its log directory, so the lock ends with
 * this process. Rejects with DiskError EBUSY if it is locked, even by this process.
 */
export async function lockDirectory(path: string): Promise<DiskLock> {
  const disk = new NodeDisk();
  // Node's own recursive mkdir loops forever under /proc.
  await disk.mkdir(path);
  const socket = join(path, LOCK_NAME);
  if (lstatSync(socket, { throwIfNoEntry: false })?.isSocket() === false)
    throw new Error(`it would replace ${socket}, which Holdfast has not written`);
  return await disk.lock(path);
}
