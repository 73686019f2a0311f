// Times the operations in which a test spends its time, one at a time and through kafkajs.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { EventEmitter, once } from "node:events";
import kafkajs, { type Admin, type EachMessagePayload, type Kafka, type Producer } from "kafkajs";
import type { Cluster } from "./cluster.ts";
import type { Metrics } from "./results.ts";
import { median, percentile } from "./statistics.ts";
import { deleteTopic } from "./topics.ts";

const WIDE = 200;
const RETRY = { initialRetryTime: 5, maxRetryTime: 50, retries: 500 };

/** The clients of one pass, and the function that times `count` repetitions of an operation. */
interface Pass {
  readonly cluster: Cluster;
  readonly kafka: Kafka;
  readonly admin: Admin;
  readonly producer: Producer;
  readonly time: (
    operation: string,
    count: number,
    work: (index: number) => Promise<unknown>,
  ) => Promise<void>;
}

/** Reports the median and the p99 of each operation. `share` scales the numbers of repetitions. */
export async function measureOperations(
  cluster: Cluster,
  share: number,
  report: (operation: string, metrics: Metrics) => void,
): Promise<void> {
  const brokers = cluster.nodes.map(({ port }) => `127.0.0.1:${port}`);
  const kafka = new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.NOTHING, retry: RETRY });
  const time: Pass["time"] = async (operation, count, work) => {
    const times: number[] = [];
    for (let index = 0; index < Math.ceil(count * share); index += 1) {
      const startMs = performance.now();
      await work(index);
      times.push(performance.now() - startMs);
    }
    report(operation, { "p50 ms": median(times), "p99 ms": percentile(times, 99) });
  };
  // Each part has new clients, because kafkajs keeps requesting the metadata of a topic that has been deleted.
  for (const timePart of [timeRecords, timeConsumers, timeTopics, timeWideTopics]) {
    const admin = kafka.admin();
    const producer = kafka.producer({
      allowAutoTopicCreation: false,
      createPartitioner: kafkajs.Partitioners.DefaultPartitioner,
    });
    await Promise.all([admin.connect(), producer.connect()]);
    await timePart({ cluster, kafka, admin, producer, time });
    await Promise.all([admin.disconnect(), producer.disconnect()]);
  }
}

async function timeRecords(pass: Pass): Promise<void> {
  const { cluster, kafka, admin, producer, time } = pass;
  const topic = await createAndWrite(pass, 1);
  const record = { topic, messages: [{ value: "an order" }] };
  await time("Send a record", 1000, () => producer.send(record));
  const timestamp = Date.now();
  await time("Look up an offset by timestamp", 300, () =>
    admin.fetchTopicOffsetsByTimestamp(topic, timestamp),
  );

  const options = {
    createPartitioner: kafkajs.Partitioners.DefaultPartitioner,
    idempotent: true,
    maxInFlightRequests: 1,
    retry: RETRY,
  };
  const transactional = kafka.producer({ transactionalId: randomUUID(), ...options });
  await transactional.connect();
  await time("Commit a transaction", 100, async () => {
    const transaction = await transactional.transaction();
    await transaction.send(record);
    await transaction.commit();
  });
  await transactional.disconnect();
  await deleteTopic(cluster, topic);
}

async function timeConsumers(pass: Pass): Promise<void> {
  const { cluster, kafka, producer, time } = pass;
  const topic = await createAndWrite(pass, 1);
  const consumers = await Promise.all(
    Array.from({ length: 20 }, async () => {
      const consumer = kafka.consumer({ groupId: randomUUID(), maxWaitTimeInMs: 100 });
      await consumer.subscribe({ topic, fromBeginning: true });
      return consumer;
    }),
  );
  const received = new EventEmitter();
  const eachMessage = ({ message }: EachMessagePayload) =>
    Promise.resolve(void received.emit(String(message.value)));
  // run() resolves when the member has its assignment.
  await time("Join a new group", consumers.length, (index) =>
    consumers[index]!.run({ autoCommit: false, eachMessage }),
  );
  const [consumer, ...others] = consumers;
  await Promise.all(others.map((each) => each.disconnect()));
  await time("Send a record to a consumer", 300, (index) => {
    const value = `order ${index}`;
    return Promise.all([once(received, value), producer.send({ topic, messages: [{ value }] })]);
  });
  await time("Commit an offset", 300, (index) =>
    consumer!.commitOffsets([{ topic, partition: 0, offset: String(index) }]),
  );
  await consumer!.disconnect();
  await deleteTopic(cluster, topic);
}

async function timeTopics(pass: Pass): Promise<void> {
  const topics: string[] = [];
  await pass.time("Create a topic and write to it", 20, async () =>
    topics.push(await createAndWrite(pass, 1)),
  );
  await pass.time("Delete a topic", 20, (index) =>
    pass.admin.deleteTopics({ topics: [topics[index]!] }),
  );
}

async function timeWideTopics(pass: Pass): Promise<void> {
  const topics: string[] = [];
  await pass.time(`Create ${WIDE} partitions and write to each`, 2, async () =>
    topics.push(await createAndWrite(pass, WIDE)),
  );
  const topic = topics[0]!;
  const messages = recordsFor(WIDE);
  await pass.time(`Write to ${WIDE} partitions`, 50, () => pass.producer.send({ topic, messages }));
  await pass.time(`List the offsets of ${WIDE} partitions`, 50, async () =>
    assert.equal((await pass.admin.fetchTopicOffsets(topic)).length, WIDE),
  );
  for (const each of topics) await deleteTopic(pass.cluster, each);
}

async function createAndWrite({ admin, producer }: Pass, numPartitions: number): Promise<string> {
  const topic = randomUUID();
  const topics = [{ topic, numPartitions, replicationFactor: 3 }];
  await admin.createTopics({ topics, waitForLeaders: false });
  // kafkajs does not retry while its broker has not learned of the topic.
  for (let attempt = 1; ; attempt += 1) {
    try {
      await producer.send({ topic, messages: recordsFor(numPartitions) });
      return topic;
    } catch (error) {
      if (attempt === RETRY.retries) throw error;
    }
  }
}

function recordsFor(partitionCount: number) {
  return Array.from({ length: partitionCount }, (_, partition) => ({
    partition,
    value: "an order",
  }));
}
