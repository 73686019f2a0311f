import { type Uuid, ZERO_UUID } from "../../../base/ids.ts";
import { errorCode, type ErrorName } from "../../../protocol/errors/kafka-error.ts";
import type {
  OffsetCommitRequest,
  OffsetCommitResponse,
} from "../../../protocol/messages/08-offset-commit.ts";
import type { OffsetToCommit } from "../../group/shard/commands.ts";
import type { GroupResult } from "../../group/coordinator.ts";
import type { TopicLookup } from "../../metadata/image-queries.ts";
import type { Access } from "../../security/acl/access.ts";

type RequestTopic = OffsetCommitRequest["topics"][number];
type ResponseTopic = OffsetCommitResponse["topics"][number];

interface CommitOptions {
  readonly usesIds: boolean;
  readonly access: Access;
}

/**
 * The common part of OffsetCommit and TxnOffsetCommit. Passes the offsets of the partitions that
 * exist and that the client may read to `commit`, and returns the response's topics
 * with an error code for every partition.
 */
export async function commitKnownPartitions(
  topics: TopicLookup,
  requested: readonly RequestTopic[],
  options: CommitOptions,
  commit: (offsets: readonly OffsetToCommit[]) => Promise<GroupResult<readonly number[]>>,
): Promise<ResponseTopic[]> {
  const plan = requested
    .filter(({ partitions }) => partitions.length > 0)
    .map((topic) => planTopic(topics, topic, options));
  const offsets = plan.flatMap(({ offsets }) => offsets);
  // As in Kafka, a request with no valid partition never reaches the coordinator.
  const result = offsets.length === 0 ? { error: null, value: [] } : await commit(offsets);
  const codes = (result.error === null ? result.value : []).values();
  const groupErrorCode = result.error === null ? 0 : errorCode(result.error);
  return plan.map(({ response, errors }): ResponseTopic => ({
    ...response,
    partitions: errors.map(({ partitionIndex, error }) => ({
      partitionIndex,
      errorCode: error === null ? (codes.next().value ?? groupErrorCode) : errorCode(error),
    })),
  }));
}

interface TopicPlan {
  readonly response: { readonly name: string; readonly topicId: Uuid };
  /**
   * One entry per requested partition, in request order. `error` is set for a rejected partition.
   * Where it is null, the response carries the group coordinator's result of the commit.
   */
  readonly errors: readonly { readonly partitionIndex: number; readonly error: ErrorName | null }[];
  readonly offsets: readonly OffsetToCommit[];
}

function planTopic(
  topics: TopicLookup,
  topic: RequestTopic,
  { usesIds, access }: CommitOptions,
): TopicPlan {
  const name = usesIds ? topics.topicName(topic.topicId) : topic.name;
  const count = name === undefined ? undefined : topics.partitionCount(name);
  const isDenied = name !== undefined && !access.authorize("Read", "Topic", name);
  const errorOf = (partitionIndex: number): ErrorName | null => {
    if (name === undefined) return "UNKNOWN_TOPIC_ID";
    if (isDenied) return "TOPIC_AUTHORIZATION_FAILED";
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
