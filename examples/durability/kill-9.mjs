// Writes orders to the cluster of docker/compose.yaml, kills the partition's leader halfway, and reads
// the orders back from the other two nodes.
import { execFileSync } from "node:child_process";
import { clientOf, countOrders, writeOrders } from "./orders.mjs";

const {
  COMPOSE_PROJECT_NAME = "holdfast",
  KAFKA_BOOTSTRAP_SERVERS = "127.0.0.1:9092,127.0.0.1:9192,127.0.0.1:9292",
} = process.env;

const kafka = clientOf(KAFKA_BOOTSTRAP_SERVERS.split(","));
// The brokers create the topic, with three replicas.
const topic = `orders-${Date.now()}`;

const acknowledged = [];
let container;
for await (const order of writeOrders(kafka, topic)) {
  acknowledged.push(order);
  if (acknowledged.length === 500) {
    container = `${COMPOSE_PROJECT_NAME}-node-${await showLeader()}-1`;
    console.log(`docker kill --signal KILL ${container}`);
    execFileSync("docker", ["kill", "--signal", "KILL", container]);
  }
}
await showLeader();
console.log(await countOrders(kafka, topic, acknowledged));
execFileSync("docker", ["start", container]);

/** Prints the partition's leader and in-sync replicas, and returns the leader's node id. */
async function showLeader() {
  const admin = kafka.admin();
  await admin.connect();
  const { topics } = await admin.fetchTopicMetadata({ topics: [topic] });
  await admin.disconnect();
  const { leader, isr } = topics[0].partitions.find(({ partitionId }) => partitionId === 0);
  console.log(`After ${acknowledged.length} writes: leader ${leader}, ISR [${isr.join(", ")}]`);
  return leader;
}
