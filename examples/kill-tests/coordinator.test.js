import { expect, test } from "holdfast-kafka/test";
import { Kafka } from "kafkajs";
import { connectProducer, startTraffic } from "./helpers.js";

test("a consumer outlasts its coordinator", async ({ cluster, onTestFinished }) => {
  await cluster.createTopic("orders");
  const kafka = new Kafka({ brokers: cluster.brokers });
  const quickRecovery = { retry: { retries: 1 }, sessionTimeout: 6000, maxWaitTimeInMs: 500 };
  const consumer = kafka.consumer({ groupId: "shipping", ...quickRecovery });
  onTestFinished(() => consumer.disconnect());
  const received = new Set();
  const coordinator = await cluster.coordinatorOf({ group: "shipping" });
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  await consumer.run({ eachMessage: async ({ message }) => received.add(String(message.value)) });
  await using producer = await connectProducer(cluster);
  const traffic = startTraffic(cluster, producer, "orders", { sink: () => received });
  await expect.poll(() => received.size).toBeGreaterThan(20);

  await coordinator.kill();
  await traffic.waitForAcks(20);

  await expect(traffic).toHaveNoDataLoss({ timeoutMs: 30_000 });
});
