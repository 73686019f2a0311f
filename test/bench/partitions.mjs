// Usage: node test/bench/partitions.mjs create|delete COUNT BOOTSTRAP
//
// Creates or deletes COUNT partitions, in topics of at most 1,000. After creating, waits until all
// have leaders.
import { setTimeout } from "node:timers/promises";
import kafkajs from "kafkajs";

const PER_TOPIC = 1000;
const [operation, count, bootstrap] = process.argv.slice(2);
const topics = Array.from({ length: Math.ceil(Number(count) / PER_TOPIC) }, (_, index) => ({
  topic: `held-${count}-${index}`,
  numPartitions: Math.min(PER_TOPIC, Number(count) - index * PER_TOPIC),
}));

const kafka = new kafkajs.Kafka({
  brokers: [bootstrap],
  logLevel: kafkajs.logLevel.ERROR,
  requestTimeout: 120_000,
});
const admin = kafka.admin();
await admin.connect();
for (const each of topics) {
  if (operation === "delete") await admin.deleteTopics({ topics: [each.topic], timeout: 120_000 });
  else await admin.createTopics({ topics: [each], waitForLeaders: false, timeout: 120_000 });
}
while (operation === "create" && (await ledCount()) < Number(count)) await setTimeout(200);
await admin.disconnect();

/**
 * Counts the partitions that have a leader. Lists the topics first, because Kafka responds to
 * CreateTopics before its broker knows them and kafkajs throws on an unknown topic.
 */
async function ledCount() {
  const names = await admin.listTopics();
  const known = topics.map(({ topic }) => topic).filter((topic) => names.includes(topic));
  if (known.length === 0) return 0;
  const described = await admin.fetchTopicMetadata({ topics: known });
  const partitions = described.topics.flatMap((each) => each.partitions);
  return partitions.filter(({ leader }) => leader >= 0).length;
}
