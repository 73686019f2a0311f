// What Linux shows of the places in which a process can store data: its files, its sockets and the programs that it runs.
import { spawn } from "node:child_process";
import {
  existsSync,
  fstatSync,
  lstatSync,
  readdirSync,
  readlinkSync,
  type Stats,
  statfsSync,
} from "node:fs";
import { join } from "node:path";
import { ignore } from "../../../base/ignore.ts";
import { orElse, statOf, textOf } from "./process-table.ts";

/** Emulations of Linux, such as gVisor, lack this file, and count no written bytes. */
export const SHOWS_STORAGE = existsSync("/proc/vmstat");
/** The numbers in statfs(2) of ext4, XFS, Btrfs, F2FS, overlayfs and tmpfs. A write to FUSE or 9p leaves no trace here. */
const WATCHED_FILE_SYSTEMS: ReadonlySet<number> = new Set([
  0xef53, 0x58465342, 0x9123683e, 0xf2f52010, 0x794c7630, 0x01021994,
]);
/** The max number of entries to search in tmpfs, which takes about 100 ms. */
const MAX_ENTRY_COUNT = 20_000;
/** A process may close a descriptor, and open another with the same number. */
const MAX_USE_COUNT = 20;
const WRITE_PERMISSION = 0o200;
const DATAGRAM = "0002";

/** Counters that include closed files, and children that have exited. */
export interface StorageCounters {
  /** Grows when the process changes a clean page of a file that is not in tmpfs. */
  readonly writtenBytes: number;
  /** The page faults of its children that have exited. Each program has some. */
  readonly childFaults: number;
}

/** Returns null if the process has exited. The counters of another user's process are Infinity. */
export function countersOf(pid: number): StorageCounters | null {
  const written = /^write_bytes: (\d+)/m.exec(textOf(`/proc/${pid}/io`))?.[1];
  if (written === undefined && textOf(`/proc/${pid}/cmdline`) === "") return null;
  const childFaults = Number(statOf(String(pid))[8] ?? 0);
  return { writtenBytes: Number(written ?? Infinity), childFaults };
}

/** The inodes of a process's sockets, and whether it has a file open for writing. Both leave out its standard streams. */
export interface Descriptors {
  readonly sockets: readonly string[];
  readonly isWriting: boolean;
}

/** Reads the descriptors of processes. It reuses a recent result while their numbers stay the same, because a process may have hundreds. */
export class DescriptorTables {
  readonly #last = new Map<number, { numbers: string; useCount: number; result: Descriptors }>();

  of(pid: number): Descriptors {
    const names = orElse(() => readdirSync(`/proc/${pid}/fd`), []);
    const [numbers, last] = [names.join(), this.#last.get(pid)];
    if (last?.numbers === numbers && (last.useCount += 1) < MAX_USE_COUNT) return last.result;
    const result = { sockets: [] as string[], isWriting: false };
    for (const name of names.filter((each) => Number(each) > 2)) {
      const path = `/proc/${pid}/fd/${name}`;
      const target = orElse(() => readlinkSync(path), "");
      if (target.startsWith("socket:")) result.sockets.push(target.slice("socket:[".length, -1));
      else if (target.startsWith("/") && target !== "/dev/null")
        result.isWriting ||= (orElse(() => lstatSync(path).mode, 0) & WRITE_PERMISSION) !== 0;
    }
    this.#last.set(pid, { numbers, useCount: 0, result });
    return result;
  }
}

/** Makes all pages of the machine's files clean. A slow disk does not keep this process alive. */
export function syncFileSystems(onEnd: (hasSynced: boolean) => void): void {
  const child = spawn("sync", { stdio: "ignore" }).on("error", ignore);
  child.on("close", (code) => onEnd(code === 0)).unref();
}

export function worksInWatchedFileSystem(pid: number): boolean {
  return orElse(() => WATCHED_FILE_SYSTEMS.has(statfsSync(`/proc/${pid}/cwd`).type), true);
}

/**
 * Returns the inodes of all Unix sockets, and of the servers' ends of connections. Linux does not list their clients. The
 * ends of a socket pair, with which an event loop wakes itself, have no path.
 */
export function unixSockets(): { all: Set<string>; accepted: Set<string> } {
  const lines = textOf("/proc/net/unix").trim().split("\n");
  const rows = lines.map((line) => line.split(/ +/));
  const accepted = rows.filter(([, , , flags, type, , , path]) => {
    return path !== undefined && Number(flags) === 0 && type !== DATAGRAM;
  });
  const inodesOf = (some: string[][]) => new Set(some.map((fields) => fields[6] ?? ""));
  return { all: inodesOf(rows), accepted: inodesOf(accepted) };
}

/** Whether a file of this user in tmpfs may have changed since a time, other than this process's output and those in `ownPaths`. */
export function hasTmpfsChanged(sinceMs: number, ownPaths: readonly string[]): boolean {
  const mounts = Array.from(textOf("/proc/mounts").matchAll(/^\S+ (\S+) (\S+) (rw)?/gm));
  const skipped = new Set([...ownPaths, ...mounts.map(([, path]) => path)]);
  const outputs = [1, 2].map((descriptor) => orElse(() => fstatSync(descriptor).ino, 0));
  const directories = mounts.flatMap(([, path = "", type, mode]) =>
    type === "tmpfs" && mode === "rw" ? path : [],
  );
  const isChanged = (stats: Stats): boolean =>
    stats.isFile() &&
    stats.uid === process.geteuid?.() &&
    stats.ctimeMs >= sinceMs &&
    !outputs.includes(stats.ino);
  let entryCount = 0;
  for (const directory of directories) {
    for (const name of orElse(() => readdirSync(directory), [])) {
      const path = join(directory, name);
      const stats = skipped.has(path) ? undefined : orElse(() => lstatSync(path), undefined);
      if (stats === undefined) continue;
      if (stats.isDirectory()) directories.push(path);
      if (isChanged(stats) || (entryCount += 1) > MAX_ENTRY_COUNT) return true;
    }
  }
  return false;
}
