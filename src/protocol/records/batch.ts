import { int16At, int32At, int64At, setInt64 } from "../../base/big-endian.ts";
import type { CompressionType } from "../../base/offload.ts";
import { crc32c } from "../../base/crc32c.ts";
import { type WideInt64, wideInt64At } from "../../base/int64.ts";
import { KafkaError } from "../errors/kafka-error.ts";

/**
 * Accessors that read the header of a v2 record batch (KIP-98) in place, without allocating.
 *
 * Unless stated otherwise, each function requires `BATCH_OVERHEAD` bytes at `position`.
 * `completeBatchesBytes` and `validateClientBatch` establish that. int64 fields are returned as
 * numbers, clamped to ±(2^53 - 1), except by the `batchExact…` functions.
 */

/** Size of the batch header, which precedes the records. */
export const BATCH_OVERHEAD = 61;
/** Size of the base offset and length fields: the bytes needed to determine a batch's size. */
export const LOG_OVERHEAD = 12;
/** The only supported message format. Versions 0 and 1 are rejected, as in Kafka 4. */
export const MAGIC_V2 = 2;
/** The max producer epoch. No producer may use it, so that the last one can still be fenced. */
export const MAX_PRODUCER_EPOCH = 32_767;

const LENGTH_OFFSET = 8;
const LEADER_EPOCH_OFFSET = 12;
const MAGIC_OFFSET = 16;
const CRC_OFFSET = 17;
const ATTRIBUTES_OFFSET = 21;
const LAST_OFFSET_DELTA_OFFSET = 23;
const BASE_TIMESTAMP_OFFSET = 27;
const MAX_TIMESTAMP_OFFSET = 35;
const PRODUCER_ID_OFFSET = 43;
const PRODUCER_EPOCH_OFFSET = 51;
const BASE_SEQUENCE_OFFSET = 53;
const RECORD_COUNT_OFFSET = 57;

export const COMPRESSION_MASK = 0x07;
const LOG_APPEND_TIME_FLAG = 0x08;
const TRANSACTIONAL_FLAG = 0x10;
const CONTROL_FLAG = 0x20;
export const DELETE_HORIZON_FLAG = 0x40;

const INT32_MAX = 0x7fffffff;
/**
 * Min size of a record: one byte each for length, attributes, two deltas, key and value lengths,
 * and header count.
 */
const MIN_RECORD_BYTES = 7;

/** The compression codecs, indexed by their id in the batch attributes. */
export const COMPRESSION_TYPES: readonly CompressionType[] = [
  "none",
  "gzip",
  "snappy",
  "lz4",
  "zstd",
];

export type TimestampType = "CreateTime" | "LogAppendTime";

export function batchBaseOffset(bytes: Buffer, position = 0): number {
  return int64(bytes, position);
}

/**
 * Returns the total size of the batch, reading only its first 12 bytes. A result below
 * `BATCH_OVERHEAD` indicates corruption.
 */
export function batchSizeBytes(bytes: Buffer, position = 0): number {
  return LOG_OVERHEAD + int32At(bytes, position + LENGTH_OFFSET);
}

export function batchLeaderEpoch(bytes: Buffer, position = 0): number {
  return int32At(bytes, position + LEADER_EPOCH_OFFSET);
}

export function batchMagic(bytes: Buffer, position = 0): number {
  return bytes.readInt8(position + MAGIC_OFFSET);
}

export function batchCrc(bytes: Buffer, position = 0): number {
  return int32At(bytes, position + CRC_OFFSET) >>> 0;
}

export function batchAttributes(bytes: Buffer, position = 0): number {
  return int16At(bytes, position + ATTRIBUTES_OFFSET);
}

export function batchLastOffsetDelta(bytes: Buffer, position = 0): number {
  return int32At(bytes, position + LAST_OFFSET_DELTA_OFFSET);
}

export function batchLastOffset(bytes: Buffer, position = 0): number {
  return batchBaseOffset(bytes, position) + batchLastOffsetDelta(bytes, position);
}

/** Returns the offset that follows the batch's last offset. */
export function batchNextOffset(bytes: Buffer, position = 0): number {
  return batchLastOffset(bytes, position) + 1;
}

/**
 * Returns the base timestamp. If the batch has a delete horizon (KIP-534), the field holds that
 * instead; see `batchDeleteHorizonMs`.
 */
export function batchBaseTimestamp(bytes: Buffer, position = 0): number {
  return int64(bytes, position + BASE_TIMESTAMP_OFFSET);
}

export function batchExactBaseTimestamp(bytes: Buffer, position = 0): WideInt64 {
  return wideInt64At(bytes, position + BASE_TIMESTAMP_OFFSET);
}

export function batchExactMaxTimestamp(bytes: Buffer, position = 0): WideInt64 {
  return wideInt64At(bytes, position + MAX_TIMESTAMP_OFFSET);
}

export function batchMaxTimestamp(bytes: Buffer, position = 0): number {
  return int64(bytes, position + MAX_TIMESTAMP_OFFSET);
}

/**
 * Returns the time after which compaction may drop the batch's tombstones (KIP-534), or null if
 * none is set.
 */
export function batchDeleteHorizonMs(bytes: Buffer, position = 0): number | null {
  const hasHorizon = (batchAttributes(bytes, position) & DELETE_HORIZON_FLAG) !== 0;
  return hasHorizon ? batchBaseTimestamp(bytes, position) : null;
}

/** Returns the producer id, or -1 if the batch has none. */
export function batchProducerId(bytes: Buffer, position = 0): number {
  return int64(bytes, position + PRODUCER_ID_OFFSET);
}

export function batchExactProducerId(bytes: Buffer, position = 0): WideInt64 {
  return wideInt64At(bytes, position + PRODUCER_ID_OFFSET);
}

export function batchProducerEpoch(bytes: Buffer, position = 0): number {
  return int16At(bytes, position + PRODUCER_EPOCH_OFFSET);
}

/** Returns the sequence number of the first record, or -1 if the batch has none. */
export function batchBaseSequence(bytes: Buffer, position = 0): number {
  return int32At(bytes, position + BASE_SEQUENCE_OFFSET);
}

/**
 * Returns the sequence number of the last record, or -1 if the batch has none. Sequences wrap to 0
 * after 2^31 - 1.
 */
export function batchLastSequence(bytes: Buffer, position = 0): number {
  const baseSequence = batchBaseSequence(bytes, position);
  if (baseSequence < 0) return baseSequence;
  return incrementSequence(baseSequence, batchLastOffsetDelta(bytes, position));
}

/** Adds `increment` to a sequence number, wrapping to 0 after 2^31 - 1 as Kafka does. */
export function incrementSequence(sequence: number, increment: number): number {
  return (sequence + increment) % (INT32_MAX + 1);
}

export function batchRecordCount(bytes: Buffer, position = 0): number {
  return int32At(bytes, position + RECORD_COUNT_OFFSET);
}

export function isTransactional(bytes: Buffer, position = 0): boolean {
  return (batchAttributes(bytes, position) & TRANSACTIONAL_FLAG) !== 0;
}

export function isControl(bytes: Buffer, position = 0): boolean {
  return (batchAttributes(bytes, position) & CONTROL_FLAG) !== 0;
}

export function batchTimestampType(bytes: Buffer, position = 0): TimestampType {
  const isLogAppendTime = (batchAttributes(bytes, position) & LOG_APPEND_TIME_FLAG) !== 0;
  return isLogAppendTime ? "LogAppendTime" : "CreateTime";
}

/**
 * Returns the batch's compression codec. Throws KafkaError CORRUPT_MESSAGE for an unknown codec id.
 */
export function batchCompression(bytes: Buffer, position = 0): CompressionType {
  const type = COMPRESSION_TYPES[batchAttributes(bytes, position) & COMPRESSION_MASK];
  if (type === undefined) {
    throw new KafkaError("CORRUPT_MESSAGE", "Record batch has an unknown compression type");
  }
  return type;
}

/** Returns a codec's id, as stored in the batch attributes. */
export function compressionBits(type: CompressionType): number {
  return COMPRESSION_TYPES.indexOf(type);
}

/**
 * Sets the base offset and leader epoch in place. The CRC covers neither field, so it stays valid.
 */
export function stampBatch(
  bytes: Buffer,
  position: number,
  baseOffset: number,
  leaderEpoch: number,
): void {
  setInt64(bytes, position, baseOffset);
  bytes.writeInt32BE(leaderEpoch, position + LEADER_EPOCH_OFFSET);
}

/** Marks the batch as LogAppendTime with the given timestamp, and recomputes its CRC. */
export function stampLogAppendTime(bytes: Buffer, position: number, timestampMs: number): void {
  bytes.writeInt16BE(
    batchAttributes(bytes, position) | LOG_APPEND_TIME_FLAG,
    position + ATTRIBUTES_OFFSET,
  );
  setInt64(bytes, position + MAX_TIMESTAMP_OFFSET, timestampMs);
  bytes.writeUInt32BE(computeCrc(bytes, position), position + CRC_OFFSET);
}

/**
 * Marks the batch as CreateTime with the given max timestamp, and recomputes its CRC. Does nothing
 * if both are already correct.
 */
export function stampMaxTimestamp(bytes: Buffer, position: number, timestampMs: WideInt64): void {
  const attributes = batchAttributes(bytes, position);
  const isCreateTime = (attributes & LOG_APPEND_TIME_FLAG) === 0;
  if (isCreateTime && batchExactMaxTimestamp(bytes, position) === timestampMs) return;
  bytes.writeInt16BE(attributes & ~LOG_APPEND_TIME_FLAG, position + ATTRIBUTES_OFFSET);
  bytes.writeBigInt64BE(BigInt(timestampMs), position + MAX_TIMESTAMP_OFFSET);
  bytes.writeUInt32BE(computeCrc(bytes, position), position + CRC_OFFSET);
}

/**
 * Returns a copy of the batch with a different codec and body, and an updated length and CRC.
 * `body` must already be compressed with `type`.
 */
export function withBody(batch: Buffer, type: CompressionType, body: Buffer): Buffer {
  const header = Buffer.from(batch.subarray(0, BATCH_OVERHEAD));
  const attributes = (batchAttributes(batch) & ~COMPRESSION_MASK) | compressionBits(type);
  header.writeInt16BE(attributes, ATTRIBUTES_OFFSET);
  header.writeInt32BE(BATCH_OVERHEAD - LOG_OVERHEAD + body.length, LENGTH_OFFSET);
  const bytes = Buffer.concat([header, body]);
  bytes.writeUInt32BE(computeCrc(bytes, 0), CRC_OFFSET);
  return bytes;
}

/**
 * Whether a complete v2 batch with a valid CRC starts at `position` (invariant
 * `batch-checksum-valid`). Safe for arbitrary bytes.
 */
export function isBatchCrcValid(bytes: Buffer, position = 0): boolean {
  if (bytes.length - position < BATCH_OVERHEAD) return false;
  const sizeBytes = batchSizeBytes(bytes, position);
  if (sizeBytes < BATCH_OVERHEAD || sizeBytes > bytes.length - position) return false;
  return (
    batchMagic(bytes, position) === MAGIC_V2 &&
    computeCrc(bytes, position) === batchCrc(bytes, position)
  );
}

/**
 * Whether the CRC of the batch at `position` holds for the bytes up to `end`, whatever its length
 * field says. The CRC does not cover that field.
 */
export function isCrcValidUpTo(bytes: Buffer, position: number, end: number): boolean {
  return crc32c(bytes, position + ATTRIBUTES_OFFSET, end) === batchCrc(bytes, position);
}

/**
 * Returns the total size of the complete batches at the start of `bytes`, going by their length
 * fields only. Safe for arbitrary bytes.
 */
export function completeBatchesBytes(bytes: Buffer): number {
  let position = 0;
  while (bytes.length - position >= BATCH_OVERHEAD) {
    const sizeBytes = batchSizeBytes(bytes, position);
    if (sizeBytes < BATCH_OVERHEAD || sizeBytes > bytes.length - position) break;
    position += sizeBytes;
  }
  return position;
}

/**
 * Validates the batch that a client produced to one partition. It checks the header and CRC but
 * parses no records. The checks run in Kafka's order (ProduceRequest.validateRecords,
 * UnifiedLog.analyzeAndValidateRecords, LogValidator.validateBatch).
 *
 * Throws KafkaError INVALID_RECORD, CORRUPT_MESSAGE, MESSAGE_TOO_LARGE or INVALID_PRODUCER_EPOCH.
 * Unlike Kafka, which drops an incomplete second batch, it rejects trailing bytes, so that what is
 * stored is exactly what was sent.
 */
export function validateClientBatch(
  records: Buffer | null,
  limits: { readonly maxMessageBytes: number },
): asserts records is Buffer {
  if (records === null || records.length < LOG_OVERHEAD)
    reject("Produce request contains no record batch for the partition");
  checkFraming(records);
  const sizeBytes = batchSizeBytes(records);
  if (sizeBytes > limits.maxMessageBytes) {
    throw new KafkaError(
      "MESSAGE_TOO_LARGE",
      `Record batch of ${sizeBytes} bytes exceeds max.message.bytes (${limits.maxMessageBytes})`,
    );
  }
  if (computeCrc(records, 0) !== batchCrc(records)) {
    throw new KafkaError("CORRUPT_MESSAGE", "Record batch failed its CRC check");
  }
  checkOffsets(records);
  checkProducer(records);
  if ((batchAttributes(records) & COMPRESSION_MASK) >= COMPRESSION_TYPES.length) {
    reject("Record batch has an unknown compression type");
  }
}

/** Whether `records` is exactly one complete v2 batch, going by its length and magic fields. */
export function isSingleBatch(records: Buffer | null): boolean {
  return (
    records !== null &&
    records.length >= BATCH_OVERHEAD &&
    batchSizeBytes(records) === records.length &&
    batchMagic(records) === MAGIC_V2
  );
}

/** Throws unless `records` is exactly one complete batch with magic 2. */
function checkFraming(records: Buffer): void {
  const sizeBytes = batchSizeBytes(records);
  if (sizeBytes < MAGIC_OFFSET + 1 || sizeBytes > INT32_MAX) {
    throw new KafkaError("CORRUPT_MESSAGE", "Record batch has an invalid length");
  }
  if (sizeBytes > records.length) reject("Record batch is incomplete");
  const magic = batchMagic(records);
  if (magic === 0 || magic === 1) reject(`Message format v${magic} is not supported; use v2`);
  if (magic !== MAGIC_V2) {
    throw new KafkaError("CORRUPT_MESSAGE", `Record batch has an invalid magic byte ${magic}`);
  }
  if (sizeBytes < BATCH_OVERHEAD) {
    throw new KafkaError("CORRUPT_MESSAGE", "Record batch is shorter than the batch header");
  }
  if (sizeBytes < records.length)
    reject("Produce request must contain exactly one record batch per partition");
}

function checkOffsets(records: Buffer): void {
  const baseOffset = batchBaseOffset(records);
  const recordCount = batchRecordCount(records);
  const lastOffsetDelta = batchLastOffsetDelta(records);
  if (baseOffset !== 0) reject(`Record batch must have base offset 0, but has ${baseOffset}`);
  if (recordCount <= 0) reject(`Record batch has an invalid record count ${recordCount}`);
  if (lastOffsetDelta !== recordCount - 1) {
    reject(`Record count ${recordCount} is inconsistent with last offset delta ${lastOffsetDelta}`);
  }
  // Kafka detects this while parsing the records. Checking here stops a false count from using up
  // offsets.
  const isCompressed = (batchAttributes(records) & COMPRESSION_MASK) !== 0;
  if (!isCompressed && recordCount > (records.length - BATCH_OVERHEAD) / MIN_RECORD_BYTES) {
    reject(`Record count ${recordCount} is too large for the size of the batch`);
  }
}

function checkProducer(records: Buffer): void {
  if (isControl(records)) reject("Clients are not allowed to write control records");
  if (batchProducerId(records) < 0) return;
  if (batchBaseSequence(records) < 0)
    reject("Record batch has a producer id but no sequence number");
  // Kafka treats a producer that it does not know as having epoch -1.
  const epoch = batchProducerEpoch(records);
  if (epoch < -1) {
    throw new KafkaError(
      "INVALID_PRODUCER_EPOCH",
      `Record batch has an invalid producer epoch ${epoch}`,
    );
  }
}

/** Computes the value that the CRC field of a complete batch should have. */
export function computeCrc(bytes: Buffer, position: number): number {
  return crc32c(bytes, position + ATTRIBUTES_OFFSET, position + batchSizeBytes(bytes, position));
}

function int64(bytes: Buffer, position: number): number {
  const value = int64At(bytes, position);
  if (value > Number.MAX_SAFE_INTEGER) return Number.MAX_SAFE_INTEGER;
  return value < Number.MIN_SAFE_INTEGER ? Number.MIN_SAFE_INTEGER : value;
}

/** Throws KafkaError INVALID_RECORD. */
export function reject(message: string): never {
  throw new KafkaError("INVALID_RECORD", message);
}
