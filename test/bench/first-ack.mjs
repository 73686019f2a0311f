// Usage: node test/bench/first-ack.mjs BOOTSTRAP
//
// Measures how soon a starting cluster is usable. Prints "ready", and then the time (ms since the
// epoch) of the first acks=all acknowledgement on a topic with three replicas.
import { setTimeout } from "node:timers/promises";
import kafkajs from "kafkajs";

const PERIOD_MS = 10;
const topic = "first";

const kafka = new kafkajs.Kafka({
  brokers: process.argv[2].split(","),
  logLevel: kafkajs.logLevel.NOTHING,
  retry: { retries: 0 },
});
const admin = kafka.admin();
const producer = kafka.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner });
console.log("ready");

await untilDone(() => admin.connect());
await untilDone(() => admin.createTopics({ topics: [{ topic, replicationFactor: 3 }] }));
await untilDone(() => producer.connect());
await untilDone(() => producer.send({ topic, acks: -1, messages: [{ value: "first" }] }));
console.log(Date.now());
await Promise.all([admin.disconnect(), producer.disconnect()]);

async function untilDone(run) {
  for (;;) {
    try {
      return await run();
    } catch {
      await setTimeout(PERIOD_MS);
    }
  }
}
