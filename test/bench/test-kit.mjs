// Usage: node test/bench/test-kit.mjs holdfast
//        node test/bench/test-kit.mjs kafka BOOTSTRAP COMMAND...
//
// Measures what a test waits for, from the call that starts a three-node cluster: the first acks=all
// acknowledgement, and a kafkajs consumer's first record in a new group. For Holdfast it also
// measures how long a fault takes to be in force, and close(). Prints one JSON object.
import { execFile } from "node:child_process";
import { setTimeout } from "node:timers/promises";
import { promisify } from "node:util";
import { startCluster } from "holdfast-kafka";
import kafkajs from "kafkajs";

const RETRY_MS = 10;
const topic = "first";
const [broker, bootstrap, command, ...args] = process.argv.slice(2);
const result = {};
const startMs = performance.now();

if (broker === "holdfast") {
  const cluster = await startCluster({ nodes: 3 });
  await useCluster(cluster.brokers);
  const rule = { api: "Produce", action: "drop-response" };
  await time("request_fault_ms", () => cluster.injectRequestFault(rule));
  await time("isolate_ms", () => cluster.isolate(1));
  await time("pause_ms", () => cluster.node(2).pause());
  await time("kill_ms", () => cluster.node(3).kill());
  await time("close_ms", () => cluster.close());
} else {
  await Promise.all([promisify(execFile)(command, args), useCluster(bootstrap.split(","))]);
}
console.log(JSON.stringify(result));

async function useCluster(brokers) {
  const kafka = new kafkajs.Kafka({
    brokers,
    logLevel: kafkajs.logLevel.NOTHING,
    retry: { initialRetryTime: RETRY_MS, maxRetryTime: RETRY_MS, retries: 10_000 },
  });
  const admin = kafka.admin();
  const producer = kafka.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner });
  const consumer = kafka.consumer({ groupId: "first" });
  await untilDone(() => admin.connect());
  await untilDone(() => admin.createTopics({ topics: [{ topic, replicationFactor: 3 }] }));
  await untilDone(() => producer.connect());
  await untilDone(() => producer.send({ topic, acks: -1, messages: [{ value: "first" }] }));
  result.first_ack_ms = performance.now() - startMs;
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  await new Promise((resolve) => void consumer.run({ eachMessage: async () => resolve() }));
  result.first_record_ms = performance.now() - startMs;
  await Promise.all([admin.disconnect(), producer.disconnect(), consumer.disconnect()]);
}

async function time(name, run) {
  const beforeMs = performance.now();
  await run();
  result[name] = performance.now() - beforeMs;
}

async function untilDone(run) {
  for (;;) {
    try {
      return await run();
    } catch {
      await setTimeout(RETRY_MS);
    }
  }
}
