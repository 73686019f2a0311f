import { addInt64, maxInt64, subtractInt64, type WideInt64 } from "../../base/int64.ts";
import type { Offload } from "../../base/offload.ts";
import {
  batchAttributes,
  batchBaseOffset,
  batchBaseSequence,
  batchCompression,
  batchDeleteHorizonMs,
  batchExactBaseTimestamp,
  batchExactMaxTimestamp,
  batchExactProducerId,
  batchLastOffset,
  batchLastOffsetDelta,
  batchLeaderEpoch,
  batchProducerEpoch,
  batchRecordCount,
  batchSizeBytes,
  batchTimestampType,
  COMPRESSION_MASK,
  DELETE_HORIZON_FLAG,
  isControl,
} from "../../protocol/records/batch.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import { type BatchHeader, encodeBatch } from "../../protocol/records/batch-builder.ts";
import { decompressBatch } from "../../protocol/records/record.ts";
import {
  RecordCursor,
  varintBytes,
  varlongBytes,
  writeVarint,
  writeVarlong,
} from "../../protocol/records/varint.ts";
import type { CleanedTransactions } from "./cleaned-transactions.ts";
import { ABORT, COMMIT } from "../../protocol/records/marker-batch.ts";

/** Max decompressed size of a batch. A log that contains a larger one cannot be compacted. */
const MAX_DECOMPRESSED_BYTES = 64 * 1024 * 1024;

/** The inputs of one cleaning round that determine which records are retained. */
export interface CompactionRules {
  /** The current wall clock time, which is compared with delete horizons. */
  readonly nowMs: number;
  /** delete.retention.ms: how long a tombstone is retained after it is first compacted. */
  readonly deleteRetentionMs: number;
  /**
   * Returns the latest offset of the key in the round's offset map, or null if the key is not in
   * it.
   */
  readonly newestOffset: (key: Buffer) => number | null;
  /** End of the range that the offset map covers. Records at or above it are not removed by key. */
  readonly endOffset: number;
  /** Expired tombstones and markers are kept in batches that reach this offset. */
  readonly purgeLimitOffset: number;
  /** Whether the batch carries a sequence number or epoch that the producer state still needs. */
  readonly isNeededByProducer: (bytes: Buffer, at: number) => boolean;
}

/** The state that `compactBatch` needs for one batch. */
export interface CompactionContext {
  readonly rules: CompactionRules;
  readonly transactions: CleanedTransactions;
  readonly offload: Offload;
  /** Whether to keep the batch even if all its records are removed, to preserve its offsets. */
  readonly retainsEmptyBatch: boolean;
  /** Called if an expired tombstone or marker is dropped from the batch. */
  readonly onPurge: () => void;
}

/**
 * The location and key fields of a record in a decompressed batch. `start` includes the length
 * prefix.
 */
interface RecordSpan {
  readonly start: number;
  /** Position of the fields after the timestamp delta. */
  readonly restStart: number;
  readonly end: number;
  readonly timestampDelta: WideInt64;
  readonly offsetDelta: number;
  readonly key: Buffer | null;
  readonly isTombstone: boolean;
}

/**
 * Compacts the valid batch at `at`. Returns null if it is dropped, a slice of `bytes` if it is
 * unchanged, or a new batch with fewer records. Offsets, sequences and epochs never change. The
 * rules are Kafka's (Cleaner, MemoryRecords.filterTo, KIP-534):
 * - Aborted records, superseded records and records without a key are dropped.
 * - A tombstone, or a marker whose transaction has no data left, first gets a delete horizon
 *   (stored in the base timestamp) and is purged once that has passed.
 * - An empty batch is kept if `retainsEmptyBatch` is set or its producer still needs it.
 *
 * Pass the batches in order from the start of the log, because `transactions` tracks them. Throws
 * KafkaError CORRUPT_MESSAGE.
 */
export async function compactBatch(
  bytes: Buffer,
  at: number,
  context: CompactionContext,
): Promise<Buffer | null> {
  const retainsEmptyBatch =
    context.retainsEmptyBatch || context.rules.isNeededByProducer(bytes, at);
  const remaining = isControl(bytes, at)
    ? await compactMarker(bytes, at, context)
    : await compactData(bytes, at, context);
  return remaining === null && retainsEmptyBatch ? emptyBatch(bytes, at) : remaining;
}

async function compactMarker(
  bytes: Buffer,
  at: number,
  { rules, transactions, offload, onPurge }: CompactionContext,
): Promise<Buffer | null> {
  const body = await decompressBatch(bytes, at, offload, MAX_DECOMPRESSED_BYTES);
  const records = readSpans(body, batchRecordCount(bytes, at));
  if (!isMarkerObsolete(bytes, at, records, transactions)) return whole(bytes, at);
  if (records.length === 0) return null;
  if (mayPurge(bytes, at, rules)) {
    onPurge();
    return null;
  }
  if (batchDeleteHorizonMs(bytes, at) !== null) return whole(bytes, at);
  const newHorizonMs = rules.nowMs + rules.deleteRetentionMs;
  return await rebuild(bytes, at, { offload, body, records, horizonMs: newHorizonMs });
}

async function compactData(
  bytes: Buffer,
  at: number,
  { rules, transactions, offload, onPurge }: CompactionContext,
): Promise<Buffer | null> {
  const recordCount = batchRecordCount(bytes, at);
  if (transactions.onDataBatch(bytes, at) || recordCount === 0) return null;
  const body = await decompressBatch(bytes, at, offload, MAX_DECOMPRESSED_BYTES);
  const all = readSpans(body, recordCount);
  const baseOffset = batchBaseOffset(bytes, at);
  const horizonMs = batchDeleteHorizonMs(bytes, at);
  const dropsTombstones = mayPurge(bytes, at, rules);
  if (dropsTombstones && all.some((record) => record.isTombstone)) onPurge();
  const records = all.filter((record) => isKept(record, baseOffset, dropsTombstones, rules));
  if (records.length === 0) return null;
  const needsHorizon = horizonMs === null && records.some((record) => record.isTombstone);
  if (records.length === all.length && !needsHorizon) return whole(bytes, at);
  const newHorizonMs = needsHorizon ? rules.nowMs + rules.deleteRetentionMs : null;
  return await rebuild(bytes, at, { offload, body, records, horizonMs: newHorizonMs });
}

/**
 * Returns an empty batch with the offsets and leader epoch of the batch at `at`, or a slice of
 * `bytes` if that batch is one already. It has no producer, so that it belongs to no transaction
 * whose marker would have to stay too.
 */
export function epochStartBatch(bytes: Buffer, at: number): Buffer {
  const noProducer = { producerId: -1, producerEpoch: -1, baseSequence: -1 };
  const noRecords = { attributes: 0, baseTimestamp: -1, recordCount: 0 };
  const empty = encodeBatch(
    { ...headerOf(bytes, at), ...noProducer, ...noRecords },
    Buffer.alloc(0),
  );
  const original = whole(bytes, at);
  return empty.equals(original) ? original : empty;
}

/**
 * Calls `visit` for each keyed record of a data batch, in order, until it returns "stop". Throws
 * KafkaError CORRUPT_MESSAGE.
 */
export async function visitKeys(
  bytes: Buffer,
  at: number,
  offload: Offload,
  visit: (key: Buffer, offset: number) => "continue" | "stop",
): Promise<"visited" | "stopped"> {
  const body = await decompressBatch(bytes, at, offload, MAX_DECOMPRESSED_BYTES);
  const baseOffset = batchBaseOffset(bytes, at);
  for (const { key, offsetDelta } of readSpans(body, batchRecordCount(bytes, at))) {
    if (key !== null && visit(key, baseOffset + offsetDelta) === "stop") return "stopped";
  }
  return "visited";
}

/**
 * Updates `transactions` with a batch, without compacting it. Returns true if the batch holds
 * aborted data.
 */
export async function trackTransactions(
  bytes: Buffer,
  at: number,
  transactions: CleanedTransactions,
  offload: Offload,
): Promise<boolean> {
  if (!isControl(bytes, at)) return transactions.onDataBatch(bytes, at);
  const body = await decompressBatch(bytes, at, offload, MAX_DECOMPRESSED_BYTES);
  isMarkerObsolete(bytes, at, readSpans(body, batchRecordCount(bytes, at)), transactions);
  return false;
}

/**
 * Passes a control batch to `transactions`, and returns whether it is obsolete: it is empty, or its
 * transaction has no batches left.
 */
function isMarkerObsolete(
  bytes: Buffer,
  at: number,
  records: readonly RecordSpan[],
  transactions: CleanedTransactions,
): boolean {
  const key = records[0]?.key;
  if (key === undefined) return true;
  if (key === null || key.length < 4) throw corruptMessageError("control record has no type");
  const type = key.readInt16BE(2);
  if (type !== ABORT && type !== COMMIT) return false;
  return transactions.onMarker(bytes, at, type === ABORT ? "ABORT" : "COMMIT");
}

/** Whether the batch's tombstones, or its obsolete marker, have expired and may be dropped. */
function mayPurge(bytes: Buffer, at: number, rules: CompactionRules): boolean {
  const isExpired = (batchDeleteHorizonMs(bytes, at) ?? Infinity) <= rules.nowMs;
  return isExpired && batchLastOffset(bytes, at) < rules.purgeLimitOffset;
}

function isKept(
  record: RecordSpan,
  baseOffset: number,
  dropsTombstones: boolean,
  rules: CompactionRules,
): boolean {
  const offset = baseOffset + record.offsetDelta;
  if (offset >= rules.endOffset) return true;
  if (record.key === null) return false;
  const newestOffset = rules.newestOffset(record.key);
  if (newestOffset !== null && offset < newestOffset) return false;
  return !(record.isTombstone && dropsTombstones);
}

function whole(bytes: Buffer, at: number): Buffer {
  return bytes.subarray(at, at + batchSizeBytes(bytes, at));
}

/**
 * Returns the batch without its records. The header preserves its offsets and its producer's last
 * sequence number.
 */
function emptyBatch(bytes: Buffer, at: number): Buffer {
  const attributes = batchAttributes(bytes, at) & ~(COMPRESSION_MASK | DELETE_HORIZON_FLAG);
  return encodeBatch(
    { ...headerOf(bytes, at), attributes, baseTimestamp: -1, recordCount: 0 },
    Buffer.alloc(0),
  );
}

/**
 * Re-encodes a batch with a subset of its records. A new delete horizon replaces the base
 * timestamp.
 */
async function rebuild(
  bytes: Buffer,
  at: number,
  kept: {
    readonly offload: Offload;
    readonly body: Buffer;
    readonly records: readonly RecordSpan[];
    /**
     * The new delete horizon, or null to keep the base timestamp (which may be an earlier horizon).
     */
    readonly horizonMs: number | null;
  },
): Promise<Buffer> {
  const header = headerOf(bytes, at);
  const isCreateTime = batchTimestampType(bytes, at) === "CreateTime";
  const maxTimestamp = isCreateTime
    ? kept.records.reduce<WideInt64>(
        (max, { timestampDelta }) => maxInt64(max, addInt64(header.baseTimestamp, timestampDelta)),
        -1,
      )
    : header.maxTimestamp;
  const baseTimestamp = kept.horizonMs ?? header.baseTimestamp;
  const shiftMs = subtractInt64(header.baseTimestamp, baseTimestamp);
  const body = Buffer.concat(
    kept.records.map((record) =>
      shiftMs === 0
        ? kept.body.subarray(record.start, record.end)
        : shifted(kept.body, record, shiftMs),
    ),
  );
  return encodeBatch(
    {
      ...header,
      attributes: header.attributes | (kept.horizonMs !== null ? DELETE_HORIZON_FLAG : 0),
      baseTimestamp,
      maxTimestamp,
      recordCount: kept.records.length,
    },
    await kept.offload.compress(batchCompression(bytes, at), body, null),
  );
}

/**
 * Returns a copy of the record with its timestamp delta shifted by `shiftMs`. All other fields are
 * unchanged.
 */
function shifted(body: Buffer, record: RecordSpan, shiftMs: WideInt64): Buffer {
  const timestampDelta = addInt64(record.timestampDelta, shiftMs);
  const rest = body.subarray(record.restStart, record.end);
  const sizeBytes = 1 + varlongBytes(timestampDelta) + rest.length;
  const target = Buffer.allocUnsafe(varintBytes(sizeBytes) + sizeBytes);
  let position = writeVarint(target, 0, sizeBytes);
  target[position++] = 0;
  position = writeVarlong(target, position, timestampDelta);
  rest.copy(target, position);
  return target;
}

function headerOf(bytes: Buffer, at: number): BatchHeader {
  return {
    baseOffset: batchBaseOffset(bytes, at),
    leaderEpoch: batchLeaderEpoch(bytes, at),
    attributes: batchAttributes(bytes, at),
    lastOffsetDelta: batchLastOffsetDelta(bytes, at),
    baseTimestamp: batchExactBaseTimestamp(bytes, at),
    maxTimestamp: batchExactMaxTimestamp(bytes, at),
    producerId: batchExactProducerId(bytes, at),
    producerEpoch: batchProducerEpoch(bytes, at),
    baseSequence: batchBaseSequence(bytes, at),
    recordCount: batchRecordCount(bytes, at),
  };
}

/**
 * Locates the records in a decompressed batch, without parsing their headers. Throws KafkaError
 * CORRUPT_MESSAGE.
 */
function readSpans(body: Buffer, count: number): RecordSpan[] {
  const spans: RecordSpan[] = [];
  const cursor = new RecordCursor(body);
  try {
    for (let i = 0; i < count; i += 1) spans.push(readSpan(cursor));
  } catch (error) {
    throw corruptMessageError(error instanceof Error ? error.message : String(error), error);
  }
  if (cursor.position !== body.length)
    throw corruptMessageError("unexpected bytes after the last record");
  return spans;
}

function readSpan(cursor: RecordCursor): RecordSpan {
  const start = cursor.position;
  const sizeBytes = cursor.varint();
  if (sizeBytes < 0 || sizeBytes > cursor.remaining)
    throw new Error("record extends past the end of its batch");
  const end = cursor.position + sizeBytes;
  cursor.uint8();
  const timestampDelta = cursor.varlong();
  const restStart = cursor.position;
  const offsetDelta = cursor.varint();
  const keyBytes = cursor.varint();
  const key = keyBytes < 0 ? null : cursor.slice(keyBytes);
  const isTombstone = cursor.varint() < 0;
  if (cursor.position > end) throw new Error("record is longer than its declared length");
  cursor.position = end;
  return { start, restStart, end, timestampDelta, offsetDelta, key, isTombstone };
}

function corruptMessageError(message: string, cause?: unknown): KafkaError {
  return new KafkaError("CORRUPT_MESSAGE", message, { cause });
}
