import { producerScenarios } from "holdfast-kafka";
import { expect, test } from "holdfast-kafka/test";
import { Kafka } from "kafkajs";
import { describe } from "vitest";

const scenarios = [...producerScenarios, "lost-ack"];

// `harms` has what a scenario is sure to do. Other scenarios may do the same, but nothing else.
describe.concurrent.for([
  { acks: 1, retries: 60, harms: { "unreplicated-tail": "lost", "lost-ack": "duplicated" } },
  { acks: -1, retries: 5, harms: { "long-outage": "failed", "lost-ack": "duplicated" } },
  { acks: -1, retries: 60, idempotent: true, harms: {} },
])("acks $acks, $retries retries", ({ acks, retries, idempotent, harms }) => {
  test.concurrent.for(scenarios)("%s", async (name, { cluster, onTestFinished }) => {
    await cluster.createTopic("orders");
    const kafka = new Kafka({ brokers: cluster.brokers, retry: { retries, maxRetryTime: 1000 } });
    const producer = kafka.producer({ idempotent });
    await producer.connect();
    onTestFinished(() => producer.disconnect());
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
