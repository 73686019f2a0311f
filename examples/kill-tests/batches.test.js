import { expect, test } from "vitest";
import { connectProducer, startTestCluster, valuesIn } from "./helpers.js";

const [a, b, c] = ["a", "b", "c"].map((value, partition) => ({ value, partition }));

test.for([
  { name: "one send to three partitions loses one", batches: [[a, b, c]], stored: ["b", "c"] },
  { name: "a send per partition loses none", batches: [[a], [b], [c]], stored: ["a", "b", "c"] },
])("$name", async ({ batches, stored }) => {
  const cluster = await startTestCluster({ topics: { orders: { partitions: 3 } } });
  const producer = await connectProducer(cluster);
  const leader = await cluster.leaderOf("orders", 0);

  // Hold the request for partition 0, so that it is in flight when its leader is killed.
  const fault = await cluster.injectRequestFault({
    api: "Produce",
    node: leader.id,
    action: "blackhole",
  });
  const sends = batches.map((messages) => producer.send({ topic: "orders", messages }));
  await fault.waitForHit();
  await expect.poll(() => valuesIn(cluster, "orders")).toEqual(["b", "c"]);
  await leader.kill();
  await Promise.all(sends); // Every send reports success.

  expect(await valuesIn(cluster, "orders")).toEqual(stored);
});
