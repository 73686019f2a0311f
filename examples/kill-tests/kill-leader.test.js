import { startCluster } from "holdfast-kafka";
import { Kafka } from "kafkajs";
import { expect, onTestFinished, test } from "vitest";

expect.extend(await import("holdfast-kafka/matchers"));
test("acknowledged orders survive kill -9 of the leader", { timeout: 120_000 }, async () => {
  const cluster = await startCluster({ topics: { orders: { partitions: 1 } } });
  onTestFinished(() => cluster.close());
  const kafka = new Kafka({ brokers: cluster.brokers, retry: { retries: 60, maxRetryTime: 1000 } });
  const producer = kafka.producer({ idempotent: true });
  await producer.connect();
  onTestFinished(() => producer.disconnect());
  const send = (message) => producer.send({ topic: "orders", acks: -1, messages: [message] });
  const traffic = cluster.keepSending("orders", (id) => send({ key: id, value: "one teapot" }));
  await traffic.waitForAcks(100);
  await cluster.scenario("unreplicated-tail"); // Kills the leader while its followers lack records.
  await traffic.waitForAcks(100); // A hundred more.
  await expect(traffic).toHaveNoDataLoss({ failOn: ["duplicated"] });
});
