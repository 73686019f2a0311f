// A service for the tests of `holdfast run`. It copies the topic `orders` to `invoices`, at least once.
import { parseArgs } from "node:util";
import kafkajs from "kafkajs";

const { values } = parseArgs({
  // After a failed write, it waits forever instead of trying again.
  options: { deadlock: { type: "boolean", default: false } },
});

process.env.KAFKAJS_NO_PARTITIONER_WARNING = "1";
const kafka = new kafkajs.Kafka({
  brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(","),
  logLevel: kafkajs.logLevel.NOTHING,
  retry: { retries: 1000, initialRetryTime: 50, maxRetryTime: 500 },
});
const producer = kafka.producer(values.deadlock ? { retry: { retries: 0 } } : {});
const consumer = kafka.consumer({
  groupId: "billing",
  heartbeatInterval: 300,
  maxWaitTimeInMs: 200,
});

process.on("SIGTERM", () => {
  if (values.deadlock) process.exit();
  void consumer.disconnect().then(() => process.exit());
});

await Promise.all([producer.connect(), consumer.connect()]);
await consumer.subscribe({ topic: "orders", fromBeginning: true });
await consumer.run({
  async eachBatch({ batch }) {
    const messages = batch.messages.map(({ value }) => ({ value }));
    try {
      await producer.send({ topic: "invoices", messages });
    } catch (error) {
      if (!values.deadlock) throw error;
      await new Promise(() => setInterval(() => null, 1000));
    }
  },
});
