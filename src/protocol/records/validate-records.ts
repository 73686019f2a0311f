import { addInt64, subtractInt64, type WideInt64 } from "../../base/int64.ts";
import { KafkaError } from "../errors/kafka-error.ts";
import { batchExactBaseTimestamp, batchRecordCount, batchTimestampType, reject } from "./batch.ts";
import { RecordCursor } from "./varint.ts";

/** The constraints that a topic's config places on each produced record. */
export interface RecordRules {
  /** Whether every record must have a key, as on a compacted topic. */
  readonly needsKey: boolean;
  /** Max size of a record, without its length field (max.decompressed.message.bytes). */
  readonly maxRecordBytes: number;
  /** The allowed timestamp range, or null if the broker overwrites timestamps (LogAppendTime). */
  readonly timestamps: TimestampWindow | null;
}

/** The range of record timestamps that a topic accepts, relative to the broker's clock. */
export interface TimestampWindow {
  readonly nowMs: number;
  /** Max age of a timestamp (message.timestamp.before.max.ms). Infinity means no limit. */
  readonly beforeMaxMs: number;
  readonly afterMaxMs: number;
}

/** An invalid record, identified by its index in the batch. */
export interface RecordError {
  readonly batchIndex: number;
  readonly message: string;
}

/**
 * The rejection of a batch because of specific records, which the Produce response lists (KIP-467).
 */
export class RecordValidationError extends KafkaError {
  readonly recordErrors: readonly RecordError[];

  constructor(name: "INVALID_RECORD" | "INVALID_TIMESTAMP", recordErrors: readonly RecordError[]) {
    const [first] = recordErrors;
    super(
      name,
      `One or more records failed validation; record ${first?.batchIndex}: ${first?.message}`,
    );
    this.recordErrors = recordErrors;
  }
}

/** The timestamp of a record that has none. It is exempt from timestamp validation. */
export const NO_TIMESTAMP = -1;
/**
 * Max invalid records reported per batch. Without a limit, the response to a batch of empty records
 * would be twelve times its size.
 */
const MAX_RECORD_ERRORS = 100;

/**
 * Validates every record in a produced batch, given its decompressed body, like Kafka's
 * LogValidator. Each record must be well formed, have the next consecutive offset and satisfy
 * `rules`. This is the only per-record work on the produce path, so it allocates
 * nothing per record.
 *
 * Returns the max timestamp, or -1 if there is none. Throws RecordValidationError if records
 * violate the rules, or KafkaError INVALID_RECORD if the body is malformed.
 */
export function validateRecords(batch: Buffer, body: Buffer, rules: RecordRules): WideInt64 {
  const baseTimestamp = batchExactBaseTimestamp(batch);
  const recordCount = batchRecordCount(batch);
  const invalid = new InvalidRecords(batchTimestampType(batch) === "LogAppendTime");
  const cursor = new FastCursor(body);
  const bodyBytes = body.length;
  let maxTimestamp: WideInt64 = NO_TIMESTAMP;
  for (let index = 0; index < recordCount; index += 1) {
    const sizeBytes = cursor.varint();
    const end = cursor.at + sizeBytes;
    if (sizeBytes < 0 || end > bodyBytes)
      rejectRecord(index, "extends beyond the end of the batch");
    if (sizeBytes > rules.maxRecordBytes)
      rejectRecord(index, `exceeds max.decompressed.message.bytes (${rules.maxRecordBytes})`);
    // Skip the record attributes, which are unused.
    cursor.at += 1;
    const timestamp = addInt64(baseTimestamp, cursor.varlong());
    const offsetDelta = cursor.varint();
    if (offsetDelta !== index) rejectRecord(index, `has an unexpected offset delta ${offsetDelta}`);
    const keyBytes = cursor.skipNullable();
    cursor.skipNullable();
    const headerCount = cursor.varint();
    if (headerCount !== 0) skipHeaders(cursor, headerCount, end);
    // The cursor only moves forward, so any false field length shows up as a mismatch here.
    if (cursor.at !== end) rejectRecord(index, "has a length that does not match its fields");
    invalid.check(index, keyBytes >= 0, timestamp, rules);
    if (timestamp > maxTimestamp) maxTimestamp = timestamp;
  }
  if (cursor.at !== body.length) reject("Unexpected bytes after the last record of the batch");
  invalid.throwIfAny();
  return maxTimestamp;
}

/** Whether a record timestamp is within the allowed window. NO_TIMESTAMP always is. */
function isTimestampInWindow(timestamp: WideInt64, window: TimestampWindow): boolean {
  if (timestamp === NO_TIMESTAMP) return true;
  // Kafka's arithmetic overflows, so that a timestamp close to -2^63 counts as far in the future.
  const ageMs = subtractInt64(Math.trunc(window.nowMs), timestamp);
  return ageMs <= window.beforeMaxMs && subtractInt64(0, ageMs) <= window.afterMaxMs;
}

/** Returns the error message for a timestamp outside the allowed window. */
function timestampErrorMessage(timestamp: WideInt64, window: TimestampWindow): string {
  const from = window.nowMs - window.beforeMaxMs;
  const to = window.nowMs + window.afterMaxMs;
  return `Timestamp ${timestamp} is out of range; it must be within [${from}, ${to}]`;
}

/** Collects the records of a batch that violate the topic's rules. */
class InvalidRecords {
  #errors: RecordError[] | null = null;
  #hasTimestampError = false;
  readonly #isLogAppendTime: boolean;

  constructor(isLogAppendTime: boolean) {
    this.#isLogAppendTime = isLogAppendTime;
  }

  check(index: number, hasKey: boolean, timestamp: WideInt64, rules: RecordRules): void {
    const { needsKey, timestamps } = rules;
    if (needsKey && !hasKey) {
      this.#add(index, "Compacted topic cannot accept a record without a key");
    } else if (timestamps !== null && !isTimestampInWindow(timestamp, timestamps)) {
      this.#hasTimestampError = true;
      this.#add(index, timestampErrorMessage(timestamp, timestamps));
    } else if (timestamps === null && this.#isLogAppendTime) {
      // As in Kafka, a CreateTime topic accepts such a batch and resets its timestamp type.
      this.#hasTimestampError = true;
      this.#add(index, "Producers must not set the timestamp type to LogAppendTime");
    }
  }

  throwIfAny(): void {
    if (this.#errors === null) return;
    const name = this.#hasTimestampError ? "INVALID_TIMESTAMP" : "INVALID_RECORD";
    throw new RecordValidationError(name, this.#errors);
  }

  #add(batchIndex: number, message: string): void {
    this.#errors ??= [];
    if (this.#errors.length < MAX_RECORD_ERRORS) this.#errors.push({ batchIndex, message });
  }
}

/**
 * A faster RecordCursor, optimized for valid input. It decodes one- and two-byte varints inline and
 * skips the bounds checks that the record length check makes redundant. Longer varints and reads
 * past the end fall back to RecordCursor.
 */
class FastCursor {
  readonly #bytes: Buffer;
  at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  varint(): number {
    return this.#short() ?? this.#read((cursor) => cursor.varint());
  }

  varlong(): WideInt64 {
    return this.#short() ?? this.#read((cursor) => cursor.varlong());
  }

  /** Reads a value of one or two bytes. Returns null, without advancing, for any other. */
  #short(): number | null {
    const bytes = this.#bytes;
    const at = this.at;
    let raw = bytes[at] ?? 0xff;
    if (raw < 0x80) this.at = at + 1;
    else {
      const second = bytes[at + 1] ?? 0xff;
      if (second >= 0x80) return null;
      raw = (raw & 0x7f) | (second << 7);
      this.at = at + 2;
    }
    return (raw >>> 1) ^ -(raw & 1);
  }

  /** Skips a length-prefixed field and returns its length, or -1 if it is null. */
  skipNullable(): number {
    const sizeBytes = this.varint();
    if (sizeBytes < -1) reject("Record field has a negative length");
    if (sizeBytes > 0) this.at += sizeBytes;
    return sizeBytes;
  }

  #read<T>(read: (cursor: RecordCursor) => T): T {
    const cursor = new RecordCursor(this.#bytes, this.at);
    try {
      const value = read(cursor);
      this.at = cursor.position;
      return value;
    } catch (error) {
      throw new KafkaError("INVALID_RECORD", "Record is truncated", { cause: error });
    }
  }
}

function skipHeaders(cursor: FastCursor, count: number, end: number): void {
  // A header takes at least two bytes.
  if (count < 0 || count > (end - cursor.at) / 2) reject("Record has an invalid header count");
  for (let i = 0; i < count; i += 1) {
    if (cursor.skipNullable() < 0) reject("Record header has a null key");
    cursor.skipNullable();
  }
}

function rejectRecord(index: number, problem: string): never {
  reject(`Record ${index} ${problem}`);
}
