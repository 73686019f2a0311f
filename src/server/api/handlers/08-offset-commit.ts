import { type Uuid, ZERO_UUID } from "../../../base/ids.ts";
import { APIS } from "../../../protocol/apis.ts";
import { errorCode, type ErrorName } from "../../../protocol/errors/kafka-error.ts";
import type {
  OffsetCommitRequest,
  OffsetCommitResponse,
} from "../../../protocol/messages/08-offset-commit.ts";
import type { OffsetToCommit } from "../../group/commands.ts";
import type { GroupCoordinator } from "../../group/coordinator.ts";
import type { TopicLookup } from "../../metadata/image-queries.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";

type RequestTopic = OffsetCommitRequest["topics"][number];
type ResponseTopic = OffsetCommitResponse["topics"][number];

/**
 * OffsetCommit, versions 2-10: stores a group's offsets, with an error code per partition.
 *
 * A partition that does not exist gets UNKNOWN_TOPIC_OR_PARTITION (UNKNOWN_TOPIC_ID for an unknown
 * id); the others are still committed.
 *
 * - v2-4: retention time (-1 for the broker's default)
 * - v6: leader epoch
 * - v7: group instance id
 * - v9: member epoch of the consumer protocol, GROUP_ID_NOT_FOUND
 * - v10: topic ids instead of names
 */
export function offsetCommitHandler(deps: {
  readonly coordinator: GroupCoordinator;
  readonly topics: TopicLookup;
}): TypedApiHandler<typeof APIS.offsetCommit.request, typeof APIS.offsetCommit.response> {
  return handlerFor(APIS.offsetCommit, async (request, { apiVersion }) => {
    const plan = request.topics
      .filter(({ partitions }) => partitions.length > 0)
      .map((topic) => planTopic(deps.topics, topic, apiVersion));
    const offsets = plan.flatMap(({ offsets }) => offsets);
    // As in Kafka, a request with no valid partition never reaches the coordinator.
    const result =
      offsets.length === 0
        ? { error: null, value: [] }
        : await deps.coordinator.commitOffsets({
            apiVersion,
            groupId: request.groupId,
            generationId: request.generationIdOrMemberEpoch,
            memberId: request.memberId,
            groupInstanceId: request.groupInstanceId,
            retentionMs: request.retentionTimeMs === -1n ? null : request.retentionTimeMs,
            offsets,
          });
    const codes = result.error === null ? [...result.value] : [];
    const groupErrorCode = result.error === null ? 0 : errorCode(result.error);
    const topics = plan.map(({ response, errors }): ResponseTopic => ({
      ...response,
      partitions: errors.map(({ partitionIndex, error }) => ({
        partitionIndex,
        errorCode: error === null ? (codes.shift() ?? groupErrorCode) : errorCode(error),
      })),
    }));
    return { throttleTimeMs: 0, topics };
  });
}

interface TopicPlan {
  readonly response: { readonly name: string; readonly topicId: Uuid };
  /**
   * One entry per requested partition, in request order. `error` is set for an unknown partition.
   * Where it is null, the response carries the group coordinator's result of the commit.
   */
  readonly errors: readonly { readonly partitionIndex: number; readonly error: ErrorName | null }[];
  readonly offsets: readonly OffsetToCommit[];
}

function planTopic(topics: TopicLookup, topic: RequestTopic, apiVersion: number): TopicPlan {
  const usesIds = apiVersion >= 10;
  const name = usesIds ? topics.topicName(topic.topicId) : topic.name;
  const count = name === undefined ? undefined : topics.partitionCount(name);
  const errorOf = (partitionIndex: number): ErrorName | null => {
    if (name === undefined) return "UNKNOWN_TOPIC_ID";
    const exists = count !== undefined && partitionIndex >= 0 && partitionIndex < count;
    return exists ? null : "UNKNOWN_TOPIC_OR_PARTITION";
  };
  const errors = topic.partitions.map(({ partitionIndex }) => ({
    partitionIndex,
    error: errorOf(partitionIndex),
  }));
  const topicId = name === undefined ? ZERO_UUID : (topics.topicId(name) ?? ZERO_UUID);
  return {
    response: { name: topic.name, topicId: topic.topicId },
    errors,
    offsets: topic.partitions
      .filter((_partition, index) => errors[index]?.error === null)
      .map((partition) => ({
        topic: name ?? "",
        topicId,
        partitionIndex: partition.partitionIndex,
        offset: partition.committedOffset,
        leaderEpoch: partition.committedLeaderEpoch,
        metadata: partition.committedMetadata ?? "",
      })),
  };
}
