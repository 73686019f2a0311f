import { producerScenarios } from "holdfast-kafka";
import { Kafka } from "kafkajs";
import { expect, onTestFinished, test } from "vitest";
import { startTestCluster } from "./helpers.js";

test.for([
  [{ acks: 1, retries: 60 }, ["lost", "duplicated"]],
  [{ acks: -1, retries: 5 }, ["duplicated", "failed"]],
  [{ acks: -1, retries: 60, idempotent: true }, []],
])("with %j, sends are %j", async ([{ acks, retries, idempotent }, expected]) => {
  const cluster = await startTestCluster({ topics: { orders: {} } });
  const kafka = new Kafka({ brokers: cluster.brokers, retry: { retries, maxRetryTime: 1000 } });
  const producer = kafka.producer({ idempotent });
  await producer.connect();
  onTestFinished(() => producer.disconnect());
  const send = (id) => producer.send({ topic: "orders", acks, messages: [{ key: id, value: id }] });

  const table = {};
  for (const name of [...producerScenarios, "lost-ack"]) {
    const traffic = cluster.keepSending("orders", send);
    await cluster.scenario(name, { outageMs: 10_000 });
    await traffic.waitForAcks(20);
    const { lost, duplicated, failed } = await traffic.stop();
    table[name] = { lost: lost.length, duplicated: duplicated.length, failed: failed.length };
  }

  console.table(table);
  const occurs = (column) => Object.values(table).some((row) => row[column] > 0);
  expect(["lost", "duplicated", "failed"].filter(occurs)).toEqual(expected);
});
