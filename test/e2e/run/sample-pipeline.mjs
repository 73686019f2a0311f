// A service for the tests of `holdfast run`. It copies the topic `orders` to `invoices`, at least once.
import { existsSync, writeFileSync } from "node:fs";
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
    // It also reads the records of aborted transactions.
    "read-uncommitted": { type: "boolean", default: false },
    // It skips the inputs that this process has already copied.
    deduplicate: { type: "boolean", default: false },
    // It exits at the first large batch, and creates this file so that it does not exit again.
    "choke-once": { type: "string" },
    // It parses each value. At an invalid one, it does "exit" or "drop-batch".
    "on-invalid": { type: "string" },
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
  readUncommitted: values["read-uncommitted"],
});

process.on("SIGTERM", () => {
  if (values.deadlock) process.exit();
  void consumer.disconnect().then(() => process.exit());
});
consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || process.exit(1));

let heldBack = [];
const copied = new Set();

const LARGE_BATCH_COUNT = 50;
const chokeFile = values["choke-once"];

function isInvalid({ value }) {
  try {
    JSON.parse(value);
    return false;
  } catch (error) {
    console.error(String(error));
    return true;
  }
}

await Promise.all([producer.connect(), consumer.connect()]);
await consumer.subscribe({ topic: "orders", fromBeginning: true });
await consumer.run({
  async eachBatch({ batch }) {
    if (chokeFile && batch.messages.length >= LARGE_BATCH_COUNT && !existsSync(chokeFile)) {
      writeFileSync(chokeFile, "");
      console.error("RangeError: the batch does not fit");
      process.exit(1);
    }
    // One key keeps a send to one partition. A retry to several can lose records (kafkajs issue 1798).
    const key = `orders-${batch.partition}`;
    let messages = batch.messages.map(({ value }) => ({ key, value }));
    if (values.deduplicate)
      messages = messages.filter(({ value }) => copied.size < copied.add(String(value)).size);
    const invalidAt = values["on-invalid"] === undefined ? -1 : messages.findIndex(isInvalid);
    if (invalidAt >= 0) {
      if (values["on-invalid"] === "drop-batch") return;
      await producer.send({ topic: "invoices", messages: messages.slice(0, invalidAt) });
      process.exit(1);
    }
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
