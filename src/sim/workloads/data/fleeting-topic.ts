import type { Uuid } from "../../../base/ids.ts";
import { randomBelow } from "../../../base/random.ts";
import type { DataCluster } from "./cluster.ts";
import { DataProducer, type ProducerWorld } from "./producer.ts";
import { DataReader, type ReaderWorld } from "./reader.ts";
import type { PlannedTopic } from "./plan.ts";
import { TopicAdmin } from "./topic-admin.ts";

const NAME = "fleeting";

export interface FleetingWorld {
  readonly producer: ProducerWorld;
  readonly reader: ReaderWorld;
}

/**
 * A topic that is deleted and made anew, again and again, each time with clients of its own (E16): what the
 * ones before have sent is another partition for the checker, and must not come back.
 */
export class FleetingTopic {
  readonly #cluster: DataCluster;
  readonly #world: FleetingWorld;
  /** By the names that the history has. */
  readonly keys: string[] = [];

  constructor(cluster: DataCluster, world: FleetingWorld) {
    this.#cluster = cluster;
    this.#world = world;
  }

  async run(): Promise<void> {
    const admin = new TopicAdmin(this.#cluster, NAME);
    const { producer, reader } = this.#world;
    const { random, isOver, sleep } = producer;
    for (let life = 1; !isOver(); life += 1) {
      const topic: PlannedTopic = {
        name: NAME,
        partitionCount: 1,
        replicationFactor: 3,
        config: {},
        label: `${NAME}.${life}`,
      };
      this.keys.push(`${topic.label}-0`);
      const topicId = await this.#createAnew(admin, topic);
      const topicIds = new Map([[NAME, topicId]]);
      let isDone = false;
      const shared = { topics: [topic], topicIds, isOver: () => isDone || isOver() };
      const options = { acks: -1, isIdempotent: true, batchesPerSecond: 3 } as const;
      const name = `producer.${life}`;
      const writer = new DataProducer({ ...producer, ...shared }, { ...options, name });
      const consumer = new DataReader({ ...reader, ...shared }, `reader.${life}`);
      const clients = [writer.run(), consumer.run()];
      await sleep(1_000 + randomBelow(random, 8_000));
      isDone = true;
      // Under a producer that still waits for acks, whichever node is away.
      await admin.delete(NAME);
      writer.abandon();
      await Promise.all(clients);
    }
  }

  /** One whose id is known: brokers that lag behind tell of those before, and a request that comes late may make another. */
  async #createAnew(admin: TopicAdmin, topic: PlannedTopic): Promise<Uuid> {
    for (;;) {
      const topicId = await admin.create(topic, randomBelow(this.#world.producer.random, 3));
      if (topicId !== null) return topicId;
      await admin.delete(NAME);
    }
  }
}
