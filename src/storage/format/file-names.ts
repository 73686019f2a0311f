const OFFSET_DIGITS = 20;
const MAX_NAME_BYTES = 255;

/**
 * Suffixes of the files that belong to a segment. As in Kafka, each file is named after the
 * segment's base offset.
 */
export type SegmentSuffix = ".log" | ".index" | ".timeindex" | ".txnindex" | ".snapshot";

export const SEGMENT_SUFFIXES: readonly SegmentSuffix[] = [
  ".log",
  ".index",
  ".timeindex",
  ".txnindex",
  ".snapshot",
];

/** Suffixes of the files that are named after an offset. Kafka ignores the start marker, `.start`. */
export type OffsetSuffix = SegmentSuffix | ".start";

export const EPOCH_CHECKPOINT = "leader-epoch-checkpoint";
/** Lists the gaps between the segments of a compacted log (rule `local-loss-stays-local`). Kafka ignores this file. */
export const GAP_CHECKPOINT = "gap-checkpoint";
/** Holds `Log.purgedEndOffset` (rule `no-missed-purge`). Kafka ignores this file. */
export const PURGE_CHECKPOINT = "purge-checkpoint";
export const PARTITION_METADATA = "partition.metadata";

/**
 * Returns the name of a segment file: the offset, zero-padded to 20 digits, followed by the suffix.
 */
export function offsetFileName(offset: number, suffix: OffsetSuffix): string {
  return `${String(offset).padStart(OFFSET_DIGITS, "0")}${suffix}`;
}

/**
 * Parses the offset from a segment file name. Returns null if the name is malformed or has another
 * suffix.
 */
export function offsetOfFileName(name: string, suffix: OffsetSuffix): number | null {
  if (!name.endsWith(suffix) || name.length !== OFFSET_DIGITS + suffix.length) return null;
  const digits = name.slice(0, OFFSET_DIGITS);
  const offset = Number(digits);
  return /^\d+$/.test(digits) && Number.isSafeInteger(offset) ? offset : null;
}

/** Returns the parent directory of a path. */
export function parentDirectory(path: string): string {
  return path.slice(0, path.lastIndexOf("/")) || "/";
}

/** Strips trailing slashes from a directory path. */
export function withoutTrailingSlash(path: string): string {
  return path.length > 1 ? path.replace(/\/+$/, "") : path;
}

export function partitionDirectoryName(topic: string, partitionIndex: number): string {
  return `${topic}-${partitionIndex}`;
}

/**
 * Parses a `topic-partition` directory name. Returns null for any other name, including `-delete`,
 * `-stray` and `-future` directories.
 */
export function parsePartitionDirectoryName(
  name: string,
): { readonly topic: string; readonly partitionIndex: number } | null {
  const match = /^(.+)-(0|[1-9]\d{0,9})$/.exec(name);
  if (match === null) return null;
  const [, topic = "", index = ""] = match;
  return /^[A-Za-z0-9._-]{1,249}$/.test(topic) ? { topic, partitionIndex: Number(index) } : null;
}

/** The suffixes that Kafka gives to partition directories that are not being served. */
export type DirectorySuffix = "delete" | "stray" | "future";

/**
 * Returns the unique name of a deleted, stray or future partition directory, in Kafka's format.
 * Deleted and stray names are shortened to the file name limit. Future names are not, because they
 * are parsed again after a restart (see `fitsFutureName`).
 */
export function suffixedDirectoryName(
  name: string,
  uniqueId: string,
  kind: DirectorySuffix,
): string {
  const suffix = `.${uniqueId}-${kind}`;
  if (kind === "future") return `${name}${suffix}`;
  return `${name.slice(0, MAX_NAME_BYTES - suffix.length)}${suffix}`;
}

export function isMarkedForDeletion(name: string): boolean {
  return /\.[0-9a-f]{32}-delete$/.test(name);
}

export function isStrayDirectoryName(name: string): boolean {
  return /\.[0-9a-f]{32}-stray$/.test(name);
}

/** Whether the name of the partition's future directory fits in the 255-byte file name limit. */
export function fitsFutureName(topic: string, partitionIndex: number): boolean {
  const name = partitionDirectoryName(topic, partitionIndex);
  return suffixedDirectoryName(name, "0".repeat(32), "future").length <= MAX_NAME_BYTES;
}

/** Parses the partition from the name of a `-future` directory. Returns null for any other name. */
export function parseFutureDirectoryName(
  name: string,
): { readonly topic: string; readonly partitionIndex: number } | null {
  const match = /^(.+)\.[0-9a-f]{32}-future$/.exec(name);
  return match?.[1] === undefined ? null : parsePartitionDirectoryName(match[1]);
}
