import type { WideInt64 } from "../../base/int64.ts";
import {
  batchBaseSequence,
  batchProducerEpoch,
  batchExactProducerId,
} from "../../protocol/records/batch.ts";

/** Max producers tracked per partition. Evicting the oldest costs that producer one more retry. */
export const MAX_WAITING_PRODUCERS = 10_000;

/** The latest rejected batch of a producer. */
interface RejectedBatch {
  readonly connectionId: string | undefined;
  readonly epoch: number;
  readonly sequence: number;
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
 * A client starts its retries with its oldest unfinished batch, so one rejection tells the two apart,
 * however long the retry takes.
 *
 * The rejection cannot be avoided. The first batch may wait at an old leader until the client's request
 * timeout, so this leader receives the same bytes in both cases. Holding the batch would block
 * librdkafka, which retries only after all its requests have responses. Kafka's fix (apache/kafka#23234)
 * protects only empty logs, with an error that is fatal for librdkafka in a recreated topic.
 */
export class UnknownProducers {
  /** By producer id, oldest first. */
  readonly #rejected = new Map<WideInt64, RejectedBatch>();

  /**
   * Records a batch of an unknown producer, and returns whether it may be appended: only if it is a
   * retry, which shows as a sequence number that does not increase. Only batches of one connection are
   * compared, because a late copy from a connection that the client has closed is not a retry.
   */
  admit(batch: Buffer, connectionId: string | undefined): boolean {
    const producerId = batchExactProducerId(batch);
    const epoch = batchProducerEpoch(batch);
    const sequence = batchBaseSequence(batch);
    const last = this.#rejected.get(producerId);
    this.#rejected.delete(producerId);
    if (last?.epoch === epoch && last.connectionId === connectionId && sequence <= last.sequence) {
      return true;
    }
    this.#rejected.set(producerId, { connectionId, epoch, sequence });
    for (const oldest of this.#rejected.keys()) {
      if (this.#rejected.size <= MAX_WAITING_PRODUCERS) break;
      this.#rejected.delete(oldest);
    }
    return false;
  }

  /** Discards the producer's entry, because its oldest batch has arrived or may just have been rejected. */
  forget(producerId: WideInt64): void {
    this.#rejected.delete(producerId);
  }
}
