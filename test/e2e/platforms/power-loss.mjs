// Before a crash and before a power loss, writes a record to a topic with fsync and to one without. Prints how many remain.
import { startCluster } from "holdfast-kafka";
import kafkajs from "kafkajs";

process.env.KAFKAJS_NO_PARTITIONER_WARNING = "1";
const topics = { durable: {}, unsynced: { config: { "flush.messages": 1_000_000 } } };
const cluster = await startCluster({ profile: "durable", nodes: 1, topics });
const kafka = new kafkajs.Kafka({ brokers: cluster.brokers, logLevel: kafkajs.logLevel.NOTHING });

const [node] = cluster.nodes;
for (const fault of ["kill", "powerOff"]) {
  const producer = kafka.producer();
  await producer.connect();
  for (const topic of Object.keys(topics))
    await producer.send({ topic, messages: [{ value: "1" }] });
  await producer.disconnect();

  await node[fault]();
  await node.start();
  await cluster.waitUntilHealthy();
  const admin = kafka.admin();
  const counts = [];
  for (const topic of Object.keys(topics)) {
    const [{ high }] = await admin.fetchTopicOffsets(topic);
    counts.push(`${topic} ${high}`);
  }
  await admin.disconnect();
  console.log(`after ${fault}: ${counts.join(", ")}`);
}
await cluster.close();
