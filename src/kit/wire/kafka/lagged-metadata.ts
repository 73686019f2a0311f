import { errorCode } from "../../../protocol/errors/kafka-error.ts";
import type { MetadataResponse } from "../../../protocol/messages/03-metadata.ts";
import type {
  FindCoordinatorRequest,
  FindCoordinatorResponse,
} from "../../../protocol/messages/10-find-coordinator.ts";
import { coordinatorPartition } from "../../../protocol/partition-for-key.ts";
import { GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC } from "../../../protocol/topic-names.ts";

// The responses of a broker whose metadata lags. The broker still serves each request,
// and these functions put the leaders of a snapshot into its response.

/** The topic of each FindCoordinator key type. */
const COORDINATOR_TOPICS = [GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC] as const;

export function laggedMetadata(
  snapshot: MetadataResponse,
  response: MetadataResponse,
): MetadataResponse {
  const topics = response.topics.map((topic) => {
    const old = snapshot.topics.find(({ name }) => name === topic.name);
    if (topic.errorCode !== 0 || old?.errorCode !== 0) return topic;
    return { ...topic, topicId: old.topicId, partitions: old.partitions };
  });
  // A topic that the snapshot lacks may have its leader on a broker that has joined since.
  const brokers = new Map([...response.brokers, ...snapshot.brokers].map((b) => [b.nodeId, b]));
  return { ...response, brokers: [...brokers.values()], topics };
}

export function laggedCoordinators(
  snapshot: MetadataResponse,
  request: FindCoordinatorRequest,
  response: FindCoordinatorResponse,
): FindCoordinatorResponse {
  const topic = snapshot.topics.find(({ name }) => name === COORDINATOR_TOPICS[request.keyType]);
  if (topic === undefined || topic.partitions.length === 0) return response;
  const notAvailable = errorCode("COORDINATOR_NOT_AVAILABLE");
  const lagged = <Found extends { readonly errorCode: number }>(key: string, found: Found) => {
    if (found.errorCode !== 0 && found.errorCode !== notAvailable) return found;
    const index = coordinatorPartition(key, topic.partitions.length);
    const leaderId = topic.partitions.find((each) => each.partitionIndex === index)?.leaderId;
    const leader = snapshot.brokers.find(({ nodeId }) => nodeId === leaderId);
    const { nodeId, host, port } = leader ?? { nodeId: -1, host: "", port: -1 };
    return {
      ...found,
      errorCode: leader ? 0 : notAvailable,
      errorMessage: null,
      nodeId,
      host,
      port,
    };
  };
  if (request.coordinatorKeys.length === 0) return lagged(request.key, response);
  return { ...response, coordinators: response.coordinators.map((each) => lagged(each.key, each)) };
}
