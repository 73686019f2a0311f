import { spawnSync } from "node:child_process";
import fs from "node:fs";
import { PRIVATE_FILE_MODE } from "../../base/disk.ts";
import { skipBytes } from "../../base/vectors.ts";
import { toDiskError } from "./io-queues.ts";

/** Max number of buffers that the kernel accepts in one writev (IOV_MAX). */
const MAX_VECTORS = 1024;
const BOOT_ID_PATH = "/proc/sys/kernel/random/boot_id";

/**
 * The file system calls behind a PageCacheFile. They are synchronous, so that a change is recorded
 * and applied in one step, in the same order in the file as in memory. They throw DiskError.
 */
export interface SyncFiles {
  /** Returns a value that changes when the machine reboots, or null if the system has none. */
  bootId(): string | null;
  list(directory: string): readonly string[];
  read(path: string): Buffer;
  /** Returns the identity of the file or directory, or null if it is missing or unreadable. */
  identify(path: string): FileIdentity | null;
  /** Creates an empty file, replacing any existing one. */
  create(path: string): SyncFile;
  rename(from: string, to: string): void;
  /** Removes the file, and succeeds if it is already missing. */
  remove(path: string): void;
}

/** Tells a file or directory apart from a later one at the same path. */
export interface FileIdentity {
  /** Survives a rename but not a copy. Null if the file system has no such value. */
  readonly id: string | null;
  /** Changes when a file is written to. Null for a directory. */
  readonly version: string | null;
}

export interface SyncFile {
  /** Writes all buffers at `position`. An error or a crash may leave a prefix of them written. */
  write(buffers: readonly Uint8Array[], position: number): void;
  truncate(length: number): void;
  close(): void;
}

let cachedBootId: string | null = null;

/** The production SyncFiles, backed by `node:fs`. */
export const NODE_SYNC_FILES: SyncFiles = {
  bootId: () => (cachedBootId ??= readBootId()),
  list: (directory) => attemptSync("list", directory, () => fs.readdirSync(directory)),
  read: (path) => attemptSync("read", path, () => fs.readFileSync(path)),
  identify,
  rename: (from, to) => attemptSync("rename", from, () => fs.renameSync(from, to)),
  remove: (path) => attemptSync("remove", path, () => fs.rmSync(path, { force: true })),
  create: (path) => {
    const descriptor = attemptSync("open", path, () => fs.openSync(path, "w", PRIVATE_FILE_MODE));
    return {
      write: (buffers, position) =>
        attemptSync("write", path, () => writeAll(descriptor, buffers, position)),
      truncate: (length) =>
        attemptSync("truncate", path, () => fs.ftruncateSync(descriptor, length)),
      close: () => attemptSync("close", path, () => fs.closeSync(descriptor)),
    };
  },
};

/** Runs a synchronous `node:fs` call, and converts its error to a DiskError. */
export function attemptSync<T>(operation: string, path: string, call: () => T): T {
  try {
    return call();
  } catch (error) {
    throw toDiskError(error, operation, path);
  }
}

function readBootId(): string | null {
  if (fs.existsSync(BOOT_ID_PATH)) return fs.readFileSync(BOOT_ID_PATH, "utf8").trim();
  if (process.platform !== "darwin") return null;
  const { status, stdout } = spawnSync("/usr/sbin/sysctl", ["-n", "kern.bootsessionuuid"]);
  return status === 0 ? stdout.toString().trim() : null;
}

function identify(path: string): FileIdentity | null {
  let stats: fs.BigIntStats;
  try {
    stats = fs.statSync(path, { bigint: true });
  } catch {
    // Whatever uses the path next reports a broken disk.
    return null;
  }
  // The inode number alone is not enough: ext4 gives a deleted file's number to the next new file.
  return {
    id: stats.birthtimeNs === 0n ? null : `${stats.ino}@${stats.birthtimeNs}`,
    version: stats.isDirectory() ? null : `${stats.size}@${stats.mtimeNs}`,
  };
}

function writeAll(descriptor: number, buffers: readonly Uint8Array[], position: number): void {
  let at = position;
  for (let index = 0; index < buffers.length; index += MAX_VECTORS) {
    let rest: readonly Uint8Array[] = buffers
      .slice(index, index + MAX_VECTORS)
      .filter(({ length }) => length > 0);
    while (rest.length > 0) {
      const writtenBytes = fs.writevSync(descriptor, rest, at);
      rest = skipBytes(rest, writtenBytes);
      at += writtenBytes;
    }
  }
}
