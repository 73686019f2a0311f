import { CompressionTypes } from "kafkajs";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { ClusterClient } from "../../../src/client/cluster-client.ts";
import { groupLag } from "../../../src/client/group-lag.ts";
import { describeTopic } from "../../../src/client/live-topic.ts";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { headerOf } from "../../../src/audit/codecs/wire-format.ts";
import { startSchemaRegistry } from "../../../src/kit/targets/schema-registry/server.ts";
import { RegistryClient } from "../../../src/run/application/delivery/common/registry-client.ts";
import type { DeliveryOptions } from "../../../src/run/application/delivery/spec.ts";
import type { DeliveryTracker } from "../../../src/run/application/delivery/tracker.ts";
import { killNow } from "../../support/clusters.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { until } from "../../support/until.ts";
import {
  finish,
  trackerOf,
  trackerWithTimeline,
} from "../../unit/run/application/delivery/support.ts";

let cluster: Cluster;

beforeAll(async () => {
  // These are unsafe, as Kafka's defaults are.
  const config = { "min.insync.replicas": 1, "log.flush.interval.messages": 1_000_000 };
  cluster = await startCluster({ profile: "durable", nodes: 3, config });
});

afterAll(() => cluster.close());

function connect(clientId: string): ClusterClient {
  const bootstrapServers = cluster.brokers.map((address) => {
    const { hostname, port } = new URL(`kafka://${address}`);
    return { host: hostname, port: Number(port) };
  });
  const client = new ClusterClient({ bootstrapServers, clientId, timeoutMs: 10_000 });
  onTestFinished(() => client.close());
  return client;
}

async function prepare(options: DeliveryOptions): Promise<DeliveryTracker> {
  const tracker = trackerOf(options, { connect });
  await tracker.prepare();
  return tracker;
}

async function transactionalProducer(transactionalId: string) {
  const producer = kafkaClient(...cluster.brokers).producer({ transactionalId, idempotent: true });
  await producer.connect();
  onTestFinished(() => producer.disconnect());
  return producer;
}

test.for([
  ["new", null, 2],
  ["declared", {}, 2],
  ["two-replicas", { replicationFactor: 2 }, 1],
  ["configured", { config: { "min.insync.replicas": 1 } }, 1],
] as const)(
  "a feed makes its topic as durable as the topic allows: %s",
  async ([topic, options, minIsr]) => {
    if (options !== null) await cluster.createTopic(topic, options);
    await prepare({ feed: `topic:${topic}`, expect: ["topic:unused"] });
    const client = connect("test");
    const { config } = await client.withAnyBroker((send) => describeTopic(send, topic, null));
    expect(config).toMatchObject({ minInsyncReplicas: minIsr, flushMessages: 1 });
  },
);

test("a topic sink and a group's lag count committed records only", async () => {
  const topic = "invoices";
  await cluster.createTopic(topic, { partitions: 1 });
  const producer = await transactionalProducer(topic);
  const plain = kafkaClient(...cluster.brokers).producer();
  await plain.connect();
  onTestFinished(() => plain.disconnect());
  await plain.send({ topic, messages: [{ value: "old" }] });
  const tracker = await prepare({
    accepted: "stdout:(.+)",
    expect: [`topic:${topic}`],
    orExpect: ["topic:never-created"],
  });
  for (const text of ["old", "aborted", "key", "value", "header", "open", "hidden"]) {
    tracker.onOutput({ timeMs: 0, process: "application", stream: "stdout", text });
  }
  const aborted = await producer.transaction();
  await aborted.send({ topic, messages: [{ value: "aborted" }] });
  await aborted.abort();
  const committed = await producer.transaction();
  const messages = [
    { key: "key", value: "key" },
    { value: "value" },
    { value: null, headers: { id: "header" } },
  ];
  await committed.send({ topic, messages, compression: CompressionTypes.GZIP });
  await committed.sendOffsets({
    consumerGroupId: "billing",
    topics: [{ topic, partitions: [{ partition: 0, offset: "4" }] }],
  });
  await committed.commit();
  await (await producer.transaction()).send({ topic, messages: [{ value: "open" }] });
  await plain.send({ topic, messages: [{ value: "hidden" }] });

  const client = connect("test");
  const lagOf = (group: string) => groupLag(client, group, [topic, "never-created"]);
  await expect
    .poll(() => lagOf("billing"), { timeout: 30_000 })
    .toEqual({ pending: 2, committed: 4, offsets: [{ topic, partition: 0, offset: 4 }] });
  await expect
    .poll(() => lagOf("new"), { timeout: 30_000 })
    .toEqual({ pending: 4, committed: 0, offsets: [] });
  client.close();
  expect(await lagOf("billing")).toBeNull();
  const gaps: unknown = expect.arrayContaining([{ kind: "open-transaction", inputs: [6] }]);
  expect((await finish(tracker)).sinks.map(({ contents }) => contents)).toMatchObject([
    { inputs: [2, 3, 4], offsets: [3, 4, 5], gaps },
    { inputs: [], gaps: [], error: null },
  ]);
});

test.for(["json", "avro"])(
  "a topic of %s results has a new form for each field that differs, for the audit to judge",
  async (format) => {
    const topic = `results-${format}`;
    await cluster.createTopic(topic, { partitions: 1 });
    const registry = await startSchemaRegistry({}, null);
    onTestFinished(() => registry.close());
    const fields = ["id", "status", "host", "attempt"].map((name) => ({ name, type: "string" }));
    const text = JSON.stringify({ type: "record", name: "Result", fields });
    const schema = await new RegistryClient(registry.url).register(topic, {
      format: "avro",
      text,
      references: [],
    });
    const producer = kafkaClient(...cluster.brokers).producer();
    await producer.connect();
    onTestFinished(() => producer.disconnect());
    const ids: string[] = [];
    const writeStdin = (line: string) => Promise.resolve(ids.push(line.trim()) > 0);
    const { tracker, append } = trackerWithTimeline(
      { feed: "stdin", value: "{id}", expect: [`topic:${topic}`] },
      { connect, writeStdin, schemaRegistryUrl: registry.url },
    );
    const write = (input: number, status: string, host: string, attempt: string) => {
      const result = { id: ids[input]!, status, host, attempt };
      const strings = Object.values(result).map((each) =>
        Buffer.from([2 * each.length, ...Buffer.from(each)]),
      );
      const value =
        format === "json"
          ? JSON.stringify(result)
          : Buffer.concat([headerOf(schema.id), ...strings]);
      return producer.send({ topic, messages: [{ value }] });
    };
    await tracker.prepare();
    tracker.pauseFeed(true);
    tracker.startFeed();
    await tracker.feedControl!.send([null, null, null, null]);
    for (const input of [0, 1]) await write(input, "billed", "alpha", "1");
    await expect
      .poll(() => tracker.poll().then(() => tracker.deliveries.arrivedCount), { timeout: 30_000 })
      .toBe(2);
    append({ kind: "step-begin", names: ["application-crash"] });
    await write(2, "billed", "beta", "2");
    await write(3, "failed", "beta", "1");
    expect((await finish(tracker)).sinks[0]!.contents!.gaps).toMatchObject([
      {
        kind: "new-form",
        inputs: [2, 3],
        line: expect.stringContaining('"host":"beta"') as unknown,
      },
      { kind: "new-form", inputs: [2], line: expect.stringContaining('"attempt":"2"') as unknown },
      {
        kind: "new-form",
        inputs: [3],
        line: expect.stringContaining('"status":"failed"') as unknown,
      },
    ]);
  },
);

test("an id behind a transaction that was open before the run is hidden, not missing", async () => {
  const topic = "shared-invoices";
  await cluster.createTopic(topic, { partitions: 1 });
  const foreign = await transactionalProducer(topic);
  await (await foreign.transaction()).send({ topic, messages: [{ value: "foreign" }] });
  const tracker = await prepare({ accepted: "stdout:(.+)", expect: [`topic:${topic}`] });
  tracker.onOutput({ timeMs: 0, process: "application", stream: "stdout", text: "hidden" });
  const plain = kafkaClient(...cluster.brokers).producer();
  await plain.connect();
  onTestFinished(() => plain.disconnect());
  await plain.send({ topic, messages: [{ value: "hidden" }] });
  expect((await finish(tracker)).sinks[0]?.contents?.gaps).toEqual([
    { kind: "open-transaction", inputs: [0] },
  ]);
});

test("a missing output topic gets one partition more than the input, unless the application creates it", async () => {
  await cluster.createTopic("carts", { partitions: 2 });
  const tracker = await prepare({
    feed: "topic:carts",
    expect: ["topic:checkouts"],
    orExpect: ["topic:own"],
  });
  expect(tracker.lacksOutputTopic).toBe(true);
  await cluster.createTopic("own", { partitions: 1 });
  await tracker.createOutputTopics();
  const client = connect("test");
  const counts = async () =>
    (await client.metadata(["checkouts", "own"])).topics.map((each) => each.partitions.length);
  await expect.poll(counts, { timeout: 30_000 }).toEqual([3, 1]);
  await finish(tracker);
});

test("the topic feed stores each accepted id once and in order, across a leader kill and a power loss", async () => {
  const feeding = await prepare({ feed: "topic:orders", rate: 500, expect: ["stdout:(.+)"] });
  const reading = await prepare({ accepted: "stdout:(.+)", expect: ["topic:orders"] });
  const acceptMore = async () => {
    const { length } = feeding.deliveries.ids;
    await until(() => feeding.deliveries.ids.length > length + 200, "more inputs are accepted");
  };
  feeding.startFeed();
  await acceptMore();
  const leader = await cluster.leaderOf("orders", 0);
  await leader.kill();
  await reading.poll();
  await acceptMore();
  await leader.start();
  await cluster.waitUntilHealthy();
  await killNow(cluster.nodes, "powerOff");
  await Promise.all(cluster.nodes.map((node) => node.start()));
  await cluster.waitUntilHealthy();
  await acceptMore();

  const { ids, partitions, offsets } = await finish(feeding);
  for (const text of ids)
    reading.onOutput({ timeMs: 0, process: "application", stream: "stdout", text });
  const sink = (await finish(reading)).sinks[0]!.contents!;
  expect(sink.error).toBeNull();
  expect(sink.inputs).toHaveLength(ids.length);
  for (const partition of [0, 1, 2]) {
    const fed = ids.flatMap((_, index) =>
      partitions[index] === partition ? [[index, offsets[index]]] : [],
    );
    const stored = sink.inputs.flatMap((index, position) =>
      sink.partitions[position] === partition ? [[index, sink.offsets[position]]] : [],
    );
    expect(fed.length).toBeGreaterThan(0);
    expect(stored).toEqual(fed);
  }
});

test("the topic feed gives each partition one key if the order is checked", async () => {
  const topic = "ordered-orders";
  const reading = await prepare({ accepted: "stdout:(.+)", expect: [`topic:${topic}`] });
  const feeding = await prepare({ feed: `topic:${topic}`, guarantee: ["ordered"], rate: 500 });
  feeding.startFeed();
  await until(() => feeding.deliveries.ids.length > 30, "inputs are accepted");
  await feeding.finish();
  for (let number = 0; number < 50; number += 1)
    reading.onOutput({
      timeMs: 0,
      process: "application",
      stream: "stdout",
      text: `key-${number}`,
    });
  const { inputs, partitions } = (await finish(reading)).sinks[0]!.contents!;
  expect(inputs).toHaveLength(feeding.deliveries.ids.length);
  expect([new Set(inputs).size, new Set(partitions).size]).toEqual([3, 3]);
});
