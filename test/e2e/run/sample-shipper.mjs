// A service for the tests of states. It posts each record of the topic `orders` to $CARRIER_URL, and retries until that
// succeeds. Each of its flags adds a bug.
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import kafkajs from "kafkajs";

const { values } = parseArgs({
  options: {
    // It moves an order whose first call fails to the topic `orders-retry`, and ignores an error of that write.
    "unchecked-retry-topic": { type: "boolean", default: false },
    // It logs in at its start. If that has failed, an order makes it log in again, and is dropped.
    "late-login": { type: "boolean", default: false },
  },
});

process.env.KAFKAJS_NO_PARTITIONER_WARNING = "1";
const kafka = new kafkajs.Kafka({
  brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(","),
  logLevel: kafkajs.logLevel.NOTHING,
});
const producer = kafka.producer({ retry: { retries: 0 } });
const consumer = kafka.consumer({ groupId: "shipping", maxWaitTimeInMs: 200 });

/** Resolves with whether the call has succeeded. */
async function post(body) {
  try {
    const response = await fetch(process.env.CARRIER_URL, { method: "POST", body });
    await response.text();
    return response.ok;
  } catch {
    return false;
  }
}

process.on("SIGTERM", () => void consumer.disconnect().then(() => process.exit()));
let isLoggedIn = !values["late-login"] || (await post("login"));
await producer.connect();
await consumer.subscribe({ topics: ["orders", "orders-retry"], fromBeginning: true });
await consumer.run({
  async eachMessage({ topic, message: { value }, heartbeat }) {
    if (!isLoggedIn) {
      isLoggedIn = await post("login");
      return;
    }
    while (!(await post(value))) {
      if (values["unchecked-retry-topic"] && topic === "orders") {
        await producer.send({ topic: "orders-retry", messages: [{ value }] }).catch(() => null);
        return;
      }
      await Promise.all([sleep(200), heartbeat()]);
    }
  },
});
