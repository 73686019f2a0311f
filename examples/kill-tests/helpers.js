import { startCluster } from "holdfast-kafka";
import { toHaveNoDataLoss } from "holdfast-kafka/matchers";
import { Kafka } from "kafkajs";
import { expect, onTestFinished } from "vitest";

expect.extend({ toHaveNoDataLoss });

/** Brokers 1 and 2, and a separate controller, which still elects leaders if both are down. */
export const TWO_BROKERS = [
  { roles: ["broker"] },
  { roles: ["broker"] },
  { roles: ["controller"] },
];

/** Starts a cluster that closes when the test ends. */
export async function startTestCluster(options) {
  const { PROFILE, TARGET } = process.env;
  const cluster = await startCluster({ profile: PROFILE, target: TARGET, ...options });
  onTestFinished(() => cluster.close());
  return cluster;
}

/** Connects a producer that outlasts a failover, and disconnects when the test ends. */
export async function connectProducer(cluster, options) {
  const kafka = new Kafka({ brokers: cluster.brokers, retry: { retries: 60, maxRetryTime: 1000 } });
  const producer = kafka.producer(options);
  await producer.connect();
  onTestFinished(() => producer.disconnect());
  return producer;
}

/** Keeps sending to a topic, one record in each `send()`, with acks=all. */
export function startTraffic(cluster, producer, topic, options) {
  const send = (id) => producer.send({ topic, messages: [{ key: id, value: id }] });
  return cluster.keepSending(topic, send, options);
}

export async function valuesIn(cluster, topic) {
  return (await cluster.readTopic(topic)).map(({ value }) => value);
}

export async function statusOf(cluster, topic, partition) {
  const { partitions } = await cluster.status();
  return partitions.find((each) => each.topic === topic && each.partition === partition);
}
