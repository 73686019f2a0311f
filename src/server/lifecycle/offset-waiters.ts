import type { KafkaError } from "../../protocol/errors/kafka-error.ts";

interface Waiter {
  readonly offset: number;
  readonly resolve: () => void;
  readonly reject: (error: KafkaError) => void;
}

/** Lets callers wait until a log has reached a given offset. */
export class OffsetWaiters {
  /** The pending waiters, sorted by offset. */
  readonly #queue: Waiter[] = [];
  #reachedOffset = -1;
  #failure: KafkaError | null = null;

  /** Resolves once `reach` has been called with this offset or a later one. */
  wait(offset: number): Promise<void> {
    if (this.#failure !== null) return Promise.reject(this.#failure);
    if (offset <= this.#reachedOffset) return Promise.resolve();
    return new Promise((resolve, reject) => {
      // Search from the end, since a new waiter nearly always has the highest offset.
      const before = this.#queue.findLastIndex((waiter) => waiter.offset <= offset);
      this.#queue.splice(before + 1, 0, { offset, resolve, reject });
    });
  }

  reach(offset: number): void {
    this.#reachedOffset = offset;
    const count = this.#queue.findIndex((waiter) => waiter.offset > offset);
    const done = this.#queue.splice(0, count === -1 ? this.#queue.length : count);
    for (const { resolve } of done) resolve();
  }

  /** Rejects all pending waits, and all new ones until `resume` is called. */
  fail(error: KafkaError): void {
    this.#failure ??= error;
    for (const { reject } of this.#queue.splice(0)) reject(error);
  }

  /** Accepts new waits again after `fail`. */
  resume(): void {
    this.#failure = null;
  }
}
