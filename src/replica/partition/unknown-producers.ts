import type { WideInt64 } from "../../base/int64.ts";
import {
  batchBaseSequence,
  batchProducerEpoch,
  batchExactProducerId,
} from "../../protocol/records/batch.ts";

/**
 * How often a producer's lowest batch is rejected before it is admitted. The second rejection covers a
 * late copy of the batch from a connection that the client has closed. More could exhaust the retries
 * of Sarama, which has three by default and may need one to find the leader.
 */
export const REJECTION_COUNT = 2;
/** A producer that has not sent its lowest batch for this long is assumed to have abandoned it. */
export const ABANDONED_AFTER_MS = 60_000;
/** Max producers tracked per partition. Further ones are rejected until an entry is free. */
export const MAX_WAITING_PRODUCERS = 10_000;

/** The batch with the lowest sequence number that a producer has sent. */
interface LowestBatch {
  readonly epoch: number;
  readonly sequence: number;
  readonly rejectionCount: number;
  readonly lastSeenMs: number;
}

/**
 * Decides when a producer that is unknown to a partition may start at a sequence number above 0
 * (rule `first-batch-first`). Such a batch has two possible causes, which look the same:
 *
 * - It has overtaken the producer's first batch, which was rejected or went to another broker.
 *   Appending it would make every retry of the first batch fail (KAFKA-15591).
 * - The earlier batches will never arrive: the topic was recreated, the records or the producer's
 *   state are gone, or the client has abandoned them. Kafka lets such a producer continue.
 *
 * Clients retry in order, so the retries tell the two apart, however long they take. In the first case
 * sequence 0 arrives next. In the second, the same batch arrives again.
 */
export class UnknownProducers {
  /** By producer id, in ascending order of `lastSeenMs`. */
  readonly #lowest = new Map<WideInt64, LowestBatch>();

  /** Records a batch of an unknown producer, and returns whether it may be appended now. */
  admit(batch: Buffer, nowMs: number): boolean {
    this.#removeSeenBefore(nowMs - ABANDONED_AFTER_MS);
    const producerId = batchExactProducerId(batch);
    const epoch = batchProducerEpoch(batch);
    const sequence = batchBaseSequence(batch);
    const lowest = this.#lowest.get(producerId);
    const isSameEpoch = lowest?.epoch === epoch;
    // A later batch must not overtake the lowest one either.
    if (isSameEpoch && sequence > lowest.sequence) return false;
    const rejectionCount = isSameEpoch && sequence === lowest.sequence ? lowest.rejectionCount : 0;
    this.#lowest.delete(producerId);
    if (rejectionCount >= REJECTION_COUNT) return true;
    if (this.#lowest.size < MAX_WAITING_PRODUCERS) {
      const seen = { epoch, sequence, rejectionCount: rejectionCount + 1, lastSeenMs: nowMs };
      this.#lowest.set(producerId, seen);
    }
    return false;
  }

  /** Discards the producer's count, because its first batch has arrived or may just have been rejected. */
  forget(producerId: WideInt64): void {
    this.#lowest.delete(producerId);
  }

  #removeSeenBefore(limitMs: number): void {
    for (const [producerId, { lastSeenMs }] of this.#lowest) {
      if (lastSeenMs >= limitMs) return;
      this.#lowest.delete(producerId);
    }
  }
}
