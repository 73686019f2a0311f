import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { outputOf, spawnClient } from "../../support/programs.ts";
import { PEERS_FOLDER } from "../../support/python.ts";
import type { Cluster } from "./clusters.ts";
import { cpuMicroseconds, peakRssMib, resetPeakRss } from "./usage.ts";

export const CLIENT = join(PEERS_FOLDER, "open-loop-client");

/** Keyed 256-byte records at a fixed rate, to a new topic with three replicas. */
export interface Load {
  /** Records per second. */
  readonly rate: number;
  readonly partitions: number;
  /** Whether the topic has flush.messages=1. Otherwise no write waits for an fsync. */
  readonly flush: boolean;
  /** The topic's min.insync.replicas; 2 by default. */
  readonly minIsr?: number;
  /** If positive, the producer is transactional and the consumer is read_committed. */
  readonly commitIntervalMs?: number;
}

export interface Timing {
  /** How long the load runs before the measured interval. */
  readonly warmUpSeconds: number;
  readonly seconds: number;
  /** How long after the last record was due the client stops waiting for deliveries. */
  readonly drainSeconds: number;
}

interface ClientResult {
  readonly records: number;
  /** Records that had not arrived at the end. If there are any, the percentiles are lower bounds. */
  readonly undelivered: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly p9999Ms: number;
  readonly batches: number;
  readonly requests: number;
  readonly commits: number;
}

export interface Measurement extends ClientResult {
  /** User and system time of all nodes together, per acknowledged batch. */
  readonly cpuMicrosecondsPerBatch: number;
  /** The sum of the nodes' peak resident set sizes, from the creation of the topic on. */
  readonly peakRssMib: number;
}

export async function buildClient(): Promise<void> {
  const source = join(import.meta.dirname, "client");
  await outputOf("go", ["build", "-C", source, "-buildvcs=false", "-o", CLIENT]);
}

/** Creates `topic` and runs one load on it. */
export async function measure(
  cluster: Cluster,
  topic: string,
  load: Load,
  timing: Timing,
): Promise<Measurement> {
  const { brokers, pids, ackOnly } = cluster;
  resetPeakRss(pids);
  if (!ackOnly) await createTopic(cluster, topic, load);
  let cpuAtStart = 0;
  for await (const line of runClient("load", { brokers, topic, ackOnly, ...load, ...timing })) {
    if (line === "start") {
      cpuAtStart = cpuMicroseconds(pids);
      continue;
    }
    const result = JSON.parse(line) as ClientResult;
    return {
      ...result,
      cpuMicrosecondsPerBatch: Math.round((cpuMicroseconds(pids) - cpuAtStart) / result.batches),
      peakRssMib: peakRssMib(pids),
    };
  }
  throw new Error("The client exited without a result");
}

export async function createTopic(
  { brokers }: Cluster,
  topic: string,
  { partitions, flush, minIsr = 2 }: Omit<Load, "rate">,
): Promise<void> {
  const configs = { "min.insync.replicas": `${minIsr}`, ...(flush && { "flush.messages": "1" }) };
  await outputOf(CLIENT, ["create", JSON.stringify({ brokers, topic, partitions, configs })]);
}

async function* runClient(command: string, options: object): AsyncGenerator<string> {
  const child = spawnClient(CLIENT, [command, JSON.stringify(options)]);
  const closed = once(child, "close");
  child.stderr.pipe(process.stderr);
  try {
    yield* createInterface(child.stdout);
  } finally {
    child.kill();
    await closed;
  }
}
