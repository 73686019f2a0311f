// A service for the tests of `holdfast run`. It copies the topic `orders` to `invoices`, and also reads `refunds`.
// ORDERS_GROUP and REFUNDS_GROUP name its groups. "random" stands for a new one at each start, which begins at the log's end.
import kafkajs from "kafkajs";

process.env.KAFKAJS_NO_PARTITIONER_WARNING = "1";
const kafka = new kafkajs.Kafka({
  brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(","),
  logLevel: kafkajs.logLevel.NOTHING,
  retry: { retries: 1000, initialRetryTime: 50, maxRetryTime: 500 },
});
const producer = kafka.producer();
const consumers = [];
process.on("SIGTERM", async () => {
  await Promise.all(consumers.map((each) => each.disconnect()));
  process.exit();
});

async function listen(group, topic, eachMessage) {
  const isRandom = group === "random";
  const groupId = isRandom ? crypto.randomUUID() : group;
  const consumer = kafka.consumer({ groupId, heartbeatInterval: 300, maxWaitTimeInMs: 200 });
  consumers.push(consumer);
  await consumer.subscribe({ topic, fromBeginning: !isRandom });
  await consumer.run({ eachMessage });
}

await producer.connect();
await Promise.all([
  listen(process.env.ORDERS_GROUP, "orders", async ({ message: { key, value } }) => {
    await producer.send({ topic: "invoices", messages: [{ key, value }] });
  }),
  listen(process.env.REFUNDS_GROUP, "refunds", async () => {}),
]);
