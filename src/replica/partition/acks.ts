import type { KafkaError } from "../../protocol/errors/kafka-error.ts";
import { type AckKind, AckQueue, type AckWaiter, type RequiredAcks } from "./delayed.ts";
import type { PartitionLog } from "./partition-log.ts";

/** The acks level and the source of an append. A coordinator always appends with acks=all. */
export interface AppendOptions {
  readonly requiredAcks: RequiredAcks;
  readonly origin: "client" | "coordinator";
  /**
   * For a marker, the `transaction.version` of the transaction that it ends, which selects the epoch
   * check (KIP-1228). Default: 0.
   */
  readonly transactionVersion?: number;
  /** For a transactional batch, the guard of its verification. It runs right before the append. */
  readonly guard?: () => void;
  /**
   * Whether the producer's sequence numbers restart at 0 in every transaction, as they do under
   * `transaction.version=2`. Default: false.
   */
  readonly restartsSequence?: boolean;
  /** For a client's batch, the connection on which it arrived (rule `first-batch-first`). */
  readonly connectionId?: string;
}

/** The partition offsets that acks wait for. */
export interface AckOffsets {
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
  expire(waiter: AckWaiter, offsets: AckOffsets): void {
    this.#leader.remove(waiter);
    this.#all.remove(waiter);
    this.#deletions.remove(waiter);
    this.#expired.add(waiter);
    this.releaseWritten(offsets);
  }

  releaseWritten({ log }: AckOffsets): void {
    this.#expired.release(log.writtenEndOffset);
  }

  /** Whether any waiter has reached the offset it is waiting for. */
  areDue(offsets: AckOffsets): boolean {
    return (
      this.#leader.isDue(offsets.log.safeEndOffset) ||
      this.#all.isDue(offsets.highWatermark) ||
      (this.#deletions.length > 0 && this.#deletions.isDue(offsets.lowWatermark))
    );
  }

  release(offsets: AckOffsets): void {
    this.#leader.release(offsets.log.safeEndOffset);
    this.#all.release(offsets.highWatermark);
    if (this.#deletions.length > 0) this.#deletions.release(offsets.lowWatermark);
  }

  /** Fails all waiters with the given error. */
  reject(rejection: KafkaError): void {
    this.#leader.reject(rejection);
    this.#all.reject(rejection);
    this.#deletions.reject(rejection);
    this.#expired.reject(rejection);
  }
}

/** Returns the current value of the offset that this kind of ack waits for. */
export function ackOffsetOf(offsets: AckOffsets, kind: AckKind): number {
  if (kind === "deletion") return offsets.lowWatermark;
  return kind === -1 ? offsets.highWatermark : offsets.log.safeEndOffset;
}
