import { must } from "../../../base/assert.ts";
import { type Uuid, ZERO_UUID } from "../../../base/ids.ts";
import { APIS } from "../../../protocol/apis.ts";
import { errorCode, type ErrorName } from "../../../protocol/errors/kafka-error.ts";
import type {
  OffsetFetchRequest,
  OffsetFetchResponse,
} from "../../../protocol/messages/09-offset-fetch.ts";
import type { TopicOffsets, TopicQuery } from "../../group/shard/commands.ts";
import type { GroupCoordinator } from "../../group/coordinator.ts";
import type { TopicLookup } from "../../metadata/image-queries.ts";
import { handlerFor, type RequestContext, type TypedApiHandler } from "../api-handler.ts";
import type { Access } from "../../security/acl/access.ts";
import type { Clock } from "../../../base/clock.ts";
import { mapInSlices } from "../../../base/time-slice.ts";

type RequestGroup = OffsetFetchRequest["groups"][number];
type RequestTopic = NonNullable<RequestGroup["topics"]>[number];
type ResponseGroup = OffsetFetchResponse["groups"][number];
type ResponseTopic = ResponseGroup["topics"][number];

interface Deps {
  readonly clock: Clock;
  readonly coordinator: GroupCoordinator;
  readonly topics: TopicLookup;
  /** Whether a request by name also gets the offsets of a deleted topic of that name, as in Kafka. */
  readonly matchesByName?: boolean;
}

/**
 * OffsetFetch, versions 1-10: returns committed offsets. An unknown group, topic name or partition
 * yields offset -1, not an error.
 *
 * - v2: null topics requests all of them; top-level error code
 * - v5: leader epoch
 * - v7: requireStable; a partition with an offset in an open transaction gets UNSTABLE_OFFSET_COMMIT
 * - v8: several groups per request
 * - v9: member epoch of the consumer protocol (ignored for classic groups)
 * - v10: topic ids; an unknown id gets UNKNOWN_TOPIC_ID
 */
export function offsetFetchHandler(
  deps: Deps,
): TypedApiHandler<typeof APIS.offsetFetch.request, typeof APIS.offsetFetch.response> {
  const rights = { inHandler: "Describe on each group and on each topic" };
  return handlerFor(APIS.offsetFetch, rights, async (request, context) => {
    const { apiVersion } = context;
    if (apiVersion >= 8) {
      const groups = await mapInSlices(
        deps.clock,
        withoutRepeatedWildcards(request.groups),
        (group) => fetchGroup(deps, group, request.requireStable, context),
      );
      return { throttleTimeMs: 0, topics: [], groups };
    }
    const { groupId, requireStable } = request;
    const topics = request.topics?.map((topic) => ({ ...topic, topicId: ZERO_UUID })) ?? null;
    const single = { groupId, memberId: null, memberEpoch: -1, topics };
    const group = await fetchGroup(deps, single, requireStable, context);
    // Version 1 has no top-level error code, so every partition carries the error.
    const isPerPartition = apiVersion < 2 && group.errorCode !== 0;
    return {
      throttleTimeMs: 0,
      errorCode: group.errorCode,
      topics: isPerPartition ? failedTopics(topics ?? [], group.errorCode) : group.topics,
      groups: [],
    };
  });
}

/** Keeps only the first request for all offsets of each group, so that they are collected once. */
function withoutRepeatedWildcards(groups: readonly RequestGroup[]): RequestGroup[] {
  const pending = new Set(groups.map(({ groupId }) => groupId));
  return groups.filter(({ groupId, topics }) => topics !== null || pending.delete(groupId));
}

async function fetchGroup(
  deps: Deps,
  group: RequestGroup,
  requireStable: boolean,
  { apiVersion, access }: RequestContext,
): Promise<ResponseGroup> {
  const usesIds = apiVersion >= 10;
  const { groupId } = group;
  if (!access.authorize("Describe", "Group", groupId)) {
    return { groupId, topics: [], errorCode: errorCode("GROUP_AUTHORIZATION_FAILED") };
  }
  const wanted = group.topics?.map((topic) => queryOf(deps, topic, usesIds, access)) ?? null;
  const topics = wanted?.filter((query) => typeof query !== "string") ?? null;
  const result = await deps.coordinator.fetchOffsets({ ...group, topics }, requireStable);
  if (result.error !== null) {
    return { groupId, topics: [], errorCode: errorCode(result.error) };
  }
  if (group.topics === null || wanted === null) {
    const visible = result.value.filter(({ topic }) => access.allows("Describe", "Topic", topic));
    return { groupId, topics: allTopics(deps.topics, visible, usesIds), errorCode: 0 };
  }
  const found = result.value.values();
  const response = group.topics.map((topic, index): ResponseTopic => {
    const query = wanted[index];
    const { name, topicId } = topic;
    if (typeof query === "string") {
      const partitions = failedPartitions(topic.partitionIndexes, errorCode(query));
      return { name, topicId, partitions };
    }
    const offsets = must(found.next().value, "the coordinator returns each topic of the query");
    return { name, topicId, partitions: offsets.partitions.map(partitionResponse) };
  });
  return { groupId, topics: response, errorCode: 0 };
}

/**
 * Builds the coordinator query for one topic, or returns the error for its partitions.
 *
 * By default, the query carries the current topic id even when the client used a name. Offsets of a deleted
 * topic with the same name may still be stored, because no coordinator may have been running when
 * it was deleted.
 */
function queryOf(
  { topics, matchesByName = false }: Deps,
  topic: RequestTopic,
  usesIds: boolean,
  access: Access,
): TopicQuery | ErrorName {
  const { partitionIndexes } = topic;
  const name = usesIds ? topics.topicName(topic.topicId) : topic.name;
  if (name === undefined) return "UNKNOWN_TOPIC_ID";
  if (!access.authorize("Describe", "Topic", name)) return "TOPIC_AUTHORIZATION_FAILED";
  const topicId = matchesByName && !usesIds ? ZERO_UUID : (topics.topicId(name) ?? ZERO_UUID);
  return { topic: name, topicId, partitionIndexes };
}

/**
 * Converts all of a group's offsets to response topics. If the response uses topic ids, deleted
 * topics are omitted because they no longer have one.
 */
function allTopics(
  topics: TopicLookup,
  found: readonly TopicOffsets[],
  usesIds: boolean,
): ResponseTopic[] {
  return found.flatMap((offsets): ResponseTopic[] => {
    const topicId: Uuid | undefined = usesIds ? topics.topicId(offsets.topic) : ZERO_UUID;
    if (topicId === undefined) return [];
    const partitions = offsets.partitions.map(partitionResponse);
    return [{ name: offsets.topic, topicId, partitions }];
  });
}

function partitionResponse(
  found: TopicOffsets["partitions"][number],
): ResponseTopic["partitions"][number] {
  return {
    partitionIndex: found.partitionIndex,
    committedOffset: found.offset,
    committedLeaderEpoch: found.leaderEpoch,
    metadata: found.metadata,
    errorCode: found.isUnstable ? errorCode("UNSTABLE_OFFSET_COMMIT") : 0,
  };
}

function failedPartitions(
  partitionIndexes: readonly number[],
  code: number,
): ResponseTopic["partitions"] {
  return partitionIndexes.map((partitionIndex) => ({
    partitionIndex,
    committedOffset: -1,
    committedLeaderEpoch: -1,
    metadata: "",
    errorCode: code,
  }));
}

function failedTopics(
  topics: readonly { readonly name: string; readonly partitionIndexes: readonly number[] }[],
  code: number,
): OffsetFetchResponse["topics"] {
  return topics.map(({ name, partitionIndexes }) => ({
    name,
    partitions: failedPartitions(partitionIndexes, code),
  }));
}
