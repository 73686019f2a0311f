import { expect, onTestFinished, test } from "vitest";
import { startCluster } from "../../../src/index.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";

const HOUR_MS = 3_600_000;

test("status gives each replica's offsets, and null for a node that does not respond", async () => {
  const cluster = await startCluster({
    // The paused follower stays in the ISR, and so holds the high watermark back.
    profile: "kafka",
    config: { "broker.session.timeout.ms": HOUR_MS, "replica.lag.time.max.ms": HOUR_MS },
    nodes: [{}, { roles: ["broker"] }],
    topics: { orders: { replicas: [1, 2], config: { "flush.messages": 2 } } },
  });
  onTestFinished(() => cluster.close());
  const producer = kafkaClient(cluster.node(1).address).producer();
  await producer.connect();
  onTestFinished(() => producer.disconnect());
  const send = (acks: number) =>
    producer.send({ topic: "orders", acks, messages: [{ value: "a" }] });
  const logs = async () =>
    (await cluster.status()).partitions.find(({ topic }) => topic === "orders")?.logs;

  await send(-1);
  await expect.poll(logs, { timeout: 30_000 }).toEqual([
    { node: 1, logEndOffset: 1, highWatermark: 1, fsyncedOffset: 0 },
    { node: 2, logEndOffset: 1, highWatermark: 1, fsyncedOffset: 0 },
  ]);

  await cluster.node(2).pause();
  await send(1);
  await send(1);
  expect(await logs()).toEqual([
    { node: 1, logEndOffset: 3, highWatermark: 1, fsyncedOffset: 2 },
    { node: 2, logEndOffset: null, highWatermark: null, fsyncedOffset: null },
  ]);
});
