import { batchBaseTimestamp, batchRecordCount } from "../../../protocol/records/batch.ts";
import { decompressSync, isCodecMissing } from "../../../protocol/records/compression.ts";
import { batchBody } from "../../../protocol/records/record.ts";
import { RecordCursor } from "../../../protocol/records/varint.ts";

/**
 * The records of one batch, each reduced to its identity: a positive 53-bit hash of its topic, key,
 * value and headers. A retry can change everything else. kafkajs, for example, stamps records
 * again and repartitions those without a key.
 */
export interface IdentifiedBatch {
  readonly identities: readonly number[];
  readonly offsetDeltas: readonly number[];
  /** The timestamp that the producer gave the first record. LogAppendTime does not replace it in the bytes. */
  readonly firstTimestampMs: number;
  readonly maxTimestampMs: number;
  /** Returns the start of a record's key as UTF-8 text, or null if it has no key. */
  keyAt(index: number): string | null;
  /** Returns a hash of a record's whole key. */
  keyHashAt(index: number): number;
  /** Returns a record's key, its value and then the values of its headers. */
  fieldsAt(index: number): (Buffer | null)[];
}

export const MAX_DECOMPRESSED_BYTES = 256 * 1024 * 1024;
const MAX_KEY_BYTES = 120;

const NO_RECORDS: IdentifiedBatch = {
  identities: [],
  offsetDeltas: [],
  firstTimestampMs: -1,
  maxTimestampMs: -1,
  keyAt: () => null,
  keyHashAt: () => 0,
  fieldsAt: () => [],
};

/** Identifies the records of a batch. A malformed batch has none. */
export function identifyRecords(topic: string, batch: Buffer): IdentifiedBatch {
  try {
    const { type, body } = batchBody(batch, 0);
    const records = decompressSync(type, body, MAX_DECOMPRESSED_BYTES);
    return identify(seedOf(topic), records, batchRecordCount(batch), batchBaseTimestamp(batch));
  } catch (error) {
    if (isCodecMissing(error)) throw error;
    // The ledger has the bytes as the client sent them, before the broker validated them.
    return NO_RECORDS;
  }
}

function identify(
  seed: number,
  records: Buffer,
  count: number,
  baseTimestampMs: number,
): IdentifiedBatch {
  const view = new DataView(records.buffer, records.byteOffset, records.length);
  const cursor = new RecordCursor(records);
  const identities: number[] = [];
  const offsetDeltas: number[] = [];
  const keyPositions: number[] = [];
  let [firstTimestampMs, maxTimestampMs] = [-1, -1];
  while (identities.length < count) {
    const end = cursor.varint() + cursor.position;
    cursor.uint8(); // The attributes.
    const timestampMs = baseTimestampMs + Number(cursor.varlong());
    if (identities.length === 0) firstTimestampMs = timestampMs;
    maxTimestampMs = Math.max(maxTimestampMs, timestampMs);
    offsetDeltas.push(cursor.varint());
    if (end <= cursor.position || end > records.length) return NO_RECORDS;
    // The rest of the record is its key, value and headers, each with its length.
    keyPositions.push(cursor.position);
    identities.push(hash(seed, view, cursor.position, end));
    cursor.position = end;
  }
  return {
    identities,
    offsetDeltas,
    firstTimestampMs,
    maxTimestampMs,
    keyAt: (index) => readKey(records, keyPositions[index] ?? 0),
    keyHashAt: (index) => hashKey(records, view, keyPositions[index] ?? 0),
    fieldsAt: (index) => readFields(records, keyPositions[index] ?? 0),
  };
}

function readKey(records: Buffer, position: number): string | null {
  const cursor = new RecordCursor(records, position);
  try {
    const length = cursor.varint();
    if (length < 0) return null;
    const end = cursor.position + Math.min(length, MAX_KEY_BYTES);
    return records.toString("utf8", cursor.position, end) + (length > MAX_KEY_BYTES ? "…" : "");
  } catch {
    return null;
  }
}

function hashKey(records: Buffer, view: DataView, position: number): number {
  const cursor = new RecordCursor(records, position);
  try {
    const length = Math.max(0, cursor.varint());
    return hash(0, view, position, cursor.position + length);
  } catch {
    return 0;
  }
}

function readFields(records: Buffer, position: number): (Buffer | null)[] {
  const cursor = new RecordCursor(records, position);
  try {
    const fields = [readField(cursor), readField(cursor)];
    for (let count = cursor.varint(); count > 0; count -= 1) {
      readField(cursor); // The header's name.
      fields.push(readField(cursor));
    }
    return fields;
  } catch {
    return [];
  }
}

function readField(cursor: RecordCursor): Buffer | null {
  const length = cursor.varint();
  if (length < 0) return null;
  cursor.skip(length);
  return cursor.bytes.subarray(cursor.position - length, cursor.position);
}

function seedOf(topic: string): number {
  let seed = 0;
  for (let index = 0; index < topic.length; index += 1) seed = mix(seed + topic.charCodeAt(index));
  return seed;
}

/** Returns a positive 53-bit hash of a byte range. It combines two 32-bit states, with rounds based on MurmurHash3 and XXH32. */
function hash(seed: number, view: DataView, start: number, end: number): number {
  let low = seed;
  let high = end - start;
  let position = start;
  for (; position + 4 <= end; position += 4) {
    const word = view.getInt32(position, true);
    low = Math.imul(rotate(low ^ Math.imul(word, 0xcc9e2d51), 15), 0x1b873593);
    high = Math.imul(rotate((high + Math.imul(word, 0x85ebca77)) | 0, 13), 0x9e3779b1) ^ low;
  }
  let tail = 0;
  for (; position < end; position += 1) tail = (tail << 8) | view.getUint8(position);
  low = mix(low ^ tail);
  high = mix(high + low);
  low = mix(low + high);
  return (high >>> 11) * 2 ** 32 + (low >>> 0) + 1;
}

function rotate(value: number, bits: number): number {
  return (value << bits) | (value >>> (32 - bits));
}

/** The finalizer of MurmurHash3. */
function mix(value: number): number {
  let mixed = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return mixed ^ (mixed >>> 16);
}
