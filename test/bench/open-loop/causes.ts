// Lines up the slowest records of a load with the pauses of the nodes (pauses.cjs).
import { readFileSync } from "node:fs";
import { groupBy } from "../../../src/base/group-by.ts";
import { sum } from "./usage.ts";

/** A start and an end, in ms since the epoch. */
type Interval = readonly [number, number];
export type Pause = readonly [cause: string, ...Interval];

const SAMPLE_INTERVAL_MS = 50;
/** Fsyncs of the load's own appends clean far less than this between two samples. */
const MIN_WRITEBACK_KIB = 8 * 1024;

/** Records when the kernel writes back the page cache in bulk. Returns a function that returns those pauses so far. */
export function recordWriteback(): () => Pause[] {
  const pauses: Pause[] = [];
  const sample = () => {
    const text = readFileSync("/proc/meminfo", "utf8");
    const kibOf = (name: string) => Number(new RegExp(`^${name}: +(\\d+)`, "m").exec(text)?.[1]);
    return { atMs: Date.now(), dirty: kibOf("Dirty"), inFlight: kibOf("Writeback") };
  };
  let last = sample();
  setInterval(() => {
    const before = last;
    last = sample();
    if (Math.max(before.dirty - last.dirty, last.inFlight) >= MIN_WRITEBACK_KIB)
      pauses.push(["kernel writeback", before.atMs, last.atMs]);
  }, SAMPLE_INTERVAL_MS).unref();
  return () => pauses;
}

/**
 * Returns a Markdown table with one row per cause. A cause explains the tail if it covers much more of the time that the
 * slowest records waited than of the time of the whole load.
 */
export function causesTable(
  pauses: readonly Pause[],
  slowWaits: readonly Interval[],
  measured: Interval,
): string {
  const during = pauses.filter(([, start, end]) => end > measured[0] && start < measured[1]);
  const rows = Array.from(
    groupBy(during, ([cause]) => cause),
    ([cause, each]) => {
      const intervals = union(each.map(([, ...interval]) => interval));
      const longestMs = intervals.reduce((max, interval) => Math.max(max, lengthOf(interval)), 0);
      const shares = [[measured], slowWaits].map((spans) => coveredShare(spans, intervals));
      const percents = shares.map((share) => `${(100 * share).toFixed(1)}%`);
      return `| ${[cause, intervals.length, Math.round(longestMs), ...percents].join(" | ")} |`;
    },
  );
  return [
    "| Anywhere on the machine | Count | Longest, ms | Share of all time | Share of the slowest records' time |",
    "| --- | --- | --- | --- | --- |",
    ...rows.toSorted(),
  ].join("\n");
}

function coveredShare(spans: readonly Interval[], disjoint: readonly Interval[]): number {
  const overlaps = spans.map(([start, end]) =>
    sum(disjoint.map((each) => lengthOf([Math.max(start, each[0]), Math.min(end, each[1])]))),
  );
  return sum(overlaps) / sum(spans.map(lengthOf));
}

function union(intervals: readonly Interval[]): Interval[] {
  const merged: [number, number][] = [];
  for (const [start, end] of intervals.toSorted((a, b) => a[0] - b[0])) {
    const last = merged.at(-1);
    if (last !== undefined && start <= last[1]) last[1] = Math.max(last[1], end);
    else merged.push([start, end]);
  }
  return merged;
}

function lengthOf([start, end]: Interval): number {
  return Math.max(0, end - start);
}
