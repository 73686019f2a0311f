import { randomUUID } from "node:crypto";
import { connectCluster } from "holdfast-kafka";
import { Kafka, logLevel } from "kafkajs";
import { expect, onTestFinished, test } from "vitest";

const cluster = await connectCluster();
const kafka = new Kafka({ brokers: cluster.brokers, logLevel: logLevel.NOTHING });

test.each([
  { idempotent: false, copies: 2 },
  { idempotent: true, copies: 1 },
])("idempotent: $idempotent stores a payment $copies time(s)", async ({ idempotent, copies }) => {
  const topic = `payments-${randomUUID()}`;
  await cluster.createTopic(topic);
  const producer = kafka.producer({ idempotent });
  const admin = kafka.admin();
  onTestFinished(() => Promise.all([producer.disconnect(), admin.disconnect()]));
  await Promise.all([producer.connect(), admin.connect()]);

  const fault = await cluster.injectRequestFault({
    api: "Produce",
    topic,
    action: "drop-response",
    times: 1,
  });
  await producer.send({ topic, messages: [{ key: "order-1", value: "charge 20 EUR" }] });

  expect(await fault.hits()).toBe(1);
  const [{ high }] = await admin.fetchTopicOffsets(topic);
  expect(Number(high)).toBe(copies);
});
