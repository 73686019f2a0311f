/**
 * The on-disk format of the journal. A journal file is a sequence of frames, one
 * for each commit. Integers are unsigned and big-endian.
 *
 *     frame:  marker (8 bytes) | payload size (4) | CRC-32C of the payload (4) | entry...
 *     entry:  label size (2) | position (6) | data size (4) | label | data
 *     label:  path NUL topic id NUL CRC of the segment's first batch, in decimal
 *
 * The label is UTF-8 text. A field that is unknown is empty.
 *
 * The marker is random for each file, and the file is named after it. A reader finds the frame after
 * a corrupt one by searching for the marker, which a producer cannot know and put into a record.
 */
import { crc32c } from "../../base/crc32c.ts";
import { isUuid, type Uuid } from "../../base/ids.ts";

export const MARKER_BYTES = 8;
const PAYLOAD_SIZE_AT = 8;
const CRC_AT = 12;
const FRAME_HEADER_BYTES = 16;

const POSITION_AT = 2;
const POSITION_BYTES = 6;
const DATA_SIZE_AT = 8;
const ENTRY_HEADER_BYTES = 12;

/** Identifies a segment. Its path alone does not, because another log can take that over. */
export interface SegmentLabel {
  /** The path of the file in its log directory, such as `orders-3/00000000000000000000.log`. */
  readonly path: string;
  readonly topicId: Uuid | null;
  /** The CRC field of the segment's first batch. It tells apart logs that have the same topic id. */
  readonly firstBatchCrc: number | null;
}

/** A copy of one write to a segment file. */
export interface JournalEntry extends SegmentLabel {
  readonly position: number;
  readonly data: Buffer;
}

/** The readable content of a journal file. */
export interface JournalContent {
  /** The entries of the valid frames. Their data points into the file's bytes. */
  readonly entries: readonly JournalEntry[];
  /** Bytes that belong to no valid frame, because of a torn write or corruption. */
  readonly invalidBytes: number;
}

export function journalFileName(marker: Buffer): string {
  return `${marker.toString("hex")}.journal`;
}

export function isJournalFileName(name: string): boolean {
  return /^[0-9a-f]{16}\.journal$/.test(name);
}

export function encodeLabel({ path, topicId, firstBatchCrc }: SegmentLabel): Buffer {
  return Buffer.from(`${path}\0${topicId ?? ""}\0${firstBatchCrc ?? ""}`);
}

/** Encodes the frames of one journal file, one at a time. */
export class FrameEncoder {
  #bytes = Buffer.alloc(FRAME_HEADER_BYTES);
  #end = FRAME_HEADER_BYTES;

  constructor(marker: Buffer) {
    this.#bytes.set(marker);
  }

  /** The size of the current frame so far. */
  get sizeBytes(): number {
    return this.#end;
  }

  /** Copies an entry into the current frame. `label` is the result of `encodeLabel`. */
  add(label: Uint8Array, position: number, data: readonly Uint8Array[]): void {
    const start = this.#extend(ENTRY_HEADER_BYTES);
    this.#append(label);
    const dataStart = this.#end;
    for (const part of data) this.#append(part);
    this.#bytes.writeUInt16BE(label.length, start);
    this.#bytes.writeUIntBE(position, start + POSITION_AT, POSITION_BYTES);
    this.#bytes.writeUInt32BE(this.#end - dataStart, start + DATA_SIZE_AT);
  }

  /** Returns the current frame and starts the next one. */
  finish(): Buffer {
    const frame = Buffer.from(this.#bytes.subarray(0, this.#end));
    frame.writeUInt32BE(frame.length - FRAME_HEADER_BYTES, PAYLOAD_SIZE_AT);
    frame.writeUInt32BE(crc32c(frame, FRAME_HEADER_BYTES), CRC_AT);
    this.#end = FRAME_HEADER_BYTES;
    return frame;
  }

  #append(bytes: Uint8Array): void {
    const start = this.#extend(bytes.length);
    this.#bytes.set(bytes, start);
  }

  /** Extends the frame, and returns the position of the new bytes. */
  #extend(byteCount: number): number {
    const start = this.#end;
    this.#end += byteCount;
    if (this.#end > this.#bytes.length) this.#bytes = Buffer.concat([this.#bytes], 2 * this.#end);
    return start;
  }
}

/** Decodes all valid frames of the journal file `name`, including those after an invalid one. */
export function decodeJournal(name: string, bytes: Buffer): JournalContent {
  const marker = Buffer.from(name.slice(0, 2 * MARKER_BYTES), "hex");
  const frames: JournalEntry[][] = [];
  let invalidBytes = bytes.length;
  for (let at = bytes.indexOf(marker); at >= 0;) {
    const payload = validPayload(bytes.subarray(at));
    if (payload === null) {
      at = bytes.indexOf(marker, at + 1);
      continue;
    }
    frames.push(decodeEntries(payload));
    const frameBytes = FRAME_HEADER_BYTES + payload.length;
    invalidBytes -= frameBytes;
    at = bytes.indexOf(marker, at + frameBytes);
  }
  return { entries: frames.flat(), invalidBytes };
}

/** Returns the payload of the frame at the start of `bytes`, or null if it is torn or corrupt. */
function validPayload(bytes: Buffer): Buffer | null {
  if (bytes.length < FRAME_HEADER_BYTES) return null;
  const sizeBytes = bytes.readUInt32BE(PAYLOAD_SIZE_AT);
  const payload = bytes.subarray(FRAME_HEADER_BYTES, FRAME_HEADER_BYTES + sizeBytes);
  const isComplete = sizeBytes > 0 && payload.length === sizeBytes;
  return isComplete && crc32c(payload) === bytes.readUInt32BE(CRC_AT) ? payload : null;
}

function decodeEntries(payload: Buffer): JournalEntry[] {
  const entries: JournalEntry[] = [];
  for (let at = 0; at + ENTRY_HEADER_BYTES <= payload.length;) {
    const labelStart = at + ENTRY_HEADER_BYTES;
    const dataStart = labelStart + payload.readUInt16BE(at);
    const end = dataStart + payload.readUInt32BE(at + DATA_SIZE_AT);
    const label = payload.toString("utf8", labelStart, dataStart);
    const [path = "", topicId = "", crc = ""] = label.split("\0");
    entries.push({
      path,
      topicId: isUuid(topicId) ? topicId : null,
      firstBatchCrc: crc === "" ? null : Number(crc),
      position: payload.readUIntBE(at + POSITION_AT, POSITION_BYTES),
      data: payload.subarray(dataStart, end),
    });
    at = end;
  }
  return entries;
}
