import type { Disk } from "../../../src/base/disk.ts";

/** A planted bug that skips one kind of fsync. */
export interface OmittedSync {
  readonly name: string;
  /**
   * Whether to skip this call. `path` is the file or directory being fsynced, and `renamed` is the
   * destination of the last rename.
   */
  readonly isOmitted: (operation: "datasync" | "syncDir", path: string, renamed: string) => boolean;
}

const ofFile = (name: string, end: string): OmittedSync => ({
  name,
  isOmitted: (operation, path) => operation === "datasync" && path.endsWith(end),
});

/** Skips the directory fsync that makes a rename durable. */
const ofRename = (name: string, end: string): OmittedSync => ({
  name,
  isOmitted: (operation, _path, renamed) => operation === "syncDir" && renamed.endsWith(end),
});

/**
 * The fsyncs that matter specifically with several voters. The one after a snapshot's rename is not
 * listed, because the directory is fsynced again before the log is emptied.
 */
export const OMITTED_SYNCS: readonly OmittedSync[] = [
  ofFile("the log", ".log"),
  ofFile("quorum-state", "quorum-state.tmp"),
  ofRename("the rename of quorum-state", "quorum-state"),
  ofFile("a snapshot", ".checkpoint.part"),
  ofFile("quorum-formation", "quorum-formation.tmp"),
  ofRename("the rename of quorum-formation", "quorum-formation"),
];

/** Returns a wrapper that makes a disk skip the given fsyncs. */
export function without({ isOmitted }: OmittedSync): (disk: Disk) => Disk {
  return (disk) => {
    let renamed = "";
    return {
      open: async (path, options) => {
        const file = await disk.open(path, options);
        const isSkipped = isOmitted("datasync", path, renamed);
        return isSkipped ? { ...file, datasync: () => Promise.resolve() } : file;
      },
      rename: async (from, to) => {
        renamed = to;
        await disk.rename(from, to);
      },
      syncDir: async (path) => {
        const isSkipped = isOmitted("syncDir", path, renamed);
        renamed = "";
        if (!isSkipped) await disk.syncDir(path);
      },
      remove: (path) => disk.remove(path),
      mkdir: (path) => disk.mkdir(path),
      list: (path) => disk.list(path),
      statfs: (path) => disk.statfs(path),
      lock: (path) => disk.lock(path),
    };
  };
}
