import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { observeCluster } from "holdfast-kafka";
import { Kafka } from "kafkajs";
import { expect, onTestFinished, test } from "vitest";

const brokers = ["127.0.0.1:9092", "127.0.0.1:9192", "127.0.0.1:9292"];
const network = "holdfast_controllers"; // The nodes replicate over it. Clients do not use it.
const docker = (...args) => promisify(execFile)("docker", args);

test("acknowledged orders survive docker kill of the leader", { timeout: 120_000 }, async () => {
  const cluster = await observeCluster({ brokers });
  onTestFinished(() => cluster.close());
  const kafka = new Kafka({ brokers, retry: { retries: 60, maxRetryTime: 1000 } });
  const producer = kafka.producer({ idempotent: true });
  await producer.connect();
  onTestFinished(() => producer.disconnect());
  const send = (id) =>
    producer.send({ topic: "orders", acks: -1, messages: [{ value: JSON.stringify({ id }) }] });
  const traffic = cluster.keepSending("orders", send); // The brokers create the topic.
  await traffic.waitForAcks(100);

  // Cut the leader off from its followers, and kill it at the worst moment: before they have its last records.
  const { id } = await cluster.leaderOf("orders", 0);
  const leader = `holdfast-node-${id}-1`;
  await docker("network", "disconnect", network, leader);
  await traffic.waitForAcks(20, { timeoutMs: 2000 }).catch((error) => {
    if (error.code !== "TIMEOUT") throw error; // With acks=all, the leader cannot acknowledge now.
  });
  await docker("kill", leader);
  await docker("network", "connect", "--alias", `controller-${id}`, network, leader);

  await traffic.waitForAcks(100);
  await docker("start", leader);
  await cluster.waitForIsr("orders", 0, { size: 3 });

  expect(await traffic.stop()).toMatchObject({ lost: [], duplicated: [] });
});
