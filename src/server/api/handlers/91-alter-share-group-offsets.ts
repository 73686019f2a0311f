import { ZERO_UUID } from "../../../base/ids.ts";
import { clampInt64 } from "../../../base/int64.ts";
import { APIS } from "../../../protocol/apis.ts";
import type { GroupCoordinator } from "../../group/coordinator.ts";
import type { StateOutcome } from "../../group/shard/commands.ts";
import { type PartitionKey, partitionKey } from "../../group/shard/partition-keys.ts";
import type { TopicLookup } from "../../metadata/image-queries.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import { errorFields } from "./share-offsets.ts";

/**
 * AlterShareGroupOffsets, version 0: sets the start offsets of an empty share group, and discards the
 * delivery state of those partitions. A missing group is created. A negative offset leaves the start to
 * `share.auto.offset.reset`.
 */
export function alterShareGroupOffsetsHandler(deps: {
  readonly coordinator: GroupCoordinator;
  readonly topics: TopicLookup;
}): TypedApiHandler<
  typeof APIS.alterShareGroupOffsets.request,
  typeof APIS.alterShareGroupOffsets.response
> {
  const rights = { group: "Read", inHandler: "Read on each topic" } as const;
  return handlerFor(
    APIS.alterShareGroupOffsets,
    rights,
    async ({ groupId, topics }, { access }) => {
      const startOffsets = new Map<PartitionKey, number>();
      const plan = topics.map(({ topicName, partitions }) => {
        const isAllowed = access.authorize("Read", "Topic", topicName);
        const topicId = (isAllowed ? deps.topics.topicId(topicName) : undefined) ?? ZERO_UUID;
        const count = isAllowed ? (deps.topics.partitionCount(topicName) ?? 0) : 0;
        for (const { partitionIndex, startOffset } of partitions) {
          if (partitionIndex < 0 || partitionIndex >= count) continue;
          startOffsets.set(
            partitionKey(topicId, partitionIndex),
            Math.max(clampInt64(startOffset), -1),
          );
        }
        return { topicName, topicId, partitions, isAllowed };
      });
      const result = await deps.coordinator.alterShareOffsets(groupId, startOffsets);
      if (result.error !== null)
        return { throttleTimeMs: 0, responses: [], ...errorFields(result.error, result.message) };
      const responses = plan.map(({ topicName, topicId, partitions, isAllowed }) => ({
        topicName,
        topicId,
        partitions: partitions.map(({ partitionIndex }) => ({
          partitionIndex,
          ...(isAllowed
            ? errorOf(partitionIndex, result.value.get(partitionKey(topicId, partitionIndex)))
            : errorFields("TOPIC_AUTHORIZATION_FAILED")),
        })),
      }));
      return { throttleTimeMs: 0, responses, ...errorFields(null) };
    },
  );
}

function errorOf(partitionIndex: number, outcome: ReturnType<StateOutcome["get"]>) {
  if (partitionIndex < 0)
    return errorFields("INVALID_REQUEST", "The partition id cannot be a negative number.");
  if (outcome === undefined) return errorFields("UNKNOWN_TOPIC_OR_PARTITION");
  return errorFields(outcome?.errorName ?? null);
}
