import { expect, test } from "vitest";
import { connectProducer, startTestCluster, TWO_BROKERS, valuesIn } from "./helpers.js";

test("an unclean election loses the record that a clean one waits for", async () => {
  const cluster = await startTestCluster({ nodes: TWO_BROKERS });
  const topics = ["clean", "unclean"];
  for (const topic of topics) {
    const config = { "unclean.leader.election.enable": topic === "unclean" };
    await cluster.createTopic(topic, { replicas: [1, 2], config });
  }
  await cluster.node(2).stop();
  const producer = await connectProducer(cluster);
  for (const topic of topics) await producer.send({ topic, messages: [{ value: "order" }] });

  await cluster.node(1).kill();
  await cluster.node(2).start(); // It lacks the order.
  expect((await cluster.leaderOf("unclean", 0)).id).toBe(2);
  expect((await cluster.waitForLeaderChange("clean", 0, { from: 1 })).leader).toBeNull();
  await cluster.node(1).start();

  expect(await valuesIn(cluster, "unclean")).toEqual([]);
  expect(await valuesIn(cluster, "clean")).toEqual(["order"]);
});
