// Usage: node test/bench/audit.mjs throughput RDPERF on|off RECORDS SIZE
//        node test/bench/audit.mjs audit RDPERF RECORDS SIZE
//
// Measures the cost of the ledger and of an audit on a default three-node test cluster with acks=all.
// `throughput` times librdkafka's producer. `audit` produces and consumes the records, and then times
// cluster.audit(). Prints one JSON object.
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { startCluster } from "holdfast-kafka";
import kafkajs from "kafkajs";

const BATCH_RECORDS = 500;
const topic = "bench";
const [mode, rdperf, ...args] = process.argv.slice(2);
const [records, size] = args.slice(-2).map(Number);

const cluster = await startCluster({ topics: { [topic]: {} }, ledger: args[0] !== "off" });
try {
  console.log(JSON.stringify(await (mode === "audit" ? measureAudit() : measureThroughput())));
} finally {
  await cluster.close();
}

async function measureThroughput() {
  // Warm up the brokers' JIT compilers.
  await run("produce", Math.ceil(records / 5), size, "acks=all", "linger.ms=5");
  const { stdout } = await run("produce", records, size, "acks=all", "linger.ms=5");
  return { mb_s: JSON.parse(stdout).mb_s };
}

async function measureAudit() {
  await produceDistinct();
  await run("consume", records);
  const startMs = performance.now();
  const report = await cluster.audit();
  const auditMs = performance.now() - startMs;
  if (!report.ok || report.totals.stored !== records || report.totals.delivered < records) {
    throw new Error(`Unexpected report: ${JSON.stringify({ ...report, timeline: undefined })}`);
  }
  return { audit_ms: auditMs };
}

/** Sends records that all differ, unlike those of rdperf: the cost of an audit depends on that. */
async function produceDistinct() {
  const kafka = new kafkajs.Kafka({ brokers: cluster.brokers, logLevel: kafkajs.logLevel.NOTHING });
  const producer = kafka.producer();
  await producer.connect();
  for (let first = 0; first < records; first += BATCH_RECORDS) {
    const length = Math.min(BATCH_RECORDS, records - first);
    const messages = Array.from({ length }, (_, index) => ({
      value: `${first + index}`.padEnd(size),
    }));
    await producer.send({ topic, acks: -1, messages });
  }
  await producer.disconnect();
}

function run(command, ...options) {
  const argv = [command, cluster.bootstrapServers, topic, ...options.map(String)];
  return promisify(execFile)(rdperf, argv);
}
