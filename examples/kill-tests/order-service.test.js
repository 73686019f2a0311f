import { expect, test } from "holdfast-kafka/test";
import { connectProducer } from "./helpers.js";
import { startOrderService } from "./order-service.js";

// With the default of 9 seconds, kafkajs's default retries would outlast some failovers by luck.
test.override({ clusterOptions: { config: { "broker.session.timeout.ms": 15_000 } } });

test("accepted orders survive kill -9 of the leader", async ({ cluster, onTestFinished }) => {
  await cluster.createTopic("orders");
  await using producer = await connectProducer(cluster, { idempotent: true });
  const service = await startOrderService(producer);
  onTestFinished(() => service.close());
  async function order(id) {
    const body = JSON.stringify({ orderId: id, customer: "ada" });
    const response = await fetch(service.url, { method: "POST", body });
    if (!response.ok) throw new Error(`HTTP ${response.status}`); // fetch() resolves for a 500 too.
  }
  const traffic = cluster.keepSending("orders", order, { sink: "orders" });
  await traffic.waitForAcks(100);

  // Cuts the leader off from its followers, lets it take more writes, kills it, and restarts it.
  await cluster.scenario("unreplicated-tail", { topic: "orders" });
  await traffic.waitForAcks(100);

  await expect(traffic).toHaveNoDataLoss({ failOn: ["duplicated"] });
});
