// Reads what `holdfast explain` and the console need to know about a topic, from any Kafka cluster.
import { type FlushConfig, flushLimitOf, type FlushScheduler } from "../base/flush-config.ts";
import { ZERO_UUID } from "../base/ids.ts";
import type { SendRequest } from "./send-request.ts";
import { APIS } from "../protocol/apis.ts";
import { errorName } from "../protocol/errors/kafka-error.ts";
import { ClusterError } from "./errors.ts";

const RESOURCE_TYPES = { topic: 2, broker: 4 };
/** The first version that can forbid the automatic creation of the topic. */
const METADATA_VERSION = 4;
const ELR_FEATURE = "eligible.leader.replicas.version";

/** A topic as its cluster describes it. */
export interface LiveTopic {
  /** Any broker without the config `holdfast.failure.handling` counts as Kafka. */
  readonly broker: "holdfast" | "kafka";
  /** The value of that config. */
  readonly failureHandling: "holdfast" | "kafka";
  readonly partitionCount: number;
  readonly isCompacted: boolean;
  /** The partitions whose ISR lacks a replica now. */
  readonly underReplicatedPartitions: readonly number[];
  readonly config: LiveTopicConfig;
}

/** The configs that decide which faults a topic's records survive. */
export interface LiveTopicConfig extends FlushConfig {
  /** The lowest of the topic's partitions. */
  readonly replicationFactor: number;
  readonly minInsyncReplicas: number;
  readonly isUncleanElectionEnabled: boolean;
  /** Whether eligible leader replicas (KIP-966) are enabled in the cluster. */
  readonly isElrEnabled: boolean;
}

/** Describes a topic through the broker `nodeId`, which is null if it is unknown. Throws ClusterError. */
export async function describeTopic(
  request: SendRequest,
  topic: string,
  nodeId: number | null,
): Promise<LiveTopic> {
  const partitions = await describePartitions(request, topic);
  const configs = await describeConfigs(request, "topic", topic);
  const brokerConfigs =
    nodeId === null ? undefined : await describeConfigs(request, "broker", String(nodeId));
  const failureHandling = brokerConfigs?.get("holdfast.failure.handling");
  return {
    broker: failureHandling === undefined ? "kafka" : "holdfast",
    failureHandling: failureHandling === "holdfast" ? "holdfast" : "kafka",
    partitionCount: partitions.length,
    isCompacted: configs.get("cleanup.policy")?.includes("compact") === true,
    underReplicatedPartitions: partitions
      .filter(({ isrNodes, replicaNodes }) => isrNodes.length < replicaNodes.length)
      .map(({ partitionIndex }) => partitionIndex)
      .sort((a, b) => a - b),
    config: {
      replicationFactor: Math.min(...partitions.map(({ replicaNodes }) => replicaNodes.length)),
      minInsyncReplicas: Number(configs.get("min.insync.replicas") ?? 1),
      flushMessages: flushLimitOf(configs.get("flush.messages")),
      flushMs: flushLimitOf(configs.get("flush.ms")),
      flushScheduler: flushSchedulerOf(brokerConfigs),
      isUncleanElectionEnabled: configs.get("unclean.leader.election.enable") === "true",
      isElrEnabled: await isElrEnabled(request),
    },
  };
}

/** Describes the flush scheduler of the broker `nodeId`, to which `request` must go. Throws ClusterError. */
export async function describeFlushScheduler(
  request: SendRequest,
  nodeId: number,
): Promise<FlushScheduler> {
  return flushSchedulerOf(await describeConfigs(request, "broker", String(nodeId)));
}

function flushSchedulerOf(brokerConfigs?: ReadonlyMap<string, string | null>): FlushScheduler {
  return {
    intervalMs: flushLimitOf(brokerConfigs?.get("log.flush.scheduler.interval.ms")),
    isRequired: brokerConfigs?.get("holdfast.failure.handling") !== "holdfast",
  };
}

async function describePartitions(request: SendRequest, name: string) {
  const { topics } = await request(APIS.metadata, METADATA_VERSION, {
    topics: [{ name, topicId: ZERO_UUID }],
    allowAutoTopicCreation: false,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  });
  const { errorCode = 0, partitions = [] } = topics[0] ?? {};
  if (partitions.length > 0) return partitions;
  const error = errorName(errorCode);
  if (error === "UNKNOWN_TOPIC_OR_PARTITION" || error === "INVALID_TOPIC_EXCEPTION") {
    throw new ClusterError(
      "NOT_FOUND",
      `Topic ${JSON.stringify(name)} does not exist. List the topics with kafka-topics.sh --list.`,
    );
  }
  throw rejected(`topic ${name}`, errorCode);
}

async function describeConfigs(
  request: SendRequest,
  type: keyof typeof RESOURCE_TYPES,
  resourceName: string,
): Promise<ReadonlyMap<string, string | null>> {
  const { results } = await request(APIS.describeConfigs, 1, {
    resources: [{ resourceType: RESOURCE_TYPES[type], resourceName, configurationKeys: null }],
  });
  const { errorCode = -1, configs = [] } = results[0] ?? {};
  // Without permission to describe the broker, it counts as Kafka, whose expectations are more cautious.
  if (errorName(errorCode) === "CLUSTER_AUTHORIZATION_FAILED") return new Map();
  if (errorCode !== 0) throw rejected(`the configs of ${type} ${resourceName}`, errorCode);
  return new Map(configs.map(({ name, value }) => [name, value]));
}

async function isElrEnabled(request: SendRequest): Promise<boolean> {
  const response = await request(APIS.apiVersions, 3, {
    clientSoftwareName: "holdfast",
    clientSoftwareVersion: "0",
    // A broker before Kafka 2.4 does not support this version, and has no such feature either.
  }).catch(() => null);
  const feature = response?.finalizedFeatures.find(({ name }) => name === ELR_FEATURE);
  return (feature?.maxVersionLevel ?? 0) > 0;
}

function rejected(what: string, errorCode: number): ClusterError {
  const error = errorName(errorCode);
  const remedy = error.endsWith("AUTHORIZATION_FAILED")
    ? " This command needs the Describe and DescribeConfigs permissions on the topic."
    : "";
  return new ClusterError("INVALID_STATE", `Cannot describe ${what}: ${error}.${remedy}`);
}
