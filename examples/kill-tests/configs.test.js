import { producerScenarios } from "holdfast-kafka";
import { expect, test } from "holdfast-kafka/test";
import { describe } from "vitest";
import { connectProducer } from "./helpers.js";

// `harms` has what a scenario is sure to do. Other scenarios may do the same, but nothing else.
describe.concurrent.for([
  { acks: 1, retries: 60, harms: { "unreplicated-tail": "lost", "lost-ack": "duplicated" } },
  { acks: -1, retries: 5, harms: { "long-outage": "failed", "lost-ack": "duplicated" } },
  { acks: -1, retries: 60, idempotent: true, harms: {} },
])("acks $acks, $retries retries", ({ acks, retries, idempotent, harms }) => {
  test.concurrent.for([...producerScenarios, "lost-ack"])("%s", async (name, { cluster }) => {
    await cluster.createTopic("orders");
    const retry = { retries, maxRetryTime: 1000 };
    await using producer = await connectProducer(cluster, { idempotent, retry });
    const send = (id) =>
      producer.send({ topic: "orders", acks, messages: [{ key: id, value: id }] });
    const traffic = cluster.keepSending("orders", send);

    await cluster.scenario(name, { outageMs: 10_000 });
    await traffic.waitForAcks(20);

    const result = await traffic.stop();
    const found = ["lost", "duplicated", "failed"].filter((list) => result[list].length > 0);
    if (name in harms) expect(found).toContain(harms[name]);
    expect(found.filter((harm) => !Object.values(harms).includes(harm))).toEqual([]);
  });
});
