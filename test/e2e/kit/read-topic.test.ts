import kafkajs, { type Message, type ProducerConfig } from "kafkajs";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { type Cluster, connectCluster, startCluster } from "../../../src/index.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { FAST_FAILOVER, send, sendOnce, withAdmin } from "./kafkajs.ts";

let cluster: Cluster;

beforeAll(async () => {
  cluster = await startCluster({ profile: "durable", config: FAST_FAILOVER });
});
afterAll(() => cluster.close());

async function connectProducer(config?: ProducerConfig) {
  const producer = kafkaClient(...cluster.brokers).producer(config);
  await producer.connect();
  onTestFinished(() => producer.disconnect());
  return producer;
}

async function sendCompressed(topic: string, messages: Message[]): Promise<void> {
  const producer = await connectProducer();
  await producer.send({ topic, messages, compression: kafkajs.CompressionTypes.GZIP });
}

async function sendInTransaction(topic: string, value: string) {
  const transaction = await (await connectProducer({ transactionalId: value })).transaction();
  await transaction.send({ topic, messages: [{ value }] });
  return transaction;
}

async function valuesOf(topic: string) {
  return (await cluster.readTopic(topic)).map(({ value }) => value);
}

function failure(code: string, text: string) {
  return { code, message: expect.stringContaining(text) as string };
}

test("returns the records by partition and offset, also through the control API", async () => {
  await cluster.createTopic("orders", { partitions: 3 });
  expect(await cluster.readTopic("orders")).toEqual([]);
  await sendCompressed("orders", [
    { partition: 2, key: "k", value: "größer", headers: { hop: ["a", "b"] } },
    { partition: 0, value: "" },
    { partition: 0, key: "", value: null },
  ]);
  const headers = [
    { key: "hop", value: "a" },
    { key: "hop", value: "b" },
  ];
  const records = [
    { partition: 0, offset: 0, key: null, value: "", headers: [] },
    { partition: 0, offset: 1, key: "", value: null, headers: [] },
    { partition: 2, offset: 0, key: "k", value: "größer", headers },
  ];
  expect(await cluster.readTopic("orders")).toEqual(records);
  expect(await (await connectCluster(cluster.controlUrl)).readTopic("orders")).toEqual(records);
});

test("is invisible to request faults, the request log and the audit", async () => {
  const topic = "unseen";
  await cluster.createTopic(topic);
  await send(cluster, topic, "a");
  const observe = async () => [await cluster.requests({ topic }), (await cluster.audit()).totals];
  const fault = await cluster.injectRequestFault({ topic, action: "drop-response" });
  const before = await observe();
  expect(await valuesOf(topic)).toEqual(["a"]);
  expect(await observe()).toEqual(before);
  await fault.remove();
});

test("starts at the log start offset, even within a batch", async () => {
  const topic = "trimmed";
  await cluster.createTopic(topic, { partitions: 1 });
  await sendCompressed(topic, [{ value: "a" }, { value: "b" }]);
  await withAdmin(cluster.node(1), async (admin) => {
    // kafkajs does not load the metadata that deleteTopicRecords needs.
    await admin.fetchTopicOffsets(topic);
    await admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: "1" }] });
  });
  expect(await valuesOf(topic)).toEqual(["b"]);
});

test("returns binary data only as base64", async () => {
  await cluster.createTopic("binary", { partitions: 1 });
  await sendCompressed("binary", [{ key: "k", value: Buffer.of(0xff), headers: { id: "1" } }]);
  await expect(cluster.readTopic("binary")).rejects.toMatchObject(
    failure("INVALID_ARGUMENT", "offset 0 whose value is not valid UTF-8"),
  );
  expect(await cluster.readTopic("binary", { encoding: "base64" })).toMatchObject([
    { key: "aw==", value: "/w==", headers: [{ key: "id", value: "MQ==" }] },
  ]);
});

test("rejects an unknown topic", async () => {
  await expect(cluster.readTopic("odrers")).rejects.toMatchObject(
    failure("NOT_FOUND", 'Unknown topic "odrers"'),
  );
});

test("waits for an open transaction, and omits an aborted one", async () => {
  await cluster.createTopic("invoices", { partitions: 1 });
  const aborted = await sendInTransaction("invoices", "aborted");
  const committed = await sendInTransaction("invoices", "committed");
  await expect(cluster.readTopic("invoices", { timeoutMs: 100 })).rejects.toMatchObject(
    failure("TIMEOUT", "invoices-0 has an open transaction from offset 0"),
  );
  const values = valuesOf("invoices");
  await aborted.abort();
  await committed.commit();
  expect(await values).toEqual(["committed"]);
});

test("rejects a topic whose partitions together exceed the size limit", async () => {
  await cluster.createTopic("large", { partitions: 2 });
  // JSON needs six bytes for each of these.
  const value = Buffer.alloc(6 * 1024 * 1024);
  await sendCompressed(
    "large",
    [0, 1].map((partition) => ({ partition, value })),
  );
  await expect(cluster.readTopic("large")).rejects.toMatchObject(
    failure("INVALID_STATE", "exceed the limit of 64 MiB"),
  );
});

test("does not read from an isolated leader that has been replaced", async () => {
  await cluster.createTopic("split", { replicas: [1, 2, 3] });
  await cluster.isolate(1);
  await cluster.waitForLeaderChange("split", 0, { from: 1 });
  await sendOnce(await cluster.leaderOf("split"), "split", "a");
  expect(await valuesOf("split")).toEqual(["a"]);

  // Now no running node knows of the election.
  for (const id of [2, 3]) await cluster.node(id).pause();
  await expect(cluster.readTopic("split", { timeoutMs: 100 })).rejects.toMatchObject(
    failure("TIMEOUT", "may have missed a leader change"),
  );
  for (const id of [2, 3]) await cluster.node(id).resume();
  await cluster.heal();
  await cluster.waitUntilHealthy();
});

test("waits for a new leader after a kill, and rejects a partition that stays offline", async () => {
  await cluster.createTopic("replicated", { replicas: [1, 2, 3] });
  await cluster.createTopic("single", { replicas: [1] });
  await sendOnce(cluster.node(1), "replicated", "a");
  await cluster.node(1).kill();
  expect(await valuesOf("replicated")).toEqual(["a"]);
  await cluster.waitForLeaderChange("single", 0, { from: 1 });
  await expect(cluster.readTopic("single", { timeoutMs: 100 })).rejects.toMatchObject(
    failure("TIMEOUT", "Partition single-0 has no leader"),
  );
});
