// An idempotent producer outlives its topic, and continues in the new one at a sequence number above 0
// (rule `first-batch-first`).
import { createInterface } from "node:readline";
import { expect, test } from "vitest";
import type { Cluster } from "../../src/index.ts";
import { startBroker } from "../support/clusters.ts";
import { kafkaClient, readTopic } from "../support/kafkajs-log.ts";
import { spawnPython } from "../support/python.ts";

const TOPIC = "orders";
const VALUES = Array.from({ length: 20 }, (_, index) => String(index));

async function recreateTopic(cluster: Cluster): Promise<void> {
  const admin = kafkaClient(cluster.bootstrapServers).admin();
  await admin.connect();
  await admin.deleteTopics({ topics: [TOPIC] });
  await admin.disconnect();
  await cluster.createTopic(TOPIC, { partitions: 1 });
}

async function storedValues(cluster: Cluster): Promise<string[]> {
  const entries = await readTopic(kafkaClient(cluster.bootstrapServers), TOPIC);
  return entries.map(({ value }) => value);
}

test("librdkafka continues in order with a single retry", async () => {
  await using cluster = await startBroker();
  await cluster.createTopic(TOPIC, { partitions: 1 });
  const client = spawnPython("test/compat/recreated_topic.py", cluster.bootstrapServers, TOPIC);
  const lines = createInterface({ input: client.stdout })[Symbol.asyncIterator]();
  expect(await lines.next()).toMatchObject({ value: "written" });
  await recreateTopic(cluster);
  client.stdin.end("recreated\n");
  expect(await lines.next()).toMatchObject({ value: "[]" });
  expect(await storedValues(cluster)).toEqual(VALUES);
});

test.each(["consecutive", "concurrent"])("kafkajs stores %s sends once each", async (mode) => {
  await using cluster = await startBroker();
  await cluster.createTopic(TOPIC, { partitions: 1 });
  const producer = kafkaClient(cluster.bootstrapServers).producer({ idempotent: true });
  const send = (value: string) => producer.send({ topic: TOPIC, messages: [{ value }] });
  await producer.connect();
  for (const value of ["a", "b", "c"]) await send(value);
  await recreateTopic(cluster);
  if (mode === "concurrent") await Promise.all(VALUES.map(send));
  else for (const value of VALUES) await send(value);
  await producer.disconnect();
  const stored = await storedValues(cluster);
  // kafkajs retries each send on its own, so it keeps no order among concurrent ones.
  if (mode === "concurrent") stored.sort((a, b) => Number(a) - Number(b));
  expect(stored).toEqual(VALUES);
});
