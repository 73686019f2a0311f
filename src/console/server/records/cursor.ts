import { ClusterError } from "../../../client/errors.ts";
import { DAMAGED_LINK } from "../../api/records.ts";

export type Direction = "older" | "newer";

/** A position between the records of some partitions, and the direction in which to read from it. */
export interface Cursor {
  readonly direction: Direction;
  /** For each selected partition, the first offset that counts as newer. Null stands for its end. */
  readonly offsets: readonly (number | null)[];
}

/** Encodes a cursor, for example as `older:12,0,7`. The server keeps no state for it. */
export function encodeCursor({ direction, offsets }: Cursor): string {
  return `${direction}:${offsets.join(",")}`;
}

/** Decodes a cursor. Throws INVALID_ARGUMENT. */
export function decodeCursor(text: string): Cursor {
  const [, direction, list = ""] = /^(older|newer):([\d,]*)$/.exec(text) ?? [];
  const offsets = list.split(",").map((each) => (each === "" ? null : Number(each)));
  const isValid = offsets.every((offset) => Number.isSafeInteger(offset ?? 0));
  if (isValid && (direction === "older" || direction === "newer")) return { direction, offsets };
  throw new ClusterError("INVALID_ARGUMENT", DAMAGED_LINK);
}
