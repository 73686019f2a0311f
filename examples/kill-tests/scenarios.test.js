import { producerScenarios } from "holdfast-kafka";
import { expect, test } from "holdfast-kafka/test";
import { connectProducer, startTraffic } from "./helpers.js";

test.concurrent.for(producerScenarios)("orders survive %s", async (name, { cluster }) => {
  await cluster.createTopic("orders");
  await using producer = await connectProducer(cluster, { idempotent: true });
  const traffic = startTraffic(cluster, producer, "orders");

  await cluster.scenario(name);
  await traffic.waitForAcks(100);

  await expect(traffic).toHaveNoDataLoss({ failOn: ["duplicated"] });
});
