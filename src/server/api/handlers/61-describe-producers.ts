import type { WideInt64 } from "../../../base/int64.ts";
import { APIS } from "../../../protocol/apis.ts";
import { errorCode, errorMessage, type ErrorName } from "../../../protocol/errors/kafka-error.ts";
import type { DescribeProducersResponse } from "../../../protocol/messages/61-describe-producers.ts";
import type { ReplicaManager } from "../../../replica/manager.ts";
import type { ReadablePartition } from "../../../replica/partition/readable-partition.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import { validateTopicName } from "../../../protocol/topic-names.ts";
import type { Access } from "../../security/acl/access.ts";

// DescribeProducers, version 0 (KIP-664): returns the producer state of the local replica, whether
// leader or follower. A partition that is listed twice is described once, because it may have many
// producers.

type PartitionResponse = DescribeProducersResponse["topics"][number]["partitions"][number];
type ActiveProducer = PartitionResponse["activeProducers"][number];

export function describeProducersHandler({
  replicas,
}: {
  readonly replicas: ReplicaManager;
}): TypedApiHandler<typeof APIS.describeProducers.request, typeof APIS.describeProducers.response> {
  const rights = { inHandler: "Read on each topic" };
  return handlerFor(APIS.describeProducers, rights, ({ topics }, { access }) => ({
    throttleTimeMs: 0,
    topics: Array.from(
      Map.groupBy(topics, ({ name }) => name),
      ([name, entries]) => {
        const indexes = new Set(entries.flatMap(({ partitionIndexes }) => partitionIndexes));
        const partitions = [...indexes].map((index) =>
          describePartition(replicas, access, name, index),
        );
        return { name, partitions };
      },
    ),
  }));
}

function describePartition(
  replicas: ReplicaManager,
  access: Access,
  topic: string,
  partitionIndex: number,
): PartitionResponse {
  const problem = validateTopicName(topic);
  if (problem !== null) return errorResponse(partitionIndex, "INVALID_TOPIC_EXCEPTION", problem);
  if (!access.authorize("Read", "Topic", topic)) {
    return errorResponse(partitionIndex, "TOPIC_AUTHORIZATION_FAILED");
  }
  const location = { partitionIndex, isById: false, currentLeaderEpoch: -1 };
  const partition = replicas.findReadable(replicas.topicByName(topic), location, "any");
  if (typeof partition === "string") return errorResponse(partitionIndex, partition);
  const rejection = partition.notServingError;
  if (rejection !== null) return errorResponse(partitionIndex, rejection);
  return {
    partitionIndex,
    errorCode: errorCode("NONE"),
    errorMessage: null,
    activeProducers: activeProducers(partition),
  };
}

/**
 * Describes each producer by its latest batch. Entries are ordered oldest first, so later ones
 * overwrite earlier ones.
 */
function activeProducers({ log }: ReadablePartition): ActiveProducer[] {
  const newest = new Map<WideInt64, ActiveProducer>();
  for (const entry of log.producerEntries()) {
    newest.set(entry.producerId, {
      producerId: entry.producerId,
      producerEpoch: entry.epoch,
      lastSequence: entry.lastSequence,
      lastTimestamp: entry.timestamp,
      coordinatorEpoch: entry.coordinatorEpoch,
      currentTxnStartOffset: entry.currentTxnFirstOffset,
    });
  }
  return [...newest.values()];
}

function errorResponse(
  partitionIndex: number,
  error: ErrorName,
  message = errorMessage(error),
): PartitionResponse {
  return {
    partitionIndex,
    errorCode: errorCode(error),
    errorMessage: message,
    activeProducers: [],
  };
}
