import type { KafkaError } from "../../protocol/errors/kafka-error.ts";
import { type AckKind, AckQueue, type AckWaiter, type RequiredAcks } from "./delayed.ts";
import type { PartitionLog } from "./partition-log.ts";

/** Who appends. Only clients are held to acks and the ISR's size; a coordinator always asks for all. */
export interface AppendOptions {
  readonly requiredAcks: RequiredAcks;
  readonly origin: "client" | "coordinator";
}

/** The marks that acks wait for. */
export interface AckMarks {
  /** This replica's own; acks wait for the safe one (R4). */
  readonly log: Pick<PartitionLog, "safeEndOffset" | "writtenEndOffset">;
  readonly highWatermark: number;
  /** Where the first record is that some replica still has. Looked at only while a deletion waits. */
  readonly lowWatermark: number;
}

/** Those who wait for an ack of one partition, by the mark that they wait for. */
export class PartitionAcks {
  readonly #leader = new AckQueue();
  readonly #all = new AckQueue();
  readonly #deletions = new AckQueue();
  /** Whose time is over: they are not acknowledged any more. */
  readonly #expired = new AckQueue();

  add(waiter: AckWaiter, kind: AckKind): void {
    if (kind === "deletion") this.#deletions.add(waiter);
    else if (kind === -1) this.#all.add(waiter);
    else this.#leader.add(waiter);
  }

  /** The waiter gives up its ack, and waits for no more than the write. */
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

  /** Whether the marks have reached what anybody waits for. */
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

  /** No ack will be given any more. */
  refuse(refusal: KafkaError): void {
    this.#leader.refuse(refusal);
    this.#all.refuse(refusal);
    this.#deletions.refuse(refusal);
    this.#expired.refuse(refusal);
  }
}

/** Where the mark is that this kind of ack waits for. */
export function markOf(marks: AckMarks, kind: AckKind): number {
  if (kind === "deletion") return marks.lowWatermark;
  return kind === -1 ? marks.highWatermark : marks.log.safeEndOffset;
}
