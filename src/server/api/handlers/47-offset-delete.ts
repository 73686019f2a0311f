import { APIS } from "../../../protocol/apis.ts";
import { errorCode, type ErrorName } from "../../../protocol/errors/kafka-error.ts";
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
  const rights = { group: "Delete", inHandler: "Read on each topic" } as const;
  return handlerFor(APIS.offsetDelete, rights, async ({ groupId, topics }, { access }) => {
    const plan = topics.map(({ name, partitions }) => {
      const count = deps.topics.partitionCount(name) ?? 0;
      const isAuthorized = access.authorize("Read", "Topic", name);
      const errorOf = (index: number): ErrorName | null => {
        if (!isAuthorized) return "TOPIC_AUTHORIZATION_FAILED";
        return index >= 0 && index < count ? null : "UNKNOWN_TOPIC_OR_PARTITION";
      };
      return partitions.map(({ partitionIndex }) => ({
        topic: name,
        partitionIndex,
        error: errorOf(partitionIndex),
      }));
    });
    const known = plan.flat().filter(({ error }) => error === null);
    const result = await deps.coordinator.deleteOffsets(groupId, known);
    if (result.error !== null) {
      return { throttleTimeMs: 0, errorCode: errorCode(result.error), topics: [] };
    }
    const codes = result.value.values();
    const unknown = errorCode("UNKNOWN_TOPIC_OR_PARTITION");
    const topicResponses = plan.map((partitions, index) => ({
      name: topics[index]?.name ?? "",
      partitions: partitions.map(({ partitionIndex, error }) => ({
        partitionIndex,
        errorCode: error === null ? (codes.next().value ?? unknown) : errorCode(error),
      })),
    }));
    return { throttleTimeMs: 0, errorCode: 0, topics: topicResponses };
  });
}
