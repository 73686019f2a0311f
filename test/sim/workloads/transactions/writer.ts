import { randomBelow } from "../../../../src/base/random.ts";
import { pick, type TopicPartition } from "../../../../src/sim/clients/cluster-client.ts";
import { unlessFailed } from "../../../../src/sim/clients/retrying-client.ts";
import type { ClientTransaction } from "../../../../src/sim/clients/transaction-history.ts";
import {
  type TransactionalOptions,
  TransactionalProducer,
  type TransactionWorld,
} from "../../../../src/sim/clients/transactional-producer.ts";

export interface WriterWorld extends TransactionWorld {
  readonly partitions: readonly TopicPartition[];
  readonly isOver: () => boolean;
}

/** The longest pause between two transactions. Half of them follow each other at once. */
const MAX_PAUSE_MS = 1_000;

/**
 * An application that writes transactions to random partitions. It commits most and aborts some.
 * Now and then it stalls beyond the timeout, abandons a transaction, or is replaced by a new
 * instance while the old one continues as a zombie.
 */
export class Writer {
  readonly #world: WriterWorld;
  readonly #options: TransactionalOptions;
  /** Replaced instances that have not exited yet. */
  readonly #retiring: Promise<void>[] = [];
  #producer: TransactionalProducer;
  #transactionalId: string;

  constructor(world: WriterWorld, options: TransactionalOptions) {
    this.#world = world;
    this.#options = options;
    this.#transactionalId = options.transactionalId;
    this.#producer = new TransactionalProducer(world, options);
  }

  async run(): Promise<void> {
    const { random, sleep, isOver } = this.#world;
    while (!isOver()) {
      if (this.#producer.needsInit) await unlessFailed(this.#producer.init());
      else await unlessFailed(this.#transact(this.#producer));
      if (randomBelow(random, 2) === 0) await sleep(randomBelow(random, MAX_PAUSE_MS));
    }
    await Promise.all([this.#producer.close(), ...this.#retiring]);
  }

  async #transact(producer: TransactionalProducer): Promise<void> {
    const { random, sleep, isOver } = this.#world;
    const transaction = producer.begin();
    if (!(await this.#write(producer, transaction))) {
      await producer.end(transaction, "abort");
      return;
    }
    const chance = randomBelow(random, 40);
    if (chance === 0 || isOver()) {
      // The transactional id is never used again, so only the timeout can end the transaction.
      this.#transactionalId = `${this.#options.transactionalId}.${this.#retiring.length}`;
      this.#replaceProducer(producer.close());
    } else if (chance < 5) {
      this.#replaceProducer(this.#continueAsZombie(producer, transaction));
    } else {
      if (chance === 5) await sleep(this.#options.timeoutMs + randomBelow(random, 1_000));
      await producer.end(transaction, randomBelow(random, 4) === 0 ? "abort" : "commit");
    }
  }

  #replaceProducer(retiring: Promise<void>): void {
    this.#retiring.push(retiring);
    const options = { ...this.#options, transactionalId: this.#transactionalId };
    this.#producer = new TransactionalProducer(this.#world, options);
  }

  /** Tries to finish the transaction and another one, while or after the new instance starts. */
  async #continueAsZombie(producer: TransactionalProducer, open: ClientTransaction): Promise<void> {
    const { random, sleep } = this.#world;
    const commit = async (transaction: ClientTransaction): Promise<void> => {
      await sleep(randomBelow(random, pick(random, [20, 1_000])));
      if (randomBelow(random, 2) === 0 && transaction === open) await producer.end(open, "commit");
      else if (await this.#write(producer, transaction)) await producer.end(transaction, "commit");
    };
    await unlessFailed(commit(open));
    if (!producer.needsInit) await unlessFailed(commit(producer.begin()));
    await producer.close();
  }

  /** Writes one or two rounds of batches, each to several partitions at once. Returns false on failure. */
  async #write(producer: TransactionalProducer, transaction: ClientTransaction): Promise<boolean> {
    const { random, partitions, transactions } = this.#world;
    for (let rounds = pick(random, [1, 1, 2]); rounds > 0; rounds -= 1) {
      const chosen = new Set([pick(random, partitions), pick(random, partitions)]);
      const results = await Promise.all(
        [...chosen].map((partition) => {
          const length = 1 + randomBelow(random, 2);
          const values = Array.from({ length }, () => transactions.addWrite(transaction));
          return unlessFailed(producer.produce(partition, values));
        }),
      );
      if (results.includes(null)) return false;
    }
    return true;
  }
}
