import { expect, test } from "vitest";
import { connectProducer, startTestCluster, TWO_BROKERS, valuesIn } from "./helpers.js";

test("min ISR 2 rejects the write that min ISR 1 loses", async () => {
  const cluster = await startTestCluster({ nodes: TWO_BROKERS });
  await cluster.createTopic("min-1", { replicas: [1, 2], config: { "min.insync.replicas": 1 } });
  await cluster.createTopic("min-2", { replicas: [1, 2], config: { "min.insync.replicas": 2 } });
  const producer = await connectProducer(cluster, { retry: { retries: 5 } });
  const send = (topic, value) => producer.send({ topic, acks: -1, messages: [{ value }] });
  const topics = ["min-1", "min-2"];
  for (const topic of topics) await send(topic, "two copies");

  await cluster.node(2).stop();
  for (const topic of topics) await cluster.waitForIsr(topic, 0, { size: 1 });
  await send("min-1", "one copy");
  await expect(send("min-2", "one copy")).rejects.toThrow("fewer in-sync replicas");

  await cluster.node(1).wipeDisk();
  await cluster.node(2).start();
  await cluster.waitForLeaderChange("min-1", 0, { from: 1 });
  await cluster.electUnclean("min-1", 0); // As an operator must: its only in-sync replica is gone.
  await cluster.node(1).start();

  for (const topic of topics) expect(await valuesIn(cluster, topic)).toEqual(["two copies"]);
  await expect(cluster).not.toHaveNoDataLoss({ topics: ["min-1"] });
  await expect(cluster).toHaveNoDataLoss({ topics: ["min-2"], failedWrites: 1 });
});
