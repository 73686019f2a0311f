import assert from "node:assert/strict";
import { test } from "node:test";
import { startCluster } from "holdfast-kafka";
import { connectProducer, startTraffic } from "./helpers.js";

await test("orders are stored once if a response is lost", async ({ signal }) => {
  await using cluster = await startCluster({ topics: { orders: {} }, signal });
  await using producer = await connectProducer(cluster, { idempotent: true });
  await using traffic = startTraffic(cluster, producer, "orders");
  {
    await using fault = await cluster.injectRequestFault({
      api: "Produce",
      action: "drop-response",
    });
    await fault.waitForHit();
  }
  await traffic.waitForAcks(100);

  const { lost, duplicated } = await traffic.stop();
  assert.deepEqual({ lost, duplicated }, { lost: [], duplicated: [] });
  assert.equal((await cluster.audit()).verdict, "passed");
});
