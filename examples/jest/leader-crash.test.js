const { afterEach, beforeEach, expect, test } = require("@jest/globals");
const { connectCluster } = require("holdfast-kafka");
const { Kafka, logLevel } = require("kafkajs");

const kafka = new Kafka({
  brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(","),
  logLevel: logLevel.NOTHING,
  retry: { retries: 60, maxRetryTime: 1000 },
});
const producer = kafka.producer();
const consumer = kafka.consumer({ groupId: "shipping", maxWaitTimeInMs: 100 });
let cluster;

beforeEach(async () => {
  cluster = await connectCluster();
});

afterEach(async () => {
  await Promise.all([producer.disconnect(), consumer.disconnect()]);
  // Leave the shared cluster healthy for the next test.
  await cluster.start();
  await cluster.waitUntilHealthy();
});

test("every order is shipped although the leader crashes", async () => {
  const orders = ["order-1", "order-2", "order-3", "order-4"];
  const leader = await cluster.leaderOf("orders", 0);
  await producer.connect();
  for (const order of orders) {
    if (order === "order-3") await leader.kill();
    await producer.send({ topic: "orders", messages: [{ value: order }] });
  }
  expect((await cluster.leaderOf("orders", 0)).id).not.toBe(leader.id);

  // The consumer starts only now: a kafkajs consumer that has restarted itself can outlive `disconnect`.
  const shipped = new Set();
  await consumer.connect();
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  await new Promise((resolve, reject) => {
    const eachMessage = async ({ message }) => {
      shipped.add(String(message.value));
      if (shipped.has(orders.at(-1))) resolve();
    };
    consumer.run({ eachMessage }).catch(reject);
  });
  expect([...shipped]).toEqual(orders);
});
