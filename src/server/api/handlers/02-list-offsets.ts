import type { Offload } from "../../../base/offload.ts";
import { APIS } from "../../../protocol/apis.ts";
import { errorCode, KafkaError } from "../../../protocol/errors/kafka-error.ts";
import { DEBUGGING_REPLICA_ID } from "../../../protocol/messages/01-fetch.ts";
import {
  EARLIEST_LOCAL_TIMESTAMP,
  EARLIEST_PENDING_UPLOAD_TIMESTAMP,
  EARLIEST_TIMESTAMP,
  LATEST_TIERED_TIMESTAMP,
  LATEST_TIMESTAMP,
  type ListOffsetsRequest,
  MAX_TIMESTAMP,
} from "../../../protocol/messages/02-list-offsets.ts";
import type { HostedTopic } from "../../../replica/hosted-topic.ts";
import { findOffset, type ReadEnd } from "../../../replica/fetch/list-offsets.ts";
import type { ReplicaManager } from "../../../replica/manager.ts";
import type { ReadScope } from "../../../replica/partition/readable-partition.ts";
import { toKafkaError } from "../../../replica/partition/errors.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import type { TimestampedOffset } from "../../../storage/segment/timestamp-search.ts";

// ListOffsets, versions 1-11: looks up an offset by timestamp, or a special position such as
// earliest or latest.
//
// Only the leader responds and, as in Fetch, every caller is treated as a consumer. The exception
// is replica id -2, which reads the local replica whether or not it is the leader.
//
// - v2: isolation level
// - v4: leader epochs
// - v5: OFFSET_NOT_AVAILABLE (KIP-207)
// - v6: flexible encoding
// - v7: timestamp -3, max timestamp (KIP-734)
// - v8: timestamp -4, earliest local offset (KIP-405)
// - v9: timestamp -5, latest tiered offset (KIP-1005)
// - v10: timeout for tiered storage (unused)
// - v11: timestamp -6, earliest offset pending upload (KIP-1023)

type PartitionRequest = ListOffsetsRequest["topics"][number]["partitions"][number];

interface PartitionResponse {
  readonly partitionIndex: number;
  readonly errorCode: number;
  readonly timestamp?: bigint;
  readonly offset?: number;
  readonly leaderEpoch?: number;
}

/** The first API version that allows each special (negative) timestamp. */
const FIRST_VERSION_BY_TIMESTAMP: ReadonlyMap<bigint, number> = new Map([
  [LATEST_TIMESTAMP, 1],
  [EARLIEST_TIMESTAMP, 1],
  [MAX_TIMESTAMP, 7],
  [EARLIEST_LOCAL_TIMESTAMP, 8],
  [LATEST_TIERED_TIMESTAMP, 9],
  [EARLIEST_PENDING_UPLOAD_TIMESTAMP, 11],
]);

const FIRST_VERSION_WITH_LEADER_EPOCH = 4;
const FIRST_VERSION_WITH_OFFSET_NOT_AVAILABLE = 5;

interface Dependencies {
  readonly replicas: ReplicaManager;
  readonly offload: Offload;
}

/** Creates the ListOffsets handler. */
export function listOffsetsHandler(
  dependencies: Dependencies,
): TypedApiHandler<typeof APIS.listOffsets.request, typeof APIS.listOffsets.response> {
  const rights = { inHandler: "Describe on each topic" };
  return handlerFor(APIS.listOffsets, rights, async (request, { apiVersion, access }) => {
    const counts = countPartitions(request);
    const isDebugging = request.replicaId === DEBUGGING_REPLICA_ID;
    const committedEnd = request.isolationLevel === 0 ? "highWatermark" : "lastStableOffset";
    const query: Query = {
      apiVersion,
      readEnd: isDebugging ? "logEndOffset" : committedEnd,
      scope: isDebugging ? "any" : "leader",
    };
    const topics: { name: string; partitions: PartitionResponse[] }[] = [];
    for (const { name, partitions } of request.topics) {
      if (partitions.length === 0) continue;
      const responses: PartitionResponse[] = [];
      topics.push({ name, partitions: responses });
      const isAuthorized = access.authorize("Describe", "Topic", name);
      for (const partition of partitions) {
        try {
          if (!isAuthorized) throw new KafkaError("TOPIC_AUTHORIZATION_FAILED");
          if (counts.get(name)?.get(partition.partitionIndex) !== 1) {
            throw new KafkaError(
              "INVALID_REQUEST",
              "The partition appears more than once in the request",
            );
          }
          // Look the topic up again each time: it may be deleted while an earlier partition is
          // searched.
          const topic = dependencies.replicas.topicByName(name);
          responses.push(await lookUpOffset(dependencies, topic, partition, query));
        } catch (error) {
          responses.push(errorResponse(partition, toKafkaError(error), apiVersion));
        }
      }
    }
    return { topics };
  });
}

interface Query {
  readonly apiVersion: number;
  readonly readEnd: ReadEnd;
  readonly scope: ReadScope;
}

async function lookUpOffset(
  { replicas, offload }: Dependencies,
  topic: HostedTopic | undefined,
  request: PartitionRequest,
  query: Query,
): Promise<PartitionResponse> {
  const { timestamp, partitionIndex, currentLeaderEpoch } = request;
  if (timestamp < 0n) {
    const firstVersion = FIRST_VERSION_BY_TIMESTAMP.get(timestamp);
    if (firstVersion === undefined || query.apiVersion < firstVersion) {
      throw new KafkaError("UNSUPPORTED_VERSION");
    }
  }
  const location = { partitionIndex, isById: false, currentLeaderEpoch };
  const partition = replicas.findReadable(topic, location, query.scope);
  if (typeof partition === "string") throw new KafkaError(partition);
  const rejection = partition.rejection(currentLeaderEpoch);
  if (rejection !== null) throw new KafkaError(rejection);
  const { readEnd } = query;
  const found: TimestampedOffset = await findOffset(partition, { timestamp, readEnd }, offload);
  // Leadership may have been lost during the search, which makes the result stale.
  const end = partition.notServingError;
  if (end !== null) throw new KafkaError(end);
  const hasEpoch = query.apiVersion >= FIRST_VERSION_WITH_LEADER_EPOCH;
  return {
    partitionIndex,
    errorCode: 0,
    timestamp: BigInt(found.timestampMs),
    offset: found.offset,
    leaderEpoch: hasEpoch ? found.leaderEpoch : -1,
  };
}

function errorResponse(
  { partitionIndex }: PartitionRequest,
  rejection: KafkaError,
  apiVersion: number,
): PartitionResponse {
  const isTooNew =
    rejection.errorName === "OFFSET_NOT_AVAILABLE" &&
    apiVersion < FIRST_VERSION_WITH_OFFSET_NOT_AVAILABLE;
  return {
    partitionIndex,
    errorCode: isTooNew ? errorCode("LEADER_NOT_AVAILABLE") : rejection.code,
  };
}

/** Counts how often each partition appears in the request, by topic. Kafka rejects every occurrence of a repeated one. */
function countPartitions(request: ListOffsetsRequest): ReadonlyMap<string, Map<number, number>> {
  const counts = new Map<string, Map<number, number>>();
  for (const { name, partitions } of request.topics) {
    const ofTopic = counts.getOrInsertComputed(name, () => new Map());
    for (const { partitionIndex } of partitions)
      ofTopic.set(partitionIndex, (ofTopic.get(partitionIndex) ?? 0) + 1);
  }
  return counts;
}
