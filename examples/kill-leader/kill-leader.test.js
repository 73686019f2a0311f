import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import kafkajs from "kafkajs";

const { Kafka, logLevel, Partitioners } = kafkajs;

// The defaults match docker/compose.yaml.
const {
  COMPOSE_PROJECT_NAME = "holdfast",
  KAFKA_BOOTSTRAP_SERVERS = "127.0.0.1:9092,127.0.0.1:9192,127.0.0.1:9292",
} = process.env;

const kafka = new Kafka({
  brokers: KAFKA_BOOTSTRAP_SERVERS.split(","),
  logLevel: logLevel.NOTHING,
  retry: { retries: 60, maxRetryTime: 1000 },
});

await test("an acknowledged record survives `docker kill` of its leader", async (t) => {
  const topic = `orders-${Date.now()}`;
  const admin = kafka.admin();
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 100 });
  const clients = [admin, producer, consumer];
  t.after(() => Promise.all(clients.map((client) => client.disconnect())));
  await Promise.all([admin.connect(), producer.connect()]);

  // The brokers create the topic, with three replicas.
  // One partition: if a leader changes, kafkajs can drop part of a send() to several (kafkajs#1303).
  await producer.send({ topic, acks: -1, messages: [{ value: "before" }] });

  const { topics } = await admin.fetchTopicMetadata({ topics: [topic] });
  const container = `${COMPOSE_PROJECT_NAME}-node-${topics[0].partitions[0].leader}-1`;
  execFileSync("docker", ["kill", container]);
  await producer.send({ topic, acks: -1, messages: [{ value: "after" }] });
  execFileSync("docker", ["start", container]);

  // Connect only now: kafkajs does not retry `subscribe` if its broker has been killed in between.
  await consumer.connect();
  const values = [];
  await consumer.subscribe({ topic, fromBeginning: true });
  await new Promise((resolve, reject) => {
    const eachMessage = async ({ message }) => {
      values.push(message.value.toString());
      if (values.includes("after")) resolve();
    };
    consumer.run({ eachMessage }).catch(reject);
  });
  // A retry may have written a record twice, because this producer is not idempotent.
  assert.deepEqual([...new Set(values)], ["before", "after"]);
});
