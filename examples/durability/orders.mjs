// The writes and the count that kill-9.mjs and power-loss.mjs share. They use nothing but kafkajs.
import kafkajs from "kafkajs";

const { Kafka, logLevel, Partitioners } = kafkajs;

const ORDER_COUNT = 1000;

/** A client that keeps retrying while the cluster elects a leader. */
export function clientOf(brokers) {
  const retry = { retries: 60, maxRetryTime: 1000 };
  return new Kafka({ brokers, retry, logLevel: logLevel.NOTHING });
}

/** Writes orders to partition 0, one by one with acks=all, and yields each once it is acknowledged. */
export async function* writeOrders(kafka, topic) {
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  for (let number = 1; number <= ORDER_COUNT; number += 1) {
    const value = `order-${number}`;
    await producer.send({ topic, acks: -1, messages: [{ partition: 0, value }] });
    yield value;
  }
  await producer.disconnect();
}

/** Reads partition 0 to its end, and returns a line that counts the acknowledged orders in it. */
export async function countOrders(kafka, topic, acknowledged) {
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

  const found = acknowledged.filter((order) => stored.has(order)).length;
  return `${acknowledged.length} acknowledged, ${found} read back, ${acknowledged.length - found} lost`;
}
