// Three bin/broker processes, a stock kafkajs client, and kill -9 of the leader during a write.
//
// A kill at a random moment proves little, because the followers are only a millisecond behind. So this
// test makes sure that the leader has the only copy of a batch when it is killed.
// kill-leader-planted.test.ts shows that it fails if the leader has acknowledged that batch.
import type { Producer } from "kafkajs";
import { expect, test } from "vitest";
import { startCluster } from "../../../src/index.ts";
import { BROKER_DEFAULTS, START_TIMEOUT_MS } from "../../support/clusters.ts";
import { kafkaClient, readTopic } from "../../support/kafkajs-log.ts";

const TOPIC = "orders";
const ORDERS = Array.from({ length: 1_000 }, (_, index) => `order-${index}`);
/** How long the leader waits for its followers before it responds with REQUEST_TIMED_OUT. */
const PRODUCE_TIMEOUT_MS = 2_000;

test("kill -9 of the leader during a write loses and duplicates no acknowledged record", async () => {
  await using cluster = await startCluster({
    profile: "durable",
    nodes: 3,
    config: BROKER_DEFAULTS,
    timeoutMs: START_TIMEOUT_MS,
  });
  await cluster.createTopic(TOPIC, { replicationFactor: 3, config: { "min.insync.replicas": 2 } });
  const kafka = kafkaClient(...cluster.brokers);
  const producer = kafka.producer({ idempotent: true });
  await producer.connect();

  // The first half of the orders reaches all three replicas.
  await write(producer, ORDERS.slice(0, 500));

  // The second half reaches only the leader. Wait for its response, which must not be an acknowledgement.
  const leader = await cluster.leaderOf(TOPIC);
  await cluster.isolate(leader);
  const secondHalf = write(producer, ORDERS.slice(500));
  await nextProduceResponse(producer);

  await leader.kill(); // SIGKILL
  await cluster.heal();

  // kafkajs retries until a follower has become the leader, and has acknowledged the batch.
  await secondHalf;
  await producer.disconnect();

  // Every order has been acknowledged, so the two remaining brokers must have each once, in order.
  const stored = await readTopic(kafka, TOPIC);
  expect(stored.length, "records read back").toBe(1_000);
  expect(stored.map(({ value }) => value)).toEqual(ORDERS);
});

/** Sends one batch with acks=all, and resolves when it is acknowledged. */
async function write(producer: Producer, values: readonly string[]): Promise<void> {
  const messages = values.map((value) => ({ value }));
  await producer.send({ topic: TOPIC, messages, acks: -1, timeout: PRODUCE_TIMEOUT_MS });
}

/** Resolves when the producer receives a Produce response, whether an acknowledgement or an error. */
function nextProduceResponse(producer: Producer): Promise<void> {
  return new Promise((resolve) => {
    producer.on(producer.events.REQUEST, ({ payload }) => {
      if (payload.apiName === "Produce") resolve();
    });
  });
}
