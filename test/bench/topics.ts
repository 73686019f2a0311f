import { randomUUID } from "node:crypto";
import { readdirSync } from "node:fs";
import { checked } from "../../src/client/checked.ts";
import { APIS } from "../../src/protocol/apis.ts";
import { connectTo } from "../support/connect.ts";
import { outputOf } from "../support/programs.ts";
import { until } from "../support/until.ts";
import { type Cluster, untilEveryNode } from "./cluster.ts";

const TIMEOUT_MS = 60_000;

/** A topic with a replica on every node. */
interface TopicOptions {
  readonly partitions: number;
  readonly minIsr: number;
  /** Whether every replica fsyncs a batch before it is acknowledged (flush.messages=1). */
  readonly hasFsync: boolean;
  /** The leader of partition 0. The nodes lead the further partitions in rotation. Default: 1. */
  readonly firstLeaderId?: number;
}

/** Creates a topic, and resolves with its name when all replicas are in sync. */
export async function createTopic(cluster: Cluster, options: TopicOptions): Promise<string> {
  const { nodes } = cluster;
  const { partitions, minIsr, hasFsync, firstLeaderId = 1 } = options;
  const name = randomUUID();
  const assignments = Array.from({ length: partitions }, (_, partitionIndex) => ({
    partitionIndex,
    brokerIds: nodes.map(
      (_, rank) => 1 + ((firstLeaderId - 1 + partitionIndex + rank) % nodes.length),
    ),
  }));
  const configs = [
    { name: "min.insync.replicas", value: String(minIsr) },
    ...(hasFsync ? [{ name: "flush.messages", value: "1" }] : []),
  ];
  const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs }];
  const connection = await connectTo(nodes[0]!.port);
  const response = await connection
    .request(APIS.createTopics, 7, { topics, timeoutMs: TIMEOUT_MS })
    .finally(() => connection.close());
  checked(response.topics[0]);
  await untilInSync(cluster, name);
  return name;
}

/** Waits until every node reports that all replicas of the topic are in sync. */
export function untilInSync({ nodes }: Cluster, topic: string): Promise<void> {
  return untilEveryNode(
    nodes,
    ({ topics }) => {
      const partitions = topics.find(({ name }) => name === topic)?.partitions;
      return partitions?.every(({ isrNodes }) => isrNodes.length === nodes.length) ?? false;
    },
    `reports a full ISR for topic ${topic}`,
  );
}

/** Deletes a topic and waits for the disk, so that the next workload does not pay for this one. */
export async function deleteTopic({ nodes }: Cluster, topic: string): Promise<void> {
  const connection = await connectTo(nodes[0]!.port);
  const response = await connection
    .request(APIS.deleteTopics, 5, { topics: [], topicNames: [topic], timeoutMs: TIMEOUT_MS })
    .finally(() => connection.close());
  checked(response.responses[0]);
  const files = () => nodes.flatMap(({ logDirectory }) => readdirSync(logDirectory));
  await until(
    () => !files().some((name) => name.startsWith(topic)),
    `the files of topic ${topic} are deleted`,
  );
  await outputOf("sync", []);
}
