// What the JavaScript applications have in common. The mistakes are not in this file.
import { setTimeout } from "node:timers/promises";
import kafkajs from "kafkajs";

process.env.KAFKAJS_NO_PARTITIONER_WARNING = "1";

export const kafka = new kafkajs.Kafka({
  clientId: "checkout",
  brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(","),
  logLevel: kafkajs.logLevel.NOTHING,
  // The default of five retries can end before the cluster has recovered.
  retry: { retries: 100, initialRetryTime: 100, maxRetryTime: 500 },
});

/** Creates the topic `orders` with one partition and these topic configs. */
export async function createOrdersTopic(configs) {
  const admin = kafka.admin();
  await admin.connect();
  const configEntries = Object.entries(configs).map(([name, value]) => ({ name, value }));
  await admin.createTopics({ topics: [{ topic: "orders", numPartitions: 1, configEntries }] });
  await admin.disconnect();
}

let isStopping = false;
process.on("SIGTERM", () => (isStopping = true));

/** Yields about 20 orders per second, unless SIGTERM has arrived. The time tells them from those of an earlier run. */
export async function* orders(count = 100) {
  for (let id = 1; id <= count; id++) {
    if (isStopping) return;
    yield { key: `order-${id}`, value: JSON.stringify({ id, time: Date.now() }) };
    await setTimeout(50);
  }
}

/** Sends until it succeeds. kafkajs itself stops retrying if a broker is down during a metadata refresh. */
export async function send(producer, request) {
  for (;;) {
    try {
      return await producer.send(request);
    } catch (error) {
      if (!(error instanceof kafkajs.KafkaJSError)) throw error;
      await setTimeout(200);
    }
  }
}
