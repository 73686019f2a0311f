import { expect, test } from "holdfast-kafka/test";
import { connectProducer } from "./helpers.js";

test("every line of an acknowledged order survives kill -9 of a leader", async ({ cluster }) => {
  await cluster.createTopic("orders", { partitions: 3 });
  await using producer = await connectProducer(cluster, { idempotent: true });
  const items = ["tea", "cup", "pot"];
  const sendOrder = (id) => {
    // One key keeps the lines in one partition.
    const messages = items.map((item) => ({ key: id, value: JSON.stringify({ id, item }) }));
    return producer.send({ topic: "orders", messages });
  };
  const traffic = cluster.keepSending("orders", sendOrder, { recordsPerSend: items.length });
  await traffic.waitForAcks(50);

  await cluster.scenario("unreplicated-tail", { topic: "orders" });
  await traffic.waitForAcks(50);

  await expect(traffic).toHaveNoDataLoss({ failOn: ["duplicated"] });
});
