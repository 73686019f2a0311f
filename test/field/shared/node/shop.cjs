// The kafkajs client and the retry loop that the Node applications share.
const { setTimeout: sleep } = require("node:timers/promises");
const { Kafka, logLevel } = require("kafkajs");

const kafka = new Kafka({
  brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(","),
  logLevel: logLevel.ERROR,
});

/** Consumes `orders` until SIGTERM. kafkajs commits a record after its handler has resolved. */
async function consume(handlers) {
  const consumer = kafka.consumer({
    groupId: "shop",
    sessionTimeout: 10_000,
    rebalanceTimeout: 20_000,
  });
  consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || process.exit(1));
  process.once("SIGTERM", () => consumer.disconnect().then(() => process.exit(0)));
  await consumer.connect();
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  await consumer.run(handlers);
}

/** Calls `action` until it succeeds, and stays in the group meanwhile. After `attempts`, it only logs the error. */
async function retry(action, { heartbeat, attempts = Infinity }) {
  for (let attempt = 1; attempt <= attempts; attempt++) {
    try {
      return await action();
    } catch (error) {
      console.error(`Attempt ${attempt} failed: ${error.message}`);
    }
    await sleep(200);
    await heartbeat();
  }
}

module.exports = { kafka, consume, retry };
