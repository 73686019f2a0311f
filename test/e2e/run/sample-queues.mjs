// A service for the tests of `holdfast run`. It queues the records of each partition of `orders`, and copies them to `invoices`.
// With --file=PATH,MS, it takes that long for each record, and appends it to that file instead.
// With --keeps-offset, it remembers how far it has read a partition that it has lost, and skips those records if that returns.
// With --stops-when-evicted, it pauses for good once it has been given another member id.
import { appendFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import kafkajs from "kafkajs";

process.env.KAFKAJS_NO_PARTITIONER_WARNING = "1";
const kafka = new kafkajs.Kafka({
  brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(","),
  logLevel: kafkajs.logLevel.NOTHING,
});
const producer = kafka.producer();
const consumer = kafka.consumer({
  groupId: "billing",
  heartbeatInterval: 1_000,
  maxWaitTimeInMs: 200,
});
const [file, workMs] =
  process.argv
    .find((each) => each.startsWith("--file="))
    ?.slice(7)
    .split(",") ?? [];
const queues = new Map();
const nextOffsets = new Map();
let firstMemberId;

consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || process.exit(1));
consumer.on(consumer.events.GROUP_JOIN, ({ payload: { memberAssignment, memberId } }) => {
  firstMemberId ??= memberId;
  if (memberId !== firstMemberId && process.argv.includes("--stops-when-evicted"))
    consumer.pause([{ topic: "orders" }]);
  const { orders = [] } = memberAssignment;
  for (const partition of new Set(queues.keys()).difference(new Set(orders))) {
    queues.delete(partition);
    if (!process.argv.includes("--keeps-offset")) nextOffsets.delete(partition);
  }
  for (const partition of orders) if (!queues.has(partition)) void work(partition, []);
});

async function work(partition, queue) {
  queues.set(partition, queue);
  while (queues.get(partition) === queue) {
    const message = queue.shift();
    if (message === undefined) {
      await sleep(10);
      continue;
    }
    if (file === undefined)
      await producer.send({ topic: "invoices", messages: [{ value: message.value }] });
    else await sleep(Number(workMs)).then(() => appendFileSync(file, `${message.value}\n`));
    if (queues.get(partition) !== queue) return;
    const offset = String(Number(message.offset) + 1);
    // A commit fails during a rebalance, and the next one covers it.
    await consumer.commitOffsets([{ topic: "orders", partition, offset }]).catch(() => null);
  }
}

await Promise.all([producer.connect(), consumer.connect()]);
await consumer.subscribe({ topic: "orders", fromBeginning: true });
await consumer.run({
  autoCommit: false,
  eachMessage({ partition, message }) {
    if (Number(message.offset) < (nextOffsets.get(partition) ?? 0)) return;
    nextOffsets.set(partition, Number(message.offset) + 1);
    queues.get(partition).push(message);
  },
});
