import { join } from "node:path";
import { jsonOutputOf, outputOf } from "../support/programs.ts";
import { PEERS_FOLDER } from "../support/python.ts";
import type { Cluster } from "./cluster.ts";
import type { Interval } from "./plan.ts";
import type { Metrics } from "./results.ts";
import { createTopic, deleteTopic } from "./topics.ts";

const CLIENT = join(PEERS_FOLDER, "bench-latency-client");
const RECORDS_PER_SECOND = 50_000;
const RECORD_BYTES = 256;
const PARTITIONS = 12;

export async function buildLatencyClient(): Promise<void> {
  await outputOf("bash", ["test/support/build-go.sh", "test/bench/latency-client", CLIENT]);
}

/** Measures the reference case: end-to-end latency at a fixed rate, with an fsync on all three replicas. */
export async function measureLatency(cluster: Cluster, interval: Interval): Promise<Metrics> {
  const topic = await createTopic(cluster, { partitions: PARTITIONS, minIsr: 3, hasFsync: true });
  const result = await jsonOutputOf<Record<"p50Ms" | "p99Ms" | "p9999Ms", number>>(CLIENT, [
    `--bootstrap-server=${cluster.bootstrap}`,
    `--topic=${topic}`,
    `--partitions=${PARTITIONS}`,
    `--rate=${RECORDS_PER_SECOND}`,
    `--record-size=${RECORD_BYTES}`,
    `--unmeasured=${interval.unmeasuredSeconds}s`,
    `--measured=${interval.measuredSeconds}s`,
  ]);
  await deleteTopic(cluster, topic);
  return { "p50 ms": result.p50Ms, "p99 ms": result.p99Ms, "p99.99 ms": result.p9999Ms };
}
