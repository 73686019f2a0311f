import { KafkaError } from "../../../src/protocol/errors/kafka-error.ts";
import { batchSizeBytes } from "../../../src/protocol/records/batch.ts";
import type { Log, LogReadResult } from "../../../src/storage/log/log.ts";
import { type KnownBatch, knownBatch } from "./history.ts";
import type { Transactions } from "./transactions.ts";

/** Reads all batches of a log, from the log start offset to the log end offset. */
export async function readLog(log: Log, transactions: Transactions): Promise<KnownBatch[]> {
  const { compacts } = log.config.cleanupPolicy;
  const batches: KnownBatch[] = [];
  for await (const bytes of batchesBelow(log, log.logEndOffset)) {
    batches.push(knownBatch(bytes, compacts));
    transactions.note(bytes);
  }
  return batches;
}

/**
 * Checks that no read passes its `endOffset`, whether or not that is a batch boundary, or the log
 * end offset (invariant `read-only-committed`).
 */
export async function readViolations(log: Log, batches: readonly KnownBatch[]): Promise<string[]> {
  const violations: string[] = [];
  const middle = batches[Math.floor(batches.length / 2)];
  const last = batches.at(-1);
  const bounds = [
    middle?.offset,
    last?.offset,
    last === undefined ? undefined : last.endOffset - 1,
  ];
  for (const endOffset of new Set(bounds)) {
    if (endOffset === undefined) continue;
    const expected = batches.filter((batch) => batch.endOffset <= endOffset).length;
    const found = await Array.fromAsync(batchesBelow(log, endOffset));
    if (found.length !== expected) {
      violations.push(
        `read-only-committed: expected ${expected} batches below ${endOffset}, but read ${found.length}`,
      );
    }
  }
  const { logEndOffset: offset } = log;
  const options = { endOffset: Infinity, maxBytes: 1 << 16, minOneBatch: true };
  const { records } = await log.read({ ...options, offset });
  if (records.length > 0)
    violations.push(
      `read-only-committed: read ${records.length} bytes past the log end offset ${offset}`,
    );
  try {
    await log.read({ ...options, offset: offset + 1 });
    violations.push(
      `read-only-committed: a read at ${offset + 1}, past the log end offset, succeeded`,
    );
  } catch (error) {
    if (!(error instanceof KafkaError) || error.errorName !== "OFFSET_OUT_OF_RANGE") throw error;
  }
  return violations;
}

/**
 * Reads from `offset`, skipping ranges that the log reports as corrupt. Their batches are then
 * missing from the result.
 */
async function readSkippingCorruption(
  log: Log,
  offset: number,
  endOffset: number,
): Promise<LogReadResult> {
  try {
    return await log.read({ offset, endOffset, maxBytes: 1 << 16, minOneBatch: true });
  } catch (error) {
    const range = log.corruptRanges.find(
      (each) => each.offset <= offset && offset < each.endOffset,
    );
    if (!(error instanceof KafkaError) || range === undefined) throw error;
    return await readSkippingCorruption(log, range.endOffset, endOffset);
  }
}

async function* batchesBelow(log: Log, endOffset: number): AsyncGenerator<Buffer> {
  for (let offset = log.logStartOffset; offset < endOffset;) {
    const slice = await readSkippingCorruption(log, offset, endOffset);
    // A compacted log may end in a gap. In other logs, the comparison with the history finds
    // missing batches.
    if (slice.records.length === 0) return;
    for (let at = 0; at < slice.records.length;) {
      const size = batchSizeBytes(slice.records, at);
      yield slice.records.subarray(at, at + size);
      at += size;
    }
    offset = slice.nextOffset;
  }
}
