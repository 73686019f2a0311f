import type { Disk } from "../../base/disk.ts";
import type { Uuid } from "../../base/ids.ts";
import { readSmallFile, replaceFile } from "../../storage/format/atomic-file.ts";
import {
  decodeMetaProperties,
  encodeMetaProperties,
  META_PROPERTIES,
} from "../../storage/format/meta-properties.ts";

/** Returns the id of the quorum that the log directory has joined, or null. Throws DiskError. */
export async function readQuorumId(disk: Disk, directory: string): Promise<Uuid | null> {
  const bytes = await readSmallFile(disk, `${directory}/${META_PROPERTIES}`);
  return decodeMetaProperties(bytes).quorumId ?? null;
}

/**
 * Durably records that the log directory has joined a quorum. The record shares a file with the
 * directory id, so no loss of files leaves a node that is still a voter and takes itself for new
 * (invariant `no-vote-without-state`). Throws DiskError.
 */
export async function writeQuorumId(disk: Disk, directory: string, quorumId: Uuid): Promise<void> {
  const path = `${directory}/${META_PROPERTIES}`;
  const meta = decodeMetaProperties(await readSmallFile(disk, path));
  await replaceFile(disk, path, encodeMetaProperties({ ...meta, quorumId }));
  await disk.syncDir(directory);
}
