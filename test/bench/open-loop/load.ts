import { once } from "node:events";
import { readdirSync } from "node:fs";
import { createInterface } from "node:readline";
import { outputOf, spawnClient } from "../../support/programs.ts";
import { until } from "../../support/until.ts";
import { type Cluster, NEVER_FLUSH } from "./clusters.ts";
import { CLIENT } from "./tools.ts";
import { cpuMicroseconds, peakRssMib, resetPeakRss } from "./usage.ts";

/** Keyed 256-byte records at a fixed rate, to a topic with three replicas. */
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
  /** Whether the result includes `slowWaits`. */
  readonly listsWaits?: boolean;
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
  /** For the slowest 0.1% of the records, when each was due and when it arrived, in ms since the epoch. */
  readonly slowWaits?: readonly (readonly [number, number])[];
  /** This count and the following ones run from the end of the warm-up to the last delivery. */
  readonly ackedRecords: number;
  readonly batches: number;
  readonly requests: number;
  readonly commits: number;
}

export interface Measurement extends ClientResult {
  readonly recordsPerBatch: number;
  /** User and system time of all nodes together, per acknowledged batch. */
  readonly cpuMicrosecondsPerBatch: number;
  /** The sum of the nodes' peak resident set sizes, from the preparation of the topic on. */
  readonly peakRssMib: number;
}

/** Prepares `topic` and runs one load on it. */
export async function measure(
  cluster: Cluster,
  topic: string,
  load: Load,
  timing: Timing,
): Promise<Measurement> {
  const { brokers, pids, ackOnly } = cluster;
  resetPeakRss(pids);
  if (!ackOnly) await prepareTopic(cluster, topic, load);
  let cpuAtStart = 0;
  for await (const line of runClient("load", { brokers, topic, ackOnly, ...load, ...timing })) {
    if (line === "start") {
      cpuAtStart = cpuMicroseconds(pids);
      continue;
    }
    const result = JSON.parse(line) as ClientResult;
    return {
      ...result,
      recordsPerBatch: Number((result.ackedRecords / result.batches).toFixed(2)),
      cpuMicrosecondsPerBatch: Math.round((cpuMicroseconds(pids) - cpuAtStart) / result.batches),
      peakRssMib: peakRssMib(pids),
    };
  }
  throw new Error("The client exited without a result");
}

/** Creates the topic, or gives an existing one the partitions and configs of the load. */
export async function prepareTopic(
  { brokers }: Cluster,
  topic: string,
  { partitions, flush, minIsr = 2 }: Omit<Load, "rate">,
): Promise<void> {
  const configs = {
    "min.insync.replicas": `${minIsr}`,
    "flush.messages": flush ? "1" : NEVER_FLUSH,
  };
  await outputOf(CLIENT, ["prepare", JSON.stringify({ brokers, topic, partitions, configs })]);
}

/** Deletes a topic and waits for the disk, so that the next load does not pay for this one. */
export async function removeTopic(
  { brokers, logDirectories }: Cluster,
  topic: string,
): Promise<void> {
  await outputOf(CLIENT, ["delete", JSON.stringify({ brokers, topic })]);
  const isClean = (path: string) => !readdirSync(path).some((name) => name.startsWith(`${topic}-`));
  await until(() => logDirectories.every(isClean), `the files of ${topic} are deleted`);
  await outputOf("sync", []);
}

/** Runs a command of the Go client, and yields its lines of output. */
export async function* runClient(command: string, options: object): AsyncGenerator<string> {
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
