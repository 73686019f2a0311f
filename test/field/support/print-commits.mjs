// Usage: print-commits.mjs BOOTSTRAP_SERVERS TOPIC CLIENT_ID
// Prints as JSON, for each group that has committed an offset of the topic, its offsets by partition. kcat cannot list them.
import kafkajs from "kafkajs";

const [servers, topic, clientId] = process.argv.slice(2);
const logLevel = kafkajs.logLevel.NOTHING;
const admin = new kafkajs.Kafka({ brokers: servers.split(","), clientId, logLevel }).admin();
await admin.connect();
const commits = [];
for (const { groupId } of (await admin.listGroups()).groups) {
  const [{ partitions }] = await admin.fetchOffsets({ groupId, topics: [topic] });
  const entries = partitions.map(({ partition, offset }) => [partition, Number(offset)]);
  const committed = entries.filter(([, offset]) => offset >= 0);
  if (committed.length > 0) commits.push(Object.fromEntries(committed));
}
await admin.disconnect();
console.info(JSON.stringify(commits));
