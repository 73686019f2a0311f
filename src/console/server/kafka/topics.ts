// The requests that read and change topics. Each throws ClusterError.
import type { SendRequest } from "../../../client/send-request.ts";
import { APIS } from "../../../protocol/apis.ts";
import { offlineReason } from "../../../server/metadata/offline-reason.ts";
import type { ConsoleInput } from "../../api/operations.ts";
import type { TopicConfig } from "../../api/types.ts";
import { checked } from "./errors.ts";

/** How long a broker may work on a change. The client's own time limit must be longer. */
export const CHANGE_TIMEOUT_MS = 15_000;

const TOPIC_RESOURCE = 2;
const SET_CONFIG = 0;
const DELETE_CONFIG = 1;
const MIN_ISR = "min.insync.replicas";
/** The values of Kafka's ConfigSource that are not a broker's config. */
const CONFIG_SOURCES: Readonly<Record<number, TopicConfig["source"]>> = {
  1: "topic",
  5: "default",
};

export async function readTopicConfigs(send: SendRequest, topic: string): Promise<TopicConfig[]> {
  const { results } = await send(APIS.describeConfigs, 3, {
    resources: [{ resourceType: TOPIC_RESOURCE, resourceName: topic, configurationKeys: null }],
    includeDocumentation: true,
  });
  return checked(`describe topic ${topic}`, results[0])
    .configs.map(({ name, value, configSource, documentation }) => ({
      name,
      value,
      source: CONFIG_SOURCES[configSource] ?? "broker",
      documentation,
    }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** Returns each topic's `min.insync.replicas`. A topic with an error is left out. */
export async function readMinIsrs(
  send: SendRequest,
  topics: readonly string[],
): Promise<ReadonlyMap<string, number>> {
  const { results } = await send(APIS.describeConfigs, 1, {
    resources: topics.map((resourceName) => ({
      resourceType: TOPIC_RESOURCE,
      resourceName,
      configurationKeys: [MIN_ISR],
    })),
  });
  return new Map(
    results.flatMap(({ resourceName, configs }) =>
      configs
        .filter(({ name }) => name === MIN_ISR)
        .map(({ value }) => [resourceName, Number(value)] as const),
    ),
  );
}

/** Returns what a partition is waiting for, and the remedy. Null if it has a leader. */
export async function readOfflineReason(
  send: SendRequest,
  topic: string,
  partitionIndex: number,
): Promise<string | null> {
  const { topics } = await send(APIS.describeTopicPartitions, 0, {
    topics: [{ name: topic }],
    responsePartitionLimit: 1,
    cursor: { topicName: topic, partitionIndex },
  });
  const [partition] = checked(`describe topic ${topic}`, topics[0]).partitions;
  if (partition === undefined || partition.leaderId >= 0) return null;
  const { replicaNodes, isrNodes, offlineReplicas } = partition;
  const eligible = [...isrNodes, ...(partition.eligibleLeaderReplicas ?? [])];
  const candidates = eligible.length > 0 ? eligible : (partition.lastKnownElr ?? []);
  const absent = candidates.filter((id) => offlineReplicas.includes(id));
  return offlineReason({
    topic,
    partitionIndex,
    // If all candidates are running, the metadata does not show which of them cannot open its log.
    awaited: absent.length > 0 ? absent : candidates,
    hasAvailableReplica: offlineReplicas.length < replicaNodes.length,
  });
}

export async function createTopic(
  send: SendRequest,
  { topic, partitions = -1, replicationFactor = -1, config = {} }: ConsoleInput<"createTopic">,
): Promise<void> {
  const configs = Object.entries(config).map(([name, value]) => ({ name, value }));
  const { topics } = await send(APIS.createTopics, 5, {
    topics: [
      { name: topic, numPartitions: partitions, replicationFactor, assignments: [], configs },
    ],
    timeoutMs: CHANGE_TIMEOUT_MS,
  });
  checked(`create topic ${topic}`, topics[0]);
}

export async function configureTopic(
  send: SendRequest,
  { topic, config }: ConsoleInput<"configureTopic">,
): Promise<void> {
  const configs = Object.entries(config).map(([name, value]) => ({
    name,
    configOperation: value === null ? DELETE_CONFIG : SET_CONFIG,
    value,
  }));
  const { responses } = await send(APIS.incrementalAlterConfigs, 1, {
    resources: [{ resourceType: TOPIC_RESOURCE, resourceName: topic, configs }],
    validateOnly: false,
  });
  checked(`configure topic ${topic}`, responses[0]);
}

export async function deleteTopic(send: SendRequest, topic: string): Promise<void> {
  const { responses } = await send(APIS.deleteTopics, 5, {
    topics: [],
    topicNames: [topic],
    timeoutMs: CHANGE_TIMEOUT_MS,
  });
  checked(`delete topic ${topic}`, responses[0]);
}
