import type { Clock } from "../../../base/clock.ts";
import { type Uuid, ZERO_UUID } from "../../../base/ids.ts";
import { mapInSlices } from "../../../base/time-slice.ts";
import { APIS } from "../../../protocol/apis.ts";
import { type ErrorName, KafkaError } from "../../../protocol/errors/kafka-error.ts";
import type {
  DescribeShareGroupOffsetsRequest,
  DescribeShareGroupOffsetsResponse,
} from "../../../protocol/messages/90-describe-share-group-offsets.ts";
import type { GroupCoordinator } from "../../group/coordinator.ts";
import { toTopicPartitions } from "../../group/shard/partition-keys.ts";
import type { MetadataImage, PartitionImage } from "../../metadata/image.ts";
import { shareVersionOf } from "../../metadata/image-queries.ts";
import type { FetchHighWatermarks } from "../../peers/high-watermarks.ts";
import type { Access } from "../../security/acl/access.ts";
import type { SharePartitionKey, SharePersister, ShareStateSummary } from "../../share/contract.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import { errorFields } from "./share-offsets.ts";

type GroupQuery = DescribeShareGroupOffsetsRequest["groups"][number];
type TopicQuery = NonNullable<GroupQuery["topics"]>[number];
type DescribedGroup = DescribeShareGroupOffsetsResponse["groups"][number];
type DescribedPartition = DescribedGroup["topics"][number]["partitions"][number];

export interface DescribeShareOffsetsDeps {
  readonly clock: Clock;
  readonly coordinator: GroupCoordinator;
  readonly sharePersister: Pick<SharePersister, "readSummary">;
  readonly image: () => MetadataImage;
  readonly highWatermarks: FetchHighWatermarks;
}

/**
 * DescribeShareGroupOffsets, versions 0-1: returns the start offsets of share partitions, or of all
 * that a group has initialized. As in Kafka, a partition whose state is missing or cannot be read has
 * start offset -1 and no error. A duplicate group is described once, which bounds the response size.
 *
 * - v1: the lag, which is the number of offsets below the high watermark whose delivery is not complete
 */
export function describeShareGroupOffsetsHandler(
  deps: DescribeShareOffsetsDeps,
): TypedApiHandler<
  typeof APIS.describeShareGroupOffsets.request,
  typeof APIS.describeShareGroupOffsets.response
> {
  const rights = { inHandler: "Describe on each group and on each topic" };
  return handlerFor(APIS.describeShareGroupOffsets, rights, async (request, { access }) => {
    const queries = [...new Map(request.groups.map((query) => [query.groupId, query])).values()];
    const groups = await mapInSlices(deps.clock, queries, (query) =>
      describeGroup(deps, query, access),
    );
    return { throttleTimeMs: 0, groups };
  });
}

async function describeGroup(
  deps: DescribeShareOffsetsDeps,
  { groupId, topics }: GroupQuery,
  access: Access,
): Promise<DescribedGroup> {
  const failed = (error: ErrorName) => ({ groupId, topics: [], ...errorFields(error) });
  if (shareVersionOf(deps.image()) === 0) return failed("UNSUPPORTED_VERSION");
  if (!access.authorize("Describe", "Group", groupId)) return failed("GROUP_AUTHORIZATION_FAILED");
  if (topics !== null) return await describeTopics(deps, groupId, topics, access);
  const result = await deps.coordinator.sharePartitions(groupId);
  if (result.error !== null) return failed(result.error);
  const visible = toTopicPartitions(result.value).flatMap(({ topicId, partitions }) => {
    const topicName = deps.image().topicsById.get(topicId)?.name;
    const isVisible = topicName !== undefined && access.allows("Describe", "Topic", topicName);
    return isVisible ? [{ topicName, partitions }] : [];
  });
  return await describeTopics(deps, groupId, visible, access);
}

async function describeTopics(
  deps: DescribeShareOffsetsDeps,
  groupId: string,
  queries: readonly TopicQuery[],
  access: Access,
): Promise<DescribedGroup> {
  const image = deps.image();
  const existing = new Map<PartitionImage, Uuid>();
  const plan = queries.map(({ topicName, partitions }) => {
    const isAllowed = access.authorize("Describe", "Topic", topicName);
    const topic = isAllowed ? image.topicsByName.get(topicName) : undefined;
    for (const partitionIndex of partitions) {
      const partition = topic?.partitions[partitionIndex];
      if (topic !== undefined && partition !== undefined) existing.set(partition, topic.topicId);
    }
    return { topicName, partitions, topic, isAllowed };
  });
  const described = await describePartitions(deps, groupId, image, existing);
  const topics = plan.map(({ topicName, partitions, topic, isAllowed }) => ({
    topicName,
    topicId: topic?.topicId ?? ZERO_UUID,
    partitions: partitions.map(
      (partitionIndex) =>
        described.get(topic?.partitions[partitionIndex]) ??
        withoutOffset(partitionIndex, isAllowed ? null : "TOPIC_AUTHORIZATION_FAILED"),
    ),
  }));
  return { groupId, topics, ...errorFields(null) };
}

/** Describes those of the partitions whose state can be read. */
async function describePartitions(
  deps: DescribeShareOffsetsDeps,
  groupId: string,
  image: MetadataImage,
  partitions: ReadonlyMap<PartitionImage, Uuid>,
): Promise<ReadonlyMap<PartitionImage | undefined, DescribedPartition>> {
  const summaries = await mapInSlices(deps.clock, [...partitions], async ([partition, topicId]) => {
    const key = { groupId, topicId, partitionIndex: partition.partitionIndex };
    return [partition, await readSummary(deps, key)] as const;
  });
  // The high watermarks are read after the state, so a group that keeps up has no negative lag.
  const highWatermarks = await deps.highWatermarks(image, partitions);
  const described = new Map<PartitionImage, DescribedPartition>();
  for (const [partition, summary] of summaries) {
    if (summary === null) continue;
    described.set(
      partition,
      withLag(partition.partitionIndex, summary, highWatermarks.get(partition)),
    );
  }
  return described;
}

async function readSummary(
  { sharePersister }: DescribeShareOffsetsDeps,
  key: SharePartitionKey,
): Promise<ShareStateSummary | null> {
  try {
    return await sharePersister.readSummary(key);
  } catch (error) {
    if (error instanceof KafkaError) return null;
    throw error;
  }
}

function withLag(
  partitionIndex: number,
  { startOffset, leaderEpoch, deliveryCompleteCount }: ShareStateSummary,
  highWatermark: number | undefined,
): DescribedPartition {
  const described = { partitionIndex, startOffset, leaderEpoch, lag: -1, ...errorFields(null) };
  if (startOffset < 0 || deliveryCompleteCount < 0) return described;
  if (highWatermark === undefined) return withoutOffset(partitionIndex, "LEADER_NOT_AVAILABLE");
  return { ...described, lag: highWatermark - startOffset - deliveryCompleteCount };
}

function withoutOffset(partitionIndex: number, error: ErrorName | null): DescribedPartition {
  return { partitionIndex, startOffset: -1, leaderEpoch: 0, lag: -1, ...errorFields(error) };
}
