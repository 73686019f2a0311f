import { performance } from "node:perf_hooks";
import { type Clock, delay } from "../../base/clock.ts";
import type { MetricsText } from "./text.ts";

/**
 * How long the first scrape waits for event loop delay samples. With no samples, Node reports a
 * minimum delay of 292 years.
 */
const FIRST_SAMPLES_MS = 50;
/** The size of the blocks that getrusage(2) counts. */
const BLOCK_BYTES = 512;

/** The one event loop does the work of both Kafka's network threads and its request handler threads. */
const IDLE_METRICS = [
  "kafka_network_socketserver_networkprocessoravgidle_percent",
  "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent",
];

/**
 * Starts collecting the metrics of this process, and returns the function that writes them. They
 * include prom-client's defaults: memory, CPU, open files, garbage collection and event loop delay.
 */
export async function openProcessMetrics(
  clock: Clock,
): Promise<(text: MetricsText) => Promise<void>> {
  const { collectDefaultMetrics, Registry } = (await import("prom-client")).default;
  const registry = new Registry();
  collectDefaultMetrics({ register: registry });
  await delay(clock, FIRST_SAMPLES_MS);
  let last = { idle: 0, active: 0, utilization: 0 };
  return async (text) => {
    if (IDLE_METRICS.some((name) => text.wants(name))) {
      const now = performance.eventLoopUtilization();
      const idle = 1 - performance.eventLoopUtilization(now, last).utilization;
      last = now;
      const help =
        "Fraction of time the event loop was idle since the previous scrape, from 0 to 1.";
      for (const name of IDLE_METRICS) text.single(name, "gauge", help, idle);
    }
    if (process.platform === "linux") writeDiskBytes(text);
    for (const { name } of registry.getMetricsAsArray()) {
      if (text.wants(name)) text.write(name, `${await registry.getSingleMetricAsString(name)}\n`);
    }
  };
}

function writeDiskBytes(text: MetricsText): void {
  // These are the read_bytes and write_bytes of /proc/self/io, which Kafka reports, in blocks.
  const { fsRead, fsWrite } = process.resourceUsage();
  text.single(
    "kafka_server_kafkaserver_linux_disk_read_bytes",
    "gauge",
    "Total bytes that the process has read from storage devices, not from the page cache. Only on Linux.",
    fsRead * BLOCK_BYTES,
  );
  text.single(
    "kafka_server_kafkaserver_linux_disk_write_bytes",
    "gauge",
    "Total bytes that the process has written to storage devices or their page cache. Only on Linux.",
    fsWrite * BLOCK_BYTES,
  );
}
