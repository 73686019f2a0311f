import type { MemoryBudget } from "../../../base/memory-budget.ts";
import type { TimerQueue } from "../../../base/timer-queue.ts";
import { KafkaError } from "../../../protocol/errors/kafka-error.ts";
import { MAX_PARKED_MS } from "../../../replica/partition/delayed.ts";
import { toKafkaError } from "../../../replica/partition/errors.ts";
import { sizeOf } from "../partition/ranges.ts";
import type { Delivery, DeliveryRequest, SharePartition } from "./share-partition.ts";

export interface ShareFetchOptions extends Omit<DeliveryRequest, "minOneBatch"> {
  readonly minBytes: number;
  readonly maxWaitMs: number;
}

export interface ShareFetchDependencies {
  readonly timers: TimerQueue;
  /** The budget that records are charged to, from their acquisition until `finish`. */
  readonly memory: MemoryBudget;
}

/**
 * The fetching part of one ShareFetch request (Kafka's DelayedShareFetch). It waits until it has
 * acquired records or its time is up. New records, acknowledgements and expired locks wake it.
 */
export class ShareFetch {
  /** The records or the error of each partition that has any. */
  readonly results = new Map<SharePartition, Delivery | KafkaError>();
  readonly #dependencies: ShareFetchDependencies;
  readonly #partitions: readonly SharePartition[];
  readonly #options: ShareFetchOptions;
  /**
   * Whether this broker led each partition when the request arrived. A deposed leader would deliver
   * records that the group has accepted on its successor (rule `confirmed-coordinator-reads`).
   */
  readonly #confirmations: ReadonlyMap<SharePartition, Promise<boolean>>;
  #recordCount = 0;
  #byteCount = 0;
  #isDue: boolean;
  #woken: PromiseWithResolvers<void> = Promise.withResolvers();
  readonly #wake = (): boolean => {
    this.#woken.resolve();
    return true;
  };

  /** `partitions` are in the order in which they are served. */
  constructor(
    dependencies: ShareFetchDependencies,
    partitions: readonly SharePartition[],
    options: ShareFetchOptions,
  ) {
    this.#dependencies = dependencies;
    this.#partitions = partitions;
    this.#options = options;
    this.#isDue = options.maxWaitMs <= 0;
    this.#confirmations = new Map(
      partitions.map((each) => [each, each.replica.confirmLeadership()]),
    );
  }

  /** Fills in `results`. Call it only once. */
  async run(): Promise<void> {
    const { timers, memory } = this.#dependencies;
    const waitMs = Math.min(this.#options.maxWaitMs, MAX_PARKED_MS);
    const timer = timers.after(waitMs, () => this.complete());
    for (const { waiters } of this.#partitions) waiters.add(this.#wake);
    try {
      for (;;) {
        this.#woken = Promise.withResolvers();
        const isLast = this.#isDue;
        if (memory.shareBytes === 0) memory.whenAvailable(this.#wake);
        else if (isLast || (await this.#hasMinBytes())) await this.#deliver();
        for (const partition of this.#pending()) {
          if (partition.failure !== null) this.results.set(partition, partition.failure);
        }
        if (isLast || this.results.size > 0 || !this.#options.isWanted()) return;
        await this.#woken.promise;
      }
    } finally {
      timer.cancel();
      memory.removeWaiter(this.#wake);
      for (const { waiters } of this.#partitions) waiters.delete(this.#wake);
    }
  }

  /** Ends the wait. */
  complete(): void {
    this.#isDue = true;
    this.#wake();
  }

  /** Hands the records to the connection, which accounts for their memory from here on. */
  finish(): void {
    this.#dependencies.memory.release(this.#byteCount);
  }

  /** Returns the borrowed buffers, once the response has been sent or dropped. */
  release(): void {
    for (const result of this.results.values()) {
      if (!(result instanceof KafkaError)) result.release();
    }
  }

  /** Compares minBytes with all bytes from the first acquirable record on, as Kafka does. */
  async #hasMinBytes(): Promise<boolean> {
    const { minBytes } = this.#options;
    if (minBytes <= 1) return true;
    let leftBytes = Math.min(minBytes, this.#dependencies.memory.shareBytes);
    for (const partition of this.#pending()) {
      const request = { ...this.#options, maxBytes: leftBytes, minOneBatch: false };
      leftBytes -= (await this.#attempt(partition, () => partition.readableBytes(request))) ?? 0;
      if (leftBytes <= 0) return true;
    }
    return false;
  }

  async #deliver(): Promise<void> {
    const { memory } = this.#dependencies;
    const maxBytes = Math.min(this.#options.maxBytes, memory.shareBytes);
    for (const partition of this.#pending()) {
      const request = {
        ...this.#options,
        maxRecords: this.#options.maxRecords - this.#recordCount,
        maxBytes: maxBytes - this.#byteCount,
        minOneBatch: this.#byteCount === 0,
      };
      if (request.maxRecords <= 0 || request.maxBytes <= 0) return;
      if (!partition.hasRecordsFor(request)) continue;
      const delivery = await this.#attempt(partition, async () => {
        if ((await this.#confirmations.get(partition)) === true) return partition.deliver(request);
        throw new KafkaError("NOT_LEADER_OR_FOLLOWER");
      });
      if (delivery === null) continue;
      this.results.set(partition, delivery);
      memory.take(delivery.records.length);
      this.#byteCount += delivery.records.length;
      for (const each of delivery.acquired) this.#recordCount += sizeOf(each);
    }
  }

  /** Records a failure of `read` as the partition's result, and then resolves with null. */
  async #attempt<T>(partition: SharePartition, read: () => Promise<T>): Promise<T | null> {
    try {
      return await read();
    } catch (error) {
      const failure = toKafkaError(error);
      // Retention has overtaken the read. The next attempt moves the start offset.
      if (failure.errorName === "OFFSET_OUT_OF_RANGE") this.complete();
      else this.results.set(partition, partition.failure ?? failure);
      return null;
    }
  }

  #pending(): SharePartition[] {
    return this.#partitions.filter((partition) => !this.results.has(partition));
  }
}
