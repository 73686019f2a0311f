// The writes and the count that kill-9.mjs and power-loss.mjs share. They use nothing but kafkajs.
import { randomUUID } from "node:crypto";
import kafkajs from "kafkajs";

const { Kafka, logLevel, Partitioners } = kafkajs;

/** A client that keeps retrying while the cluster elects a leader. */
export function clientOf(brokers) {
  const retry = { retries: 60, maxRetryTime: 1000 };
  return new Kafka({ brokers, retry, logLevel: logLevel.NOTHING });
}

/** Connects a producer that writes orders to partition 0, one by one, and remembers the acknowledged ones. */
export async function connectWriter(kafka, topic, { acks }) {
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  const acknowledged = [];
  return {
    acknowledged,
    async write(count) {
      for (let written = 0; written < count; written += 1) {
        const value = `order-${randomUUID()}`;
        // One partition: if a leader changes, kafkajs can drop part of a send() to several (kafkajs#1303).
        await producer.send({ topic, acks, messages: [{ partition: 0, value }] });
        acknowledged.push(value);
      }
    },
    compareWith(stored) {
      const found = acknowledged.filter((order) => stored.has(order)).length;
      return `${acknowledged.length} acknowledged, ${found} read back, ${acknowledged.length - found} lost`;
    },
    disconnect: () => producer.disconnect(),
  };
}

/** Reads partition 0 to its end, and returns the set of its values. It is for brokers outside `startCluster()`. */
export async function readOrders(kafka, topic) {
  // A last record shows the consumer where to stop, even if all the others are gone.
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  await producer.send({ topic, acks: -1, messages: [{ partition: 0, value: "end" }] });
  await producer.disconnect();

  const stored = new Set();
  const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 100 });
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  await new Promise((resolve, reject) => {
    const eachMessage = async ({ message }) => {
      stored.add(message.value.toString());
      if (stored.has("end")) resolve();
    };
    consumer.run({ eachMessage }).catch(reject);
  });
  await consumer.disconnect();
  return stored;
}
