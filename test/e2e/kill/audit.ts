import { runPython } from "../../support/python.ts";
import { type AckedRun, offsetsOf } from "./ack-log.ts";

/** A record as read by a consumer. `value` is null for a tombstone. */
export interface ConsumedRecord {
  readonly offset: number;
  readonly key: string;
  readonly value: number | null;
}

/** The result of comparing a topic's contents with the acknowledged records. */
export interface TopicReport {
  readonly acked: number;
  readonly found: number;
  /** Acknowledged values that are missing from the log or are not at their acknowledged offset. */
  readonly lost: readonly number[];
  /** Values that appear more than once in the log. */
  readonly duplicated: readonly number[];
  /**
   * Keys whose latest value in the log is not the last one written: an older or deleted value has
   * reappeared.
   */
  readonly revived: readonly string[];
}

/** Reads partition 0 of a topic from start to end with librdkafka. */
export async function readLog(bootstrap: string, topic: string): Promise<ConsumedRecord[]> {
  return parseLog(await runPython("test/support/consume.py", bootstrap, topic, "0", "--keys"));
}

/** Reads the first `count` partitions of a topic, and returns one log per partition. */
export async function readLogs(
  bootstrap: string,
  topic: string,
  count: number,
): Promise<ConsumedRecord[][]> {
  const partitions = Array.from({ length: count }, (_, index) => index).join(",");
  const text = await runPython("test/support/consume.py", bootstrap, topic, partitions, "--keys");
  return text.split("---\n").map(parseLog);
}

/** Parses the output of `consume.py --keys`. */
export function parseLog(text: string): ConsumedRecord[] {
  return text
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => {
      const [offset, key = "", value = "-"] = line.split(" ");
      return { offset: Number(offset), key, value: value === "-" ? null : Number(value) };
    });
}

/**
 * Checks a non-compacted topic: every acknowledged record at or above the log start offset must be
 * present.
 */
export function auditPlain(
  acked: ReadonlyMap<number, number>,
  found: readonly ConsumedRecord[],
  logStartOffset: number,
): TopicReport {
  const valueAt = new Map(found.map(({ offset, value }) => [offset, value]));
  return {
    acked: acked.size,
    found: found.length,
    lost: [...acked]
      .filter(([value, offset]) => offset >= logStartOffset && valueAt.get(offset) !== value)
      .map(([value]) => value),
    duplicated: duplicates(found),
    revived: [],
  };
}

/** Checks every partition of a non-compacted topic from which no record was deleted. */
export function auditPartitions(
  partitions: readonly { runs: readonly AckedRun[]; found: readonly ConsumedRecord[] }[],
): TopicReport {
  const reports = partitions.map(({ runs, found }) => auditPlain(offsetsOf(runs), found, 0));
  const records = partitions.flatMap(({ found }) => found);
  return {
    acked: reports.reduce((sum, { acked }) => sum + acked, 0),
    found: records.length,
    lost: reports.flatMap(({ lost }) => lost),
    duplicated: duplicates(records),
    revived: [],
  };
}

/**
 * Checks a compacted topic. Each key must have its last written value; a deleted key must be absent
 * or end in its tombstone. Every record must be at its acknowledged offset.
 */
export function auditKeyed(
  acked: ReadonlyMap<number, number>,
  found: readonly ConsumedRecord[],
  written: (value: number) => { readonly key: string; readonly isTombstone: boolean },
): TopicReport {
  const lastOf = new Map<string, number>();
  for (const value of [...acked.keys()].sort((a, b) => a - b)) {
    lastOf.set(written(value).key, value);
  }
  const seenLast = new Map(found.map((record) => [record.key, record]));
  const misplaced = found.flatMap(({ offset, value }) =>
    value !== null && acked.has(value) && acked.get(value) !== offset ? [value] : [],
  );
  const missing = [...lastOf].flatMap(([key, value]) =>
    !written(value).isTombstone && !seenLast.has(key) ? [value] : [],
  );
  return {
    acked: acked.size,
    found: found.length,
    lost: [...misplaced, ...missing],
    duplicated: duplicates(found),
    revived: [...seenLast].flatMap(([key, { value }]) => {
      const last = lastOf.get(key);
      const expected = last === undefined || written(last).isTombstone ? null : last;
      return value === expected ? [] : [key];
    }),
  };
}

function duplicates(found: readonly ConsumedRecord[]): number[] {
  const counts = new Map<number, number>();
  for (const { value } of found) {
    if (value !== null) counts.set(value, (counts.get(value) ?? 0) + 1);
  }
  return [...counts].filter(([, count]) => count > 1).map(([value]) => value);
}
