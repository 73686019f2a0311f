import { expect, test } from "holdfast-kafka/test";
import { connectProducer } from "./helpers.js";

const broker = { roles: ["broker"] };
test.override({ clusterOptions: { nodes: [broker, broker, { roles: ["controller"] }] } });

test("an unclean election loses the record that a clean one waits for", async ({ cluster }) => {
  const topics = ["clean", "unclean"];
  for (const topic of topics) {
    const config = { "unclean.leader.election.enable": topic === "unclean" };
    await cluster.createTopic(topic, { replicas: [1, 2], config });
  }
  await cluster.node(2).stop();
  await using producer = await connectProducer(cluster);
  for (const topic of topics) await producer.send({ topic, messages: [{ value: "order" }] });

  await cluster.node(1).kill();
  await cluster.node(2).start(); // It lacks the order.
  expect((await cluster.leaderOf("unclean", 0)).id).toBe(2);
  expect((await cluster.waitForLeaderChange("clean", { from: 1 })).leader).toBeNull();
  await cluster.node(1).start();

  expect(await cluster.readTopic("unclean")).toEqual([]);
  expect(await cluster.readTopic("clean")).toMatchObject([{ value: "order" }]);
});
