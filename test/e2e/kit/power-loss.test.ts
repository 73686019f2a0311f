import { afterAll, beforeAll, expect, test } from "vitest";
import { Connection } from "../../../src/client/connection.ts";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { portOf } from "../../support/clusters.ts";
import { kafkaClient, readTopic } from "../../support/kafkajs-log.ts";
import { until } from "../../support/until.ts";

/** Kafka's default for flush.messages, Long.MAX_VALUE. */
const NEVER = "9223372036854775807";
const VALUES = ["1", "2", "3"];

let cluster: Cluster;
let topicCount = 0;

beforeAll(async () => {
  cluster = await startCluster({
    profile: "durable",
    nodes: 3,
    config: {
      "offsets.topic.num.partitions": 1,
      "group.initial.rebalance.delay.ms": 0,
      // Prevent age-based writeback on a slow machine.
      "holdfast.disk.page.cache.age.ms": 3_600_000,
    },
  });
});
afterAll(() => cluster.close());

test("kill -9 of all nodes loses nothing, and a power loss after the restart still loses unsynced records", async () => {
  const read = await writeToNewTopics();
  await killAllPids();
  await restart();
  expect(await read()).toEqual({ neverFlushed: VALUES, alwaysFlushed: VALUES });
  await cluster.powerOff();
  await restart();
  expect(await read()).toEqual({ neverFlushed: [], alwaysFlushed: VALUES });
});

test("kill -9 of paused nodes loses nothing", async () => {
  const read = await writeToNewTopics();
  await pauseAll();
  await killAllPids();
  await restart();
  expect(await read()).toEqual({ neverFlushed: VALUES, alwaysFlushed: VALUES });
});

test.each([
  ["running", () => Promise.resolve()],
  ["paused", pauseAll],
  ["killed", killAllPids],
])(
  "a power loss of %s nodes loses acknowledged records, unless they were fsynced",
  async (_state, prepare) => {
    const read = await writeToNewTopics();
    await prepare();
    await cluster.powerOff();
    await restart();
    expect(await read()).toEqual({ neverFlushed: [], alwaysFlushed: VALUES });
  },
);

test.each(["start", "wipeDisk"] as const)(
  "a node without power keeps its connections open and silent until %s",
  async (operation) => {
    const node = cluster.node(1);
    const address = { host: "127.0.0.1", port: portOf(node) };
    const connect = () => Connection.open(address, { clientId: "test", timeoutMs: 600_000 });
    const earlier = await connect();
    await earlier.request(APIS.apiVersions, 0, {});
    await node.powerOff();
    const connections = [earlier, await connect()];
    const results = Promise.allSettled(
      connections.map((each) => each.request(APIS.apiVersions, 0, {})),
    );

    for (const call of ["resume", "pause", "stop", "kill"] as const)
      await expect(node[call]()).rejects.toThrow("its state is powered-off. Start it first.");
    await node.powerOff();
    expect((await cluster.status()).nodes[0]).toMatchObject({ state: "powered-off", pid: null });
    expect(connections.map(({ isClosed }) => isClosed)).toEqual([false, false]);

    await node[operation]();
    const closed = { status: "rejected", reason: { failure: { kind: "closed" } } };
    expect(await results).toMatchObject([closed, closed]);
    await restart();
  },
);

/**
 * Writes VALUES with acks=all to a topic that is never fsynced, and to one with flush.messages=1.
 * Returns a function that reads both.
 */
async function writeToNewTopics() {
  topicCount += 1;
  const never = `never-${topicCount}`;
  const always = `always-${topicCount}`;
  await cluster.createTopic(never, { config: { "flush.messages": NEVER } });
  await cluster.createTopic(always, { config: { "flush.messages": 1 } });
  const kafka = kafkaClient(...cluster.brokers);
  const producer = kafka.producer({ idempotent: true });
  await producer.connect();
  for (const topic of [never, always]) {
    for (const value of VALUES) await producer.send({ topic, acks: -1, messages: [{ value }] });
  }
  await producer.disconnect();
  const valuesIn = async (topic: string) =>
    (await readTopic(kafka, topic)).map(({ value }) => value);
  return async () => ({
    neverFlushed: await valuesIn(never),
    alwaysFlushed: await valuesIn(always),
  });
}

/** Sends SIGKILL behind the cluster's back, as a user's shell would. */
async function killAllPids(): Promise<void> {
  for (const pid of cluster.nodes.map((node) => node.pid)) process.kill(pid, "SIGKILL");
  await until(
    () => cluster.nodes.every(({ state }) => state === "killed"),
    "the cluster has noticed that all nodes have exited",
  );
}

async function pauseAll(): Promise<void> {
  await Promise.all(cluster.nodes.map((node) => node.pause()));
}

async function restart(): Promise<void> {
  await cluster.start();
  await cluster.waitUntilHealthy();
}
