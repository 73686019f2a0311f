import { ZERO_UUID } from "../../../base/ids.ts";
import { APIS } from "../../../protocol/apis.ts";
import { errorCode, type ErrorName } from "../../../protocol/errors/kafka-error.ts";
import type {
  DescribeTopicPartitionsRequest,
  DescribeTopicPartitionsResponse,
} from "../../../protocol/messages/75-describe-topic-partitions.ts";
import { handlerFor, type RequestContext, type TypedApiHandler } from "../api-handler.ts";
import { type MetadataImage, NO_LEADER, type PartitionImage } from "../../metadata/image.ts";
import { isReachableBy, offlineReplicas } from "../../metadata/image-queries.ts";
import type { MetadataManager } from "../../lifecycle/metadata-manager.ts";
import { isInternalTopic, validateTopicName } from "../../../protocol/topic-names.ts";
import { type Access, AUTHORIZED_OPERATIONS_OMITTED } from "../../security/acl/access.ts";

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
  const rights = { inHandler: "Describe on each topic" };
  return handlerFor(APIS.describeTopicPartitions, rights, (request, context) => {
    if (!isWellFormed(request)) {
      return {
        throttleTimeMs: 0,
        topics: request.topics.map(({ name }) => errorResponse(name, "INVALID_REQUEST")),
      };
    }
    const { image } = dependencies.metadata;
    const limit = Math.min(dependencies.maxPartitions, request.responsePartitionLimit);
    const { allowed, denied } = remainingNames(image, request, context.access);
    const range = { names: allowed, cursor: request.cursor, limit: Math.max(1, limit) };
    const { topics, nextCursor } = page(image, range, context);
    const denials = denied.map((name) => errorResponse(name, "TOPIC_AUTHORIZATION_FAILED"));
    return { throttleTimeMs: 0, topics: [...topics, ...denials], nextCursor };
  });
}

/** Checks that the cursor, if any, names a requested topic and a non-negative partition. */
function isWellFormed({ topics, cursor }: DescribeTopicPartitionsRequest): boolean {
  if (cursor === null) return true;
  const isListed = topics.length === 0 || topics.some(({ name }) => name === cursor.topicName);
  return isListed && cursor.partitionIndex >= 0;
}

/**
 * Lists the requested topics from the cursor on, in name order. Denied topics take no part in the
 * pagination, so that the next cursor never reveals one.
 */
function remainingNames(
  image: MetadataImage,
  { topics, cursor }: DescribeTopicPartitionsRequest,
  access: Access,
): { readonly allowed: readonly string[]; readonly denied: readonly string[] } {
  const isAll = topics.length === 0;
  const requested = new Set(isAll ? image.topicsByName.keys() : topics.map(({ name }) => name));
  const names = [...requested].filter((name) => name >= (cursor?.topicName ?? "")).sort();
  return {
    allowed: names.filter((name) => access.allows("Describe", "Topic", name)),
    denied: isAll ? [] : names.filter((name) => !access.authorize("Describe", "Topic", name)),
  };
}

/**
 * Returns up to `limit` partitions starting at the cursor, and the cursor of the next page (null
 * after the last).
 */
function page(
  image: MetadataImage,
  { names, cursor, limit }: { names: readonly string[]; cursor: Cursor | null; limit: number },
  { listenerName, access }: RequestContext,
): { readonly topics: readonly Topic[]; readonly nextCursor: Cursor | null } {
  const topics: Topic[] = [];
  let partitionsLeft = limit;
  for (const name of names) {
    if (partitionsLeft === 0) return { topics, nextCursor: { topicName: name, partitionIndex: 0 } };
    const topic = image.topicsByName.get(name);
    if (topic === undefined) {
      const isInvalid = validateTopicName(name) !== null;
      const error = isInvalid ? "INVALID_TOPIC_EXCEPTION" : "UNKNOWN_TOPIC_OR_PARTITION";
      topics.push(errorResponse(name, error, access.authorizedOperations("Topic", name)));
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
      topicAuthorizedOperations: access.authorizedOperations("Topic", name),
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
