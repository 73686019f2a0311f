// A service for the tests of `holdfast run`. It copies the topic `orders` to `invoices`, at least once.
import { parseArgs } from "node:util";
import kafkajs from "kafkajs";

const { values } = parseArgs({
  options: {
    // After a failed write, it waits forever instead of trying again.
    deadlock: { type: "boolean", default: false },
    // It holds each batch back until the next one arrives, when the first has been committed.
    "write-behind": { type: "boolean", default: false },
    // It commits each batch without waiting for the acknowledgement of its output.
    "fire-and-forget": { type: "boolean", default: false },
  },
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

let heldBack = [];

await Promise.all([producer.connect(), consumer.connect()]);
await consumer.subscribe({ topic: "orders", fromBeginning: true });
await consumer.run({
  async eachBatch({ batch }) {
    let messages = batch.messages.map(({ value }) => ({ value }));
    if (values["write-behind"]) [messages, heldBack] = [heldBack, messages];
    try {
      const sending = producer.send({ topic: "invoices", messages });
      if (!values["fire-and-forget"]) await sending;
    } catch (error) {
      if (!values.deadlock) throw error;
      await new Promise(() => setInterval(() => null, 1000));
    }
  },
});
