import { ZERO_UUID } from "../../../base/ids.ts";
import { APIS } from "../../../protocol/apis.ts";
import { errorCode, type ErrorName } from "../../../protocol/errors/kafka-error.ts";
import type {
  DescribeTopicPartitionsRequest,
  DescribeTopicPartitionsResponse,
} from "../../../protocol/messages/75-describe-topic-partitions.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import { ALL_TOPIC_OPERATIONS, AUTHORIZED_OPERATIONS_OMITTED } from "../authorized-operations.ts";
import { type MetadataImage, NO_LEADER, type PartitionImage } from "../../metadata/image.ts";
import { isReachableBy, offlineReplicas } from "../../metadata/image-queries.ts";
import type { MetadataManager } from "../../lifecycle/metadata-manager.ts";
import { isInternalTopic, validateTopicName } from "../../metadata/topic-names.ts";

// DescribeTopicPartitions, version 0 (KIP-966): describes topics in name order, paginated by
// partition count with a cursor. An empty topic list means all topics.

type Topic = DescribeTopicPartitionsResponse["topics"][number];
type Partition = Topic["partitions"][number];
type Cursor = NonNullable<DescribeTopicPartitionsRequest["cursor"]>;

export interface DescribeTopicPartitionsDependencies {
  readonly metadata: Pick<MetadataManager, "image">;
  /**
   * `max.request.partition.size.limit`: the max partitions per response, whatever limit the client
   * requests.
   */
  readonly maxPartitions: number;
}

export function describeTopicPartitionsHandler(
  dependencies: DescribeTopicPartitionsDependencies,
): TypedApiHandler<
  typeof APIS.describeTopicPartitions.request,
  typeof APIS.describeTopicPartitions.response
> {
  return handlerFor(APIS.describeTopicPartitions, (request, { listenerName }) => {
    if (!isWellFormed(request)) {
      return {
        throttleTimeMs: 0,
        topics: request.topics.map(({ name }) => errorResponse(name, "INVALID_REQUEST")),
      };
    }
    const { image } = dependencies.metadata;
    const limit = Math.min(dependencies.maxPartitions, request.responsePartitionLimit);
    return { throttleTimeMs: 0, ...page(image, request, Math.max(1, limit), listenerName) };
  });
}

/** Checks that the cursor, if any, names a requested topic and a non-negative partition. */
function isWellFormed({ topics, cursor }: DescribeTopicPartitionsRequest): boolean {
  if (cursor === null) return true;
  const isListed = topics.length === 0 || topics.some(({ name }) => name === cursor.topicName);
  return isListed && cursor.partitionIndex >= 0;
}

/**
 * Returns up to `limit` partitions starting at the cursor, and the cursor of the next page (null
 * after the last).
 */
function page(
  image: MetadataImage,
  { topics: requested, cursor }: DescribeTopicPartitionsRequest,
  limit: number,
  listenerName: string,
): { readonly topics: readonly Topic[]; readonly nextCursor: Cursor | null } {
  const isAll = requested.length === 0;
  const names = isAll ? image.topicsByName.keys() : requested.map(({ name }) => name);
  const first = cursor?.topicName ?? "";
  const topics: Topic[] = [];
  let partitionsLeft = limit;
  for (const name of [...new Set(names)].filter((each) => each >= first).sort()) {
    if (partitionsLeft === 0) return { topics, nextCursor: { topicName: name, partitionIndex: 0 } };
    const topic = image.topicsByName.get(name);
    if (topic === undefined) {
      const isInvalid = validateTopicName(name) !== null;
      const error = isInvalid ? "INVALID_TOPIC_EXCEPTION" : "UNKNOWN_TOPIC_OR_PARTITION";
      topics.push(errorResponse(name, error, ALL_TOPIC_OPERATIONS));
      continue;
    }
    const from = name === cursor?.topicName ? cursor.partitionIndex : 0;
    const partitions = topic.partitions.slice(from, from + partitionsLeft);
    topics.push({
      errorCode: errorCode("NONE"),
      name,
      topicId: topic.topicId,
      isInternal: isInternalTopic(name),
      partitions: partitions.map((partition) => describe(image, partition, listenerName)),
      topicAuthorizedOperations: ALL_TOPIC_OPERATIONS,
    });
    const next = from + partitions.length;
    if (next < topic.partitions.length && partitions.length > 0) {
      return { topics, nextCursor: { topicName: name, partitionIndex: next } };
    }
    partitionsLeft -= partitions.length;
  }
  return { topics, nextCursor: null };
}

function describe(
  image: MetadataImage,
  partition: PartitionImage,
  listenerName: string,
): Partition {
  const leader = image.brokers.get(partition.leader);
  const isReachable = leader !== undefined && isReachableBy(leader, listenerName);
  return {
    errorCode: errorCode("NONE"),
    partitionIndex: partition.partitionIndex,
    leaderId: isReachable ? partition.leader : NO_LEADER,
    leaderEpoch: partition.leaderEpoch,
    replicaNodes: [...partition.replicas],
    isrNodes: [...partition.isr],
    eligibleLeaderReplicas: [...partition.eligibleLeaderReplicas],
    lastKnownElr: [...partition.lastKnownElr],
    offlineReplicas: offlineReplicas(image, partition, listenerName),
  };
}

function errorResponse(
  name: string,
  error: ErrorName,
  topicAuthorizedOperations = AUTHORIZED_OPERATIONS_OMITTED,
): Topic {
  return {
    errorCode: errorCode(error),
    name,
    topicId: ZERO_UUID,
    isInternal: isInternalTopic(name),
    partitions: [],
    topicAuthorizedOperations,
  };
}
