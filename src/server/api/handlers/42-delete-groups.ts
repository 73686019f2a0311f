import { APIS } from "../../../protocol/apis.ts";
import { errorCode, errorMessage } from "../../../protocol/errors/kafka-error.ts";
import type { DeleteGroupsResponse } from "../../../protocol/messages/42-delete-groups.ts";
import type { GroupCoordinator } from "../../group/coordinator.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import type { Access } from "../../security/acl/access.ts";
import type { Clock } from "../../../base/clock.ts";
import { mapInSlices } from "../../../base/time-slice.ts";

/**
 * DeleteGroups, versions 0-3: deletes empty groups and their committed offsets or share state, with
 * an error code per group. Responds once the deletion is committed. v3 adds an error message.
 */
export function deleteGroupsHandler(deps: {
  readonly clock: Clock;
  readonly coordinator: GroupCoordinator;
}): TypedApiHandler<typeof APIS.deleteGroups.request, typeof APIS.deleteGroups.response> {
  const rights = { inHandler: "Delete on each group" };
  return handlerFor(APIS.deleteGroups, rights, async ({ groupsNames }, { access }) => {
    // Deduplicate: a second deletion of the same group would report it as not found.
    const results = await mapInSlices(deps.clock, [...new Set(groupsNames)], (groupId) =>
      deleteGroup(deps.coordinator, groupId, access),
    );
    return { throttleTimeMs: 0, results };
  });
}

async function deleteGroup(
  coordinator: GroupCoordinator,
  groupId: string,
  access: Access,
): Promise<DeleteGroupsResponse["results"][number]> {
  const { error } = access.authorize("Delete", "Group", groupId)
    ? await coordinator.deleteGroup(groupId)
    : { error: "GROUP_AUTHORIZATION_FAILED" as const };
  return error === null
    ? { groupId, errorCode: 0, errorMessage: null }
    : { groupId, errorCode: errorCode(error), errorMessage: errorMessage(error) };
}
