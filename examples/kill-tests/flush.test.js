import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import { connectProducer, startTestCluster, valuesIn } from "./helpers.js";

const SCHEDULER = { "log.flush.scheduler.interval.ms": 100, "log.initial.task.delay.ms": 0 };

test.for([
  [{ "log.flush.interval.messages": 1 }, ["order"]],
  [{ "log.flush.interval.messages": 1000 }, []],
  [{ "log.flush.interval.ms": 200, ...SCHEDULER }, ["order"]],
  [{ "log.flush.interval.ms": 600_000, ...SCHEDULER }, []],
])("with %j, a power loss leaves %j", async ([config, stored], { skip }) => {
  skip(process.env.TARGET === "kafka", "Holdfast cannot cut the power of Apache Kafka");
  const cluster = await startTestCluster({ config, topics: { orders: {} } });
  const producer = await connectProducer(cluster);
  await producer.send({ topic: "orders", acks: -1, messages: [{ value: "order" }] });
  if ("log.flush.interval.ms" in config) await sleep(3000); // Only the shorter interval passes.

  await cluster.powerOff();
  await cluster.start();

  expect(await valuesIn(cluster, "orders")).toEqual(stored);
});
