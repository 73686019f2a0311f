import { expect, test } from "holdfast-kafka/test";
import { connectProducer } from "./helpers.js";

const broker = { roles: ["broker"] };
test.override({ clusterOptions: { nodes: [broker, broker, { roles: ["controller"] }] } });

test("the high watermark waits until the follower has the record", async ({ cluster }) => {
  await cluster.createTopic("orders", { replicas: [1, 2] });
  await using producer = await connectProducer(cluster);
  const logs = async () =>
    (await cluster.status()).partitions.find(({ topic }) => topic === "orders").logs;
  await producer.send({ topic: "orders", acks: -1, messages: [{ value: "committed" }] });

  await cluster.partitionNetwork([1], [2]);
  await producer.send({ topic: "orders", acks: 1, messages: [{ value: "only on the leader" }] });
  expect(await logs()).toMatchObject([{ logEndOffset: 2, highWatermark: 1 }, { logEndOffset: 1 }]);

  await cluster.heal();
  await expect.poll(logs).toMatchObject([{ highWatermark: 2 }, { logEndOffset: 2 }]);
});
