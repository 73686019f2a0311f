import assert from "node:assert/strict";
import { test } from "node:test";
import { startCluster } from "holdfast-kafka";
import { Kafka, logLevel } from "kafkajs";

/** Kafka's default for `flush.messages`: never fsync. */
const NEVER = "9223372036854775807";

await test("only fsynced records survive a power loss", { timeout: 120_000 }, async (t) => {
  const cluster = await startCluster({
    topics: {
      clicks: { config: { "flush.messages": NEVER } },
      payments: { config: { "flush.messages": 1 } },
    },
  });
  t.after(() => cluster.close());
  const kafka = new Kafka({ brokers: cluster.brokers, logLevel: logLevel.NOTHING });

  const producer = kafka.producer();
  await producer.connect();
  for (const topic of ["clicks", "payments"]) {
    await producer.send({ topic, acks: -1, messages: [{ value: "first" }, { value: "second" }] });
  }
  await producer.disconnect();

  await cluster.powerOff();
  await cluster.start();
  await cluster.waitUntilHealthy();

  const { partitions } = await cluster.status();
  const recordsIn = (name) => partitions.find(({ topic }) => topic === name).highWatermark;
  assert.equal(recordsIn("clicks"), 0);
  assert.equal(recordsIn("payments"), 2);
});
