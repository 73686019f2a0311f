import { useEffect, useState } from "preact/hooks";
import { messageOf } from "../../../client/errors.ts";
import type { RecordPage, RecordQuery } from "../../api/records.ts";
import { call } from "./client.ts";
import { join, limitOf, type Mode, nextStartOf } from "./record-pages.ts";
import { repeat } from "./repeat.ts";

/** The records to read, and whether to keep reading. */
export interface Reading {
  readonly query: RecordQuery;
  readonly mode: Mode;
}

export interface Records {
  /** Everything that has been read. Null before the first response. */
  readonly page: RecordPage | null;
  /** Whether a page is still being searched for. */
  readonly isScanning: boolean;
  readonly error: string | null;
}

const TAIL_INTERVAL_MS = 500;
const RETRY_MS = 2000;
/** The max delay of a timer. A complete page waits this long, so that only a refresh reads it again. */
const UNTIL_REFRESH_MS = 2 ** 31 - 1;

/** Reads records, and starts again whenever `reading` is another object. */
export function useRecords(reading: Reading): Records {
  const [state, setState] = useState<Records>({ page: null, isScanning: true, error: null });
  useEffect(() => {
    const { query, mode } = reading;
    let page: RecordPage | null = null;
    let { from } = query;
    setState((previous) => ({ ...previous, isScanning: true }));
    return repeat(async ({ signal, isStopped }) => {
      try {
        const input = { ...query, from, limit: limitOf(page, mode) };
        page = join(page, await call("records", input, signal), mode);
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
