// A consumer that needs a schema from the registry, once, before it can print a record of `orders`. Its first argument
// says what it does with a record if that call fails: skip, retry or exit. The second is the registry's URL.
import { setTimeout as sleep } from "node:timers/promises";
import kafkajs from "kafkajs";

const [onError, url = process.env.SCHEMA_REGISTRY_URL] = process.argv.slice(2);
const kafka = new kafkajs.Kafka({
  brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(","),
  logLevel: kafkajs.logLevel.NOTHING,
  retry: { retries: 1000, initialRetryTime: 50, maxRetryTime: 500 },
});
const consumer = kafka.consumer({ groupId: "billing", maxWaitTimeInMs: 200 });
let hasSchema = false;

async function fetchSchema() {
  const body = JSON.stringify({ schema: '"string"' });
  const response = await fetch(`${url}/subjects/orders-value/versions`, { method: "POST", body });
  await response.text();
  return response.ok;
}

process.on("SIGTERM", () => void consumer.disconnect().then(() => process.exit()));
await consumer.subscribe({ topic: "orders", fromBeginning: true });
await consumer.run({
  async eachMessage({ message }) {
    while (!(hasSchema ||= await fetchSchema().catch(() => false))) {
      if (onError === "skip") return;
      if (onError === "exit") process.exit(1);
      await sleep(200);
    }
    console.log(`done ${JSON.parse(message.value).id}`);
  },
});
