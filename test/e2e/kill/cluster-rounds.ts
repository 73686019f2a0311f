import { createHash } from "node:crypto";
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { APIS } from "../../../src/protocol/apis.ts";
import { connectTo } from "../../support/connect.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { until } from "../../support/until.ts";
import { activeControllerOf } from "./active-controller.ts";
import { auditPartitions, readLogs, type TopicReport } from "./audit.ts";
import { historyAnomalies, type PartitionHistory } from "./client-history.ts";
import {
  waitForProgress,
  JavaProducer,
  KafkaJsProducer,
  LIBRDKAFKA,
  LibrdkafkaProducer,
  type StockProducer,
  TOPICS,
} from "./cluster-producers.ts";
import { OffsetCommitter } from "./offset-committer.ts";
import type { Servers } from "./servers.ts";

/**
 * The nodes that a round targets: by role for the test partition ("two" is the leader and one
 * follower), by role in the cluster, or by node id.
 */
export type Victim = "leader" | "follower" | "controller" | "two" | "all" | number;

/** A fault to inject instead of SIGKILL. It lasts until the other nodes have taken over. */
export interface Fault {
  readonly name: string;
  begin(nodeIds: readonly number[]): Promise<void>;
  end(nodeIds: readonly number[]): Promise<void>;
}

export interface Round {
  readonly victim: Victim;
  /** Defaults to SIGKILL followed by an immediate restart. */
  readonly fault?: Fault;
}

export interface ClusterKillPlan {
  /** The rounds to run. The iterator may end early; the completed rounds are still checked. */
  readonly rounds: Iterable<Round>;
  /** Number of records to acknowledge between two faults. */
  readonly ackedPerRound: number;
  readonly recordsPerSecond: number;
  /** Partitions of the librdkafka producer's topic; 1 by default. The other topics have one. */
  readonly partitionCount?: number;
  readonly onRound?: (gap: Gap) => void;
}

/**
 * The longest interval without an ack in one round, from the fault until the cluster has recovered.
 */
export interface Gap {
  readonly victim: Victim;
  readonly label: string;
  readonly ms: number;
}

export interface ClusterKillReport {
  readonly rounds: number;
  /**
   * Records that a producer failed to deliver. Must be 0, since the producers retry indefinitely.
   */
  readonly failed: number;
  readonly crashedProducers: number;
  /** The audit of each producer's topic. */
  readonly topics: ReadonlyMap<string, TopicReport>;
  readonly commits: { readonly acked: number; readonly wrong: readonly string[] };
  /** Anomalies that the history checker found in the producers' acks and the final logs. */
  readonly wrongHistory: readonly string[];
  /** Partitions whose replicas are not byte-for-byte identical after a clean shutdown. */
  readonly divergent: readonly string[];
  /** One entry per round. */
  readonly gapsMs: readonly Gap[];
  /** The longest delay between an ack and the fault that it triggered. */
  readonly ackAgeMs: number;
}

/**
 * Runs idempotent acks=all producers and a committing group against a cluster. Each round kills
 * nodes right after an ack and restarts them. At the end, compares the logs with the acks, compares
 * the replicas with each other, and runs the history checker.
 */
export async function killClusterRounds(
  nodes: Servers,
  plan: ClusterKillPlan,
): Promise<ClusterKillReport> {
  const { partitionCount = 1 } = plan;
  await nodes.start();
  await createTopics(nodes, partitionCount);
  // Other brokers may learn of the new topics slightly later than the one that handled the request.
  await waitForFullIsr(nodes);
  const producers = [
    new LibrdkafkaProducer(nodes, plan.recordsPerSecond, partitionCount),
    new KafkaJsProducer(nodes),
    new JavaProducer(nodes),
  ] as const;
  const committer = new OffsetCommitter(nodes, LIBRDKAFKA);
  try {
    const roundStats = await runRounds(nodes, producers, committer, plan);
    const [ends] = await Promise.all([
      Promise.all(producers.map((producer) => producer.end())),
      committer.end(),
    ]);
    const topics = await Promise.all(producers.map((producer) => readHistories(nodes, producer)));
    const histories = topics.flatMap(({ partitions }) => partitions);
    const wrong = await committer.audit();
    await waitForFullIsr(nodes);
    await nodes.close();
    return {
      ...roundStats,
      failed: ends.reduce((sum, { failed }) => sum + failed, 0),
      crashedProducers: ends.filter(({ isCrashed }) => isCrashed).length,
      // The history checker accepts a record that was read once. This audit also requires it to be
      // in the final log.
      topics: new Map(topics.map(({ topic, partitions }) => [topic, auditPartitions(partitions)])),
      commits: { acked: committer.ackedCount, wrong },
      wrongHistory: historyAnomalies(histories),
      divergent: await divergentReplicas(nodes, histories),
    };
  } finally {
    for (const producer of producers) producer.stop();
    committer.stop();
    await nodes.close();
  }
}

/**
 * Runs the rounds, injecting each fault right after an ack to the first producer. A round ends when
 * all replicas are in sync and every client has made progress.
 */
async function runRounds(
  nodes: Servers,
  producers: readonly [LibrdkafkaProducer, ...StockProducer[]],
  committer: OffsetCommitter,
  plan: ClusterKillPlan,
): Promise<Pick<ClusterKillReport, "rounds" | "gapsMs" | "ackAgeMs">> {
  const [{ acks }] = producers;
  const gapsMs: Gap[] = [];
  let ackAgeMs = 0;
  let ackedAtFault = 0;
  const waitForClients = async (when: string): Promise<void> => {
    const { ackedCount } = committer;
    await waitForProgress(producers, when);
    await until(() => committer.ackedCount > ackedCount, `an offset is committed ${when}`);
  };
  await waitForClients("before the first fault");
  for (const { victim, fault } of plan.rounds) {
    const label = `${fault?.name ?? "kill"} ${victim}`;
    // Resolve the targets first, so that nothing is awaited between the ack and the fault.
    const targets = await targetsOf(nodes, victim);
    const injected = acks.onFreshAck(ackedAtFault + plan.ackedPerRound, async (ageMs) => {
      ackedAtFault = acks.count;
      acks.takeLongestGapMs();
      const gone = fault === undefined ? nodes.kill9(targets) : fault.begin(targets);
      ackAgeMs = Math.max(ackAgeMs, ageMs());
      await gone;
    });
    // A crashed producer yields no more acks. Stop the rounds and go on to the audit.
    if (!(await injected)) break;
    if (fault === undefined) {
      await nodes.start(targets);
    } else {
      // Some acks were already in flight at the fault. A full round of acks shows that another node
      // is the leader.
      const wanted = ackedAtFault + plan.ackedPerRound;
      await until(() => acks.count >= wanted, `acks continue during ${label}`);
      await fault.end(targets);
    }
    await waitForFullIsr(nodes);
    await waitForClients(`after ${label}`);
    const gap = { victim, label, ms: acks.takeLongestGapMs() };
    gapsMs.push(gap);
    plan.onRound?.(gap);
  }
  return { rounds: gapsMs.length, gapsMs, ackAgeMs };
}

/** Pairs each partition's acks with its final log. Throws if a partition was not tested. */
async function readHistories(nodes: Servers, { topic, partitionCount, runs }: StockProducer) {
  const logs = await readLogs(nodes.bootstrap, topic, partitionCount);
  const partitions = Array.from({ length: partitionCount }, (_, index): PartitionHistory => {
    const key = `${topic}-${index}`;
    const acked = runs.filter(({ first }) => first % partitionCount === index);
    if (acked.length === 0) throw new Error(`No record in ${key} was acknowledged`);
    return { key, runs: acked, found: logs[index] ?? [] };
  });
  return { topic, partitions };
}

async function createTopics(nodes: Servers, partitionCount: number): Promise<void> {
  const admin = kafkaClient(...nodes.bootstrap.split(",")).admin();
  await admin.connect();
  const topics = TOPICS.map((topic) => ({
    topic,
    numPartitions: topic === LIBRDKAFKA ? partitionCount : 1,
    replicationFactor: 3,
    configEntries: [{ name: "min.insync.replicas", value: "2" }],
  }));
  // Retry: on a busy machine a broker may be fenced briefly, leaving too few for three replicas.
  const tryCreate = () =>
    admin.createTopics({ topics }).then(
      () => true,
      () => false,
    );
  await until(tryCreate, "the topics are created");
  await admin.disconnect();
}

/** Returns the metadata of all partitions from the first of the given nodes that responds. */
export async function fetchPartitions(
  nodes: Pick<Servers, "portOf" | "runningIds">,
  nodeIds: readonly number[] = nodes.runningIds,
) {
  for (const nodeId of nodeIds) {
    try {
      const client = await connectTo(nodes.portOf(nodeId));
      try {
        const { topics } = await client.request(APIS.metadata, 12, {
          topics: null,
          allowAutoTopicCreation: false,
          includeTopicAuthorizedOperations: false,
        });
        return topics.flatMap(({ name, partitions }) =>
          partitions.map((partition) => ({ topic: name, ...partition })),
        );
      } finally {
        client.close();
      }
    } catch {
      // The node is being killed or has not started yet.
    }
  }
  return [];
}

/**
 * Waits until every partition has a leader and a full ISR. Checks every node, because one that was
 * partitioned may still report the ISR from before the fault.
 */
export async function waitForFullIsr(nodes: Servers): Promise<void> {
  const isFullIsr = async () => {
    const known = await Promise.all(
      nodes.runningIds.map((nodeId) => fetchPartitions(nodes, [nodeId])),
    );
    return known.every((partitions) => partitions.length > 0 && partitions.every(isInSync));
  };
  const views = async () =>
    (await Promise.all(nodes.runningIds.map((nodeId) => describeOutOfSync(nodes, nodeId)))).join(
      "\n",
    );
  await until(isFullIsr, "all replicas are in sync", views);
}

type KnownPartition = Awaited<ReturnType<typeof fetchPartitions>>[number];

function isInSync({ isrNodes, replicaNodes, leaderId }: KnownPartition): boolean {
  return leaderId !== -1 && isrNodes.length === replicaNodes.length;
}

/** Describes the partitions that are not in sync according to one node, for timeout messages. */
async function describeOutOfSync(nodes: Servers, nodeId: number): Promise<string> {
  const partitions = await fetchPartitions(nodes, [nodeId]);
  const behind = partitions
    .filter((partition) => !isInSync(partition))
    .map(
      (each) =>
        `${each.topic}-${each.partitionIndex} (leader ${each.leaderId}, ISR ${each.isrNodes.join()})`,
    );
  return `node ${nodeId}: ${behind.length} of ${partitions.length} partitions are out of sync: ${behind.slice(0, 6).join(", ")}`;
}

async function targetsOf(nodes: Servers, victim: Victim): Promise<readonly number[]> {
  if (typeof victim === "number") return [victim];
  if (victim === "all") return nodes.ids;
  if (victim === "controller") return [await activeControllerOf(nodes)];
  const partition = (await fetchPartitions(nodes)).find(({ topic }) => topic === LIBRDKAFKA)!;
  const { leaderId, replicaNodes } = partition;
  const follower = replicaNodes.find((nodeId) => nodeId !== leaderId)!;
  if (victim === "two") return [leaderId, follower];
  return [victim === "leader" ? leaderId : follower];
}

/**
 * Compares the replicas' log files after all nodes have stopped (invariant `replica-log-matching`).
 */
async function divergentReplicas(
  nodes: Servers,
  partitions: readonly PartitionHistory[],
): Promise<string[]> {
  const divergent: string[] = [];
  for (const { key } of partitions) {
    const hashes = await Promise.all(
      nodes.ids.map((nodeId) => hashOfLog(join(nodes.dataDirectoryOf(nodeId), key))),
    );
    if (new Set(hashes).size !== 1) divergent.push(`${key}: ${hashes.join(", ")}`);
  }
  return divergent;
}

async function hashOfLog(directory: string): Promise<string> {
  const files = (await readdir(directory)).filter((name) => name.endsWith(".log")).sort();
  const hash = createHash("sha256");
  let sizeBytes = 0;
  for (const file of files) {
    const bytes = await readFile(join(directory, file));
    hash.update(bytes);
    sizeBytes += bytes.length;
  }
  return `${sizeBytes} bytes ${hash.digest("hex").slice(0, 12)}`;
}
