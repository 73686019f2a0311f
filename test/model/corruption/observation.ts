import { isCorruptMessage } from "../../../src/protocol/errors/kafka-error.ts";
import {
  batchBaseOffset,
  batchCrc,
  batchLeaderEpoch,
  batchProducerId,
  batchSizeBytes,
  isTransactional,
} from "../../../src/protocol/records/batch.ts";
import { readWithAborted } from "../../../src/replica/fetch/read-records.ts";
import type { Log } from "../../../src/storage/log/log.ts";
import { WALL_ORIGIN_MS } from "../../support/manual-clock.ts";
import { offload } from "./machine.ts";

/** The result of a read that failed with CORRUPT_MESSAGE. */
export const REJECTED = "rejected";
type Rejectable<T> = T | typeof REJECTED;

/** The state that a replica would report to its clients, its followers and the controller. */
export interface Observation {
  readonly logStartOffset: number;
  readonly logEndOffset: number;
  readonly purgedEndOffset: number;
  /** The leader epoch of each offset. */
  readonly epochs: ReadonlyMap<number, number>;
  /** The first unstable offset, and each producer's epoch, last sequence and open transaction. */
  readonly producers: string;
  /** The batches that a fetch returns, by fetch offset. */
  readonly fetches: ReadonlyMap<number, Rejectable<Buffer>>;
  /** The results of the lookups of timestamps and aborted transactions, by description. */
  readonly lookups: ReadonlyMap<string, string>;
}

/**
 * Reads a log at every offset. Going backward, each read starts from the offset index. Going forward,
 * it starts where the previous one ended, as for a consumer, and a timestamp lookup is the first to
 * reach each batch.
 */
export async function observe(log: Log, direction: "forward" | "backward"): Promise<Observation> {
  const { logStartOffset, logEndOffset, purgedEndOffset } = log;
  const offsets = Array.from(
    { length: logEndOffset - logStartOffset },
    (_, index) => logStartOffset + index,
  );
  if (direction === "backward") offsets.reverse();
  const epochs = new Map(offsets.map((offset) => [offset, log.leaderEpochAt(offset)]));
  const producers = describeProducers(log);
  const fetches = new Map<number, Rejectable<Buffer>>();
  const lookups = new Map<string, string>();
  const lookUp = async (name: string, result: Promise<unknown>): Promise<void> => {
    lookups.set(name, await orRejected(result.then((value) => JSON.stringify(value))));
  };
  const lookUpTimeOf = (offset: number): Promise<void> =>
    lookUp(
      `the first record from the time of offset ${offset}`,
      log.findByTimestamp(BigInt(WALL_ORIGIN_MS + offset), logEndOffset, offload),
    );
  for (const offset of offsets) {
    if (direction === "forward") await lookUpTimeOf(offset);
    const oneBatch = { offset, endOffset: logEndOffset, maxBytes: 1, minOneBatch: true };
    const read = log.read(direction === "forward" ? oneBatch : { ...oneBatch, maxBytes: 1024 });
    const batches = await orRejected(read.then(({ records }) => records));
    fetches.set(offset, batches);
    if (batches !== REJECTED && batches.length > 0 && isTransactional(batches, 0)) {
      const isAborted = readWithAborted(log, oneBatch).then(({ aborted = [] }) =>
        aborted.some(({ producerId }) => producerId === batchProducerId(batches)),
      );
      await lookUp(`whether offset ${offset} is aborted`, isAborted);
    }
  }
  if (direction === "backward" && log.corruptRanges.length === 0)
    for (const offset of offsets) await lookUpTimeOf(offset);
  await lookUp("the record with the max timestamp", log.findMaxTimestamp(logEndOffset, offload));
  return { logStartOffset, logEndOffset, purgedEndOffset, epochs, producers, fetches, lookups };
}

export function describeBatches(bytes: Buffer): string {
  const batches: string[] = [];
  for (let at = 0; at < bytes.length; at += batchSizeBytes(bytes, at)) {
    const crc = batchCrc(bytes, at).toString(16);
    batches.push(`${crc} at ${batchBaseOffset(bytes, at)} in epoch ${batchLeaderEpoch(bytes, at)}`);
  }
  return `[${batches.join(", ")}]`;
}

export function describeProducers(log: Log): string {
  const firstUnstableOffset = log.firstUnstableOffset(log.logEndOffset);
  const latest = new Map(log.producerEntries().map((entry) => [entry.producerId, entry]));
  const producers = [...latest.values()].map(
    ({ producerId, epoch, lastSequence, lastOffset, currentTxnFirstOffset }) =>
      JSON.stringify({ producerId, epoch, lastSequence, lastOffset, currentTxnFirstOffset }),
  );
  return `unstable from ${firstUnstableOffset}, ${producers.sort().join()}`;
}

function orRejected<T>(result: Promise<T>): Promise<Rejectable<T>> {
  return result.catch((error: unknown) => {
    if (isCorruptMessage(error)) return REJECTED;
    throw error;
  });
}
