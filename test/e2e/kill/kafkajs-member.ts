import type { Consumer } from "kafkajs";
import { disconnectConsumer, kafkaClient } from "../../support/kafkajs-log.ts";
import { retryUntilSuccess } from "../../support/until.ts";

const GROUP = "scribes";

/** The consumer's read and commit progress on one partition. */
interface Progress {
  /** The offset after the highest one delivered so far. */
  nextOffset: number;
  triedOffset: number;
  ackedOffset: number;
}

/** A kafkajs consumer that is the only member of its group and commits after each batch. */
export class KafkaJsMember {
  readonly #bootstrap: readonly string[];
  readonly #topic: string;
  readonly #consumer: Consumer;
  readonly #partitions = new Map<number, Progress>();
  readonly #gaps: string[] = [];
  /** Number of acknowledged commits. */
  ackedCount = 0;

  private constructor(bootstrap: string, topic: string) {
    this.#bootstrap = bootstrap.split(",");
    this.#topic = topic;
    this.#consumer = kafkaClient(...this.#bootstrap).consumer({
      groupId: GROUP,
      sessionTimeout: 6_000,
      heartbeatInterval: 500,
      maxWaitTimeInMs: 50,
    });
    // Only this event proves an ack: while kafkajs restarts a consumer, commitOffsets() resolves
    // without sending a request.
    this.#consumer.on(this.#consumer.events.COMMIT_OFFSETS, ({ payload }) => {
      for (const { partition, offset } of payload.topics.flatMap(({ partitions }) => partitions)) {
        this.#progressOf(partition).ackedOffset = Number(offset);
        this.ackedCount += 1;
      }
    });
  }

  static async start(bootstrap: string, topic: string): Promise<KafkaJsMember> {
    const member = new KafkaJsMember(bootstrap, topic);
    await member.#consumer.connect();
    await member.#consumer.subscribe({ topic, fromBeginning: true });
    await member.#consumer.run({
      autoCommit: false,
      eachBatch: async (payload) => {
        const { messages, partition } = payload.batch;
        const lastOffset = payload.batch.lastOffset();
        for (const { offset } of messages) member.#read(partition, Number(offset));
        await member.#commit(partition, Number(lastOffset) + 1);
        payload.resolveOffset(lastOffset);
      },
    });
    return member;
  }

  /**
   * Returns violations in what the consumer has read and in the group's committed offsets
   * (invariants `acked-commit-survives`, `committed-offset-monotonic` and `no-consumer-rewind`).
   */
  async problems(): Promise<string[]> {
    const admin = kafkaClient(...this.#bootstrap).admin();
    await admin.connect();
    const acked = new Map([...this.#partitions].map(([n, { ackedOffset }]) => [n, ackedOffset]));
    const query = { groupId: GROUP, topics: [this.#topic] };
    const [response] = await retryUntilSuccess(() => admin.fetchOffsets(query));
    await admin.disconnect();
    const wrong = response!.partitions.flatMap(({ partition, offset }) => {
      const { triedOffset = 0 } = this.#partitions.get(partition) ?? {};
      const isRight =
        Number(offset) >= (acked.get(partition) ?? -1) && Number(offset) <= triedOffset;
      const details = `acked ${acked.get(partition)}, committed ${offset}, tried ${triedOffset}`;
      return isRight ? [] : [`partition ${partition}: ${details}`];
    });
    return [...this.#gaps, ...wrong];
  }

  stop(): Promise<void> {
    return disconnectConsumer(this.#consumer);
  }

  #read(partition: number, offset: number): void {
    const progress = this.#progressOf(partition);
    // After a coordinator change the consumer resumes from its committed offset, so rereading
    // uncommitted records is allowed.
    if (offset > progress.nextOffset || offset < progress.ackedOffset) {
      this.#gaps.push(`partition ${partition}: ${offset} after ${progress.nextOffset - 1}`);
    }
    progress.nextOffset = Math.max(progress.nextOffset, offset + 1);
  }

  async #commit(partition: number, offset: number): Promise<void> {
    const progress = this.#progressOf(partition);
    progress.triedOffset = Math.max(progress.triedOffset, offset);
    await this.#consumer.commitOffsets([{ topic: this.#topic, partition, offset: String(offset) }]);
  }

  #progressOf(partition: number): Progress {
    const progress = this.#partitions.get(partition) ?? {
      nextOffset: 0,
      triedOffset: 0,
      ackedOffset: 0,
    };
    this.#partitions.set(partition, progress);
    return progress;
  }
}
