// Share groups, through Kafka's Java client. ShareBench.java has the workloads.
import { kafkaTool } from "../support/java.ts";
import type { Cluster } from "./cluster.ts";
import type { Metrics } from "./results.ts";
import { median, percentile } from "./statistics.ts";
import { createTopic, deleteTopic } from "./topics.ts";

const RECORD_BYTES = 1024;
const LATENCY_COUNT = 300;

/** Measures the time from `subscribe` to the first record. On a new cluster, that includes the creation of two internal topics. */
export async function measureFirstShareRecord(cluster: Cluster): Promise<Metrics> {
  const [durationMs] = await run(cluster, 1, "first");
  return { ms: durationMs! };
}

/** Measures the time from a record's send to the confirmation of its accept. `share` scales the number of records. */
export async function measureShareLatency(cluster: Cluster, share: number): Promise<Metrics> {
  const count = Math.ceil(LATENCY_COUNT * share);
  // The first half lets the consumer join, and its JVM compile.
  const times = (await run(cluster, 1, "latency", 2 * count)).slice(count);
  return { "p50 ms": median(times), "p99 ms": percentile(times, 99) };
}

export async function measureShareThroughput(
  cluster: Cluster,
  consumerCount: number,
  recordCount: number,
): Promise<Metrics> {
  const [durationMs] = await run(
    cluster,
    3,
    "throughput",
    consumerCount,
    recordCount,
    RECORD_BYTES,
  );
  return { "MB/s": (recordCount * RECORD_BYTES) / 1000 / durationMs! };
}

async function run(
  cluster: Cluster,
  partitions: number,
  ...args: (string | number)[]
): Promise<number[]> {
  const topic = await createTopic(cluster, { partitions, minIsr: 2, hasFsync: false });
  const output = await kafkaTool("test/bench/ShareBench.java", [
    cluster.bootstrap,
    topic,
    ...args.map(String),
  ]);
  await deleteTopic(cluster, topic);
  return JSON.parse(output) as number[];
}
