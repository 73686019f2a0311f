import { must } from "../../base/assert.ts";
import type { Uuid } from "../../base/ids.ts";
import { type Random, randomBelow } from "../../base/random.ts";
import { isReplicaDirectoryOnline, mayHaveReplica } from "./replica-directories.ts";
import {
  type BrokerImage,
  type EndPointImage,
  type MetadataImage,
  NO_LEADER,
  type PartitionImage,
  SHARE_VERSION_FEATURE,
} from "./image.ts";

/**
 * Name of the endpoint in a broker registration that is used for inter-broker traffic. It is never
 * advertised to clients.
 */
export const PEER_ENDPOINT = "PEER";

/** The advertised address of a broker on one listener. */
export interface BrokerEndPoint {
  readonly nodeId: number;
  readonly host: string;
  readonly port: number;
}

/** Returns the finalized share.version: 0 without share groups, 1 with them, and 2 with dead-letter topics too. */
export function shareVersionOf({ features }: MetadataImage): number {
  return features.get(SHARE_VERSION_FEATURE) ?? 0;
}

/** Looks up a partition by topic id and index. Returns undefined if it does not exist. */
export function findPartition(
  { topicsById }: MetadataImage,
  { topicId, partitionIndex }: { readonly topicId: Uuid; readonly partitionIndex: number },
): PartitionImage | undefined {
  return topicsById.get(topicId)?.partitions[partitionIndex];
}

/**
 * Returns the name under which a broker registers a client listener. Listener names are in upper
 * case, so a listener named like the peer endpoint can be told apart by using lower case.
 */
export function endPointNameOf(listenerName: string): string {
  return listenerName === PEER_ENDPOINT ? listenerName.toLowerCase() : listenerName;
}

/** Returns the broker's endpoint for the named client listener, or null if it has no such listener. */
export function endPointOf(broker: BrokerImage, listenerName: string): EndPointImage | null {
  const wanted = endPointNameOf(listenerName);
  return broker.endPoints.find(({ name }) => name === wanted) ?? null;
}

/** Returns the broker's endpoint for other nodes, or null in a single-node cluster. */
export function peerEndPointOf(broker: BrokerImage): EndPointImage | null {
  return broker.endPoints.find(({ name }) => name === PEER_ENDPOINT) ?? null;
}

/**
 * Whether the broker can be advertised to clients of the listener: it is unfenced and has an
 * endpoint there.
 */
export function isReachableBy(broker: BrokerImage, listenerName: string): boolean {
  return !broker.isFenced && endPointOf(broker, listenerName) !== null;
}

/** How a broker chooses the controller that it reports to clients. */
export interface ControllerChoice {
  readonly nodeId: number;
  readonly random: Random;
  readonly namesRandomController: boolean;
}

/**
 * Picks the broker id to report to clients as the controller, or -1 if they can reach none. Any broker can
 * forward admin requests to the active controller (KIP-590). By default a broker names itself, because
 * another one may have crashed and not be fenced yet. Kafka names a random one. kafkajs sends InitProducerId
 * there, and that second connection may be its only way to learn that an isolated leader has been replaced.
 */
export function controllerForClients(
  image: MetadataImage,
  listenerName: string,
  { nodeId, random, namesRandomController }: ControllerChoice,
): number {
  const reachable = [...image.brokers.values()].filter((each) => isReachableBy(each, listenerName));
  if (reachable.length === 0) return -1;
  const chosen = namesRandomController
    ? reachable[randomBelow(random, reachable.length)]
    : (reachable.find(({ brokerId }) => brokerId === nodeId) ?? reachable[0]);
  return must(chosen, "the index is in range").brokerId;
}

/**
 * Returns the replicas to report as offline: those on brokers that clients of the listener cannot
 * reach, and those whose log directory is unavailable.
 */
export function offlineReplicas(
  image: MetadataImage,
  partition: PartitionImage,
  listenerName: string,
): number[] {
  return partition.replicas.filter((brokerId) => {
    const broker = image.brokers.get(brokerId);
    if (broker === undefined || !isReachableBy(broker, listenerName)) return true;
    return !isReplicaDirectoryOnline(broker, partition);
  });
}

/**
 * Whether the broker has a replica of the partition in a log directory that it no longer has. At
 * startup, that directory was replaced. Later it may only have failed, and still hold the records.
 */
export function isReplicaLost(
  image: MetadataImage,
  partition: PartitionImage,
  brokerId: number,
): boolean {
  const broker = image.brokers.get(brokerId);
  return broker !== undefined && !mayHaveReplica(broker, partition);
}

/**
 * Returns the endpoint of the partition's leader, or null if clients of the listener cannot reach a
 * leader.
 */
export function leaderEndPoint(
  image: MetadataImage,
  partition: { readonly topic: string; readonly partitionIndex: number },
  listenerName: string,
): BrokerEndPoint | null {
  const { leader = NO_LEADER } =
    image.topicsByName.get(partition.topic)?.partitions[partition.partitionIndex] ?? {};
  const broker = image.brokers.get(leader);
  if (broker === undefined || broker.isFenced) return null;
  const endPoint = endPointOf(broker, listenerName);
  return endPoint === null ? null : { nodeId: leader, host: endPoint.host, port: endPoint.port };
}

/**
 * Returns the leader epoch and leader endpoint for the leader hint in Produce and Fetch responses
 * (KIP-951), or null if there is no reachable leader.
 */
export function currentLeader(
  image: MetadataImage,
  partition: { readonly topic: string; readonly partitionIndex: number },
  listenerName: string,
): { readonly leaderEpoch: number; readonly endPoint: BrokerEndPoint } | null {
  const found = image.topicsByName.get(partition.topic)?.partitions[partition.partitionIndex];
  const endPoint = leaderEndPoint(image, partition, listenerName);
  if (found === undefined || endPoint === null) return null;
  return { leaderEpoch: found.leaderEpoch, endPoint };
}

/**
 * Creates topic lookup functions (id, name, partition count) that read the current image on every
 * call.
 */
export function topicLookup(image: () => MetadataImage): TopicLookup {
  return {
    topicId: (name) => image().topicsByName.get(name)?.topicId,
    topicName: (topicId) => image().topicsById.get(topicId)?.name,
    partitionCount: (name) => image().topicsByName.get(name)?.partitions.length,
  };
}

/** An unfenced broker and its inter-broker address. */
export interface ActiveBroker {
  readonly brokerId: number;
  readonly brokerEpoch: number;
  readonly address: { readonly host: string; readonly port: number };
}

/** Lists the unfenced brokers that have an inter-broker endpoint. */
export function activeBrokers({ brokers }: MetadataImage): ActiveBroker[] {
  return [...brokers.values()].flatMap((broker) => {
    const { brokerId, brokerEpoch, isFenced } = broker;
    const endPoint = peerEndPointOf(broker);
    if (isFenced || endPoint === null) return [];
    const { host, port } = endPoint;
    return [{ brokerId, brokerEpoch, address: { host, port } }];
  });
}

/** The topic lookups that the group request handlers need from the metadata image. */
export interface TopicLookup {
  topicId(name: string): Uuid | undefined;
  topicName(topicId: Uuid): string | undefined;
  /** Returns the topic's partition count, or undefined if the topic does not exist. */
  partitionCount(name: string): number | undefined;
}
