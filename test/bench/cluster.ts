// Starts either broker as its users would, and reads its use of resources from Linux's /proc.
import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { APIS } from "../../src/protocol/apis.ts";
import type { MetadataResponse } from "../../src/protocol/messages/03-metadata.ts";
import { BrokerProcess, withTemporaryFolder } from "../support/broker-process.ts";
import { connectTo } from "../support/connect.ts";
import { KafkaProcess } from "../support/kafka-process.ts";
import { freePorts } from "../support/ports.ts";
import { until } from "../support/until.ts";
import type { System } from "./results.ts";
import { sum } from "./statistics.ts";

/** The flags of kafka-server-start.sh. The first two undo those with which the tests start Kafka quickly. */
const KAFKA_JVM_FLAGS = [
  "-XX:TieredStopAtLevel=4",
  "-XX:-UseSerialGC",
  "-Xms1G",
  "-Xmx1G",
  "-XX:+UseG1GC",
  "-XX:MaxGCPauseMillis=20",
  "-XX:InitiatingHeapOccupancyPercent=35",
  "-XX:+ExplicitGCInvokesConcurrent",
];

/** Kafka's defaults of the configs that the tests lower. */
const KAFKA_DEFAULTS = { "background.threads": 10, "log.cleaner.dedupe.buffer.size": 134_217_728 };

const COMMON_CONFIG = {
  // Kafka's default. Only a topic's flush.messages turns fsync on.
  "log.flush.interval.messages": "9223372036854775807",
  // Otherwise the files of a deleted topic would be removed a minute later, during another workload.
  "log.segment.delete.delay.ms": 100,
};

const CLOCK_TICKS_PER_SECOND = 100;
const GC_METRIC = "nodejs_gc_duration_seconds";

/** A node in combined mode (broker and controller). */
interface ClusterNode {
  readonly pid: number;
  readonly port: number;
  readonly logDirectory: string;
  /** The port of Holdfast's HTTP endpoint. Kafka has none. */
  readonly adminPort?: number;
}

export interface Cluster {
  /** The node with id N is at index N - 1. */
  readonly nodes: readonly ClusterNode[];
  readonly bootstrap: string;
  /** The temporary folder. Processes that are registered for it are killed with the cluster. */
  readonly folder: string;
  /** The time from spawning the nodes until each listed all brokers in a Metadata response. */
  readonly startupMs: number;
}

/** Formats the storage of a new cluster if the system needs that, and returns the function that starts it. */
type Prepare = (folders: readonly string[]) => Promise<() => Promise<readonly ClusterNode[]>>;

const PREPARE: Record<System, Prepare> = { holdfast: prepareHoldfast, kafka: prepareKafka };

/** Runs `use` with a new cluster, then kills the cluster and deletes its files. */
export function withCluster(
  system: System,
  nodeCount: 1 | 3,
  use: (cluster: Cluster) => Promise<void>,
): Promise<void> {
  return withTemporaryFolder(async (folder) => {
    const folders = Array.from({ length: nodeCount }, (_, index) => join(folder, `${index + 1}`));
    const start = await PREPARE[system](folders);
    const startMs = performance.now();
    const nodes = await start();
    await untilAllBrokersAreLive(nodes);
    const startupMs = performance.now() - startMs;
    await use({ nodes, bootstrap: `127.0.0.1:${nodes[0]!.port}`, folder, startupMs });
  });
}

/** Waits until every node lists all brokers in its Metadata response, which leaves out fenced ones. */
export function untilAllBrokersAreLive(nodes: readonly ClusterNode[]): Promise<void> {
  return untilEveryNode(
    nodes,
    ({ brokers }) => brokers.length === nodes.length,
    "lists all brokers",
  );
}

/** Waits until the metadata of all topics satisfies `condition` on every node. */
export async function untilEveryNode(
  nodes: readonly ClusterNode[],
  condition: (metadata: MetadataResponse) => boolean,
  description: string,
): Promise<void> {
  const request = {
    topics: null,
    allowAutoTopicCreation: false,
    includeTopicAuthorizedOperations: false,
  };
  for (const { port } of nodes) {
    const connection = await connectTo(port);
    await until(
      async () => condition(await connection.request(APIS.metadata, 12, request)),
      `every node ${description}`,
    ).finally(() => connection.close());
  }
}

/** Returns the user and system CPU time that all nodes have used so far. */
export function cpuSecondsOf({ nodes }: Cluster): number {
  const ticks = nodes.flatMap(({ pid }) => {
    // utime and stime are fields 14 and 15; see proc_pid_stat(5). The name in field 2 has no spaces here.
    return readFileSync(`/proc/${pid}/stat`, "utf8").split(" ").slice(13, 15).map(Number);
  });
  return sum(ticks) / CLOCK_TICKS_PER_SECOND;
}

/** Returns the full garbage collections of all nodes since the first call, or null for Kafka. */
export async function fullCollectionsOf({ nodes }: Cluster): Promise<number | null> {
  const counts: number[] = [];
  for (const { adminPort } of nodes) {
    if (adminPort === undefined) return null;
    const metrics = await (await fetch(`http://127.0.0.1:${adminPort}/metrics`)).text();
    assert(metrics.includes(`# TYPE ${GC_METRIC} `), `The node has no metric ${GC_METRIC}`);
    // The series appears with the first full collection.
    const count = new RegExp(`^${GC_METRIC}_count\\{kind="major"\\} (\\d+)`, "m").exec(
      metrics,
    )?.[1];
    counts.push(Number(count ?? 0));
  }
  return sum(counts);
}

/** Returns the sum of the nodes' resident set sizes. */
export function residentMiBOf({ nodes }: Cluster): number {
  const statuses = nodes.map(({ pid }) => readFileSync(`/proc/${pid}/status`, "utf8"));
  return sum(statuses.map((status) => Number(/VmRSS:\s*(\d+) kB/.exec(status)![1]))) / 1024;
}

/**
 * Sets the CPU priority of the nodes, from 0 (the default) to 19 (the lowest). Each node has its own
 * session, and a kernel with autogroups divides CPU time by session first; see sched(7).
 */
export async function setNice({ nodes }: Cluster, nice: number): Promise<void> {
  for (const path of nodes.map(({ pid }) => `/proc/${pid}/autogroup`).filter(existsSync)) {
    writeFileSync(path, String(nice));
    // Linux allows an unprivileged process ten such changes per second.
    await delay(110);
  }
}

async function prepareKafka(folders: readonly string[]): ReturnType<Prepare> {
  const nodes = await KafkaProcess.formatCluster(folders, {
    flags: KAFKA_JVM_FLAGS,
    properties: { ...KAFKA_DEFAULTS, ...COMMON_CONFIG },
  });
  return async () => {
    await Promise.all(nodes.map((node) => node.start()));
    return nodes;
  };
}

async function prepareHoldfast(folders: readonly string[]): ReturnType<Prepare> {
  const ports = await freePorts(3 * folders.length);
  const adminPorts = ports.splice(2 * folders.length);
  const controllerPorts = ports.splice(folders.length);
  const voters = controllerPorts.map((port, index) => `${index + 1}@127.0.0.1:${port}`);
  const startNode = async (logDirectory: string, index: number): Promise<ClusterNode> => {
    const adminPort = adminPorts[index]!;
    const { pid, port } = await BrokerProcess.start({
      dataDirectory: logDirectory,
      overrides: {
        "node.id": index + 1,
        "process.roles": "broker,controller",
        listeners: `PLAINTEXT://127.0.0.1:${ports[index]},CONTROLLER://127.0.0.1:${controllerPorts[index]}`,
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": voters.join(","),
        "offsets.topic.replication.factor": folders.length,
        "transaction.state.log.replication.factor": folders.length,
        "transaction.state.log.min.isr": Math.min(2, folders.length),
        "share.coordinator.state.topic.replication.factor": folders.length,
        "share.coordinator.state.topic.min.isr": Math.min(2, folders.length),
        "holdfast.cluster.id": "SG9sZGZhc3QtYmVuY2gtMQ",
        "holdfast.admin.address": `127.0.0.1:${adminPort}`,
        ...COMMON_CONFIG,
      },
    });
    return { pid, port, logDirectory, adminPort };
  };
  return () => Promise.all(folders.map(startNode));
}
