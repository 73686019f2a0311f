// What the operating system knows about processes: from /proc on Linux, and from ps and lsof elsewhere.
import { execFile, execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { SocketAddress } from "node:net";
import { endianness } from "node:os";
import { type Address, parseAddress } from "../../../base/address.ts";

const HAS_PROC = existsSync("/proc/self/stat");
/** macOS always has these programs, but a short PATH lacks their directories. */
const [PS, LSOF] = process.platform === "darwin" ? ["/bin/ps", "/usr/sbin/lsof"] : ["ps", "lsof"];
const PS_COLUMNS = ["pid", "ppid", "pgid", "stat", "lstart", "command"];
const TOOL_LIMITS = { timeout: 5_000, maxBuffer: 256 * 1024 ** 2 };

/** A process that has not exited. */
export interface ProcessEntry {
  readonly pid: number;
  readonly parentPid: number;
  readonly groupId: number;
  /** Its pid and its start time. Unlike a pid, the system never gives it to another process. */
  readonly identity: string;
  /** Returns its arguments and then the variables with which it has started, separated by spaces. */
  commandLine(): string;
}

/**
 * Returns the processes that may descend from this one, and throws if ps fails. Zombies are left out:
 * without an init process, as in many containers, orphans stay zombies forever.
 */
export function listProcesses(): ProcessEntry[] {
  if (HAS_PROC) return processesFromProc();
  const args = ["axeww", ...PS_COLUMNS.flatMap((column) => ["-o", `${column}=`])];
  const env = { ...process.env, LC_ALL: "C" };
  const options = { ...TOOL_LIMITS, env, encoding: "latin1", stdio: "pipe" } as const;
  return parsePs(execFileSync(PS, args, options));
}

/** Parses the output of ps, which has lines such as `812 811 811 S+ Tue Mar  3 09:30:00 2026 node app.js HOME=/`. */
export function parsePs(output: string): ProcessEntry[] {
  const rows = output.matchAll(/^ *(\d+) +(\d+) +(\d+) +[^Z\s]\S* +((?:\S+ +){5})(.*)$/gm);
  return Array.from(rows, ([, pid, parentPid, groupId, start = "", commandLine = ""]) => ({
    pid: Number(pid),
    parentPid: Number(parentPid),
    groupId: Number(groupId),
    identity: `${pid} ${start.trim()}`,
    commandLine: () => commandLine,
  }));
}

export interface TcpSocket {
  readonly localPort: number;
  /** Null if it is not connected, as a listener is. */
  readonly remote: Address | null;
}

/** The sockets that the previous call of `socketsOf` found, by inode. A Unix domain socket is null. */
export type SocketCache = Map<string, TcpSocket | null>;

/**
 * Resolves with the TCP sockets of processes. Rejects if lsof fails.
 *
 * Linux takes about 10 ms of CPU to list all sockets. With a `cache`, they are listed only if a process has a new
 * one, and a connection that was reset stays in the result until its process closes it.
 */
export function socketsOf(
  pids: readonly number[],
  cache: SocketCache = new Map(),
): Promise<TcpSocket[]> {
  if (pids.length === 0) return Promise.resolve([]);
  if (HAS_PROC) return Promise.resolve(socketsFromProc(pids, cache));
  const args = ["-nPw", "-a", "-p", pids.join(","), "-iTCP", "-Fn"];
  return new Promise((resolve, reject) => {
    execFile(LSOF, args, TOOL_LIMITS, (error, stdout, stderr) => {
      // lsof also exits with 1, but silently, if one of the processes has no socket.
      if (error === null || (error.code === 1 && stderr === "")) resolve(parseLsof(stdout));
      else reject(new Error(error.message, { cause: error }));
    });
  });
}

/** Parses the output of `lsof -Fn`, which has lines such as `n[::1]:50123->[::1]:9092` and `n*:8080`. */
export function parseLsof(output: string): TcpSocket[] {
  return Array.from(output.matchAll(/^n[^>\n]*:(\d+)(?:->(.*))?$/gm), ([, port, remote = ""]) => ({
    localPort: Number(port),
    remote: parseAddress(remote),
  }));
}

/** Parses an address of /proc/net/tcp or tcp6, such as `0100007F:1538`. Each word of the host has the machine's byte order. */
export function parseProcAddress(text: string): Address {
  const [words = "", port = ""] = text.split(":");
  const bytes = Buffer.from(words, "hex");
  if (endianness() === "LE") bytes.swap32();
  const hex = bytes.toString("hex");
  const isIpv4 = /^(0{20}ffff)?.{8}$/.test(hex);
  const host = isIpv4
    ? bytes.subarray(-4).join(".")
    : new SocketAddress({ family: "ipv6", address: hex.replaceAll(/.{4}(?!$)/g, "$&:") }).address;
  return { host, port: Number.parseInt(port, 16) };
}

function socketsFromProc(pids: readonly number[], cache: SocketCache): TcpSocket[] {
  const inodes = new Set(pids.flatMap(socketInodesOf));
  for (const inode of cache.keys()) if (!inodes.has(inode)) cache.delete(inode);
  // A JVM connects to IPv4 addresses through IPv6 sockets. A TCP socket is in no table until it connects or
  // listens, so a socket is known not to be one only if it is in the table "unix".
  for (const table of ["tcp", "unix", "tcp6"]) {
    if (cache.size === inodes.size) break;
    for (const row of textOf(`/proc/net/${table}`).split("\n")) {
      const fields = row.trim().split(/\s+/);
      const inode = fields[table === "unix" ? 6 : 9] ?? "";
      if (inodes.has(inode)) cache.set(inode, table === "unix" ? null : tcpSocketOf(fields));
    }
  }
  return [...cache.values()].filter((socket) => socket !== null);
}

function socketInodesOf(pid: number): string[] {
  return orElse(() => readdirSync(`/proc/${pid}/fd`), []).flatMap((fd) => {
    const file = orElse(() => readlinkSync(`/proc/${pid}/fd/${fd}`), "");
    return /^socket:\[(\d+)\]$/.exec(file)?.[1] ?? [];
  });
}

/** Parses the fields of a row of /proc/net/tcp or tcp6. */
function tcpSocketOf([, local = "", remote = ""]: readonly string[]): TcpSocket {
  return {
    localPort: parseProcAddress(local).port,
    remote: remote.endsWith(":0000") ? null : parseProcAddress(remote),
  };
}

function processesFromProc(): ProcessEntry[] {
  const ownStart = Number(statOf("self")[19]);
  const pids = orElse(() => readdirSync("/proc"), []).filter((name) => /^\d+$/.test(name));
  return pids.flatMap((pid) => {
    const { 0: state, 1: parentPid, 2: groupId, 17: threadCount, 19: start } = statOf(pid);
    // The main thread is a zombie while the others are still exiting, and the files are still open.
    const isZombie = state === "Z" && Number(threadCount) <= 1;
    if (start === undefined || isZombie || Number(start) < ownStart) return [];
    return {
      pid: Number(pid),
      parentPid: Number(parentPid),
      groupId: Number(groupId),
      identity: `${pid} ${start}`,
      commandLine: () =>
        (textOf(`/proc/${pid}/cmdline`) + textOf(`/proc/${pid}/environ`)).replaceAll("\0", " "),
    };
  });
}

/** Returns the fields of proc_pid_stat(5) after the program's name, which may contain any character. */
function statOf(pid: string): string[] {
  const stat = textOf(`/proc/${pid}/stat`);
  return stat.slice(stat.lastIndexOf(")") + 2).split(" ");
}

/** Node reads UTF-8 in one native call, which takes a third less time than any other encoding. */
function textOf(path: string): string {
  return orElse(() => readFileSync(path, "utf8"), "");
}

/** A process may exit or close a file at any time, and its entries in /proc vanish then. */
function orElse<T>(read: () => T, fallback: T): T {
  try {
    return read();
  } catch {
    return fallback;
  }
}
