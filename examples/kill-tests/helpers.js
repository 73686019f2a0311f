import { Kafka } from "kafkajs";

/** Connects a producer that outlasts a failover. `await using` disconnects it. */
export async function connectProducer(cluster, options) {
  const kafka = new Kafka({ brokers: cluster.brokers, retry: { retries: 60, maxRetryTime: 1000 } });
  const producer = kafka.producer(options);
  await producer.connect();
  return Object.assign(producer, { [Symbol.asyncDispose]: () => producer.disconnect() });
}

/** Keeps sending to a topic, one record in each `send()`, with acks=all. */
export function startTraffic(cluster, producer, topic, options) {
  const send = (id) => producer.send({ topic, messages: [{ key: id, value: id }] });
  return cluster.keepSending(topic, send, options);
}
