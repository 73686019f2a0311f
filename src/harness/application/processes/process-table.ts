// What the operating system knows about a process group: from /proc on Linux, and from lsof elsewhere.
import { execFile } from "node:child_process";
import { existsSync, readdirSync, readFileSync, readlinkSync } from "node:fs";

const HAS_PROC = existsSync("/proc/self/stat");
/** macOS always has lsof, but a short PATH lacks its directory. */
const LSOF = process.platform === "darwin" ? "/usr/sbin/lsof" : "lsof";
const LSOF_TIMEOUT_MS = 5_000;

/**
 * Whether all processes of a group that still exists have exited. Without an init process, as in many
 * containers, orphans stay zombies forever. On macOS, launchd reaps them, and until then kill() fails with EPERM.
 */
export function hasOnlyZombies(groupId: number): boolean {
  return HAS_PROC && pidsOf(groupId).length === 0;
}

/** Returns the local ports of a process group's TCP connections, or none if they cannot be found out. */
export function localPortsOf(groupId: number): Promise<number[]> {
  if (HAS_PROC) return Promise.resolve(portsFromProc(groupId));
  const args = ["-nP", "-a", "-g", String(groupId), "-iTCP", "-Fn"];
  return new Promise((resolve) => {
    // lsof also fails if it finds nothing.
    execFile(LSOF, args, { timeout: LSOF_TIMEOUT_MS }, (_error, stdout) =>
      resolve(parseLsof(stdout)),
    );
  });
}

/** Returns the local ports in the output of `lsof -Fn`, which has lines such as `n[::1]:50123->[::1]:9092`. */
export function parseLsof(output: string): number[] {
  return Array.from(output.matchAll(/^n.*:(\d+)->/gm), ([, port]) => Number(port));
}

function portsFromProc(groupId: number): number[] {
  const files = new Set(
    pidsOf(groupId).flatMap((pid) =>
      orElse(() => readdirSync(`/proc/${pid}/fd`), []).map((fd) =>
        orElse(() => readlinkSync(`/proc/${pid}/fd/${fd}`), ""),
      ),
    ),
  );
  // A JVM connects to IPv4 addresses through IPv6 sockets.
  const rows = ["tcp", "tcp6"].flatMap((table) => textOf(`/proc/net/${table}`).split("\n"));
  return rows.flatMap((row) => {
    const { 1: local = "", 2: remote = "", 9: inode } = row.trim().split(/\s+/);
    if (!files.has(`socket:[${inode}]`) || remote.endsWith(":0000")) return [];
    return Number.parseInt(local.slice(local.indexOf(":") + 1), 16);
  });
}

/** Returns the processes of a group, other than zombies. */
function pidsOf(groupId: number): string[] {
  return orElse(() => readdirSync("/proc"), []).filter((name) => {
    if (!/^\d+$/.test(name)) return false;
    const stat = textOf(`/proc/${name}/stat`);
    // The program's name is in parentheses, and may contain any character.
    const {
      0: state,
      2: group,
      17: threadCount,
    } = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    // The main thread is a zombie while the others are still exiting, and the files are still open.
    return Number(group) === groupId && (state !== "Z" || Number(threadCount) > 1);
  });
}

function textOf(path: string): string {
  return orElse(() => readFileSync(path, "latin1"), "");
}

/** A process may exit or close a file at any time, and its entries in /proc vanish then. */
function orElse<T>(read: () => T, fallback: T): T {
  try {
    return read();
  } catch {
    return fallback;
  }
}
