// Appends each committed order to a file. The twins differ only in the version of kafkajs.
const { appendFileSync } = require("node:fs");
const { Kafka, logLevel } = require("kafkajs");

async function eachMessage({ message }) {
  appendFileSync("invoices.log", `${message.value}\n`);
}

async function main() {
  const brokers = process.env.KAFKA_BOOTSTRAP_SERVERS.split(",");
  const kafka = new Kafka({ brokers, logLevel: logLevel.ERROR });
  const consumer = kafka.consumer({ groupId: "billing" });
  consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || process.exit(1));
  process.once("SIGTERM", () => consumer.disconnect().then(() => process.exit(0)));
  await consumer.connect();
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  await consumer.run({ eachMessage });
}

void main();
