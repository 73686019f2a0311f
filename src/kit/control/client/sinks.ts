// The places in which a traffic looks for its ids: a topic, or the rows that a function returns.
import { inspect, types } from "node:util";
import { ClusterError, messageOf } from "../../../client/errors.ts";
import { findIds } from "../../../client/record-ids.ts";
import type { IdPage, IdRecord, Position } from "../../../client/topic-read.ts";
import { sleep } from "../../../client/wait.ts";
import type { WaitOptions } from "../api/types.ts";

/**
 * Returns all rows of a consumer's store. A row is a string, a buffer or a JSON value, which may contain BigInts, Dates and
 * buffers. The function is called repeatedly, and must not remove what it returns.
 */
export type SinkFunction = () => Iterable<unknown> | PromiseLike<Iterable<unknown>>;

/** `withTexts` asks for `IdRecord.texts`. */
type ReadOptions = WaitOptions & { readonly withTexts?: boolean };

/** Reads the page of a topic that begins at `from`. */
export type ReadIds = (topic: string, from: Position, options: ReadOptions) => Promise<IdPage>;

export interface Sink {
  /** For example "topic orders". */
  readonly name: string;
  /** Visits all records or rows. Rejects with ClusterError. */
  readonly read: (visit: (record: IdRecord) => void, options: ReadOptions) => Promise<void>;
  /** Names a record or row of the last reading, and shows its start. */
  readonly describe: (position: Position) => Promise<string>;
}

const MIN_READ_MS = 1_000;

export function topicSink(readIds: ReadIds, topic: string): Sink {
  return {
    name: `topic ${topic}`,
    async read(visit, options) {
      for (let from: Position | null = { partition: 0, offset: 0 }; from !== null;) {
        const page: IdPage = await readIds(topic, from, options);
        page.records.forEach(visit);
        from = page.next;
      }
    },
    async describe({ partition, offset }) {
      const { records } = await readIds(topic, { partition, offset }, {});
      return `offset ${offset} of partition ${partition}: ${records[0]?.text ?? "removed since"}`;
    },
  };
}

export function functionSink(readRows: SinkFunction, closed: AbortSignal): Sink {
  let rows: readonly Buffer[] = [];
  return {
    name: "the sink",
    async read(visit, { timeoutMs = 0, withTexts }) {
      const limitMs = Math.max(timeoutMs, MIN_READ_MS);
      const settled = new AbortController();
      const limit = sleep(limitMs, AbortSignal.any([closed, settled.signal]));
      const read = await Promise.race([rowsOf(readRows), limit]).finally(() => settled.abort());
      closed.throwIfAborted();
      if (read === undefined)
        throw new ClusterError("TIMEOUT", `The sink function has not settled in ${limitMs} ms.`);
      rows = read;
      for (const [offset, row] of read.entries())
        visit({
          partition: 0,
          offset,
          ...findIds([row]),
          texts: withTexts ? [textOf(row)] : undefined,
        });
    },
    describe: ({ offset }) =>
      Promise.resolve(inspect(rows[offset]?.toString(), { maxStringLength: 200 })),
  };
}

async function rowsOf(readRows: SinkFunction): Promise<Buffer[]> {
  try {
    const rows: unknown = await readRows();
    if (typeof rows === "object" && rows !== null && Symbol.iterator in rows)
      if (!ArrayBuffer.isView(rows)) return Array.from(rows as Iterable<unknown>, bytesOf);
    const shown = inspect(rows, { depth: 0, maxStringLength: 50, breakLength: Infinity });
    throw new TypeError(`It must return an array of rows, but has returned ${shown}.`);
  } catch (cause) {
    const message = `The sink function has failed, so nothing was compared. ${messageOf(cause)}`;
    throw new ClusterError("INVALID_STATE", message, { cause });
  }
}

/** A row that is a string may be JSON itself. */
function textOf(row: Buffer): string {
  const value: unknown = JSON.parse(row.toString());
  return typeof value === "string" ? value : row.toString();
}

function bytesOf(row: unknown): Buffer {
  return Buffer.from(JSON.stringify(row ?? null, toJsonValue));
}

/** Keeps the text in a buffer visible, which its `toJSON` has turned into numbers in `value`. */
function toJsonValue(this: Record<string, unknown>, key: string, value: unknown): unknown {
  const own = types.isArrayBuffer(this[key]) ? new Uint8Array(this[key]) : this[key];
  if (types.isSet(own) || types.isMap(own)) return [...own];
  if (ArrayBuffer.isView(own))
    return Buffer.from(own.buffer, own.byteOffset, own.byteLength).toString("latin1");
  return typeof value === "bigint" ? String(value) : value;
}
