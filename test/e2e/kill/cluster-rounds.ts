import { createHash } from "node:crypto";
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { APIS } from "../../../src/protocol/apis.ts";
import { activeControllerOf } from "../quorum/active-controller.ts";
import type { Cluster } from "../quorum/nodes.ts";
import { TcpClient } from "../../unit/server/support/tcp-client.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { until } from "../../support/until.ts";
import { offsetsOf } from "./ack-log.ts";
import { auditPlain, readLog, type TopicReport } from "./audit.ts";
import { wrongHistory } from "./client-history.ts";
import {
  allGoOn,
  JavaProducer,
  KafkaJsProducer,
  LIBRDKAFKA,
  LibrdkafkaProducer,
  type StockProducer,
  TOPICS,
} from "./cluster-producers.ts";
import { OffsetCommitter } from "./offset-committer.ts";

/** Whom a round strikes: by what it does for the partition (two: its leader and a follower) or for the cluster, or by its id. */
export type Victim = "leader" | "follower" | "controller" | "two" | "all" | number;

/** Something that happens to nodes instead of a kill, and lasts until the others have taken over. */
export interface Fault {
  readonly name: string;
  begin(nodeIds: readonly number[]): Promise<void>;
  end(nodeIds: readonly number[]): Promise<void>;
}

export interface Round {
  readonly victim: Victim;
  /** By default SIGKILL, and a start at once. */
  readonly fault?: Fault;
}

export interface ClusterKillPlan {
  /** One that ends early ends the rounds: what they came to is looked at all the same. */
  readonly rounds: Iterable<Round>;
  /** Acknowledged records between one strike and the next. */
  readonly ackedPerRound: number;
  readonly recordsPerSecond: number;
  readonly onRound?: (gap: Gap) => void;
}

/** The longest time without an ack, from a strike until all is well again. */
export interface Gap {
  readonly victim: Victim;
  readonly strike: string;
  readonly ms: number;
}

export interface ClusterKillReport {
  readonly rounds: number;
  /** Records that a producer gave up (must be none: they retry for ever). */
  readonly failed: number;
  readonly crashedProducers: number;
  /** Of each producer. */
  readonly topics: ReadonlyMap<string, TopicReport>;
  readonly commits: { readonly acked: number; readonly wrong: readonly string[] };
  /** What the history checker has against all that the producers were told, and the logs at the end. */
  readonly wrongHistory: readonly string[];
  /** Partitions whose replicas are not the same, byte for byte, when all have stopped in order. */
  readonly divergent: readonly string[];
  /** Of each round. */
  readonly gapsMs: readonly Gap[];
  /** The longest time between an ack and the strike that followed it. */
  readonly ackAgeMs: number;
}

/**
 * Kills nodes of a cluster round by round, close to an ack, under idempotent producers (acks=all) and a group that
 * commits; starts them again at once. At the end it holds what is in the logs against what was acknowledged, the replicas against
 * each other, and has the history checker judge what all clients were told.
 */
export async function killClusterRounds(
  nodes: Cluster,
  plan: ClusterKillPlan,
): Promise<ClusterKillReport> {
  await nodes.start();
  await makeTopics(nodes);
  // Whoever is asked for the leaders may hear of the topics a moment later than who has made them.
  await allInSync(nodes);
  const producers = [
    new LibrdkafkaProducer(nodes, plan.recordsPerSecond),
    new KafkaJsProducer(nodes),
    new JavaProducer(nodes),
  ] as const;
  const committer = new OffsetCommitter(nodes, LIBRDKAFKA);
  try {
    const strikes = await strikeRounds(nodes, producers, plan);
    const [ends] = await Promise.all([
      Promise.all(producers.map((producer) => producer.end())),
      committer.end(),
    ]);
    const stories = await Promise.all(
      producers.map(async ({ topic, runs }) => ({
        ...{ topic, key: `${topic}-0`, runs },
        found: await readLog(nodes.bootstrap, topic),
      })),
    );
    const wrong = await committer.audit();
    await allInSync(nodes);
    await nodes.close();
    return {
      ...strikes,
      failed: ends.reduce((sum, { failed }) => sum + failed, 0),
      crashedProducers: ends.filter(({ isCrashed }) => isCrashed).length,
      // The checker is content where somebody has read a record; here it has to be in the log at the end.
      topics: new Map(
        stories.map(({ topic, runs, found }) => [topic, auditPlain(offsetsOf(runs), found, 0)]),
      ),
      commits: { acked: committer.ackedCount, wrong },
      wrongHistory: wrongHistory(stories),
      divergent: await divergentReplicas(nodes),
    };
  } finally {
    for (const producer of producers) producer.stop();
    committer.stop();
    await nodes.close();
  }
}

/** Strikes close to an ack of the first producer; a round is over when all replicas are in sync and every producer goes on. */
async function strikeRounds(
  nodes: Cluster,
  producers: readonly [LibrdkafkaProducer, ...StockProducer[]],
  plan: ClusterKillPlan,
): Promise<Pick<ClusterKillReport, "rounds" | "gapsMs" | "ackAgeMs">> {
  const [{ acks }] = producers;
  const gapsMs: Gap[] = [];
  let [ackAgeMs, struckCount] = [0, 0];
  await allGoOn(producers, "before the first strike");
  for (const { victim, fault } of plan.rounds) {
    const strike = `${fault?.name ?? "kill"} ${victim}`;
    // Known before, so that nothing is waited for between the ack and the strike.
    const targets = await targetsOf(nodes, victim);
    const struck = acks.whenFresh(struckCount + plan.ackedPerRound, async (ageMs) => {
      struckCount = acks.count;
      acks.takeLongestGapMs();
      const gone = fault === undefined ? nodes.kill9(targets) : fault.begin(targets);
      ackAgeMs = Math.max(ackAgeMs, ageMs());
      await gone;
    });
    // A producer that has broken down has no more acks to strike at, and all the more to be looked at.
    if (!(await struck)) break;
    if (fault === undefined) {
      await nodes.start(targets);
    } else {
      // Some acks were on their way when it struck: a round's worth says that others lead.
      const wanted = struckCount + plan.ackedPerRound;
      await until(() => acks.count >= wanted, `acks go on while there is a ${strike}`);
      await fault.end(targets);
    }
    await allInSync(nodes);
    await allGoOn(producers, `after ${strike}`);
    const gap = { victim, strike, ms: acks.takeLongestGapMs() };
    gapsMs.push(gap);
    plan.onRound?.(gap);
  }
  return { rounds: gapsMs.length, gapsMs, ackAgeMs };
}

async function makeTopics(nodes: Cluster): Promise<void> {
  const admin = kafkaClient(...nodes.bootstrap.split(",")).admin();
  await admin.connect();
  const topics = TOPICS.map((topic) => ({
    ...{ topic, numPartitions: 1, replicationFactor: 3 },
    configEntries: [{ name: "min.insync.replicas", value: "2" }],
  }));
  // On a busy machine a node that serves may be fenced again for a moment, and three replicas have no place.
  const isMade = () =>
    admin.createTopics({ topics }).then(
      () => true,
      () => false,
    );
  await until(isMade, "the topics are made");
  await admin.disconnect();
}

/** As the first of these nodes that answers knows it. */
export async function partitionsBy(
  nodes: Pick<Cluster, "portOf" | "runningIds">,
  nodeIds: readonly number[] = nodes.runningIds,
) {
  for (const nodeId of nodeIds) {
    try {
      const client = await TcpClient.open(nodes.portOf(nodeId));
      try {
        const { topics } = await client.ask(APIS.metadata, 12, {
          topics: null,
          ...{ allowAutoTopicCreation: false, includeTopicAuthorizedOperations: false },
        });
        return topics.flatMap(({ name, partitions }) =>
          partitions.map((partition) => ({ topic: name, ...partition })),
        );
      } finally {
        client.close();
      }
    } catch {
      // It is just being killed, or not up yet.
    }
  }
  return [];
}

/** Each round begins as table A does: all replicas in the ISR. Every node is asked: one that was cut off knows of no change. */
export async function allInSync(nodes: Cluster): Promise<void> {
  const isSo = async () => {
    const known = await Promise.all(
      nodes.runningIds.map((nodeId) => partitionsBy(nodes, [nodeId])),
    );
    return known.every((partitions) => partitions.length > 0 && partitions.every(isInSync));
  };
  const views = async () =>
    (await Promise.all(nodes.runningIds.map((nodeId) => viewOf(nodes, nodeId)))).join("\n");
  await until(isSo, "all replicas are in sync", views);
}

type KnownPartition = Awaited<ReturnType<typeof partitionsBy>>[number];

function isInSync({ isrNodes, replicaNodes, leaderId }: KnownPartition): boolean {
  return leaderId !== -1 && isrNodes.length === replicaNodes.length;
}

/** What is not in sync, as this node knows it. */
async function viewOf(nodes: Cluster, nodeId: number): Promise<string> {
  const partitions = await partitionsBy(nodes, [nodeId]);
  const behind = partitions
    .filter((partition) => !isInSync(partition))
    .map(
      (each) =>
        `${each.topic}-${each.partitionIndex} (leader ${each.leaderId}, ISR ${each.isrNodes.join()})`,
    );
  return `node ${nodeId}: ${behind.length} of ${partitions.length} are not: ${behind.slice(0, 6).join(", ")}`;
}

async function targetsOf(nodes: Cluster, victim: Victim): Promise<readonly number[]> {
  if (typeof victim === "number") return [victim];
  if (victim === "all") return nodes.ids;
  if (victim === "controller") return [await activeControllerOf(nodes)];
  const partition = (await partitionsBy(nodes)).find(({ topic }) => topic === LIBRDKAFKA)!;
  const { leaderId, replicaNodes } = partition;
  const follower = replicaNodes.find((nodeId) => nodeId !== leaderId)!;
  if (victim === "two") return [leaderId, follower];
  return [victim === "leader" ? leaderId : follower];
}

/** R-1, when nobody writes any more. */
async function divergentReplicas(nodes: Cluster): Promise<string[]> {
  const divergent: string[] = [];
  for (const topic of TOPICS) {
    const hashes = await Promise.all(
      nodes.ids.map((nodeId) => hashOfLog(join(nodes.dataDirectoryOf(nodeId), `${topic}-0`))),
    );
    if (new Set(hashes).size !== 1) divergent.push(`${topic}: ${hashes.join(", ")}`);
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
