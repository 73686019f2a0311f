import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "holdfast-kafka/test";
import { describe } from "vitest";
import { connectProducer } from "./helpers.js";

const SCHEDULER = { "log.flush.scheduler.interval.ms": 100, "log.initial.task.delay.ms": 0 };
const isKafka = process.env.TARGET === "kafka"; // Holdfast cannot cut its power.

describe.concurrent.for([
  { config: { "log.flush.interval.messages": 1 }, count: 1 },
  { config: { "log.flush.interval.messages": 1000 }, count: 0 },
  { config: { "log.flush.interval.ms": 200, ...SCHEDULER }, count: 1 },
  { config: { "log.flush.interval.ms": 600_000, ...SCHEDULER }, count: 0 },
])("with $config", ({ config, count }) => {
  test.override({ clusterOptions: { config, topics: { orders: {} } } });

  test.skipIf(isKafka)(`a power loss leaves ${count} of 1 orders`, async ({ cluster }) => {
    await using producer = await connectProducer(cluster);
    await producer.send({ topic: "orders", acks: -1, messages: [{ value: "order" }] });
    if ("log.flush.interval.ms" in config) await sleep(3000); // Only the shorter interval passes.

    await cluster.powerOff();
    await cluster.start();

    expect(await cluster.readTopic("orders")).toHaveLength(count);
  });
});
