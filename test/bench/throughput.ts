// Throughput of the Java clients, through kafka-producer-perf-test and kafka-consumer-perf-test.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { KafkaTools } from "../support/kafka-tools.ts";
import { type Cluster, cpuSecondsOf, fullCollectionsOf } from "./cluster.ts";
import type { Interval } from "./plan.ts";
import type { Metrics } from "./results.ts";
import { sum } from "./statistics.ts";

const RECORD_BYTES = 1024;
const PRODUCER_CONFIG = ["acks=all", "batch.size=262144", "linger.ms=5"];

/** The resources that all nodes have used so far. */
interface Usage {
  readonly cpuSeconds: number;
  /** Null for Kafka. */
  readonly fullCollections: number | null;
}

/** Produces as fast as the cluster allows. After the interval, it continues until `minRecordCount` records are acknowledged. */
export async function measureProducer(
  cluster: Cluster,
  topic: string,
  { unmeasuredSeconds, measuredSeconds }: Interval,
  minRecordCount = 0,
): Promise<Metrics> {
  // With --record-size, the tool would take CPU time from the brokers to generate each record.
  const payloadFile = join(cluster.folder, "payload");
  writeFileSync(payloadFile, "x".repeat(RECORD_BYTES));
  const args = [
    ...["--topic", topic, "--payload-file", payloadFile, "--throughput", "-1"],
    // The tool has no time limit, so it runs until it is killed.
    ...["--num-records", String(1e9), "--reporting-interval", "1000"],
    ...["--command-property", ...PRODUCER_CONFIG],
  ];
  const producer = new KafkaTools(cluster).start("kafka-producer-perf-test", args, cluster.folder);
  const reports = () => producer.lines.flatMap((line) => /^\d+(?= records sent)/.exec(line) ?? []);
  const ackedCount = () => sum(reports().map(Number));
  const sampleAfter = async (seconds: number) => {
    await producer.until(() => reports().length >= seconds);
    return {
      recordCount: ackedCount(),
      timeMs: performance.now(),
      usage: await usageOf(cluster),
    };
  };
  const start = await sampleAfter(unmeasuredSeconds);
  const end = await sampleAfter(unmeasuredSeconds + measuredSeconds);
  await producer.until(() => ackedCount() >= minRecordCount);
  await producer.kill();
  return metricsOf(
    end.recordCount - start.recordCount,
    end.timeMs - start.timeMs,
    start.usage,
    end.usage,
  );
}

/** Reads the first records of a topic. The throughput excludes the time to join the group. */
export async function measureConsumer(
  cluster: Cluster,
  topic: string,
  recordCount: number,
): Promise<Metrics> {
  const args = ["--topic", topic, "--num-records", String(recordCount), "--timeout", "60000"];
  const start = await usageOf(cluster);
  const output = await new KafkaTools(cluster).run("kafka-consumer-perf-test", args);
  const end = await usageOf(cluster);
  const [header = [], values = []] = output.split("\n").map((line) => line.split(", "));
  const column = (name: string) => Number(values[header.indexOf(name)]);
  const consumed = column("data.consumed.in.nMsg");
  assert(consumed >= recordCount, `The consumer did not read ${recordCount} records:\n${output}`);
  return metricsOf(consumed, column("fetch.time.ms"), start, end);
}

async function usageOf(cluster: Cluster): Promise<Usage> {
  return { cpuSeconds: cpuSecondsOf(cluster), fullCollections: await fullCollectionsOf(cluster) };
}

function metricsOf(recordCount: number, durationMs: number, start: Usage, end: Usage): Metrics {
  const gigabytes = (recordCount * RECORD_BYTES) / 1e9;
  const metrics = {
    "MB/s": (gigabytes * 1000) / (durationMs / 1000),
    "CPU s/GB": (end.cpuSeconds - start.cpuSeconds) / gigabytes,
  };
  if (start.fullCollections === null || end.fullCollections === null) return metrics;
  return { ...metrics, "full GCs/GB": (end.fullCollections - start.fullCollections) / gigabytes };
}
