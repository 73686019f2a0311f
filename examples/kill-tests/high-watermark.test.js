import { expect, test } from "vitest";
import { connectProducer, startTestCluster, statusOf, TWO_BROKERS } from "./helpers.js";

test("the high watermark stays behind the log end until the follower has the record", async () => {
  const cluster = await startTestCluster({ nodes: TWO_BROKERS });
  await cluster.createTopic("orders", { replicas: [1, 2] });
  const producer = await connectProducer(cluster);
  const logs = async () => (await statusOf(cluster, "orders", 0)).logs;
  await producer.send({ topic: "orders", acks: -1, messages: [{ value: "committed" }] });

  await cluster.partitionNetwork([1], [2]);
  await producer.send({ topic: "orders", acks: 1, messages: [{ value: "only on the leader" }] });
  expect(await logs()).toMatchObject([{ logEndOffset: 2, highWatermark: 1 }, { logEndOffset: 1 }]);

  await cluster.heal();
  await expect.poll(logs).toMatchObject([{ highWatermark: 2 }, { logEndOffset: 2 }]);
});
