// Joins the pages of a search or a tail, and decides which to read next.
import type { RecordPage, RecordQuery, TopicRecord } from "../../api/records.ts";

/** `"older"` and `"newer"` fill one table in that direction. `"tail"` follows the log. */
export type Mode = "older" | "newer" | "tail";

/** A search stops when it has found this many records. */
const MAX_FOUND_RECORDS = 50;
/** A tail keeps only this many of the latest records. */
export const MAX_TAIL_RECORDS = 200;
const MAX_LOSSES = 5;

/** Returns the cursor for the records that a search or a tail has left out, or null if there are none. */
export function restOf({ older, newer, hasNewer }: RecordPage, mode: Mode): string | null {
  if (mode !== "newer") return older;
  return hasNewer ? newer : null;
}

/** Returns the max number of records for the read that follows `page`. */
export function limitOf(page: RecordPage | null, mode: Mode): number {
  return mode === "tail" ? MAX_TAIL_RECORDS : MAX_FOUND_RECORDS - (page?.records.length ?? 0);
}

/** The next read. One call scans a limited amount, so a search continues until its table is full. */
export function nextStartOf(page: RecordPage, mode: Mode): RecordQuery["from"] | null {
  if (mode === "tail") return { tail: page.tail };
  const cursor = restOf(page, mode);
  // A partition without a leader would keep the search going forever.
  const isOver = page.records.length >= MAX_FOUND_RECORDS || page.warnings.length > 0;
  return isOver || cursor === null ? null : { cursor };
}

/** Joins a page with the adjacent one that was read after it. */
export function join(first: RecordPage | null, second: RecordPage, mode: Mode): RecordPage {
  if (first === null) return withOutcomes(second);
  const [older, newer] = mode === "older" ? [second, first] : [first, second];
  const isKept = ({ partition, offset }: TopicRecord) =>
    mode !== "tail" ||
    (first.tail.topicId === second.tail.topicId &&
      offset < (second.startOffsets[partition] ?? Infinity));
  return withOutcomes({
    ...second,
    losses: [...first.losses, ...second.losses].slice(-MAX_LOSSES),
    records: [...older.records.filter(isKept), ...newer.records].slice(-MAX_TAIL_RECORDS),
    // A marker decides only older records.
    markers: mode === "older" ? [...older.markers, ...newer.markers] : newer.markers,
    older: older.older,
    newer: newer.newer,
    hasNewer: newer.hasNewer,
    scannedCount: first.scannedCount + second.scannedCount,
  });
}

/** Gives each pending record the outcome of its producer's next marker, if that has been scanned. */
function withOutcomes(page: RecordPage): RecordPage {
  const records = page.records.map((record) => {
    if (record.transaction !== "pending") return record;
    const { partition, producerId, offset } = record;
    const marker = page.markers
      .filter((each) => each.lastStableOffset <= offset && offset < each.offset)
      .find((each) => each.partition === partition && each.producerId === producerId);
    return { ...record, transaction: marker?.outcome ?? record.transaction };
  });
  return { ...page, records };
}
