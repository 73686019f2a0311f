import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";

let cluster: Cluster;

beforeAll(async () => {
  cluster = await startCluster({ profile: "durable", nodes: 3 });
});

afterAll(() => cluster.close());

/**
 * Connects a producer, and returns a function that commits one record and one offset with it. The
 * topic and the group have the name of the transactional id.
 */
async function connect(transactionalId: string) {
  const topic = transactionalId;
  await cluster.createTopic(topic);
  const producer = kafkaClient(...cluster.brokers).producer({ transactionalId, idempotent: true });
  await producer.connect();
  onTestFinished(() => producer.disconnect());
  return async () => {
    const transaction = await producer.transaction();
    await transaction.send({ topic, messages: [{ value: "a", partition: 0 }] });
    const topics = [{ topic, partitions: [{ partition: 0, offset: "1" }] }];
    await transaction.sendOffsets({ consumerGroupId: transactionalId, topics });
    await transaction.commit();
  };
}

async function lastCommitNode(transactionalId: string): Promise<number | undefined> {
  return (await cluster.requests({ api: "EndTxn", transactionalId, limit: 1 }))[0]?.node;
}

// This test runs before any producer could have caused the creation of __transaction_state.
test("the first transaction of a cluster commits although its coordinator was killed", async () => {
  const transactionalId = "first";
  const killed = await cluster.coordinatorOf({ transactionalId });
  await killed.kill();
  const successor = await cluster.coordinatorOf({ transactionalId });
  const commit = await connect(transactionalId);
  await commit();
  expect(await lastCommitNode(transactionalId)).toBe(successor.id);
  await killed.start();
  await cluster.waitUntilHealthy();
});

test("moveCoordinator moves a transactional id to another node", async () => {
  const transactionalId = "moved";
  const before = await cluster.coordinatorOf({ transactionalId });
  const after = await cluster.moveCoordinator({ transactionalId });
  expect(after).not.toBe(before);
  expect(await cluster.coordinatorOf({ transactionalId })).toBe(after);
  const commit = await connect(transactionalId);
  await commit();
  expect(await lastCommitNode(transactionalId)).toBe(after.id);
});

test("a coordinator is named by either a group or a transactional id", async () => {
  const both = { group: "a", transactionalId: "b" };
  await expect(cluster.coordinatorOf(both)).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  await expect(cluster.moveCoordinator(both)).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
});

test.each([
  "InitProducerId",
  "AddPartitionsToTxn",
  "Produce",
  "AddOffsetsToTxn",
  "TxnOffsetCommit",
  "EndTxn",
])("an error in %s reaches only the producer with the transactional id", async (api) => {
  const transactionalId = `victim-${api}`;
  const error = "TRANSACTIONAL_ID_AUTHORIZATION_FAILED";
  const victim = await connect(transactionalId);
  const bystander = await connect(`bystander-${api}`);
  const fault = await cluster.injectRequestFault({ api, transactionalId, action: "error", error });
  await bystander();
  await expect(victim()).rejects.toThrow("Transactional Id authorization failed");
  expect(await cluster.requests({ fault: fault.id })).toMatchObject([
    { api, transactionalIds: [transactionalId], errors: [error] },
  ]);
});

test.each([
  ["EndTxn", { action: "drop-response" }, { name: "KafkaJSConnectionClosedError" }],
  [
    "EndTxn",
    { action: "error", error: "INVALID_PRODUCER_EPOCH" },
    { type: "INVALID_PRODUCER_EPOCH" },
  ],
  [
    "TxnOffsetCommit",
    { action: "error", error: "ILLEGAL_GENERATION" },
    { type: "ILLEGAL_GENERATION" },
  ],
] as const)("the guide's fault in %s reaches kafkajs: %j", async (api, action, error) => {
  const transactionalId = `guide-${api}-${action.action}`;
  const commit = await connect(transactionalId);
  await cluster.injectRequestFault({ api, transactionalId, times: 1, ...action });
  await expect(commit()).rejects.toMatchObject(error);
});

test("a fault is rejected if its API names no transactional id", async () => {
  const rule = { api: "Fetch", transactionalId: "a", action: "drop-request" } as const;
  await expect(cluster.injectRequestFault(rule)).rejects.toThrow(
    /Fetch requests name no transactionalId.*EndTxn/,
  );
});
