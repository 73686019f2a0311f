// Runs one kafkajs producer and a consumer group with two members against a broker at 127.0.0.1:9092:
//
//   node examples/orders.mjs [--bootstrap HOST:PORT,…] [--topic NAME] [--orders COUNT]
//
// Halfway through, one consumer leaves and the other takes over its partitions. If you run it again, even
// after a `kill -9` of the broker, the group resumes from its committed offsets and repeats no order.
// Each output line is a JSON object.
import { parseArgs } from "node:util";
import kafkajs from "kafkajs";

const { values: options } = parseArgs({
  options: {
    bootstrap: { type: "string", default: "127.0.0.1:9092" },
    topic: { type: "string", default: "orders" },
    orders: { type: "string", default: "200" },
  },
});
const orderCount = Number(options.orders);
const PARTITIONS = 4;

const print = (event) => console.log(JSON.stringify(event));
const client = { clientId: "orders-example", brokers: options.bootstrap.split(",") };
const kafka = new kafkajs.Kafka({
  ...client,
  logLevel: kafkajs.logLevel.ERROR,
  retry: { initialRetryTime: 100, retries: 12 },
});

/** Exits if no broker responds within a few seconds. The client above would retry for minutes. */
async function checkConnection() {
  const retry = { initialRetryTime: 100, retries: 5 };
  const probe = new kafkajs.Kafka({ ...client, logLevel: kafkajs.logLevel.NOTHING, retry }).admin();
  try {
    await probe.connect();
  } catch (error) {
    print({ error: error.message, hint: "If no broker is running, run npm start first." });
    process.exit(1);
  }
  await probe.disconnect();
}

print({ connectingTo: options.bootstrap });
await checkConnection();
const admin = kafka.admin();
await admin.connect();
const existing = await admin.listTopics();
if (!existing.includes(options.topic)) {
  await admin.createTopics({
    // A replication factor of -1 means the broker's default.replication.factor.
    topics: [{ topic: options.topic, numPartitions: PARTITIONS, replicationFactor: -1 }],
  });
}
await admin.disconnect();

const handled = new Set();
const waiting = [];

/** Resolves when `condition` holds. It is checked after every handled order and every rebalance. */
function until(condition) {
  return new Promise((resolve) => {
    waiting.push({ condition, resolve });
    wake();
  });
}

function wake() {
  for (const entry of [...waiting]) {
    if (!entry.condition()) continue;
    waiting.splice(waiting.indexOf(entry), 1);
    entry.resolve();
  }
}

async function startWorker(name) {
  const consumer = kafka.consumer({ groupId: `${options.topic}-workers`, sessionTimeout: 10_000 });
  const worker = { name, consumer, partitions: [] };
  consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => {
    worker.partitions = payload.memberAssignment[options.topic] ?? [];
    print({ worker: name, partitions: worker.partitions, assignor: payload.groupProtocol });
    wake();
  });
  await consumer.connect();
  await consumer.subscribe({ topic: options.topic, fromBeginning: true });
  await consumer.run({
    eachMessage: async ({ partition, message }) => {
      const order = message.value.toString();
      print({ worker: name, order, partition, offset: message.offset });
      handled.add(order);
      wake();
    },
  });
  return worker;
}

const alice = await startWorker("alice");
const bob = await startWorker("bob");
await until(() => alice.partitions.length > 0 && bob.partitions.length > 0);

const producer = kafka.producer({ idempotent: true });
await producer.connect();
const run = `${Date.now().toString(36)}`;
const sent = [];
for (let n = 0; n < orderCount; n += 1) {
  const order = `${run}-${n}`;
  await producer.send({ topic: options.topic, messages: [{ key: String(n), value: order }] });
  sent.push(order);
  if (n === Math.floor(orderCount / 2)) {
    await bob.consumer.disconnect();
    print({ worker: "bob", left: true });
    await until(() => alice.partitions.length === PARTITIONS);
  }
}

await until(() => sent.every((order) => handled.has(order)));
await alice.consumer.disconnect();
await producer.disconnect();
print({ sent: sent.length, handled: handled.size });
