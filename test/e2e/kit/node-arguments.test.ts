import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type Cluster, connectCluster, startCluster } from "../../../src/index.ts";
import { send } from "./kafkajs.ts";

let started: Cluster;

beforeAll(async () => {
  started = await startCluster({ nodes: 2 });
});

afterAll(() => started.close());

describe.each([
  ["started", () => Promise.resolve(started)],
  ["connected", () => connectCluster(started.controlUrl)],
])("a %s cluster", (topic, open) => {
  test("takes a ClusterNode for each node, and defaults the partition of a wait", async () => {
    const cluster = await open();
    const [first, second] = [cluster.node(1), cluster.node(2)];
    await cluster.createTopic(topic, { replicas: [second], partitions: 2 });
    expect(await cluster.waitForIsr(topic, { size: 1 })).toMatchObject({ partition: 0, isr: [2] });

    await using fault = await cluster.injectRequestFault({
      api: "Produce",
      node: second,
      action: "delay-request",
      delayMs: 1,
    });
    expect((await cluster.status()).faults).toMatchObject([{ id: fault.id, rule: { node: 2 } }]);
    await send(cluster, topic, "one");
    expect(await cluster.requests({ api: "Produce", topic, node: second })).not.toEqual([]);
    expect(await cluster.requests({ api: "Produce", topic, node: first })).toEqual([]);

    expect(await cluster.reassign(topic, 0, [second, first])).toEqual([2]);
    await cluster.moveLeader(topic, 0, { to: first });
    expect(await cluster.waitForLeaderChange(topic, { from: second })).toMatchObject({ leader: 1 });
    expect(await cluster.waitForIsr(topic, 1, { size: 1 })).toMatchObject({ partition: 1 });
  });
});
