// The ids that `keepSending` gives to its sends, and how they are found in records and rows of any format.
import { randomUUID } from "node:crypto";
import { crc32 } from "node:zlib";

/** All that a comparison needs of a record or a row, whatever its size. */
export interface FoundIds {
  /** The ids of any traffic, each once. */
  readonly ids: readonly string[];
  /** Tells whether two records with the same id are equal. The partition is no part of it, because a retry may go to another. */
  readonly checksum: number;
}

/**
 * An id is a valid version 4 UUID with two fixed groups, which tell it from an application's own UUIDs. All ids have one
 * length, so the next byte of a binary format cannot extend one.
 */
const FIXED_GROUPS = "4afc-a1d5";
/** A store may return a UUID in upper case, as SQL Server does. */
const FIXED_BYTES = [FIXED_GROUPS, FIXED_GROUPS.toUpperCase()].map((text) => Buffer.from(text));
const FIXED_INDEX = 14;
const ID_LENGTH = 36;
const ID = new RegExp(`^[\\da-f]{8}-[\\da-f]{4}-${FIXED_GROUPS}-[\\da-f]{12}$`, "i");

/** Returns an id whose other groups are random, because an application may choose a partition by its first or last digits. */
export function newId(): string {
  return randomUUID().split("-").toSpliced(2, 2, FIXED_GROUPS).join("-");
}

/** Searches the fields of a record, such as its key, its value and its headers. */
export function findIds(fields: readonly (Buffer | null)[]): FoundIds {
  const ids = new Set<string>();
  let checksum = crc32(fields.map((field) => field?.length).join());
  for (const field of fields) {
    if (field === null || field.length === 0) continue;
    checksum = crc32(field, checksum);
    for (const fixed of FIXED_BYTES) {
      for (let at = FIXED_INDEX; (at = field.indexOf(fixed, at)) >= 0; at += 1) {
        const text = field.toString("latin1", at - FIXED_INDEX, at - FIXED_INDEX + ID_LENGTH);
        if (ID.test(text)) ids.add(text.toLowerCase());
      }
    }
  }
  // V8 stores a signed 32-bit integer without an allocation.
  return { ids: [...ids], checksum: checksum | 0 };
}
