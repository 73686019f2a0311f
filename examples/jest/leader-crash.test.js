const { afterEach, beforeEach, expect, test } = require("@jest/globals");
const { connectCluster } = require("holdfast-kafka");
const { Kafka, logLevel } = require("kafkajs");

const kafka = new Kafka({
  brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(","),
  logLevel: logLevel.NOTHING,
  retry: { retries: 60, maxRetryTime: 1000 },
});
const producer = kafka.producer();
let cluster;

beforeEach(async () => {
  cluster = await connectCluster();
});

afterEach(async () => {
  await producer.disconnect();
  // Leave the shared cluster healthy for the next test.
  await cluster.start();
  await cluster.waitUntilHealthy();
});

// One partition: if a leader changes, kafkajs can drop part of a send() to several (kafkajs#1303).
test("every order is stored although the leader crashes", async () => {
  const orders = ["order-1", "order-2", "order-3", "order-4"];
  const leader = await cluster.leaderOf("orders", 0);
  await producer.connect();
  for (const order of orders) {
    if (order === "order-3") await leader.kill();
    await producer.send({ topic: "orders", messages: [{ value: order }] });
  }
  expect((await cluster.leaderOf("orders", 0)).id).not.toBe(leader.id);

  const stored = await cluster.readTopic("orders");
  expect(stored.map(({ value }) => value)).toEqual(orders);
});
