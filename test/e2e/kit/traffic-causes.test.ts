import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { toHaveNoDataLoss } from "../../../src/runners/matchers.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";

expect.extend({ toHaveNoDataLoss });

let cluster: Cluster;
beforeAll(async () => {
  const config = { "log.retention.check.interval.ms": 100, "log.initial.task.delay.ms": 0 };
  cluster = await startCluster({ nodes: 1, profile: "durable", config });
});
afterAll(() => cluster.close());

async function sendTo(topic: string, options = {}) {
  const producer = kafkaClient(...cluster.brokers).producer();
  onTestFinished(() => producer.disconnect());
  await producer.connect();
  const send = (value: string) => producer.send({ topic, messages: [{ value }] });
  const traffic = cluster.keepSending(topic, send, options);
  await traffic.waitForAcks(5);
  return traffic;
}

test("a short retention is named as the cause of a loss, and a long one loses nothing", async () => {
  await cluster.createTopic("orders");
  const traffic = await sendTo("orders");
  await expect(traffic).toHaveNoDataLoss();

  await cluster.configureTopic("orders", { "retention.ms": 1 });
  await expect.poll(() => cluster.readTopic("orders"), { timeout: 60_000 }).toEqual([]);
  await expect(expect(traffic).toHaveNoDataLoss()).rejects.toThrow(
    /were last seen in topic orders.*Cause: .*retention.*Fix: Raise retention.ms/s,
  );
});

test("the error of a stall has the response to the consumer's Fetch requests", async () => {
  await cluster.createTopic("refunds");
  const rule = { api: "Fetch", action: "error", error: "KAFKA_STORAGE_ERROR" } as const;
  const fault = await cluster.injectRequestFault({ ...rule, topic: "refunds" });
  const consumer = kafkaClient(...cluster.brokers).consumer({ groupId: "refunds" });
  onTestFinished(() => consumer.disconnect());
  await consumer.subscribe({ topic: "refunds", fromBeginning: true });
  await consumer.run({ eachMessage: async () => {} });
  await fault.waitForHit();
  const traffic = await sendTo("refunds", { sink: () => [] });

  await expect
    .poll(() => traffic.stop({ timeoutMs: 1000 }).catch(String), { timeout: 60_000 })
    .toMatch(/stalled.*Fetch requests? in the last .*the error KAFKA_STORAGE_ERROR/);
});
