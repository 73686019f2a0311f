// The ids that `keepSending` gives to its sends, and how they are found in records of any format.
import { randomUUID } from "node:crypto";
import { inspect } from "node:util";
import type { TopicRecord } from "../api/types.ts";

/**
 * An id is a valid version 4 UUID with two fixed groups, which tell it from an application's own UUIDs. All ids have one
 * length, so the next byte of a binary format cannot extend one.
 */
const FIXED_GROUPS = "4afc-a1d5";
const ID = new RegExp(`[\\da-f]{8}-[\\da-f]{4}-${FIXED_GROUPS}-[\\da-f]{12}`, "g");

/** Returns an id whose other groups are random, because an application may choose a partition by its first or last digits. */
export function newId(): string {
  return randomUUID().split("-").toSpliced(2, 2, FIXED_GROUPS).join("-");
}

/** Returns the ids of any traffic in the key, the value and the headers of a record that was read as base64. */
export function idsIn(record: TopicRecord): Set<string> {
  const { key, value, headers } = textsOf(record);
  return new Set([key, value, ...headers.flat()].flatMap((text) => text?.match(ID) ?? []));
}

/** Returns one of each set of equal records. Partitions may differ, because a client can retry a record on another. */
export function distinctRecords(records: readonly TopicRecord[]): TopicRecord[] {
  const contentOf = ({ key, value, headers }: TopicRecord) => JSON.stringify([key, value, headers]);
  return [...new Map(records.map((record) => [contentOf(record), record])).values()];
}

/** Returns the start of each field of a record that was read as base64, on one line. */
export function describeRecord(record: TopicRecord): string {
  const limits = { maxStringLength: 200, maxArrayLength: 5 };
  return inspect(textsOf(record), { ...limits, breakLength: Infinity, compact: true });
}

/** Decoding replaces bytes that are not valid UTF-8, but keeps the ASCII characters around them. */
function textsOf({ key, value, headers }: TopicRecord) {
  const textOf = (base64: string | null) => base64 && Buffer.from(base64, "base64").toString();
  return {
    key: textOf(key),
    value: textOf(value),
    headers: headers.map((header) => [header.key, textOf(header.value)]),
  };
}
