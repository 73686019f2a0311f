import { expect, test } from "holdfast-kafka/test";
import { connectProducer } from "./helpers.js";

const broker = { roles: ["broker"] };
test.override({ clusterOptions: { nodes: [broker, broker, { roles: ["controller"] }] } });

test("min ISR 2 rejects the write that min ISR 1 loses", async ({ cluster }) => {
  await cluster.createTopic("min-1", { replicas: [1, 2], config: { "min.insync.replicas": 1 } });
  await cluster.createTopic("min-2", { replicas: [1, 2], config: { "min.insync.replicas": 2 } });
  await using producer = await connectProducer(cluster, { retry: { retries: 5 } });
  const send = (topic, value) => producer.send({ topic, acks: -1, messages: [{ value }] });
  const topics = ["min-1", "min-2"];
  for (const topic of topics) await send(topic, "two copies");

  await cluster.node(2).stop();
  for (const topic of topics) await cluster.waitForIsr(topic, { size: 1 });
  await send("min-1", "one copy");
  await expect(send("min-2", "one copy")).rejects.toThrow("fewer in-sync replicas");

  await cluster.node(1).wipeDisk();
  await cluster.node(2).start();
  await cluster.waitForLeaderChange("min-1", { from: 1 });
  await cluster.electUnclean("min-1", 0); // As an operator must: its only in-sync replica is gone.
  await cluster.node(1).start();

  for (const topic of topics)
    expect(await cluster.readTopic(topic)).toMatchObject([{ value: "two copies" }]);
  await expect(cluster).not.toHaveNoDataLoss({ topics: ["min-1"] });
  await expect(cluster).toHaveNoDataLoss({ topics: ["min-2"], failedWrites: 1 });
});
