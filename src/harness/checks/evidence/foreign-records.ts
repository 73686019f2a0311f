import {
  BATCH_OVERHEAD,
  batchBaseOffset,
  batchLastOffset,
  batchLastOffsetDelta,
  batchProducerId,
  batchRecordCount,
} from "../../../protocol/records/batch.ts";
import { loadCodec } from "../../../protocol/records/compression.ts";
import type { PartitionRef } from "../../timeline/events.ts";
import type { AuditSource, FinalBatch, FinalLog } from "../../timeline/source.ts";
import { traitsOf } from "../../timeline/target-traits.ts";
import { getOrCreate } from "./collections.ts";
import { type IdentifiedBatch, identifyRecords } from "./identity.ts";
import { OffsetSet } from "./offset-set.ts";
import { readSends, type Send } from "./sends.ts";

// Kafka stores a batch as one batch, with its producer id and the timestamps of its records, even if it recompresses
// it or sets LogAppendTime. That tells the batches in the ledger from those of other clients. The CRC may change.

/** On an external target, reduces the batches that were not sent through the proxy to their headers. */
export async function hideForeignRecords(source: AuditSource): Promise<AuditSource> {
  if (!traitsOf(source.target).isShared) return source;
  await loadCodec("zstd");
  const matchers = new Map(source.finalLogs.map((log) => [keyOf(log), new BatchMatcher(log)]));
  readSends(source, (send, records) => matchers.get(keyOf(send))?.expect(send, records));
  // The source knows what is incomplete, now that a pass has read all events.
  return { ...source, finalLogs: Array.from(matchers.values(), (matcher) => matcher.match()) };
}

/** Finds the batches of one final log that were sent through the proxy. */
class BatchMatcher {
  readonly #log: FinalLog;
  /** The cluster gives a producer id to one producer only, so it identifies the sender. */
  readonly #producerIds = new Set<number>();
  /** By base offset, the fingerprints of the acknowledged batches that have no producer id. */
  readonly #acknowledged = new Map<number, string[]>();
  /** By fingerprint, the number of the other sends without a producer id. Each explains one batch at most. */
  readonly #unplacedCounts = new Map<string, number>();

  constructor(log: FinalLog) {
    this.#log = log;
  }

  expect({ producerId, baseOffset }: Send, records: IdentifiedBatch): void {
    if (producerId >= 0) {
      this.#producerIds.add(producerId);
      return;
    }
    const fingerprint = fingerprintOf(records);
    if (baseOffset >= 0) getOrCreate(this.#acknowledged, baseOffset, () => []).push(fingerprint);
    else this.#unplacedCounts.set(fingerprint, (this.#unplacedCounts.get(fingerprint) ?? 0) + 1);
  }

  /** Returns the log without the records of other clients. */
  match(): FinalLog {
    const log = this.#log;
    const own = new OffsetSet();
    for (const { batch } of log.batches()) {
      if (this.#claim(batch)) own.add(batchBaseOffset(batch), batchLastOffset(batch));
    }
    return {
      ...log,
      openTransactions: log.openTransactions.filter((each) =>
        this.#producerIds.has(each.producerId),
      ),
      *batches(): Generator<FinalBatch> {
        for (const each of log.batches()) {
          const first = batchBaseOffset(each.batch);
          if (own.within({ first, last: first }).length > 0) yield each;
          else
            yield {
              batch: each.batch.subarray(0, BATCH_OVERHEAD),
              transaction: null,
              isForeign: true,
            };
        }
      },
    };
  }

  /** Returns whether a batch was sent through the proxy. */
  #claim(batch: Buffer): boolean {
    if (batchProducerId(batch) >= 0) return this.#producerIds.has(batchProducerId(batch));
    const acknowledged = this.#acknowledged.get(batchBaseOffset(batch));
    if (acknowledged === undefined && this.#unplacedCounts.size === 0) return false;
    // Compaction removes records from a batch, and keeps its offsets.
    const isCompacted = batchRecordCount(batch) <= batchLastOffsetDelta(batch);
    if (acknowledged !== undefined && isCompacted) return true;
    const fingerprint = fingerprintOf(identifyRecords(this.#log.topic, batch));
    if (acknowledged?.includes(fingerprint) === true) return true;
    const count = this.#unplacedCounts.get(fingerprint) ?? 0;
    if (count > 0) this.#unplacedCounts.set(fingerprint, count - 1);
    return count > 0;
  }
}

/** The timestamp tells a batch from one with equal records that another client has sent. */
function fingerprintOf({ identities, firstTimestampMs }: IdentifiedBatch): string {
  // The modulus keeps every intermediate result an exact integer.
  const digest = identities.reduce(
    (sum, identity) => (sum * 31 + (identity % 2 ** 47)) % 2 ** 47,
    0,
  );
  return `${firstTimestampMs} ${identities.length} ${digest}`;
}

function keyOf({ topicId, partition }: PartitionRef): string {
  return `${String(topicId)}.${partition}`;
}
