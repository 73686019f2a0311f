import { useEffect, useState } from "preact/hooks";
import { messageOf } from "../../../client/errors.ts";
import type { RecordPage, RecordQuery, TopicRecord } from "../../api/records.ts";
import { call } from "./client.ts";
import { repeat } from "./repeat.ts";

/** The records to read, and whether to keep reading. */
export interface Reading {
  readonly query: RecordQuery;
  /** `"older"` and `"newer"` read one page in that direction. `"tail"` follows the log. */
  readonly mode: "older" | "newer" | "tail";
}

export interface Records {
  /** Everything that has been read. Null before the first response. */
  readonly page: RecordPage | null;
  /** Whether a page is still being searched for. */
  readonly isScanning: boolean;
  readonly error: string | null;
}

/** A tail keeps only this many of the latest records. */
export const MAX_TAIL_RECORDS = 200;
const TAIL_INTERVAL_MS = 500;
const RETRY_MS = 2000;
const MAX_LOSSES = 5;
/** The max delay of a timer. A complete page waits this long, so that only a refresh reads it again. */
const UNTIL_REFRESH_MS = 2 ** 31 - 1;

/** Reads records, and starts again whenever `reading` is another object. */
export function useRecords(reading: Reading): Records {
  const [state, setState] = useState<Records>({ page: null, isScanning: true, error: null });
  useEffect(() => {
    const { query, mode } = reading;
    const limit = mode === "tail" ? MAX_TAIL_RECORDS : undefined;
    let page: RecordPage | null = null;
    let { from } = query;
    setState((previous) => ({ ...previous, isScanning: true }));
    return repeat(async ({ signal, isStopped }) => {
      try {
        page = merge(page, await call("records", { ...query, from, limit }, signal), mode);
      } catch (error) {
        if (!isStopped()) setState({ page, isScanning: false, error: messageOf(error) });
        return RETRY_MS;
      }
      const next = nextStartOf(page, mode);
      if (!isStopped())
        setState({ page, isScanning: mode !== "tail" && next !== null, error: null });
      from = next ?? query.from;
      if (next !== null) return mode === "tail" && !page.hasNewer ? TAIL_INTERVAL_MS : 0;
      const wasEmpty = page.scannedCount === 0;
      page = null;
      return wasEmpty ? RETRY_MS : UNTIL_REFRESH_MS;
    });
  }, [reading]);
  return state;
}

/** The next read. One call scans a limited amount, so a search continues until it has a match. */
function nextStartOf(page: RecordPage, mode: Reading["mode"]): RecordQuery["from"] | null {
  if (mode === "tail") return { tail: page.tail };
  // A partition without a leader would keep the search going forever.
  if (page.records.length > 0 || page.warnings.length > 0) return null;
  if (mode === "older") return page.older === null ? null : { cursor: page.older };
  return page.hasNewer ? { cursor: page.newer } : null;
}

/** Joins a page with the adjacent one that was read after it. */
function merge(first: RecordPage | null, second: RecordPage, mode: Reading["mode"]): RecordPage {
  if (first === null) return second;
  const [older, newer] = mode === "older" ? [second, first] : [first, second];
  const isKept = ({ partition, offset }: TopicRecord) =>
    mode !== "tail" ||
    (first.tail.topicId === second.tail.topicId &&
      offset < (second.startOffsets[partition] ?? Infinity));
  return {
    ...second,
    losses: [...first.losses, ...second.losses].slice(-MAX_LOSSES),
    records: [...older.records.filter(isKept), ...newer.records].slice(-MAX_TAIL_RECORDS),
    older: older.older,
    newer: newer.newer,
    hasNewer: newer.hasNewer,
    scannedCount: first.scannedCount + second.scannedCount,
  };
}
