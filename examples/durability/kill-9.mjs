// Two producers write to one partition of the cluster in docker/compose.yaml, with acks=all and acks=1.
// The partition's leader loses its link to the other nodes, and is then killed.
import assert from "node:assert";
import { execFileSync } from "node:child_process";
import { observeCluster } from "holdfast-kafka";
import { clientOf, connectWriter } from "./orders.mjs";

const {
  COMPOSE_PROJECT_NAME = "holdfast",
  KAFKA_BOOTSTRAP_SERVERS = "127.0.0.1:9092,127.0.0.1:9192,127.0.0.1:9292",
} = process.env;

// With the durable profile, an isolated leader soon stops acknowledging. Kafka's does not.
assert(
  docker("inspect", `${COMPOSE_PROJECT_NAME}-node-1-1`).includes("KAFKA_HOLDFAST_PROFILE=kafka"),
  "Start the cluster with KAFKA_HOLDFAST_PROFILE=kafka",
);

const brokers = KAFKA_BOOTSTRAP_SERVERS.split(",");
const cluster = await observeCluster({ brokers });
const kafka = clientOf(brokers);
// The brokers create the topic, with three replicas.
const topic = `orders-${Date.now()}`;
const acksAll = await connectWriter(kafka, topic, { acks: -1 });
const acksOne = await connectWriter(kafka, topic, { acks: 1 });

// acks=all writes last, so the followers have all of these orders.
await acksOne.write(100);
await acksAll.write(100);

const { id: leader } = await cluster.leaderOf(topic);
const container = `${COMPOSE_PROJECT_NAME}-node-${leader}-1`;
// The nodes replicate over this network. Clients use another one, and still reach the leader.
const network = `${COMPOSE_PROJECT_NAME}_controllers`;
showProgress(`Node ${leader} is the leader.`);

docker("network", "disconnect", network, container);
const waitingForFollowers = acksAll.write(100);
await acksOne.write(100);
showProgress(`Node ${leader} is isolated.`);

docker("kill", "--signal", "KILL", container);
await waitingForFollowers; // kafkajs retries until there is a new leader.
const { id: successor } = await cluster.leaderOf(topic);
showProgress(`Node ${leader} is killed, node ${successor} leads.`);
await Promise.all([acksAll.disconnect(), acksOne.disconnect()]);

// The old leader's disk does not help: to rejoin, it truncates the orders that its successor lacks.
docker("network", "connect", "--alias", `controller-${leader}`, network, container);
docker("start", container);
await cluster.waitForIsr(topic, 0, { size: 3, timeoutMs: 120_000 });
console.log(`Node ${leader} is back in sync.\n`);

const stored = await cluster.readTopic(topic);
await cluster.close();
console.log(`acks=all:  ${acksAll.compareWith(stored)}`);
console.log(`acks=1:    ${acksOne.compareWith(stored)}`);

function docker(...args) {
  return execFileSync("docker", args);
}

function showProgress(event) {
  const counts = `${acksAll.acknowledged.length} with acks=all, ${acksOne.acknowledged.length} with acks=1`;
  console.log(`${event.padEnd(32)} Acknowledged: ${counts}`);
}
