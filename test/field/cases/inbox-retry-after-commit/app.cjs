// Stores each order in an inbox table. A failed insert gets three retries in the background, and the listener goes on.
const { setTimeout: sleep } = require("node:timers/promises");
const { Kafka, logLevel } = require("kafkajs");
const { Pool } = require("pg");

const pool = new Pool({ connectionString: process.env.DATABASE_URL });
pool.on("error", (error) => console.error(error.message));
const store = ({ value }) => pool.query("insert into orders values ($1)", [JSON.parse(value).id]);

async function retry(order) {
  for (const pauseMs of [50, 100, 250]) {
    await sleep(pauseMs);
    if (await store(order).catch((error) => console.error(error.message))) return;
  }
}

async function eachMessage({ message }) {
  try {
    await store(message);
  } catch (error) {
    // kafkajs delivers the record again if its handler throws.
    if (process.env.VARIANT === "fixed") throw error;
    void retry(message);
  }
}

async function main() {
  const brokers = process.env.KAFKA_BOOTSTRAP_SERVERS.split(",");
  const consumer = new Kafka({ brokers, logLevel: logLevel.ERROR }).consumer({ groupId: "inbox" });
  consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || process.exit(1));
  process.once("SIGTERM", () => consumer.disconnect().then(() => process.exit(0)));
  await consumer.connect();
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  await consumer.run({ eachMessage });
}

void main();
