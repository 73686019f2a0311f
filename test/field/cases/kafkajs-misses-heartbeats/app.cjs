// Works 25 ms on each order of a batch, and appends it to a file. The twins differ only in the version of kafkajs.
const { appendFileSync } = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");
const { Kafka, logLevel } = require("kafkajs");

async function eachBatch({ batch }) {
  for (const { value } of batch.messages) {
    await sleep(25);
    appendFileSync("invoices.log", `${value}\n`);
  }
}

async function main() {
  const brokers = process.env.KAFKA_BOOTSTRAP_SERVERS.split(",");
  const kafka = new Kafka({ brokers, logLevel: logLevel.ERROR });
  const consumer = kafka.consumer({ groupId: "billing" });
  consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || process.exit(1));
  process.once("SIGTERM", () => consumer.disconnect().then(() => process.exit(0)));
  await consumer.connect();
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  await consumer.run({ eachBatch });
}

void main();
