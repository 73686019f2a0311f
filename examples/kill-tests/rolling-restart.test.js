import { expect, test } from "holdfast-kafka/test";
import { connectProducer, startTraffic } from "./helpers.js";

test("a rolling restart loses and duplicates nothing", async ({ cluster }) => {
  await cluster.createTopic("orders");
  await using producer = await connectProducer(cluster, { idempotent: true });
  const traffic = startTraffic(cluster, producer, "orders");
  // Slow the replication, so that a write is in flight when a leader hands over.
  await cluster.degrade({ from: "all", to: "all", latencyMs: 20 });
  await traffic.waitForAcks(20);

  for (const node of cluster.nodes) {
    await node.restart();
    await cluster.waitUntilHealthy(); // The node is back in the ISR.
    await traffic.waitForAcks(20);
  }

  expect(await traffic.stop()).toMatchObject({ failed: [], lost: [], duplicated: [] });
});
