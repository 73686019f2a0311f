// Writes to two LZ4 topics on three nodes, one with fsync and one without, and cuts the power of all nodes.
// Prints the platform, and how many of the records each topic has before and after.
import { startCluster } from "holdfast-kafka";
import kafkajs from "kafkajs";

process.env.KAFKAJS_NO_PARTITIONER_WARNING = "1";
const values = Array.from({ length: 100 }, (_, index) => `order ${index};`.repeat(20));
// kafkajs has no LZ4 codec, so the brokers compress the batches.
const lz4 = { "compression.type": "lz4" };
const topics = {
  durable: { partitions: 1, config: lz4 },
  unsynced: { partitions: 1, config: { "flush.messages": 1_000_000, ...lz4 } },
};

console.log(`Node ${Number.parseInt(process.versions.node, 10)} on ${process.arch}`);
const cluster = await startCluster({ profile: "durable", nodes: 3, topics });
try {
  await writeValues();
  console.log(`before: ${await countValues()}`);
  await cluster.powerOff();
  await cluster.start();
  await cluster.waitUntilHealthy();
  console.log(`after: ${await countValues()}`);
} finally {
  await cluster.close();
}

async function writeValues() {
  const kafka = new kafkajs.Kafka({ brokers: cluster.brokers, logLevel: kafkajs.logLevel.NOTHING });
  const producer = kafka.producer();
  await producer.connect();
  for (const topic of Object.keys(topics))
    await producer.send({ topic, acks: -1, messages: values.map((value) => ({ value })) });
  await producer.disconnect();
}

async function countValues() {
  const counts = [];
  for (const topic of Object.keys(topics)) {
    const stored = new Set((await cluster.readTopic(topic)).map(({ value }) => value));
    counts.push(`${topic} ${values.filter((value) => stored.has(value)).length}`);
  }
  return counts.join(", ");
}
