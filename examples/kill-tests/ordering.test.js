import { expect, test } from "holdfast-kafka/test";
import { connectProducer } from "./helpers.js";

test("the events of an order stay in order although a send is retried", async ({ cluster }) => {
  await cluster.createTopic("events");
  await using producer = await connectProducer(cluster);
  const send = (value) => producer.send({ topic: "events", messages: [{ key: "order-1", value }] });
  const events = ["created", "paid", "shipped"];
  const rule = { api: "Produce", action: "error", error: "NOT_LEADER_OR_FOLLOWER", times: 1 };
  const fault = await cluster.injectRequestFault(rule);

  for (const event of events) await send(event);

  await fault.waitForHit();
  await expect(await cluster.audit({ guarantee: ["ordered"] })).toHaveNoDataLoss();
});
