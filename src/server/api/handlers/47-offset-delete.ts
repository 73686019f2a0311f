import { APIS } from "../../../protocol/apis.ts";
import { errorCode } from "../../../protocol/errors/kafka-error.ts";
import type { GroupCoordinator } from "../../group/coordinator.ts";
import type { TopicLookup } from "../../metadata/image-queries.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";

/**
 * OffsetDelete, version 0: deletes a group's committed offsets, with an error code per partition. A
 * partition that does not exist gets UNKNOWN_TOPIC_OR_PARTITION. A group-level error is returned
 * without any partitions.
 */
export function offsetDeleteHandler(deps: {
  readonly coordinator: GroupCoordinator;
  readonly topics: TopicLookup;
}): TypedApiHandler<typeof APIS.offsetDelete.request, typeof APIS.offsetDelete.response> {
  return handlerFor(APIS.offsetDelete, async ({ groupId, topics }) => {
    const plan = topics.map(({ name, partitions }) => {
      const count = deps.topics.partitionCount(name) ?? 0;
      return partitions.map(({ partitionIndex }) => ({
        topic: name,
        partitionIndex,
        isKnown: partitionIndex >= 0 && partitionIndex < count,
      }));
    });
    const known = plan.flat().filter(({ isKnown }) => isKnown);
    const result = await deps.coordinator.deleteOffsets(groupId, known);
    if (result.error !== null) {
      return { throttleTimeMs: 0, errorCode: errorCode(result.error), topics: [] };
    }
    const codes = result.value.values();
    const unknown = errorCode("UNKNOWN_TOPIC_OR_PARTITION");
    const topicResponses = plan.map((partitions, index) => ({
      name: topics[index]?.name ?? "",
      partitions: partitions.map(({ partitionIndex, isKnown }) => ({
        partitionIndex,
        errorCode: isKnown ? (codes.next().value ?? unknown) : unknown,
      })),
    }));
    return { throttleTimeMs: 0, errorCode: 0, topics: topicResponses };
  });
}
