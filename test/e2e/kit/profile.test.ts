import kafkajs from "kafkajs";
import { expect, onTestFinished, test } from "vitest";
import { parseAddress } from "../../../src/base/address.ts";
import { Connection } from "../../../src/client/connection.ts";
import { type ClusterNode, startCluster } from "../../../src/index.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { startNodes } from "../../support/clusters.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { until } from "../../support/until.ts";
import { brokersAt, FAST_FAILOVER, partitionAt, send, valuesIn, withAdmin } from "./kafkajs.ts";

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
    const connection = await Connection.open(parseAddress(cluster.node(1).address)!, {
      clientId: "reader",
      timeoutMs: 60_000,
    });
    onTestFinished(() => connection.close());
    const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000 }];
    const { responses } = await connection.send(APIS.fetch, 12, {
      maxWaitMs: 0,
      minBytes: 1,
      topics: [{ topic: "orders", partitions }],
      forgottenTopicsData: [],
    });
    expect(responses[0]?.partitions[0]?.records).toHaveLength(sizeBytes);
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
