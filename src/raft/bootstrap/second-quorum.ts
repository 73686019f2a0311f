import type { Disk } from "../../base/disk.ts";
import { writeSynced } from "../../storage/format/atomic-file.ts";
import { QuorumStateError } from "../log/quorum-state.ts";

// A controller whose config names no other controller founds a quorum whenever its disk is empty. It
// learns that the cluster has one already only when a voter connects (rule `quorum-bootstrap`).

/** Name of the marker that keeps a restarted node from serving its second quorum to clients. */
const MARKER = "second-quorum";

/** Durably marks the log directory as that of a second quorum. Throws DiskError. */
export async function markSecondQuorum(disk: Disk, directory: string): Promise<void> {
  await writeSynced(disk, `${directory}/${MARKER}`, Buffer.from("\n"));
  await disk.syncDir(directory);
}

/** Throws QuorumStateError if the log directory is marked, or DiskError. */
export async function checkNoSecondQuorum(disk: Disk, directory: string): Promise<void> {
  if ((await disk.list(directory)).includes(MARKER)) throw secondQuorumError(directory);
}

export function secondQuorumError(directory: string): QuorumStateError {
  return new QuorumStateError(
    `This node has founded a metadata quorum in ${directory}, but other controllers with the same ` +
      "cluster id have one already. To join theirs, list all controllers in " +
      "controller.quorum.bootstrap.servers, unset controller.quorum.voters, and start this node with " +
      `an empty log directory. To keep this quorum instead, stop them and remove ${directory}/${MARKER}.`,
  );
}
