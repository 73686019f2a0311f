// What the offsets of a partition's replicas mean for a power loss, and which of them to draw.
import { countOf } from "../../../../audit/report/text/grammar.ts";
import { formatOffsets } from "../../../../audit/report/text/values.ts";
import type { ReplicaLog, ReplicaOffsets } from "../../../api/types.ts";

/** The offsets from `start` up to, but not including, `end`. */
export interface Range {
  readonly start: number;
  readonly end: number;
}

/** The parts of a log. `committed` and `uncommitted` are fsynced, unless the fsynced offset is unknown. */
export type SegmentKind =
  | "committed"
  | "uncommitted"
  | "committed-unsynced"
  | "uncommitted-unsynced";

export interface Segment extends Range {
  readonly kind: SegmentKind;
}

/** The effect that a power loss of all nodes would have on a partition's committed records. */
export interface Exposure {
  readonly tone: "good" | "warning" | "error";
  readonly headline: string;
  readonly details: string;
}

/** The fewest offsets that the axis spans. */
const MIN_SPAN = 10;

/** Divides a log at its high watermark and its fsynced offset. A segment may be empty. */
export function segmentsOf(offsets: ReplicaOffsets): Segment[] {
  const { logStartOffset, highWatermark, logEndOffset } = offsets;
  const fsynced = offsets.fsyncedOffset ?? logEndOffset;
  const lower = Math.min(fsynced, highWatermark);
  const upper = Math.max(fsynced, highWatermark);
  return [
    { kind: "committed", start: logStartOffset, end: lower },
    { kind: "committed-unsynced", start: lower, end: highWatermark },
    { kind: "uncommitted", start: highWatermark, end: upper },
    { kind: "uncommitted-unsynced", start: upper, end: logEndOffset },
  ];
}

/**
 * The offsets to draw. In a log of millions, the few at risk would be invisible, so the axis covers
 * only the end in which the replicas differ. Its length is a round number, which keeps the scale steady.
 */
export function axisOf(logs: readonly ReplicaOffsets[], showsWholeLog: boolean): Range {
  if (logs.length === 0) return { start: 0, end: MIN_SPAN };
  const first = Math.min(...logs.map(({ logStartOffset }) => logStartOffset));
  const end = Math.max(...logs.map(({ logEndOffset }) => logEndOffset));
  const settled = Math.min(
    ...logs.map((log) => Math.min(log.fsyncedOffset ?? Infinity, log.highWatermark)),
  );
  const start = showsWholeLog ? first : Math.max(first, end - roundUp((end - settled) * 1.25));
  return { start, end: Math.max(end, start + MIN_SPAN) };
}

/** Null if no replica can report its fsynced offset. */
export function exposureOf(logs: readonly ReplicaLog[]): Exposure | null {
  const known = logs.flatMap(({ role, offsets }) => {
    const fsynced = offsets?.fsyncedOffset ?? null;
    return offsets === null || fsynced === null
      ? []
      : [{ role, fsynced, committed: offsets.highWatermark }];
  });
  if (known.length === 0 && logs.some(({ state, offsets }) => state === null || offsets !== null))
    return null;
  // A replica outside the ISR may have other records at the same offsets, and is not elected.
  const inSync = known.filter(({ role }) => role !== "out-of-sync");
  const committed = Math.max(...inSync.map((log) => log.committed));
  const fsynced = Math.max(...inSync.map((log) => log.fsynced));
  const isComplete = known.length === logs.length;

  if (fsynced < committed) {
    const records = countOf(committed - fsynced, "committed record");
    const offsets = formatOffsets([{ first: fsynced, last: committed - 1 }]);
    return {
      tone: "error",
      // The operating system may have written some of them back, although no fsync has confirmed it.
      headline: `A power loss of all nodes can take ${records}`,
      details: `No ${isComplete ? "" : "responding "}replica in the ISR has fsynced ${committed - fsynced === 1 ? "offset" : "offsets"} ${offsets}. Set flush.messages=1 to fsync before each acknowledgement.`,
    };
  }
  // The replicas that respond may never have received the latest committed records.
  if (
    logs.some(
      ({ role, offsets }) => role === "unknown" || (role !== "out-of-sync" && offsets === null),
    )
  ) {
    return {
      tone: "warning",
      headline: "Cannot tell what a power loss would take",
      details:
        "A replica that is down or silent may hold committed records that are not fsynced. Start, resume or reconnect it.",
    };
  }
  // Each replica is compared with its own high watermark, because they were read at different moments.
  const exposedCount = known.filter((log) => log.fsynced < log.committed).length;
  if (exposedCount > 0) {
    return {
      tone: "warning",
      headline: `A power loss can take committed records from ${exposedCount} of ${countOf(logs.length, "replica")}`,
      details: "The records survive only if a replica that has fsynced them becomes the leader.",
    };
  }
  return {
    tone: "good",
    headline: "A power loss would take no committed record",
    details: `Every ${isComplete ? "" : "responding "}replica has fsynced its log up to its high watermark.`,
  };
}

/** The next of 10, 20, 50, 100, 200 and so on. */
function roundUp(value: number): number {
  const power = 10 ** Math.floor(Math.log10(Math.max(value, MIN_SPAN)));
  return power * ([1, 2, 5].find((factor) => factor * power >= value) ?? 10);
}
