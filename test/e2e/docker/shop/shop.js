// The programs of compose.yaml. They run in the image of examples/compose.
import { Kafka, logLevel } from "kafkajs";

const kafka = new Kafka({ brokers: [process.env.BROKERS], logLevel: logLevel.NOTHING });
const [, , task] = process.argv;

if (task === "create") {
  const admin = kafka.admin();
  await admin.createTopics({ topics: [{ topic: "orders", numPartitions: 4 }] });
  await admin.disconnect();
} else if (task === "consume") {
  console.log(`logging in with ${process.env.API_TOKEN}`);
  const consumer = kafka.consumer({
    groupId: "shop",
    maxWaitTimeInMs: 300,
    heartbeatInterval: 500,
  });
  process.on("SIGTERM", () => void consumer.disconnect().then(() => process.exit(0)));
  consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || process.exit(1));
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  await consumer.run({
    eachMessage: async ({ partition, message }) => {
      if (process.env.STORE) await store(message.key);
      console.log(`done ${message.key} ${partition}`);
    },
  });
} else {
  console.error(`unknown task ${task}`);
  process.exit(7);
}

/** The bug: a failed call is only logged, so the offset is committed. */
async function store(id) {
  const response = await fetch(process.env.STORE, { method: "POST", body: id }).catch(() => null);
  if (!response?.ok) console.log(`dropped id ${id}`);
}
