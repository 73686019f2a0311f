// The resource usage of a set of processes, read from Linux's /proc.
import { readFileSync, writeFileSync } from "node:fs";

const MICROSECONDS_PER_TICK = 10_000;

/** User and system time of all threads so far. */
export function cpuMicroseconds(pids: readonly number[]): number {
  const ticks = pids.flatMap((pid) => {
    const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
    const fieldsAfterName = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    return fieldsAfterName.slice(11, 13).map(Number);
  });
  return sum(ticks) * MICROSECONDS_PER_TICK;
}

export function peakRssMib(pids: readonly number[]): number {
  const statuses = pids.map((pid) => readFileSync(`/proc/${pid}/status`, "utf8"));
  return Math.round(sum(statuses.map((text) => Number(/VmHWM:\s*(\d+)/.exec(text)?.[1]))) / 1024);
}

export function resetPeakRss(pids: readonly number[]): void {
  for (const pid of pids) writeFileSync(`/proc/${pid}/clear_refs`, "5");
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
