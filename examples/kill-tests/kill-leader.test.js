import { expect, test } from "holdfast-kafka/test";
import { Kafka } from "kafkajs";

test("acknowledged orders survive kill -9", { timeout: 120_000 }, async ({ cluster }) => {
  await cluster.createTopic("orders");
  const config = { brokers: cluster.brokers, retry: { retries: 60, maxRetryTime: 1000 } };
  const producer = new Kafka({ ...config, logLevel: 0 }).producer({ idempotent: true });
  await producer.connect();
  const send = (message) => producer.send({ topic: "orders", acks: -1, messages: [message] });
  const traffic = cluster.keepSending("orders", (id) => send({ key: id, value: "one teapot" }));
  await cluster.scenario("unreplicated-tail"); // Kills the leader while its followers lack records.
  await traffic.waitForAcks(100);
  await expect(traffic).toHaveNoDataLoss({ failOn: ["duplicated"] });
});
