import { expect, test } from "vitest";
import { connectProducer, startTestCluster, statusOf, valuesIn } from "./helpers.js";

test("a topic survives the loss of a rack if its replicas span two", async () => {
  const east = { rack: "east", roles: ["broker"] };
  const cluster = await startTestCluster({
    nodes: [east, east, { rack: "west" }], // Node 3 is also the controller.
    config: { "min.insync.replicas": 1 },
    topics: { spread: { partitions: 3, replicationFactor: 2 }, "east-only": { replicas: [1, 2] } },
  });
  const producer = await connectProducer(cluster);
  for (const [partition, value] of ["a", "b", "c"].entries()) {
    await producer.send({ topic: "spread", messages: [{ partition, value }] });
  }

  await Promise.all([cluster.node(1).kill(), cluster.node(2).kill()]);

  expect(await valuesIn(cluster, "spread")).toEqual(["a", "b", "c"]);
  await expect.poll(() => statusOf(cluster, "east-only", 0)).toMatchObject({ leader: null });
});
