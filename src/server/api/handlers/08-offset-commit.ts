import { APIS } from "../../../protocol/apis.ts";
import type { GroupCoordinator } from "../../group/coordinator.ts";
import type { TopicLookup } from "../../metadata/image-queries.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import { commitKnownPartitions } from "./offset-commits.ts";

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
  const rights = { group: "Read", inHandler: "Read on each topic" } as const;
  return handlerFor(APIS.offsetCommit, rights, async (request, { apiVersion, access }) => {
    const topics = await commitKnownPartitions(
      deps.topics,
      request.topics,
      { usesIds: apiVersion >= 10, access },
      (offsets) =>
        deps.coordinator.commitOffsets({
          apiVersion,
          groupId: request.groupId,
          generationId: request.generationIdOrMemberEpoch,
          memberId: request.memberId,
          groupInstanceId: request.groupInstanceId,
          retentionMs: request.retentionTimeMs === -1n ? null : request.retentionTimeMs,
          offsets,
        }),
    );
    return { throttleTimeMs: 0, topics };
  });
}
