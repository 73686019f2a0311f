import { expect, test } from "holdfast-kafka/test";
import { connectProducer } from "./helpers.js";

const east = { rack: "east", roles: ["broker"] };
test.override({
  clusterOptions: {
    nodes: [east, east, { rack: "west" }], // Node 3 is also the controller.
    config: { "min.insync.replicas": 1 },
    topics: { spread: { partitions: 3, replicationFactor: 2 }, "east-only": { replicas: [1, 2] } },
  },
});

test("a topic survives the loss of a rack if its replicas span two", async ({ cluster }) => {
  await using producer = await connectProducer(cluster);
  for (const [partition, value] of ["a", "b", "c"].entries()) {
    await producer.send({ topic: "spread", messages: [{ partition, value }] });
  }

  await Promise.all([cluster.node(1).kill(), cluster.node(2).kill()]);

  expect((await cluster.readTopic("spread")).map(({ value }) => value)).toEqual(["a", "b", "c"]);
  await expect
    .poll(async () => (await cluster.status()).partitions)
    .toContainEqual(expect.objectContaining({ topic: "east-only", leader: null }));
});
