import { appendFileSync, readdirSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { Command } from "commander";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { outputOf } from "../../support/programs.ts";
import { type Cluster, startHoldfast, THIS_CHECKOUT } from "./clusters.ts";
import { prepareTopic, runClient } from "./load.ts";
import { probeFlags, startProbes } from "./probes.ts";
import { buildClient, installIfMissing } from "./tools.ts";

const TOPIC = "permanent";
const SAMPLE_INTERVAL_MS = 30_000;
const MIB = 1024 * 1024;
const EXPIRY_MS = 120_000;
const CHECK_INTERVAL_MS = 30_000;

/**
 * By default, as in Kafka, records, groups and producers are kept for days, and a soak could not tell them from a leak.
 * Here they expire within minutes, so any state that keeps growing is a leak.
 */
const CONFIGS = {
  "log.retention.ms": EXPIRY_MS,
  "log.segment.bytes": MIB,
  "log.retention.check.interval.ms": CHECK_INTERVAL_MS,
  "offsets.retention.minutes": EXPIRY_MS / 60_000,
  "offsets.retention.check.interval.ms": CHECK_INTERVAL_MS,
  "producer.id.expiration.ms": EXPIRY_MS,
  "transactional.id.expiration.ms": EXPIRY_MS,
  "transaction.remove.expired.transaction.cleanup.interval.ms": CHECK_INTERVAL_MS,
  "group.initial.rebalance.delay.ms": 0,
};

const command = new Command("node --import tsx test/bench/open-loop/soak.ts")
  .description(
    "Churn topics, producers, groups and connections on three nodes, and plot their memory",
  )
  .argument(
    "[node-flags...]",
    "flags for the nodes' Node.js, such as: -- --heapsnapshot-signal=SIGUSR2",
  )
  .option("--checkout <folder>", "a built checkout", THIS_CHECKOUT)
  .option("--minutes <n>", "the duration", Number, 60)
  .option("--samples <file>", "where to write the samples, as TSV", "soak.tsv")
  .option("--plot <file>", "where to write the plot, as SVG", "soak.svg")
  .parse();
const options = command.opts<{
  checkout: string;
  minutes: number;
  samples: string;
  plot: string;
}>();

const cycles = { total: 0, failed: 0 };

await installIfMissing("gnuplot", "gnuplot-nox");
await buildClient();
await withTemporaryFolder(async (folder) => {
  const nodeFlags = ["--expose-gc", ...probeFlags(folder), ...command.args];
  const cluster = await startHoldfast(folder, options.checkout, { nodeFlags, configs: CONFIGS });
  await prepareTopic(cluster, TOPIC, { partitions: 6, flush: true });
  const end = new AbortController();
  const churning = churn(cluster, end.signal);
  const startMs = performance.now();
  writeFileSync(options.samples, "minute\tnode\trss\theap\tbuffers\tdescriptors\tlogs\tsockets\n");
  for (let minute = 0; minute < options.minutes;) {
    await Promise.race([pause(SAMPLE_INTERVAL_MS), churning]);
    minute = (performance.now() - startMs) / 60_000;
    appendFileSync(options.samples, await sample(folder, cluster, minute));
  }
  end.abort();
  await churning;
  await cluster.stop("SIGKILL");
});
const script = readFileSync(join(import.meta.dirname, "soak.gnuplot"), "utf8");
writeFileSync(
  options.plot,
  await outputOf("gnuplot", [], `samples = "${options.samples}"\n${script}`),
);
console.log(`${cycles.total} cycles, of which ${cycles.failed} failed`);
if (cycles.failed > 0) process.exitCode = 1;

async function churn({ brokers }: Cluster, signal: AbortSignal): Promise<void> {
  for await (const line of runClient("churn", { brokers, topic: TOPIC })) {
    cycles.total += 1;
    if ("error" in (JSON.parse(line) as object)) cycles.failed += 1;
    if (signal.aborted) return;
  }
  throw new Error("The client has exited");
}

/** Returns one line per node. Memory is in MiB, after a full garbage collection. */
async function sample(folder: string, cluster: Cluster, minute: number): Promise<string> {
  const stop = await startProbes<NodeJS.MemoryUsage>(folder, cluster, "liveMemory");
  const lines = (await stop()).map(({ rss, heapUsed, arrayBuffers }, index) => {
    const files = openFilesOf(cluster.pids[index]!);
    const countOf = (pattern: RegExp) => files.filter((file) => pattern.test(file)).length;
    const mibs = [rss, heapUsed, arrayBuffers].map((bytes) => (bytes / MIB).toFixed(2));
    const counts = [files.length, countOf(/\.log\b/), countOf(/^socket:/)];
    return `${[minute.toFixed(1), index + 1, ...mibs, ...counts].join("\t")}\n`;
  });
  return lines.join("");
}

function openFilesOf(pid: number): string[] {
  return readdirSync(`/proc/${pid}/fd`).flatMap((descriptor) => {
    try {
      return readlinkSync(`/proc/${pid}/fd/${descriptor}`);
    } catch {
      // The node has closed it meanwhile.
      return [];
    }
  });
}
