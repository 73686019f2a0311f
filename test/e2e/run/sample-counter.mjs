// A service for the tests of `--check`. It counts the records of `orders`, and writes each new state to `counts`.
// With `check`, it is the command that compares the last state with the inputs.
import { text } from "node:stream/consumers";
import kafkajs from "kafkajs";

const [mode] = process.argv.slice(2);

process.env.KAFKAJS_NO_PARTITIONER_WARNING = "1";
const kafka = new kafkajs.Kafka({
  brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(","),
  logLevel: kafkajs.logLevel.NOTHING,
  retry: { retries: 1000, initialRetryTime: 50, maxRetryTime: 500 },
});

async function readState() {
  const admin = kafka.admin();
  await admin.connect();
  const [{ high }] = await admin.fetchTopicOffsets("counts");
  if (high === "0") return { count: 0, offset: -1 };
  const reader = kafka.consumer({ groupId: `reader-${process.pid}`, maxWaitTimeInMs: 100 });
  await reader.subscribe({ topic: "counts", fromBeginning: true });
  const last = await new Promise((resolve) => {
    void reader.run({
      autoCommit: false,
      async eachMessage({ message }) {
        if (Number(message.offset) === high - 1) resolve(message);
      },
    });
  });
  await reader.disconnect();
  return JSON.parse(last.value);
}

if (mode === "check") {
  const lines = (await text(process.stdin)).trim().split("\n");
  const accepted = lines.filter((line) => JSON.parse(line).status === "accepted");
  const { count } = await readState();
  console.log(`expected ${accepted.length}, found ${count}`);
  process.exit(accepted.length <= count && count <= lines.length ? 0 : 1);
}

// The mode `forgetful` resumes at its committed offset, but counts from 0.
let state = mode === "forgetful" ? { count: 0, offset: -1 } : await readState();
const producer = kafka.producer();
const consumer = kafka.consumer({ groupId: "counter", maxWaitTimeInMs: 200 });
process.on("SIGTERM", () => process.exit());
consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || process.exit(1));
await producer.connect();
// A new group starts at the log end.
await consumer.subscribe({ topic: "orders" });
await consumer.run({
  async eachBatch({ batch }) {
    const fresh = batch.messages.filter(({ offset }) => Number(offset) > state.offset);
    const offset = Math.max(state.offset, Number(batch.lastOffset()));
    const next = { count: state.count + fresh.length, offset };
    await producer.send({ topic: "counts", messages: [{ value: JSON.stringify(next) }] });
    state = next;
  },
});
