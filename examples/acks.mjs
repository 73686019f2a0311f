// Checks whether acknowledged records survive. It produces with acks=all until Ctrl-C (or for --seconds) while you
// inject faults. It then reads the topic back, and exits with code 1 if an acknowledged record is missing.
//
//   node examples/acks.mjs [--bootstrap HOST:PORT,…] [--seconds N]
import { parseArgs } from "node:util";
import kafkajs from "kafkajs";

const { values: options } = parseArgs({
  options: {
    bootstrap: { type: "string", default: "127.0.0.1:9092,127.0.0.1:9192,127.0.0.1:9292" },
    seconds: { type: "string", default: "Infinity" },
  },
});
const topic = `acks-${Date.now().toString(36)}`;
/** The number of concurrent writers. Each has one record in flight. */
const WRITERS = 20;

const kafka = new kafkajs.Kafka({
  clientId: "acks-example",
  brokers: options.bootstrap.split(","),
  logLevel: kafkajs.logLevel.NOTHING,
  retry: { initialRetryTime: 50, maxRetryTime: 500, retries: Number.MAX_SAFE_INTEGER },
});

console.log(`Connecting to ${options.bootstrap}`);
const admin = kafka.admin();
await admin.connect();
await createTopic();

/** Creates the topic. Retries during a controller election, which kafkajs does not do itself. */
async function createTopic() {
  // A replication factor of -1 means the broker's default.replication.factor.
  const topics = [{ topic, numPartitions: 3, replicationFactor: -1 }];
  try {
    await admin.createTopics({ topics });
  } catch (error) {
    if (!error.errors?.every(({ retriable }) => retriable)) throw error;
    await createTopic();
  }
}

const acked = new Set();
let isStopped = false;
let lastAckMs = performance.now();
const stopped = new Promise((resolve) => {
  process.once("SIGINT", resolve);
  if (options.seconds !== "Infinity") setTimeout(resolve, Number(options.seconds) * 1000);
});

const producer = kafka.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner });
await producer.connect();
async function write(writer) {
  for (let n = 0; !isStopped; n += 1) {
    const value = `${writer}-${n}`;
    // After an error the record may or may not be stored, so it is not counted.
    const isAcked = await producer.send({ topic, acks: -1, messages: [{ value }] }).then(
      () => true,
      () => false,
    );
    if (!isAcked) continue;
    acked.add(value);
    lastAckMs = performance.now();
  }
}
const writers = Array.from({ length: WRITERS }, (_, writer) => write(writer));

let before = 0;
const report = setInterval(() => {
  const silentMs = performance.now() - lastAckMs;
  const progress =
    silentMs > 1000 ? `no acks for ${(silentMs / 1000).toFixed(0)} s` : `+${acked.size - before}`;
  console.log(`${acked.size} acknowledged (${progress})`);
  before = acked.size;
}, 1000);

await stopped;
isStopped = true;
clearInterval(report);
console.log("Waiting for pending requests, then reading the topic back");
await Promise.all(writers);
await producer.disconnect();

const ends = new Map(
  (await admin.fetchTopicOffsets(topic)).map(({ partition, high }) => [partition, Number(high)]),
);
await admin.disconnect();
const found = new Set();
const consumer = kafka.consumer({ groupId: topic });
await consumer.connect();
await consumer.subscribe({ topic, fromBeginning: true });
await new Promise((resolve) => {
  const isRead = () => [...ends.values()].every((end) => end === 0);
  if (isRead()) resolve();
  void consumer.run({
    eachBatch: async ({ batch }) => {
      for (const { value } of batch.messages) found.add(value.toString());
      if (Number(batch.lastOffset()) + 1 >= ends.get(batch.partition)) ends.set(batch.partition, 0);
      if (isRead()) resolve();
    },
  });
});
await consumer.disconnect();
const missing = [...acked].filter((value) => !found.has(value));
console.log(
  `${acked.size} acknowledged, ${acked.size - missing.length} found, ${missing.length} missing`,
);
process.exitCode = missing.length === 0 ? 0 : 1;
