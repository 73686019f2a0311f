import { crc32c } from "../../base/crc32c.ts";

/**
 * Thrown when a checkpoint, snapshot, index or properties file fails to decode. Most callers
 * rebuild the content from the log.
 */
export class CorruptFileError extends Error {
  override readonly name = "CorruptFileError";
}

/** One entry of an offset checkpoint file. */
export interface PartitionOffset {
  readonly topic: string;
  readonly partitionIndex: number;
  readonly offset: number;
}

/** One entry of `leader-epoch-checkpoint`: a leader epoch and the first offset written in it. */
export interface EpochStart {
  readonly epoch: number;
  readonly startOffset: number;
}

/** One entry of `gap-checkpoint`: the offsets between a segment's last batch and the next segment. */
export interface SegmentGap {
  readonly offset: number;
  readonly endOffset: number;
}

const VERSION = "0";

/**
 * Encodes an offset checkpoint such as `recovery-point-offset-checkpoint` in Kafka's text format,
 * one line per partition.
 *
 * An entry has no topic id, which would not tell a new replica from an earlier one of the same topic.
 * Instead, a new log is used only after the entries under its name are durably gone. An entry thus always
 * belongs to the directory of that name, whose `partition.metadata` holds the topic id.
 */
export function encodeOffsetCheckpoint(entries: readonly PartitionOffset[]): Buffer {
  return encodeCheckpoint(
    entries.map((entry) => `${entry.topic} ${entry.partitionIndex} ${entry.offset}`),
  );
}

/** Decodes an offset checkpoint file. Throws CorruptFileError. */
export function decodeOffsetCheckpoint(bytes: Buffer): PartitionOffset[] {
  return decodeCheckpoint(bytes, 3).map(([topic = "", partition = "", offset = ""]) => ({
    topic,
    partitionIndex: parseNonNegativeInteger(partition),
    offset: parseNonNegativeInteger(offset),
  }));
}

/** Encodes `leader-epoch-checkpoint`, which lists the start offset of each leader epoch. */
export function encodeEpochCheckpoint(entries: readonly EpochStart[]): Buffer {
  return encodeCheckpoint(entries.map((entry) => `${entry.epoch} ${entry.startOffset}`));
}

/**
 * Decodes `leader-epoch-checkpoint`. Throws CorruptFileError if the file is malformed, or if epochs
 * and offsets do not strictly increase (invariant `epoch-cache-matches-log`).
 */
export function decodeEpochCheckpoint(bytes: Buffer): EpochStart[] {
  const entries = decodeCheckpoint(bytes, 2).map(([epoch = "", startOffset = ""]) => ({
    epoch: parseNonNegativeInteger(epoch),
    startOffset: parseNonNegativeInteger(startOffset),
  }));
  let last: EpochStart = { epoch: -1, startOffset: -1 };
  for (const entry of entries) {
    if (entry.epoch <= last.epoch || entry.startOffset <= last.startOffset) {
      throw new CorruptFileError("leader epochs or their start offsets are not increasing");
    }
    last = entry;
  }
  return entries;
}

/** Encodes `gap-checkpoint`, which lists the gaps that compaction has left between segments. */
export function encodeGapCheckpoint(gaps: readonly SegmentGap[]): Buffer {
  return encodeCheckpoint(gaps.map(({ offset, endOffset }) => `${offset} ${endOffset}`));
}

/** Decodes `gap-checkpoint`. Throws CorruptFileError. */
export function decodeGapCheckpoint(bytes: Buffer): SegmentGap[] {
  return decodeCheckpoint(bytes, 2).map(([offset = "", endOffset = ""]) => ({
    offset: parseNonNegativeInteger(offset),
    endOffset: parseNonNegativeInteger(endOffset),
  }));
}

/** Encodes `purge-checkpoint`, which holds one offset. */
export function encodePurgeCheckpoint(endOffset: number): Buffer {
  return encodeCheckpoint([String(endOffset)]);
}

/** Decodes `purge-checkpoint`. Throws CorruptFileError. */
export function decodePurgeCheckpoint(bytes: Buffer): number {
  return parseNonNegativeInteger(decodeCheckpoint(bytes, 1)[0]?.[0] ?? "");
}

/**
 * The characters that encode the checksum bits. Kafka splits lines on whitespace, so it ignores
 * both.
 */
const ZERO_BIT = " ";
const ONE_BIT = "\t";
const CHECKSUM_BITS = 32;

function encodeCheckpoint(lines: readonly string[]): Buffer {
  const text = [VERSION, String(lines.length), ...lines].join("\n");
  // An empty checkpoint needs no checksum: it has only one valid encoding.
  return Buffer.from(`${text}${lines.length === 0 ? "" : checksumOf(text)}\n`, "utf8");
}

/**
 * Returns the CRC-32C of `text`, encoded as spaces and tabs to be appended to the last line.
 * Kafka's format has no checksum, so a bit flip in a digit would otherwise yield another valid
 * number and go undetected.
 */
function checksumOf(text: string): string {
  const bits = crc32c(Buffer.from(text, "utf8")).toString(2).padStart(CHECKSUM_BITS, "0");
  return bits.replaceAll("0", ZERO_BIT).replaceAll("1", ONE_BIT);
}

/** Whether a checkpoint file ends with a checksum. Files written by Kafka do not. */
export function hasChecksum(bytes: Buffer): boolean {
  return /[ \t]\n$/.test(bytes.toString("utf8"));
}

/** Verifies and strips the checksum. A file without one, as written by Kafka, is accepted as is. */
function verifyAndStripChecksum(bytes: Buffer): string {
  const text = bytes.toString("utf8");
  const content = text.replace(/[ \t]+\n$/, "");
  if (content.length === text.length) return text;
  if (text !== `${content}${checksumOf(content)}\n`) {
    throw new CorruptFileError("checksum mismatch");
  }
  return `${content}\n`;
}

function decodeCheckpoint(bytes: Buffer, fieldCount: number): string[][] {
  const [version, count, ...lines] = verifyAndStripChecksum(bytes).split("\n");
  if (version !== VERSION) throw new CorruptFileError("unsupported version, expected 0");
  // Every line ends with a newline, including the last, so a truncated file is detected.
  if (lines.pop() !== "" || parseNonNegativeInteger(count ?? "") !== lines.length) {
    throw new CorruptFileError("the number of entries does not match the header");
  }
  return lines.map((line) => {
    const fields = line.split(" ");
    if (fields.length !== fieldCount)
      throw new CorruptFileError("an entry has the wrong number of fields");
    return fields;
  });
}

function parseNonNegativeInteger(text: string): number {
  const value = Number(text);
  if (!/^\d+$/.test(text) || !Number.isSafeInteger(value)) {
    throw new CorruptFileError("a field is not a non-negative integer");
  }
  return value;
}
