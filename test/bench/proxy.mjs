// Usage: node test/bench/proxy.mjs RDPERF RECORDS SIZE [REQUESTS]
//
// Measures the proxy, with its ledger and request log, against direct connections to the same three-node
// cluster with acks=all: librdkafka's throughput, the median latency of REQUESTS single records, and the
// peak resident memory of the supervisor that hosts the proxy. Needs Linux. Prints one JSON object.
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { promisify } from "node:util";
import { startCluster } from "holdfast-kafka";
import kafkajs from "kafkajs";

const [rdperf, records, size, requests = 2000] = process.argv.slice(2);
const ROUTES = ["direct", "proxied"];
const topics = { direct: {}, proxied: {}, "warm-up": {} };

const clusters = { direct: await startCluster({ topics, ledger: false }) };
try {
  const earlier = childPids();
  clusters.proxied = await startCluster({ target: clusters.direct.brokers[0] });
  const supervisorPid = childPids().find((pid) => !earlier.includes(pid));
  const result = await measureThroughput();
  result.p50_ms = await measureLatency();
  const status = readFileSync(`/proc/${supervisorPid}/status`, "utf8");
  result.peak_rss_mib = Number(/VmHWM:\s*(\d+)/.exec(status)[1]) / 1024;
  console.log(JSON.stringify(result));
} finally {
  await clusters.proxied?.close();
  await clusters.direct.close();
}

async function measureThroughput() {
  const run = async (route, command, topic, ...options) => {
    const argv = [command, clusters[route].bootstrapServers, topic, ...options.map(String)];
    return JSON.parse((await promisify(execFile)(rdperf, argv)).stdout);
  };
  const produce = (route, topic, count) =>
    run(route, "produce", topic, count, size, "acks=all", "linger.ms=5");
  const result = { produce_mb_s: {}, consume_mb_s: {} };
  // Warm up the JIT compilers of the brokers and the proxy.
  await produce("proxied", "warm-up", Math.ceil(records / 5));
  for (const route of ROUTES) {
    result.produce_mb_s[route] = (await produce(route, route, records)).mb_s;
    result.consume_mb_s[route] = (await run(route, "consume", route, records)).fetch_mb_s;
  }
  for (const each of Object.values(result)) each.ratio = each.proxied / each.direct;
  return result;
}

/** The routes alternate, so that both see the same load on the machine. */
async function measureLatency() {
  const senders = ROUTES.map((route) => {
    const { brokers } = clusters[route];
    const kafka = new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.NOTHING });
    return { producer: kafka.producer(), timesMs: [] };
  });
  const messages = [{ partition: 0, value: "x".repeat(size) }];
  for (const { producer } of senders) await producer.connect();
  for (let count = 0; count < requests; count += 1) {
    for (const { producer, timesMs } of senders) {
      const startMs = performance.now();
      await producer.send({ topic: "warm-up", acks: -1, messages });
      timesMs.push(performance.now() - startMs);
    }
  }
  for (const { producer } of senders) await producer.disconnect();
  const [direct, proxied] = senders.map(
    ({ timesMs }) => timesMs.sort((a, b) => a - b)[timesMs.length >> 1],
  );
  return { direct, proxied, added: proxied - direct };
}

function childPids() {
  return readFileSync(`/proc/self/task/${process.pid}/children`, "utf8").trim().split(" ");
}
