import type { ProducerIdBlock } from "../controller/producer-id-blocks.ts";

/**
 * Hands out producer ids from blocks that the controller allocates. A block is committed before its
 * first id is used, and the rest of it is abandoned when the process exits (invariant
 * `unique-producer-ids`).
 */
export class ProducerIdManager {
  readonly #allocate: () => Promise<ProducerIdBlock>;
  readonly #maxForeignId: () => number;
  #nextId = 0;
  #endId = 0;
  /**
   * The block allocation in flight, shared by all callers that found the current block exhausted.
   */
  #refill: Promise<void> | null = null;

  /**
   * `maxForeignId` returns the max producer id in the local logs that this cluster did not
   * allocate, or -1. Any lower id may be in use too.
   */
  constructor(allocate: () => Promise<ProducerIdBlock>, maxForeignId = () => -1) {
    this.#allocate = allocate;
    this.#maxForeignId = maxForeignId;
  }

  /**
   * Returns a producer id that has never been used in this cluster. Rejects with KafkaError if
   * allocating a block fails.
   */
  async next(): Promise<number> {
    while (this.#nextId >= this.#endId || this.#maxForeignId() >= this.#endId) {
      this.#refill ??= this.#fill();
      await this.#refill;
    }
    return this.#nextId++;
  }

  async #fill(): Promise<void> {
    try {
      const { firstProducerId, count } = await this.#allocate();
      this.#nextId = firstProducerId;
      this.#endId = firstProducerId + count;
    } finally {
      this.#refill = null;
    }
  }
}
