import { globSync } from "node:fs";
import { dirname } from "node:path";
import kafkajs from "kafkajs";
import { expect, onTestFinished, test } from "vitest";
import { parseAddress } from "../../../src/base/address.ts";
import { Connection } from "../../../src/client/connection.ts";
import { type ClusterNode, startCluster } from "../../../src/index.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { errorName } from "../../../src/protocol/errors/kafka-error.ts";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { textWith } from "../../support/cli.ts";
import { startNodes } from "../../support/clusters.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { until } from "../../support/until.ts";
import {
  brokersAt,
  FAST_FAILOVER,
  partitionAt,
  send,
  sendOnce,
  valuesIn,
  withAdmin,
} from "./kafkajs.ts";

test("the kafka profile is reported to clients, does not fsync, and lists no fenced broker", async () => {
  await using cluster = await startCluster({
    profile: "kafka",
    topics: { orders: {} },
    // Prevent age-based writeback on a slow machine.
    config: { ...FAST_FAILOVER, "holdfast.disk.page.cache.age.ms": 3_600_000 },
  });
  expect([cluster.profile, (await cluster.status()).profile]).toEqual(["kafka", "kafka"]);
  const broker = {
    type: kafkajs.ConfigResourceTypes.BROKER,
    name: "1",
    configNames: ["holdfast.profile"],
  };
  const { resources } = await withAdmin(cluster.node(1), (admin) =>
    admin.describeConfigs({ resources: [broker], includeSynonyms: false }),
  );
  expect(resources[0]?.configEntries).toMatchObject([{ configValue: "kafka" }]);

  await send(cluster, "orders", "before");
  await cluster.powerOff();
  await startNodes(cluster.nodes);
  await cluster.waitUntilHealthy();
  await send(cluster, "orders", "after");
  expect(await valuesIn(cluster, "orders")).toEqual(["after"]);

  // The leader may remove a lagging broker from the ISR before the controller fences it.
  await cluster.node(3).kill();
  const hasLeftIsr = async () => !(await partitionAt(cluster.node(1), "orders")).isr.includes(3);
  await until(hasLeftIsr, "node 3 has left the ISR");
  await until(async () => !(await brokersAt(cluster.node(1))).includes(3), "node 3 is not listed");
  expect(await brokersAt(cluster.node(1))).toEqual([1, 2]);
});

test("with the kafka profile, kafkajs fails to subscribe to a topic that it creates, but can send to one", async () => {
  await using cluster = await startCluster({ profile: "kafka", nodes: 1 });
  const kafka = kafkaClient(...cluster.brokers);
  const consumer = kafka.consumer({ groupId: "billing" });
  const producer = kafka.producer();
  for (const client of [consumer, producer]) {
    await client.connect();
    onTestFinished(() => client.disconnect());
  }

  await expect(consumer.subscribe({ topic: "orders" })).rejects.toMatchObject({
    type: "UNKNOWN_TOPIC_OR_PARTITION",
  });
  const listTopics = () => withAdmin(cluster.node(1), (admin) => admin.listTopics());
  await until(async () => (await listTopics()).includes("orders"), "the topic exists");
  await consumer.subscribe({ topic: "orders" });

  const sent = await producer.send({ topic: "invoices", messages: [{ value: "a" }] });
  expect(sent).toMatchObject([{ baseOffset: "0" }]);
});

test.for([
  ["kafka", 1_000],
  ["durable", 800],
] as const)(
  "with the %s profile, a Fetch gets %i bytes, and the audit counts the whole batches",
  async ([profile, sizeBytes]) => {
    await using cluster = await startCluster({ profile, nodes: 1, topics: { orders: {} } });
    // Each batch has 400 bytes.
    for (const letter of "abc") await send(cluster, "orders", letter.repeat(330));
    expect((await fetchOrders(cluster.node(1))).records).toHaveLength(sizeBytes);
    expect(await cluster.audit()).toMatchObject({ ok: true, totals: { stored: 3, delivered: 2 } });
  },
);

test("with the durable profile, each broker names itself as the controller, so that kafkajs avoids a killed one", async () => {
  await using cluster = await startCluster({ profile: "durable" });
  for (const node of cluster.nodes) expect(await controllersAt(node)).toEqual(new Set([node.id]));
});

test("with the kafka profile, a broker also names the others as the controller", async () => {
  await using cluster = await startCluster({ profile: "kafka" });
  await until(async () => (await controllersAt(cluster.node(1))).size === 3, "all three are named");
});

const FULL = { fault: { kind: "error", code: "ENOSPC" }, operation: "writev" } as const;

test("with the kafka profile, the scenario full-disk crashes the leader, and restarts it after the failover", async () => {
  await using cluster = await startCluster({
    config: FAST_FAILOVER,
    topics: { orders: { replicas: [1, 2, 3] } },
  });
  const { pid } = cluster.node(1);
  const traffic = cluster.keepSending("orders", (id) => send(cluster, "orders", id));
  await traffic.waitForAcks(1);
  const { steps } = await cluster.scenario("full-disk");
  expect(await cluster.node(1).logs()).toMatch(/Exiting: .*ENOSPC|ENOSPC.*Exiting: /);
  expect(steps.at(-1)).toMatch(/^Node [23] became the leader/);
  expect(cluster.node(1).state).toBe("running");
  expect(cluster.node(1).pid).not.toBe(pid);
  expect(await traffic.stop()).toMatchObject({ lost: [] });
  expect(await cluster.audit()).toMatchObject({ ok: true });
});

test("with the kafka profile, a full log directory stays offline until a restart, and the last one ends the node", () =>
  withTemporaryFolder(async (folder) => {
    const config = {
      "metadata.log.dir": `${folder}/metadata`,
      "log.dirs": `${folder}/a,${folder}/b`,
    };
    await using cluster = await startCluster({ nodes: [{ config }] });
    const node = cluster.node(1);
    const { pid } = node;
    // One after the other, the topics get a directory each. A log keeps its directory only once it has files.
    for (const topic of ["orders", "invoices"]) {
      await cluster.createTopic(topic);
      await sendOnce(node, topic, "first");
    }
    expect(globSync("*/{orders,invoices}-0", { cwd: folder }).map(dirname).sort()).toEqual([
      "a",
      "b",
    ]);

    // The node outlives this fault, and the scenario restarts it all the same.
    const traffic = cluster.keepSending("orders", (id) => send(cluster, "orders", id));
    await cluster.scenario("full-disk");
    expect(await traffic.stop()).toMatchObject({ lost: [] });
    expect(await node.logs()).not.toContain("Exiting");
    expect(node.pid).not.toBe(pid);

    await node.injectDiskFault({ ...FULL, path: "orders-0/*.log" });
    await expect(sendOnce(node, "orders", "rejected")).rejects.toThrow();
    await sendOnce(node, "invoices", "accepted");
    await node.injectDiskFault({ ...FULL, path: "invoices-0/*.log" });
    await expect(sendOnce(node, "invoices", "rejected")).rejects.toThrow();
    await until(() => node.state === "crashed", "the node has exited");
  }));

test("with the kafka profile, a single node survives a failed read, but not a full disk", async () => {
  await using cluster = await startCluster({
    nodes: 1,
    topics: { orders: { partitions: 1 } },
    config: { ...FAST_FAILOVER, "holdfast.tail.cache.bytes": 0 },
  });
  const node = cluster.node(1);
  await sendOnce(node, "orders", "a");
  const path = "orders-0/*.log";
  await node.injectDiskFault({ fault: { kind: "error" }, operation: "read", path });
  expect(errorName((await fetchOrders(node)).errorCode)).toBe("UNKNOWN_SERVER_ERROR");
  expect(await valuesIn(cluster, "orders")).toEqual(["a"]);

  const full = await node.injectDiskFault({ ...FULL, sticky: true });
  await expect(sendOnce(node, "orders", "rejected")).rejects.toThrow();
  await until(() => node.state === "crashed", "the node has exited");
  await expect(node.start()).rejects.toMatchObject({
    code: "START_FAILED",
    message: textWith("ENOSPC"),
  });
  await full.remove();
  await node.start();
  expect(await valuesIn(cluster, "orders")).toEqual(["a"]);
});

/** Fetches up to 1,000 bytes from the start of orders-0. */
async function fetchOrders(node: ClusterNode) {
  const options = { clientId: "reader", timeoutMs: 60_000 };
  const connection = await Connection.open(parseAddress(node.address)!, options);
  onTestFinished(() => connection.close());
  const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000 }];
  const { responses } = await connection.send(APIS.fetch, 12, {
    maxWaitMs: 0,
    minBytes: 1,
    topics: [{ topic: "orders", partitions }],
    forgottenTopicsData: [],
  });
  return responses[0]!.partitions[0]!;
}

/** Returns the controller ids in 20 Metadata and 20 DescribeCluster responses of a node. */
async function controllersAt(node: ClusterNode): Promise<Set<number>> {
  const options = { clientId: "admin", timeoutMs: 60_000 };
  const connection = await Connection.open(parseAddress(node.address)!, options);
  onTestFinished(() => connection.close());
  const requests = Array.from({ length: 20 }, () => [
    connection.send(APIS.metadata, 12, { topics: [], includeTopicAuthorizedOperations: false }),
    connection.send(APIS.describeCluster, 0, {
      includeClusterAuthorizedOperations: false,
      includeFencedBrokers: false,
    }),
  ]);
  return new Set((await Promise.all(requests.flat())).map(({ controllerId }) => controllerId));
}
