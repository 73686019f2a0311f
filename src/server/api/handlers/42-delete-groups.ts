import { APIS } from "../../../protocol/apis.ts";
import { errorCode, errorMessage } from "../../../protocol/errors/kafka-error.ts";
import type { DeleteGroupsResponse } from "../../../protocol/messages/42-delete-groups.ts";
import type { GroupCoordinator } from "../../group/coordinator.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";

/**
 * DeleteGroups, versions 0-3: deletes empty groups and their committed offsets, with an error code
 * per group. Responds once the deletion is committed. v3 adds an error message.
 */
export function deleteGroupsHandler(deps: {
  readonly coordinator: GroupCoordinator;
}): TypedApiHandler<typeof APIS.deleteGroups.request, typeof APIS.deleteGroups.response> {
  return handlerFor(APIS.deleteGroups, async ({ groupsNames }) => {
    // Deduplicate: a second deletion of the same group would report it as not found.
    const results = [...new Set(groupsNames)].map((groupId) =>
      deleteGroup(deps.coordinator, groupId),
    );
    return { throttleTimeMs: 0, results: await Promise.all(results) };
  });
}

async function deleteGroup(
  coordinator: GroupCoordinator,
  groupId: string,
): Promise<DeleteGroupsResponse["results"][number]> {
  const { error } = await coordinator.deleteGroup(groupId);
  return error === null
    ? { groupId, errorCode: 0, errorMessage: null }
    : { groupId, errorCode: errorCode(error), errorMessage: errorMessage(error) };
}
