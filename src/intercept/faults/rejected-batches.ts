import type { WideInt64 } from "../../base/int64.ts";
import { isRetriable } from "../../protocol/errors/kafka-error.ts";
import type { ErrorRule } from "./rules.ts";

/** An idempotent producer has at most five batches of a partition in flight. */
const MAX_BATCHES_BEHIND = 4;

/** A batch of an idempotent producer in a Produce request. */
export interface SequencedBatch {
  readonly topic: string;
  readonly partition: number;
  readonly producerId: WideInt64;
  readonly epoch: number;
  readonly baseSequence: number;
  readonly lastSequence: number;
}

interface Rejection {
  /** The rejected batch, or the last one behind it. */
  readonly batch: SequencedBatch;
  readonly rule: ErrorRule;
  /** How many later batches have followed. The limit frees a producer that never retries. */
  readonly behindCount: number;
}

/**
 * The idempotent batches of one connection that a fault has rejected with a retriable error, until
 * their producer retries them. The batches in flight behind such a batch get the same error.
 *
 * In Kafka, such an error reflects a state of the partition, which lasts longer than one request. If the
 * next batch reached the log instead, it would get OUT_OF_ORDER_SEQUENCE_NUMBER. librdkafka would then
 * bump its epoch, and duplicate every batch whose response it has lost. With the kafka profile, a second
 * batch would be appended without the first, and librdkafka would report both as delivered.
 */
export class RejectedBatches {
  /** By topic and partition. */
  readonly #rejections = new Map<string, Rejection>();

  add(batch: SequencedBatch, rule: ErrorRule): void {
    if (!isRetriable(rule.error) || this.#rejections.has(keyOf(batch))) return;
    this.#rejections.set(keyOf(batch), { batch, rule, behindCount: 0 });
  }

  /** Records the arrival of a batch. Returns the rule that has rejected a batch ahead of it, if any. */
  onArrival(batch: SequencedBatch): ErrorRule | null {
    const rejection = this.#rejections.get(keyOf(batch));
    if (rejection === undefined) return null;
    const { batch: last, rule, behindCount } = rejection;
    const isNext =
      batch.producerId === last.producerId &&
      batch.epoch === last.epoch &&
      batch.baseSequence === last.lastSequence + 1;
    if (!isNext || behindCount === MAX_BATCHES_BEHIND) {
      this.#rejections.delete(keyOf(batch));
      return null;
    }
    this.#rejections.set(keyOf(batch), { batch, rule, behindCount: behindCount + 1 });
    return rule;
  }
}

function keyOf({ topic, partition }: SequencedBatch): string {
  return `${topic}-${partition}`;
}
