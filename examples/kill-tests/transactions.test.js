import { expect, test } from "holdfast-kafka/test";
import { connectProducer } from "./helpers.js";

test("transactions survive kill -9 of their coordinator", async ({ cluster, onTestFinished }) => {
  await cluster.createTopic("orders");
  const options = { transactionalId: "billing", idempotent: true, maxInFlightRequests: 1 };
  let producer = null;
  onTestFinished(() => producer?.disconnect());
  const traffic = cluster.keepSending("orders", async (id) => {
    try {
      producer ??= await connectProducer(cluster, options);
      const transaction = await producer.transaction();
      await transaction.send({ topic: "orders", messages: [{ key: id, value: id }] });
      await transaction.commit();
    } catch (error) {
      await producer?.disconnect();
      producer = null; // The next producer ends the open transaction.
      throw error;
    }
  });
  await traffic.waitForAcks(10);

  // Hold the next commit, so that it is in flight when the coordinator is killed.
  const coordinator = await cluster.coordinatorOf({ transactionalId: "billing" });
  const rule = { api: "EndTxn", node: coordinator, action: "blackhole" };
  await (await cluster.injectRequestFault(rule)).waitForHit();
  await coordinator.kill();
  await traffic.waitForAcks(10, { timeoutMs: 120_000 });

  await expect(traffic).toHaveNoDataLoss({ failOn: ["duplicated"] });
});
