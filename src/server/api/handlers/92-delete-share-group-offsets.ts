import { type Uuid, ZERO_UUID } from "../../../base/ids.ts";
import { APIS } from "../../../protocol/apis.ts";
import type { ErrorName } from "../../../protocol/errors/kafka-error.ts";
import type { GroupCoordinator } from "../../group/coordinator.ts";
import { topicIdOf } from "../../group/shard/partition-keys.ts";
import type { TopicLookup } from "../../metadata/image-queries.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import { errorFields } from "./share-offsets.ts";

/**
 * DeleteShareGroupOffsets, version 0: deletes an empty share group's state for whole topics, with an
 * error code per topic. The group itself remains.
 */
export function deleteShareGroupOffsetsHandler(deps: {
  readonly coordinator: GroupCoordinator;
  readonly topics: TopicLookup;
}): TypedApiHandler<
  typeof APIS.deleteShareGroupOffsets.request,
  typeof APIS.deleteShareGroupOffsets.response
> {
  const rights = { group: "Delete", inHandler: "Read on each topic" } as const;
  return handlerFor(
    APIS.deleteShareGroupOffsets,
    rights,
    async ({ groupId, topics }, { access }) => {
      const names = [...new Set(topics.map(({ topicName }) => topicName))];
      const allowed = new Set(names.filter((name) => access.authorize("Read", "Topic", name)));
      const result = await deps.coordinator.deleteShareOffsets(groupId, allowed);
      if (result.error !== null)
        return { throttleTimeMs: 0, responses: [], ...errorFields(result.error, result.message) };
      const errors = new Map<Uuid, ErrorName | null>();
      for (const [key, error] of result.value) {
        errors.set(topicIdOf(key), errors.get(topicIdOf(key)) ?? error?.errorName ?? null);
      }
      const responses = names.map((topicName) => {
        const failed = (error: ErrorName, message?: string) => ({
          topicName,
          topicId: ZERO_UUID,
          ...errorFields(error, message),
        });
        if (!allowed.has(topicName)) return failed("TOPIC_AUTHORIZATION_FAILED");
        const topicId = deps.topics.topicId(topicName);
        if (topicId === undefined) return failed("UNKNOWN_TOPIC_OR_PARTITION");
        const error = errors.get(topicId);
        return error === undefined
          ? failed("UNKNOWN_TOPIC_OR_PARTITION", "There is no offset information to delete.")
          : { topicName, topicId, ...errorFields(error) };
      });
      return { throttleTimeMs: 0, responses, ...errorFields(null) };
    },
  );
}
