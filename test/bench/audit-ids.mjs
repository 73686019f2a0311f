// Usage: node test/bench/audit-ids.mjs [IDS]
//
// Measures `holdfast audit --from` on a saved run with this many ids (default: a million). Its application writes them
// to a topic, consumes them, and drops every second one. Prints one JSON object.
import { spawnSync } from "node:child_process";
import { appendFileSync, mkdtempSync, rmSync } from "node:fs";
import { loadavg, tmpdir } from "node:os";
import { join } from "node:path";
import { run } from "holdfast-kafka";
import kafkajs from "kafkajs";

const BATCH_RECORDS = 1_000;
const FIRST_ID = 5e13;
const topic = "orders";
const [count = "1000000", applicationDirectory] = process.argv.slice(2);
/** Makes the audit's process print its own resource usage. */
const USAGE =
  'data:text/javascript,process.on("exit", () => console.error(JSON.stringify(process.resourceUsage())))';

if (applicationDirectory === undefined) {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-bench-"));
  try {
    const report = join(directory, "report");
    await run({
      nodes: 1,
      topics: { [topic]: { partitions: 3 } },
      command: [process.execPath, process.argv[1], count, directory],
      accepted: `file:${join(directory, "accepted")}`,
      expect: [`file:${join(directory, "sink")}`],
      faults: ["none"],
      commandTimeoutMs: 600_000,
      report,
      maxEvidenceBytes: 2 ** 30,
    });
    console.log(JSON.stringify(measureAudit(report)));
  } finally {
    rmSync(directory, { recursive: true });
  }
} else {
  const brokers = process.env.KAFKA_BOOTSTRAP_SERVERS.split(",");
  const kafka = new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.NOTHING });
  await produce(kafka.producer(), join(applicationDirectory, "accepted"));
  await consume(kafka.consumer({ groupId: "bench" }), join(applicationDirectory, "sink"));
}

function measureAudit(directory) {
  const args = ["--import", USAGE, "bin/holdfast", "audit", "--from", directory, "--json"];
  const startMs = performance.now();
  const { stdout, stderr } = spawnSync(process.execPath, args, {
    encoding: "utf8",
    maxBuffer: 2 ** 30,
  });
  const wallMs = performance.now() - startMs;
  const { userCPUTime, systemCPUTime, maxRSS } = JSON.parse(stderr.trim().split("\n").at(-1));
  const { totals, findings } = JSON.parse(stdout);
  return {
    ids: totals.accepted,
    missing: findings.reduce((sum, { kind, count }) => sum + (kind === "missing" ? count : 0), 0),
    wall_ms: Math.round(wallMs),
    cpu_ms: Math.round((userCPUTime + systemCPUTime) / 1_000),
    peak_rss_mib: Math.round(maxRSS / 1_024),
    load: loadavg()[0],
  };
}

async function produce(producer, acceptedPath) {
  await producer.connect();
  for (let first = 0; first < Number(count); first += BATCH_RECORDS) {
    const ids = Array.from({ length: BATCH_RECORDS }, (_, index) => `${FIRST_ID + first + index}`);
    await producer.send({ topic, messages: ids.map((value) => ({ value })) });
    appendFileSync(acceptedPath, `${ids.join("\n")}\n`);
  }
  await producer.disconnect();
}

async function consume(consumer, sinkPath) {
  await consumer.subscribe({ topic, fromBeginning: true });
  let consumedCount = 0;
  await new Promise((resolve) => {
    void consumer.run({
      async eachBatch({ batch: { messages } }) {
        const kept = messages.filter(({ value }) => Number(value) % 2 === 0);
        appendFileSync(sinkPath, kept.map(({ value }) => `${value}\n`).join(""));
        consumedCount += messages.length;
        if (consumedCount >= Number(count)) resolve();
      },
    });
  });
  await consumer.disconnect();
}
