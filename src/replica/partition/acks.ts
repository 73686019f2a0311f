import type { KafkaError } from "../../protocol/errors/kafka-error.ts";
import { type AckKind, AckQueue, type AckWaiter, type RequiredAcks } from "./delayed.ts";
import type { PartitionLog } from "./partition-log.ts";

/** The acks level and the source of an append. A coordinator always appends with acks=all. */
export interface AppendOptions {
  readonly requiredAcks: RequiredAcks;
  readonly origin: "client" | "coordinator";
}

/** The partition offsets that acks wait for. */
export interface AckMarks {
  /**
   * The leader's own log. acks=1 waits for its safe end offset, the end of what the flush policy
   * considers durable (rule `flush-on-followers`).
   */
  readonly log: Pick<PartitionLog, "safeEndOffset" | "writtenEndOffset">;
  readonly highWatermark: number;
  /**
   * The lowest log start offset among the live replicas. Read only while a DeleteRecords request is
   * waiting.
   */
  readonly lowWatermark: number;
}

/** The requests waiting for an ack from one partition, queued by the offset they depend on. */
export class PartitionAcks {
  readonly #leader = new AckQueue();
  readonly #all = new AckQueue();
  readonly #deletions = new AckQueue();
  /**
   * Waiters that have timed out. They will not be acknowledged and only wait for their records to
   * be written.
   */
  readonly #expired = new AckQueue();

  add(waiter: AckWaiter, kind: AckKind): void {
    if (kind === "deletion") this.#deletions.add(waiter);
    else if (kind === -1) this.#all.add(waiter);
    else this.#leader.add(waiter);
  }

  /** Gives up on a waiter's ack. The waiter is settled as soon as its records are written. */
  expire(waiter: AckWaiter, marks: AckMarks): void {
    this.#leader.remove(waiter);
    this.#all.remove(waiter);
    this.#deletions.remove(waiter);
    this.#expired.add(waiter);
    this.releaseWritten(marks);
  }

  releaseWritten({ log }: AckMarks): void {
    this.#expired.release(log.writtenEndOffset);
  }

  /** Whether any waiter has reached the offset it is waiting for. */
  areDue(marks: AckMarks): boolean {
    return (
      this.#leader.isDue(marks.log.safeEndOffset) ||
      this.#all.isDue(marks.highWatermark) ||
      (this.#deletions.length > 0 && this.#deletions.isDue(marks.lowWatermark))
    );
  }

  release(marks: AckMarks): void {
    this.#leader.release(marks.log.safeEndOffset);
    this.#all.release(marks.highWatermark);
    if (this.#deletions.length > 0) this.#deletions.release(marks.lowWatermark);
  }

  /** Fails all waiters with the given error. */
  refuse(refusal: KafkaError): void {
    this.#leader.refuse(refusal);
    this.#all.refuse(refusal);
    this.#deletions.refuse(refusal);
    this.#expired.refuse(refusal);
  }
}

/** Returns the current value of the offset that this kind of ack waits for. */
export function markOf(marks: AckMarks, kind: AckKind): number {
  if (kind === "deletion") return marks.lowWatermark;
  return kind === -1 ? marks.highWatermark : marks.log.safeEndOffset;
}
