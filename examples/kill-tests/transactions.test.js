import { expect, test } from "vitest";
import { connectProducer, startTestCluster } from "./helpers.js";

test("committed transactions survive kill -9 of their coordinator", async () => {
  const cluster = await startTestCluster({ topics: { orders: {} } });
  const options = { transactionalId: "billing", idempotent: true, maxInFlightRequests: 1 };
  let producer = null;
  const traffic = cluster.keepSending("orders", async (id) => {
    try {
      producer ??= await connectProducer(cluster, options);
      const transaction = await producer.transaction();
      await transaction.send({ topic: "orders", messages: [{ key: id, value: id }] });
      await transaction.commit();
    } catch (error) {
      producer = null; // The next producer ends the open transaction.
      throw error;
    }
  });
  await traffic.waitForAcks(10);

  // Hold the next commit, so that it is in flight when the coordinator is killed.
  const coordinator = await cluster.coordinatorOf({ transactionalId: "billing" });
  const rule = { api: "EndTxn", node: coordinator.id, action: "blackhole" };
  await (await cluster.injectRequestFault(rule)).waitForHit();
  await coordinator.kill();
  await traffic.waitForAcks(10, { timeoutMs: 120_000 });

  await expect(traffic).toHaveNoDataLoss({ failOn: ["duplicated"] });
});
