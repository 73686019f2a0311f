import { KafkaError } from "../../../src/protocol/errors/kafka-error.ts";
import {
  batchBaseOffset,
  batchNextOffset,
  batchSizeBytes,
} from "../../../src/protocol/records/batch.ts";
import { InlineOffload } from "../../../src/server/process/offload.ts";
import type { Log } from "../../../src/storage/log/log.ts";
import { batch, LAST_BATCH, NOW_MS } from "./machine.ts";

/** Everything that clients can read from a partition. */
export interface Observation {
  readonly logStartOffset: number;
  readonly logEndOffset: number;
  /** The batches in hexadecimal, by base offset. */
  readonly batches: ReadonlyMap<number, string>;
  /** Offsets whose read failed with CORRUPT_MESSAGE. */
  readonly rejected: readonly number[];
  /**
   * Results of queries that span batches (timestamps, transactions, epochs), by query name. A
   * failed query has the result "rejected".
   */
  readonly queryResults: ReadonlyMap<string, string>;
}

const offload = await InlineOffload.open();
const MAX_BYTES = 700;
/** A consumer that has not finished after this many reads is stuck. */
const MAX_READS = 2_000;

/**
 * Reads the log from its start as a consumer would, skipping offsets that are rejected as corrupt,
 * and runs the queries.
 */
export async function observe(log: Log): Promise<Observation> {
  const batches = new Map<number, string>();
  const rejected: number[] = [];
  let offset = log.logStartOffset;
  for (let reads = 0; offset < log.logEndOffset; reads += 1) {
    if (reads > MAX_READS) throw new Error(`a consumer is stuck at offset ${offset}`);
    const read = { offset, endOffset: log.logEndOffset, maxBytes: MAX_BYTES, minOneBatch: true };
    try {
      const { records, nextOffset } = await log.read(read);
      if (records.length === 0) throw new Error(`a read at offset ${offset} returned nothing`);
      for (let at = 0; at < records.length; at += batchSizeBytes(records, at)) {
        const bytes = records.subarray(at, at + batchSizeBytes(records, at));
        batches.set(batchBaseOffset(bytes), bytes.toString("hex"));
        // There must be no gap between batches, or a consumer would miss records.
        if (batchBaseOffset(bytes) > offset) {
          throw new Error(`offsets ${offset} to ${batchBaseOffset(bytes)} were skipped`);
        }
        offset = batchNextOffset(bytes);
      }
      if (offset !== nextOffset)
        throw new Error(`a read ended at ${offset} but reported ${nextOffset}`);
    } catch (error) {
      if (!isCorruptionError(error)) throw error;
      rejected.push(offset);
      offset += 1;
    }
  }
  const queryResults = new Map<string, string>();
  const runQuery = async (name: string, query: () => unknown): Promise<void> => {
    try {
      queryResults.set(name, JSON.stringify(await query()));
    } catch (error) {
      if (!isCorruptionError(error)) throw error;
      queryResults.set(name, "rejected");
    }
  };
  const { logEndOffset: end } = log;
  for (let step = 0; step < 30; step += 4) {
    const timestampMs = BigInt(NOW_MS + 10 * step - 5);
    await runQuery(`first at or after ${timestampMs}`, () =>
      log.findByTimestamp(timestampMs, end, offload),
    );
  }
  await runQuery("max timestamp", () => log.findMaxTimestamp(end, offload));
  await runQuery("aborted", async () => {
    const aborted = await log.abortedTransactions(log.logStartOffset, end);
    return aborted.map(({ producerId, firstOffset }) => [producerId, firstOffset]);
  });
  await runQuery("first unstable", () => log.firstUnstableOffset(end));
  for (let epoch = 0; epoch < 4; epoch += 1) {
    await runQuery(`end of epoch ${epoch}`, () => log.endOffsetForEpoch(epoch));
  }
  return { logStartOffset: log.logStartOffset, logEndOffset: end, batches, rejected, queryResults };
}

/**
 * Resends the idempotent producer's last batch, appends a new one, and returns the results as JSON.
 */
export async function appendMore(log: Log): Promise<string> {
  const options = { leaderEpoch: 9, origin: "client" } as const;
  const repeated = log.append(
    batch(29, { records: [{ key: null, value: Buffer.from("idempotent 29") }], ...LAST_BATCH }),
    options,
  );
  const { kind, baseOffset } = log.append(batch(4), options);
  await log.flush();
  const read = { offset: baseOffset, endOffset: log.logEndOffset, maxBytes: 1, minOneBatch: true };
  const { records } = await log.read(read);
  const next = batchNextOffset(records);
  return JSON.stringify({ repeated: [repeated.kind, repeated.baseOffset], kind, baseOffset, next });
}

function isCorruptionError(error: unknown): boolean {
  return error instanceof KafkaError && error.errorName === "CORRUPT_MESSAGE";
}
