import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import { BATCH_OVERHEAD, batchRecordCount } from "../../protocol/records/batch.ts";
import type { LogReadOptions, LogReadResult } from "../../storage/log/log.ts";
import type { PartitionLog } from "../partition/partition-log.ts";

type ReadableLog = Pick<PartitionLog, "read">;

/**
 * Reads the log for a consumer, skipping past batches that compaction has emptied. Empty batches
 * are returned only if no records can be read after them yet.
 *
 * A compacted log may hold many empty batches in a row, one per segment. librdkafka treats a
 * response without records as a sign that its fetch size is too small, and reports
 * MSG_SIZE_TOO_LARGE to the application after ten such responses.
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
  return found;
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
