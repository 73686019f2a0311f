// The operations that change a topic or a broker, with kafkajs as the observer.
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { probeTcp } from "../../../src/run/application/processes/readiness.ts";
import { FAST_FAILOVER, send, sendOnce, valuesIn } from "./kafkajs.ts";

let cluster: Cluster;

beforeAll(async () => {
  cluster = await startCluster({
    profile: "durable",
    config: FAST_FAILOVER,
    topics: { orders: { partitions: 1 } },
    groups: { workers: { config: { "share.auto.offset.reset": "earliest" } } },
  });
  await send(cluster, "orders", "a");
});
afterAll(() => cluster.close());

async function replicasOf(topic: string): Promise<(readonly number[])[]> {
  const { partitions } = await cluster.status();
  return partitions.filter((each) => each.topic === topic).map(({ replicas }) => replicas);
}

test("reassign moves a partition with its records to another broker", async () => {
  const [previous] = await replicasOf("orders");
  expect(await cluster.reassign("orders", 0, [1])).toEqual(previous);
  await cluster.reassign("orders", 0, [2, 3]);
  expect(await replicasOf("orders")).toEqual([[2, 3]]);
  expect(await valuesIn(cluster, "orders")).toEqual(["a"]);
});

test("reassign rejects a replica that is no broker", async () => {
  await expect(cluster.reassign("orders", 0, [9])).rejects.toThrow(
    /AlterPartitionReassignments failed.*9/,
  );
});

test("the timeline has no operation that was rejected or has changed nothing", async () => {
  // Without a replica, node 1 cannot become the leader.
  await cluster.reassign("orders", 0, [2, 3]);
  const faults = async () => (await cluster.audit()).timeline.faults.map(({ kind }) => kind);
  const before = await faults();
  const results = await Promise.allSettled([
    cluster.moveLeader("orders", 7),
    cluster.moveLeader("orders", 0, { to: 1 }),
    cluster.rebalance("unknown-group"),
    cluster.addPartitions("typo"),
    cluster.reassign("orders", 0, [9]),
    cluster.configureTopic("orders", { "flush.ms": "soon" }),
    cluster.electUnclean("typo"),
  ]);
  expect(results.filter(({ status }) => status === "fulfilled")).toEqual([]);
  await cluster.moveLeader("orders", 0, { to: await cluster.electUnclean("orders") });
  expect(await faults()).toEqual(before);

  await cluster.moveLeader("orders");
  await cluster.moveCoordinator({ group: "unknown-group" });
  await cluster.configureTopic("orders", { "flush.ms": null });
  expect(await faults()).toEqual([...before, "move-leader", "move-coordinator", "configure-topic"]);
});

test("configureTopic returns the configs that undo it", async () => {
  const set = (value: string | null) => cluster.configureTopic("orders", { "flush.ms": value });
  expect(await set("5")).toEqual({ "flush.ms": null });
  expect(await set(null)).toEqual({ "flush.ms": "5" });
});

test("configureGroup changes what the option groups has set, and rejects a bad key or value", async () => {
  const change = { "share.auto.offset.reset": null, "share.delivery.count.limit": 3 };
  const undo = await cluster.configureGroup("workers", change);
  expect(undo).toEqual({
    "share.auto.offset.reset": "earliest",
    "share.delivery.count.limit": null,
  });
  expect(await cluster.configureGroup("workers", undo)).toEqual({
    "share.auto.offset.reset": null,
    "share.delivery.count.limit": "3",
  });
  for (const key of ["share.auto.offset.reset", "auto.offset.reset"]) {
    const call = cluster.configureGroup("workers", { [key]: "first" });
    await expect(call).rejects.toThrow(new RegExp(`^Cannot configure group "workers": .*${key}`));
    await expect(call).rejects.toMatchObject({ code: "INVALID_CONFIG" });
  }
});

test("configureTopic takes numbers and booleans, as createTopic does", async () => {
  const config = { "flush.ms": 0, "unclean.leader.election.enable": false };
  const undo = await cluster.configureTopic("orders", config);
  expect(await cluster.configureTopic("orders", undo)).toEqual({
    "flush.ms": "0",
    "unclean.leader.election.enable": "false",
  });
});

test("changeAddress closes the old port, and clients find the new one", async () => {
  const oldPort = Number(cluster.node(3).address.split(":")[1]);
  await cluster.node(3).changeAddress();
  await cluster.moveLeader("orders", 0, { to: 3 });
  expect(await probeTcp(oldPort)).not.toBeNull();
  expect(await valuesIn(cluster, "orders")).toEqual(["a"]);
});

test("addPartitions adds to the current count", async () => {
  expect(await cluster.addPartitions("orders", 2)).toBe(3);
  expect(await replicasOf("orders")).toHaveLength(3);
});

test("createTopic gives each partition the replicas, of which the first leads", async () => {
  await cluster.createTopic("placed", { partitions: 2, replicas: [3, 1] });
  expect(await replicasOf("placed")).toEqual([
    [3, 1],
    [3, 1],
  ]);
  expect((await cluster.leaderOf("placed", 1)).id).toBe(3);
  await expect(cluster.createTopic("bad", { replicas: [1, 9] })).rejects.toThrow(/"bad".*9/);
  await expect(cluster.createTopic("bad", { replicas: [1], replicationFactor: 1 })).rejects.toThrow(
    "either replicas or replicationFactor",
  );
});

test("waitForIsr and waitForLeaderChange wait for a failover, and say what they saw", async () => {
  await cluster.createTopic("pair", { replicas: [3, 1] });
  await cluster.createTopic("single", { replicas: [3] });
  const from = cluster.node(3);
  await expect(cluster.waitForIsr("pair", 0, { size: 1, timeoutMs: 0 })).rejects.toThrow(
    "Partition pair-0 has the replicas [3, 1] and the ISR",
  );
  await expect(cluster.waitForLeaderChange("pair", 0, { from, timeoutMs: 0 })).rejects.toThrow(
    "Node 3 is still the leader",
  );
  await expect(cluster.waitForLeaderChange("pair", 0, { from: 9 })).rejects.toThrow("Unknown node");
  const waits = Promise.all([
    cluster.waitForIsr("pair", 0, { size: 1 }),
    cluster.waitForLeaderChange("pair", 0, { from }),
    cluster.waitForLeaderChange("single", 0, { from }),
  ]);
  await from.stop();
  expect(await waits).toMatchObject([{ isr: [1] }, { leader: 1 }, { leader: null }]);
  await from.start();
  expect((await cluster.waitForIsr("pair", 0, { size: 2 })).isr).toContain(3);
  await cluster.waitUntilHealthy();
});

test("the request log has a write that its leader held when it was killed", async () => {
  const playing = cluster.scenario("stale-broker-list", { topic: "orders" });
  await cluster.status();
  await expect(sendOnce(cluster.node(1), "orders", "b")).rejects.toThrow(/connection/i);
  await playing;
  const writes = await cluster.requests({ api: "Produce" });
  expect(writes.map(({ errors }) => errors)).toContain(null);
});
