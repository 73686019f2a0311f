// The real file system calls behind the directory lock.
import fs from "node:fs";
import { join, resolve } from "node:path";
import { busy, type DirectoryAlias, LOCK_NAME, type LockFiles } from "./directory-lock.ts";
import { codeOf } from "./io-queues.ts";
import { attemptSync } from "./sync-files.ts";

const OWN_DESCRIPTORS = "/proc/self/fd";
/** The flag of macOS's open(2) that takes an exclusive flock. Node has no constant for it. */
const O_EXLOCK = 0x20;

export const LOCK_FILES: LockFiles = {
  list: (directory) => attemptSync("lock", directory, () => fs.readdirSync(directory)),
  rename: (from, to) => attemptSync("lock", from, () => fs.renameSync(from, to)),
  unlink: (path) => attemptSync("lock", path, () => fs.rmSync(path, { force: true })),
  // A descriptor is preferred, because a container may have no writable /tmp.
  alias: (directory) =>
    fs.existsSync(OWN_DESCRIPTORS) ? descriptorAlias(directory) : symlinkAlias(directory),
};

/** Reaches a directory through a symbolic link in a new directory that only this user can change. */
export function symlinkAlias(directory: string): DirectoryAlias {
  // Not TMPDIR, which may itself be too long.
  const parent = attemptSync("lock", "/tmp", () => fs.mkdtempSync("/tmp/holdfast-lock-"));
  const path = join(parent, "link");
  // This removes the link, and does not follow it.
  const close = (): void => fs.rmSync(parent, { recursive: true, force: true });
  try {
    attemptSync("lock", path, () => fs.symlinkSync(resolve(directory), path));
  } catch (error) {
    close();
    throw error;
  }
  return { path, close };
}

/**
 * On macOS, takes an flock on the directory and returns the function that releases it. The socket
 * alone is not enough there: once the backlog of a suspended owner is full, connecting fails with
 * ECONNREFUSED, as if the owner were dead. Linux reports EAGAIN instead.
 *
 * Throws DiskError EBUSY if another process holds the flock.
 */
export function maybeFlock(directory: string): (() => void) | null {
  if (process.platform !== "darwin") return null;
  try {
    const { O_RDONLY, O_NONBLOCK } = fs.constants;
    const descriptor = fs.openSync(directory, O_RDONLY | O_NONBLOCK | O_EXLOCK);
    return () => fs.closeSync(descriptor);
  } catch (error) {
    // A file system without flock is protected by the socket alone.
    if (codeOf(error) !== "EAGAIN") return null;
    throw busy(directory);
  }
}

/** Whether names that differ only in case are the same file in a directory that this process has locked. */
export function ignoresCase(directory: string): boolean {
  const existsInUpperCase = (name: string): boolean =>
    fs.existsSync(join(directory, name.toUpperCase()));
  if (fs.existsSync(join(directory, LOCK_NAME))) return existsInUpperCase(LOCK_NAME);
  // The lock's socket is elsewhere, so another file must stand in for it.
  const name = `${LOCK_NAME}-case`;
  attemptSync("lock", directory, () => fs.writeFileSync(join(directory, name), ""));
  const exists = existsInUpperCase(name);
  LOCK_FILES.unlink(join(directory, name));
  return exists;
}

function descriptorAlias(directory: string): DirectoryAlias {
  const descriptor = attemptSync("lock", directory, () =>
    fs.openSync(directory, fs.constants.O_RDONLY | fs.constants.O_DIRECTORY),
  );
  return { path: `${OWN_DESCRIPTORS}/${descriptor}`, close: () => fs.closeSync(descriptor) };
}
