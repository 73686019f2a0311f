import { lstatSync } from "node:fs";
import { join } from "node:path";
import { DiskError, type DiskLock } from "../../base/disk.ts";
import { LOCK_NAME } from "../../storage/disk/directory-lock.ts";
import { NodeDisk } from "../../storage/disk/node-disk.ts";
import { lockRemedyOf } from "../../storage/format/directory-error.ts";

/**
 * Creates a directory that the user has named, and locks it as a broker locks its log directory, so the lock ends with
 * this process. Rejects with DiskError EBUSY if it is locked, even by this process.
 */
export async function lockDirectory(path: string): Promise<DiskLock> {
  const disk = new NodeDisk({ warn: (message) => process.stderr.write(`holdfast: ${message}\n`) });
  // Node's own recursive mkdir loops forever under /proc.
  await disk.mkdir(path);
  const socket = join(path, LOCK_NAME);
  if (lstatSync(socket, { throwIfNoEntry: false })?.isSocket() === false)
    throw new Error(`it would replace ${socket}, which Holdfast has not written`);
  return await disk.lock(path).catch((cause: unknown) => {
    if (!(cause instanceof DiskError) || lockRemedyOf(cause) === null) throw cause;
    throw new Error(`${cause.message}: ${lockRemedyOf(cause)}`, { cause });
  });
}
