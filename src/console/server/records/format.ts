// Filters records, and converts them to JSON.
import { isUtf8 } from "node:buffer";
import { headerTextOf, lineOf } from "../../api/record-text.ts";
import type { Payload, RecordFilter, TopicRecord } from "../../api/records.ts";
import type { DecodedRecord } from "./batches.ts";

export const MAX_PAYLOAD_BYTES = 16 * 1024;
const MAX_HEADERS = 100;
const MAX_HEADER_NAME_LENGTH = 1024;

/** A control character other than a tab or a line break. */
const CONTROL_CHARACTER = /[^\P{Cc}\t\n\r]/u;
/** A character other than printable ASCII, or a run of spaces. */
const MAY_LOOK_DIFFERENT = /[^ -~]| {2}/;
/** A search that can match collapsed spaces, an escape such as `\u{1b}`, or hex digits. No other needs a cell's text. */
const MAY_NEED_CELL_TEXT = /[ \\{}]|^[\dA-FU]+$/;

/** Returns the test of a filter. It searches whole keys and values, also beyond MAX_PAYLOAD_BYTES. */
export function matcherOf(filter: RecordFilter = {}): (record: DecodedRecord) => boolean {
  const key = foldCase(filter.key ?? "");
  const header = foldCase(filter.header ?? "");
  const text = foldCase(filter.text ?? "");
  return (record) =>
    (key === "" || inPayload(record.key, key)) &&
    (header === "" || inHeaders(record, header)) &&
    (text === "" ||
      inPayload(record.key, text) ||
      inPayload(record.value, text) ||
      inHeaders(record, text));
}

export function toTopicRecord(
  partition: number,
  record: DecodedRecord,
  isWhole = false,
): TopicRecord {
  const { offset, compression, producerId, transaction } = record;
  const limit = (max: number) => (isWhole ? Infinity : max);
  const maxBytes = limit(MAX_PAYLOAD_BYTES);
  const key = payloadOf(record.key, maxBytes);
  const value = payloadOf(record.value, maxBytes);
  const headers = record.headers.slice(0, limit(MAX_HEADERS)).map((header) => ({
    name: header.key.slice(0, limit(MAX_HEADER_NAME_LENGTH)),
    value: payloadOf(header.value, maxBytes),
  }));
  const isTruncated =
    [key, value, ...headers.map((header) => header.value)].some((each) => each?.isTruncated) ||
    record.headers.some((header, index) => header.key !== headers[index]?.name);
  return {
    partition,
    offset,
    timestampMs: Number(record.timestamp),
    key,
    value,
    headers,
    isTruncated,
    compression,
    producerId,
    transaction,
  };
}

export function payloadOf(bytes: Buffer | null, maxBytes = MAX_PAYLOAD_BYTES): Payload | null {
  if (bytes === null) return null;
  const isTruncated = bytes.length > maxBytes;
  const head = bytes.subarray(0, maxBytes);
  // As a stream, the decoder leaves out a character that the truncation has split.
  const text = isUtf8(bytes)
    ? new TextDecoder("utf-8", { ignoreBOM: true }).decode(head, { stream: true })
    : null;
  return text === null || CONTROL_CHARACTER.test(text)
    ? { encoding: "hex", data: head.toString("hex"), sizeBytes: bytes.length, isTruncated }
    : { encoding: "utf8", data: text, sizeBytes: bytes.length, isTruncated };
}

function inPayload(bytes: Buffer | null, wanted: string): boolean {
  if (bytes === null) return wanted === "NULL";
  if (isHexOf(bytes, wanted)) return true;
  if (!MAY_NEED_CELL_TEXT.test(wanted)) return foldCase(bytes.toString()).includes(wanted);
  // A cell has the word "hex" before the digits.
  const label = wanted.startsWith("HEX ") ? "hex " : "";
  return contains(bytes.toString(), wanted, () => `${label}${payloadOf(bytes, Infinity)?.data}`);
}

function inHeaders({ headers }: DecodedRecord, wanted: string): boolean {
  const text = headers.map(({ key, value }) => `${key}=${value?.toString() ?? ""}`).join(", ");
  const shown = () =>
    headers.map(({ key, value }) => headerTextOf({ name: key, value: payloadOf(value, Infinity) }));
  return contains(text, wanted, () => shown().join(", "));
}

/** Searches the text itself, and then what the table shows for it, if that may differ. */
function contains(text: string, wanted: string, shown: () => string): boolean {
  return (
    foldCase(text).includes(wanted) ||
    (MAY_LOOK_DIFFERENT.test(text) && foldCase(lineOf(shown())).includes(wanted))
  );
}

/** Whether `wanted` is all of the bytes in hex. A part would not do: a search for 20 would find every text with a space. */
function isHexOf(bytes: Buffer, wanted: string): boolean {
  return wanted.length === 2 * bytes.length && foldCase(bytes.toString("hex")) === wanted;
}

/** Returns upper case, because the lower case of Σ depends on its place in a word. Lower case comes first for capitals such as ẞ. */
function foldCase(text: string): string {
  return text.toLowerCase().toUpperCase();
}
