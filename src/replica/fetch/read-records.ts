import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import {
  BATCH_OVERHEAD,
  batchProducerId,
  batchRecordCount,
  batchSizeBytes,
  isControl,
  isTransactional,
} from "../../protocol/records/batch.ts";
import type { LogReadOptions, LogReadResult } from "../../storage/log/log.ts";
import type { AbortedTransaction } from "../../storage/format/txn-index.ts";
import type { PartitionLog } from "../partition/partition-log.ts";

type ReadableLog = Pick<PartitionLog, "read">;
type TransactionalLog = Pick<
  PartitionLog,
  "read" | "abortedTransactions" | "corruptRanges" | "generation"
>;

/** Size of the reads that search for markers. */
const MARKER_SEARCH_BYTES = 1024 * 1024;

/** The records for a consumer, and under read_committed the aborted transactions among them. */
export interface ConsumerRead extends LogReadResult {
  readonly aborted?: readonly AbortedTransaction[];
}

/**
 * A synchronous `readRecords` or `readWithAborted`, for a consumer near the log end. Returns null if
 * the read needs more than the tail cache.
 */
export function readCached(
  log: Pick<PartitionLog, "readCached" | "mayHaveAbortFrom">,
  options: LogReadOptions,
  isReadCommitted: boolean,
): ConsumerRead | null {
  const found = log.readCached(options);
  if (found === null) return null;
  const needsAborted =
    isReadCommitted && hasTransactionalBatch(found.records) && log.mayHaveAbortFrom(options.offset);
  if (!needsAborted && !hasEmptyBatch(found.records)) return found;
  found.release?.();
  return null;
}

/**
 * Reads the log for a consumer, leaving out the batches that compaction has emptied. An empty batch
 * is returned only at the end of what can be read, so that the consumer's position gets there.
 *
 * Compaction keeps more empty batches than Kafka's does: each producer's last five, from which
 * followers and recovery rebuild the producer state, and each segment's last. Clients do not expect
 * that. kafka-go panics on consecutive empty batches. librdkafka treats a response without records
 * as a sign that its fetch size is too small, and reports MSG_SIZE_TOO_LARGE after ten of them.
 */
export async function readRecords(
  log: ReadableLog,
  options: LogReadOptions,
): Promise<LogReadResult> {
  let found = await log.read(options);
  while (found.records.length > 0 && !hasRecord(found.records)) {
    const next = await readNext(log, { ...options, offset: found.nextOffset });
    if (next === null) break;
    found.release?.();
    found = next;
  }
  const keepsLast = found.nextOffset >= options.endOffset || !hasRecord(found.records);
  return withoutEmptyBatches(found, keepsLast);
}

/**
 * Like `readRecords`, for a read_committed consumer: also returns the aborted transactions whose
 * records the consumer must skip.
 */
export async function readWithAborted(
  log: TransactionalLog,
  options: LogReadOptions,
): Promise<ConsumerRead> {
  for (;;) {
    const { generation } = log;
    const found = await readRecords(log, options);
    if (!hasTransactionalBatch(found.records)) return { aborted: [], ...found };
    try {
      const aborted = await log.abortedTransactions(options.offset, found.nextOffset);
      await checkMarkersAreReadable(log, found);
      if (log.generation === generation) return { aborted, ...found };
    } catch (error) {
      found.release?.();
      throw error;
    }
    // Retention or compaction may have removed an aborted transaction between the two steps. Its
    // records would then look committed.
    found.release?.();
  }
}

/**
 * Throws the KafkaError of a corrupt range if the marker of a transaction in `found` may be in it.
 * The transaction index then may lack an abort, and its records would look committed.
 */
async function checkMarkersAreReadable(log: TransactionalLog, found: LogReadResult): Promise<void> {
  const undecided = new Set<number>();
  forEachTransactionalBatch(found.records, (producerId, isMarker) => {
    if (isMarker) undecided.delete(producerId);
    else undecided.add(producerId);
  });
  let offset = found.nextOffset;
  while (undecided.size > 0 && log.corruptRanges.some(({ endOffset }) => endOffset > offset)) {
    const range = { offset, endOffset: Infinity, maxBytes: MARKER_SEARCH_BYTES, minOneBatch: true };
    const { records, nextOffset } = await log.read(range);
    if (records.length === 0) return;
    forEachTransactionalBatch(records, (producerId, isMarker) => {
      if (isMarker) undecided.delete(producerId);
    });
    offset = nextOffset;
  }
}

function hasTransactionalBatch(records: Buffer): boolean {
  for (let at = 0; at < records.length; at += batchSizeBytes(records, at)) {
    if (isTransactional(records, at)) return true;
  }
  return false;
}

function hasEmptyBatch(records: Buffer): boolean {
  for (let at = 0; at < records.length; at += batchSizeBytes(records, at)) {
    if (batchRecordCount(records, at) === 0) return true;
  }
  return false;
}

function forEachTransactionalBatch(
  records: Buffer,
  visit: (producerId: number, isMarker: boolean) => void,
): void {
  for (let at = 0; at < records.length; at += batchSizeBytes(records, at)) {
    if (isTransactional(records, at)) visit(batchProducerId(records, at), isControl(records, at));
  }
}

/**
 * Removes the empty batches from a read, except for its last batch if `keepsLast` is set. Copies
 * the records only if there is a batch to remove.
 */
function withoutEmptyBatches(found: LogReadResult, keepsLast: boolean): LogReadResult {
  const { records, nextOffset } = found;
  const kept: Buffer[] = [];
  let keptStart = 0;
  for (let position = 0; position < records.length;) {
    const end = position + batchSizeBytes(records, position);
    if (batchRecordCount(records, position) === 0 && !(keepsLast && end === records.length)) {
      if (keptStart < position) kept.push(records.subarray(keptStart, position));
      keptStart = end;
    }
    position = end;
  }
  if (keptStart === 0) return found;
  const copy = Buffer.concat([...kept, records.subarray(keptStart)]);
  found.release?.();
  return { records: copy, nextOffset };
}

/**
 * Reads the batches that follow a run of empty ones, or returns null if there are none. A
 * KafkaError also yields null; the consumer gets that error when it fetches from that offset
 * itself.
 */
async function readNext(log: ReadableLog, options: LogReadOptions): Promise<LogReadResult | null> {
  try {
    const next = await log.read(options);
    return next.records.length > 0 ? next : null;
  } catch (error) {
    if (error instanceof KafkaError) return null;
    throw error;
  }
}

function hasRecord(records: Buffer): boolean {
  let position = 0;
  // An empty batch consists of just its header.
  while (position + BATCH_OVERHEAD <= records.length && batchRecordCount(records, position) === 0) {
    position += BATCH_OVERHEAD;
  }
  return position < records.length;
}
