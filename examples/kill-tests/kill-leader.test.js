import { startCluster } from "holdfast-kafka";
import { Kafka } from "kafkajs";
import { expect, onTestFinished, test } from "vitest";

test("acknowledged orders survive kill -9 of the leader", { timeout: 120_000 }, async () => {
  const cluster = await startCluster({ topics: { orders: { partitions: 1 } } });
  onTestFinished(() => cluster.close());
  const kafka = new Kafka({ brokers: cluster.brokers, retry: { retries: 60, maxRetryTime: 1000 } });
  const producer = kafka.producer({ idempotent: true });
  await producer.connect();
  onTestFinished(() => producer.disconnect());
  const send = (value) => producer.send({ topic: "orders", acks: -1, messages: [{ value }] });
  const traffic = cluster.keepSending("orders", (id) => send(JSON.stringify({ orderId: id })));
  await traffic.waitForAcks(100);
  // Cuts the leader off from its followers, lets it take more writes, kills it, and restarts it.
  await cluster.scenario("unreplicated-tail", { topic: "orders" });
  await traffic.waitForAcks(100); // A hundred more.
  expect(await traffic.stop()).toMatchObject({ lost: [], duplicated: [] });
});
