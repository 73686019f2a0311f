import {
  buildBatch,
  encodeRecords,
  type NewRecord,
} from "../../../protocol/records/batch-builder.ts";
import { BATCH_OVERHEAD } from "../../../protocol/records/batch.ts";
import type { DeadLetters, SharePartitionKey } from "../contract.ts";
import type { SourceRecords } from "./source-records.ts";

/** One record that a share group has given up. */
export interface DeadLetter extends Pick<DeadLetters, "deliveryCount" | "cause"> {
  readonly offset: number;
}

export interface BatchContext {
  readonly key: SharePartitionKey;
  /** The name of the share partition's topic. */
  readonly topic: string;
  /** Null if dead letters do not copy the keys and values of their records. */
  readonly source: Pick<SourceRecords, "get"> | null;
  readonly maxMessageBytes: number;
  readonly timestampMs: number;
}

const MESSAGES = {
  rejected: "Offset rejected by client.",
  "delivery-limit": "Offset delivery count exceeded the threshold.",
} as const;

/** A batch that has reached this size takes no more records, however large its topic allows it to be. */
const FULL_BATCH_BYTES = 1024 * 1024;

/**
 * Builds a batch of the first dead letters, at least one, and returns it with their number. A copy
 * that does not fit into a batch of its own is left out, and its dead letter has only the headers.
 */
export async function buildDeadLetterBatch(
  letters: readonly DeadLetter[],
  context: BatchContext,
): Promise<{ readonly batch: Buffer; readonly count: number }> {
  const { source, maxMessageBytes, timestampMs } = context;
  const records: NewRecord[] = [];
  let batchBytes = BATCH_OVERHEAD;
  for (const letter of letters) {
    const bare = { key: null, value: null, headers: headersOf(letter, context) };
    const original = await source?.get(letter.offset);
    const copy = { ...bare, key: detached(original?.key), value: detached(original?.value) };
    const record = BATCH_OVERHEAD + sizeOf(copy, 0) <= maxMessageBytes ? copy : bare;
    batchBytes += sizeOf(record, records.length);
    if (batchBytes > maxMessageBytes && records.length > 0) break;
    records.push(record);
    if (batchBytes >= FULL_BATCH_BYTES) break;
  }
  return { batch: buildBatch({ records, timestampMs }), count: records.length };
}

function headersOf({ offset, deliveryCount, cause }: DeadLetter, { key, topic }: BatchContext) {
  return Object.entries({
    "__dlq.errors.topic": topic,
    "__dlq.errors.partition": key.partitionIndex,
    "__dlq.errors.offset": offset,
    "__dlq.errors.group": key.groupId,
    "__dlq.errors.delivery.count": deliveryCount,
    "__dlq.errors.message": MESSAGES[cause],
  }).map(([name, value]) => ({ key: name, value: Buffer.from(String(value)) }));
}

/** Copies a slice of a source batch, so that a thousand small records do not hold a thousand batches. */
function detached(bytes: Buffer | null = null): Buffer | null {
  return bytes === null ? null : Buffer.from(bytes);
}

function sizeOf(record: Required<Omit<NewRecord, "timestamp">>, offsetDelta: number): number {
  return encodeRecords([{ ...record, offsetDelta, timestampDelta: 0 }]).length;
}
