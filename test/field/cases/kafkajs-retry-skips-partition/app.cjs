// Uploads meter readings in batches. A batch counts as accepted once send() has resolved.
const { randomUUID } = require("node:crypto");
const { setTimeout: delay } = require("node:timers/promises");
const { Kafka, logLevel } = require("kafkajs");

const METER_COUNT = 8;
const brokers = process.env.KAFKA_BOOTSTRAP_SERVERS.split(",");
const producer = new Kafka({ clientId: "meters", brokers, logLevel: logLevel.WARN }).producer();

async function upload(messages) {
  for (;;) {
    try {
      return await producer.send({ topic: "readings", messages });
    } catch (error) {
      console.error(`Failed to upload, retrying: ${error.message}`);
      await delay(500);
    }
  }
}

async function main() {
  const gateway = randomUUID().slice(0, 8);
  let count = 0;
  await producer.connect();
  for (;;) {
    const ids = Array.from({ length: METER_COUNT }, () => `${gateway}-${++count}`);
    const messages = ids.map((id) => ({ key: id, value: JSON.stringify({ id, watts: 230 }) }));
    const batches = process.env.VARIANT === "fixed" ? messages.map((each) => [each]) : [messages];
    for (const batch of batches) await upload(batch);
    for (const id of ids) console.log(`accepted ${id}`);
    await delay(150);
  }
}

void main();
