import { expect, test } from "holdfast-kafka/test";
import { connectProducer } from "./helpers.js";

const broker = { roles: ["broker"] };
test.override({ clusterOptions: { nodes: [broker, broker, { roles: ["controller"] }] } });

test("only acks=all waits until the follower has the record", async ({ cluster }) => {
  await cluster.createTopic("orders", { replicas: [1, 2] }); // Node 1 leads.
  await using producer = await connectProducer(cluster, { retry: { retries: 0 } });
  const send = (value, options) =>
    producer.send({ topic: "orders", messages: [{ value }], ...options });
  await send("replicated", { acks: -1 });

  await cluster.partitionNetwork([1], [2]); // The producer still reaches both.
  await send("lost with acks=0", { acks: 0 });
  await send("lost with acks=1", { acks: 1 });
  await expect(send("never acknowledged", { acks: -1, timeout: 100 })).rejects.toThrow("timed out");
  await cluster.node(1).kill();

  expect(await cluster.readTopic("orders")).toMatchObject([{ value: "replicated" }]);
});
