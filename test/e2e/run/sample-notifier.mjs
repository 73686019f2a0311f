// A service for the tests of dependencies. It posts each record of the topic `orders` to $PAYMENT_URL, at least once.
import { connect } from "node:net";
import kafkajs from "kafkajs";

const { KAFKA_BOOTSTRAP_SERVERS, PAYMENT_URL, OTHER_PORT } = process.env;
const kafka = new kafkajs.Kafka({
  brokers: KAFKA_BOOTSTRAP_SERVERS.split(","),
  logLevel: kafkajs.logLevel.NOTHING,
  retry: { retries: 1000, initialRetryTime: 50, maxRetryTime: 500 },
});
const consumer = kafka.consumer({ groupId: "payments", maxWaitTimeInMs: 200 });

// It logs its config, passwords included, and keeps a connection that no option describes.
console.log(process.argv.slice(2).flatMap((url) => [url, new URL(url).password]));
if (OTHER_PORT) connect(Number(OTHER_PORT), "127.0.0.1");

process.on("SIGTERM", () => void consumer.disconnect().then(() => process.exit()));
await consumer.subscribe({ topic: "orders", fromBeginning: true });
await consumer.run({
  async eachMessage({ message }) {
    const response = await fetch(PAYMENT_URL, { method: "POST", body: message.value });
    await response.text();
    if (!response.ok) throw new Error(`HTTP ${response.status}`);
  },
});
