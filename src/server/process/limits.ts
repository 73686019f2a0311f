import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";

/**
 * The open-file limit below which startup logs a warning. Each open segment uses three descriptors
 * and each connection one.
 */
const RECOMMENDED_OPEN_FILES = 4096;

/**
 * Returns the process's open-file limit, or null if it is unknown or unlimited. Node has already
 * raised the soft limit to the hard limit. `limits` is /proc/self/limits, or `ulimit -a` of bash or dash.
 */
export function openFilesLimit(limits: string | null = readLimits()): number | null {
  const text = /^(?:Max open files|open files\s+\(-n\)|nofiles)\s+(\d+)/m.exec(limits ?? "")?.[1];
  return text === undefined ? null : Number(text);
}

/** Returns a warning if the open-file limit is too low, or null. */
export function openFilesWarning(limit: number | null): string | null {
  if (limit === null || limit >= RECOMMENDED_OPEN_FILES) return null;
  return (
    `The open-file limit is only ${limit}, which restricts the number of partitions and connections. ` +
    `Raise the hard limit (ulimit -Hn) to at least ${RECOMMENDED_OPEN_FILES}.`
  );
}

function readLimits(): string | null {
  try {
    return readFileSync("/proc/self/limits", "utf8");
  } catch {
    // Without /proc, as on macOS, a shell reports the limits that it has inherited.
    const { status, stdout } = spawnSync("/bin/sh", ["-c", "ulimit -a"], { env: {} });
    return status === 0 ? stdout.toString() : null;
  }
}
