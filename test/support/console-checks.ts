// What the console must show of any cluster. The tests run these against Holdfast and against Apache Kafka.
import kafkajs, { type Kafka } from "kafkajs";
import { expect, onTestFinished } from "vitest";
import { parseAddress } from "../../src/cli/doctor/command.ts";
import { type Broker, ClusterClient } from "../../src/client/cluster-client.ts";
import { Deadline } from "../../src/client/wait.ts";
import { APIS } from "../../src/protocol/apis.ts";
import { type ConsoleClient, isComplete, valuesOf } from "./console-client.ts";
import { disconnectConsumer } from "./kafkajs-log.ts";
import { retryUntilSuccess } from "./until.ts";

/** Creates, lists, configures, explains and deletes a topic. */
export async function checkTopics(api: ConsoleClient, broker: "holdfast" | "kafka"): Promise<void> {
  const topic = "managed";
  await api.call("createTopic", { topic, partitions: 4, config: { "retention.ms": "86400000" } });
  await api.until("topics", { search: "MANAG" }, ({ items }) => {
    expect(items).toMatchObject([{ name: topic, partitionCount: 4, offsetCount: 0 }]);
  });
  expect(await api.call("partitions", { topic, skip: 1, limit: 2 })).toMatchObject({
    total: 4,
    items: [{ partition: 1 }, { partition: 2 }],
  });
  await expect(api.call("createTopic", { topic })).rejects.toMatchObject({ code: "INVALID_STATE" });

  const config = { "retention.ms": null, "min.insync.replicas": "1" };
  await api.call("configureTopic", { topic, config });
  await api.until("topic", { topic }, ({ configs }) => {
    expect(configs.filter(({ name }) => name in config)).toMatchObject([
      { name: "min.insync.replicas", value: "1", source: "topic" },
      { name: "retention.ms", value: "604800000", source: "default" },
    ]);
  });
  await expect(
    api.call("configureTopic", { topic, config: { "retention.ms": "soon" } }),
  ).rejects.toMatchObject({ code: "INVALID_CONFIG" });
  expect(await api.until("explain", { topic, acks: 1 })).toMatchObject({
    broker,
    config: { acks: 1, minInsyncReplicas: 1 },
  });

  await api.call("deleteTopic", { topic });
  await api.until("topics", { search: topic }, ({ total }) => total === 0);
  await expect(api.call("records", { topic: "missing", from: "oldest" })).rejects.toMatchObject({
    code: "NOT_FOUND",
  });
}

/** Browses, filters, tails and produces records. */
export async function checkRecords(api: ConsoleClient, kafka: Kafka): Promise<void> {
  const topic = "browsed";
  await createTopic(api, topic, 3);
  const producer = kafka.producer({ idempotent: true });
  await producer.connect();
  onTestFinished(() => producer.disconnect());
  const startMs = Date.now();
  const messages = Array.from({ length: 100 }, (_, index) => ({
    key: `key-${index}`,
    value: `value-${index}`,
    headers: { parity: index % 2 === 0 ? "even" : "odd" },
    timestamp: String(startMs + index),
  }));
  await producer.send({ topic, messages, compression: kafkajs.CompressionTypes.GZIP });
  const values = messages.map(({ value }) => value);

  const read = async (query: object) =>
    valuesOf(await api.readAll({ topic, from: "oldest", limit: 30, ...query }));
  expect(await read({})).toEqual(values);
  expect(await read({ from: "newest" })).toEqual(values);
  expect(await read({ from: { timestampMs: startMs + 97 } })).toEqual(values.slice(97));
  expect(await read({ filter: { text: "VALUE-77" } })).toEqual(["value-77"]);
  expect(await read({ filter: { key: "y-9", header: "parity=even" } })).toEqual(
    [90, 92, 94, 96, 98].map((index) => `value-${index}`),
  );

  const newest = await api.until("records", { topic, from: "newest", limit: 1 }, isComplete);
  const [last] = newest.records;
  expect(last).toMatchObject({ timestampMs: startMs + 99, compression: "gzip", transaction: null });
  // The console sends a key to the same partition as kafkajs, which imitates Java's producer.
  const key = Buffer.from("key-99").toString("hex");
  const produced = await api.call("produce", {
    topic,
    key,
    value: "00ff3c",
    keyEncoding: "hex",
    encoding: "hex",
  });
  expect(produced).toEqual({ partition: last!.partition, offset: last!.offset + 1 });
  expect(await api.readAll({ topic, from: { cursor: newest.newer } })).toMatchObject([
    { ...produced, key: { data: "key-99" }, value: { encoding: "hex", data: "00ff3c" } },
  ]);

  const { partition } = produced;
  await api.until("partition", { topic, partition }, ({ logs }) => {
    const endOffset = produced.offset + 1;
    const offsets = { logStartOffset: 0, highWatermark: endOffset, logEndOffset: endOffset };
    expect(logs).toMatchObject([{ offsets }, { offsets }, { offsets }]);
  });
}

/** Shows committed, aborted and open transactions. */
export async function checkTransactions(api: ConsoleClient, kafka: Kafka): Promise<void> {
  const topic = "transactional";
  const transactionalId = "writer";
  await createTopic(api, topic, 1);
  const producer = kafka.producer({ transactionalId, transactionTimeout: 600_000 });
  await producer.connect();
  onTestFinished(() => producer.disconnect());
  const begin = async (value: string) => {
    const transaction = await producer.transaction();
    await transaction.send({ topic, messages: [{ value }] });
    return transaction;
  };
  await (await begin("dropped")).abort();
  await (await begin("kept")).commit();
  const open = await begin("open");

  const outcomes = ["aborted", "abort-marker", "committed", "commit-marker", "pending"];
  await api.until("records", { topic, from: "oldest" }, ({ records }) => {
    expect(records.map(({ transaction }) => transaction)).toEqual(outcomes);
  });
  const backward = await api.readAll({ topic, from: "newest", limit: 1 });
  expect(backward.map(({ transaction }) => transaction)).toEqual(outcomes);
  const committed = await api.readAll({ topic, from: "newest", isolation: "read_committed" });
  expect(valuesOf(committed)).toEqual(["kept"]);

  await api.until("transactions", {}, ({ items }) => {
    const topics = [{ topic, partitions: [0] }];
    expect(items).toMatchObject([{ transactionalId, state: "Ongoing", topics }]);
  });
  const { tail } = await api.until("records", { topic, from: "newest" }, isComplete);
  await open.commit();
  await api.until("records", { topic, from: { tail } }, ({ records, losses, warnings }) => {
    expect(records).toMatchObject([{ offset: 4, transaction: "committed" }, { offset: 5 }]);
    expect([...losses, ...warnings]).toEqual([]);
  });
  await api.until("transactions", {}, ({ total }) => total === 0);
}

/** Shows a group's lag as it grows and shrinks, and the group's members. */
export async function checkLag(api: ConsoleClient, kafka: Kafka): Promise<void> {
  const topic = "lagging";
  const group = "readers";
  await createTopic(api, topic, 2);
  for (const partition of [0, 0, 0, 1]) await api.call("produce", { topic, partition, value: "v" });
  await retryUntilSuccess(() => commitFirstRecords(api, group, topic));
  await api.until("groups", { topic }, ({ items }) => {
    expect(items).toMatchObject([{ groupId: group, state: "Empty", topics: [topic], lag: 2 }]);
  });
  await api.call("produce", { topic, partition: 1, value: "v" });
  await api.until("groupPartitions", { group }, ({ items }) => {
    expect(items).toMatchObject([
      { partition: 0, committedOffset: 1, highWatermark: 3, lag: 2, memberId: null },
      { partition: 1, committedOffset: 1, highWatermark: 2, lag: 1, memberId: null },
    ]);
  });

  const consumer = kafka.consumer({ groupId: group, maxWaitTimeInMs: 100 });
  await consumer.subscribe({ topic });
  onTestFinished(() => disconnectConsumer(consumer));
  await consumer.run({ eachMessage: () => Promise.resolve() });
  const { lagHistory } = await api.until("group", { group }, (details) => {
    const members = [{ clientId: "test", assignment: [{ topic, partitions: [0, 1] }] }];
    expect(details).toMatchObject({ state: "Stable", type: "classic", lag: 0, members });
  });
  expect(lagHistory.values).toEqual(expect.arrayContaining([2, 3, 0]));
}

/**
 * Shows a KIP-848 group, named like its topic "handover", in the middle of a rebalance: the member
 * "first" still owns a partition that is meant for "second".
 */
export async function checkReconcilingGroup(api: ConsoleClient): Promise<void> {
  const topic = "handover";
  const group = "handover";
  await createTopic(api, topic, 2);
  const join = (memberId: string) =>
    retryUntilSuccess(async () => {
      const subscription = { subscribedTopicNames: [topic], serverAssignor: "range" };
      const request = {
        groupId: group,
        memberId,
        memberEpoch: 0,
        rebalanceTimeoutMs: 600_000,
        topicPartitions: [],
        ...subscription,
      };
      const response = await withCoordinator(api, group, ({ send }) =>
        send(APIS.consumerGroupHeartbeat, 1, request),
      );
      expect(response.errorCode).toBe(0);
      return response;
    });
  // The coordinator may not know the topic yet, and it computes at most one assignment per second.
  const oldEpoch = await retryUntilSuccess(async () => {
    const { assignment, memberEpoch } = await join("first");
    expect(assignment?.topicPartitions).toHaveLength(1);
    return memberEpoch;
  });
  const epoch = oldEpoch + 1;
  await retryUntilSuccess(async () => expect((await join("second")).memberEpoch).toBe(epoch));

  const only = (...partitions: number[]) => [{ topic, partitions }];
  await api.until("group", { group }, ({ members, ...details }) => {
    const epochs = { group: epoch, assignment: epoch };
    expect(details).toMatchObject({
      type: "consumer",
      state: "Reconciling",
      assignor: "range",
      epochs,
    });
    expect(members.toSorted((a, b) => a.memberId.localeCompare(b.memberId))).toMatchObject([
      { memberEpoch: oldEpoch, assignment: only(0, 1), targetAssignment: only(0) },
      { memberEpoch: epoch, assignment: [], targetAssignment: only(1), protocol: "consumer" },
    ]);
  });
}

/** Creates a topic with three replicas, and waits until all its leaders serve it. */
export async function createTopic(
  api: ConsoleClient,
  topic: string,
  partitions: number,
  config: Readonly<Record<string, string>> = {},
): Promise<void> {
  await api.call("createTopic", { topic, partitions, replicationFactor: 3, config });
  await api.until("records", { topic, from: "newest" }, isComplete);
}

/** Commits offset 1 of two partitions. The kafkajs admin client would take five seconds for it. */
async function commitFirstRecords(
  api: ConsoleClient,
  groupId: string,
  name: string,
): Promise<void> {
  const partitions = [0, 1].map((partitionIndex) => ({
    partitionIndex,
    committedOffset: 1,
    committedMetadata: null,
  }));
  const { topics } = await withCoordinator(api, groupId, ({ send }) =>
    send(APIS.offsetCommit, 8, { groupId, topics: [{ name, partitions }] }),
  );
  expect(topics[0]?.partitions).toMatchObject([{ errorCode: 0 }, { errorCode: 0 }]);
}

async function withCoordinator<T>(
  api: ConsoleClient,
  key: string,
  attempt: (broker: Broker) => Promise<T>,
): Promise<T> {
  const bootstrapServers = (await api.call("session", {})).bootstrapServers.map(parseAddress);
  const client = new ClusterClient({ bootstrapServers, clientId: "test", timeoutMs: Infinity });
  const deadline = new Deadline(new AbortController().signal);
  return client
    .withCoordinator(deadline, { type: "group", key }, attempt)
    .finally(() => client.close());
}
