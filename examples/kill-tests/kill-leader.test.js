import { expect, test } from "holdfast-kafka/test";
import { Kafka } from "kafkajs";

test("acknowledged orders survive kill -9", { timeout: 120_000 }, async ({ cluster }) => {
  await cluster.createTopic("orders");
  const kafka = new Kafka({ brokers: cluster.brokers, logLevel: 0 });
  const producer = kafka.producer({ idempotent: true, retry: { retries: 60, maxRetryTime: 1000 } });
  await producer.connect();
  const send = (message) => producer.send({ topic: "orders", acks: -1, messages: [message] });
  const traffic = cluster.keepSending("orders", (id) => send({ key: id, value: "one teapot" }));
  await cluster.scenario("unreplicated-tail"); // Kills the leader while its followers lack records.
  await traffic.waitForAcks(100);
  await expect(traffic).toHaveNoDataLoss({ failOn: ["duplicated"] });
});
