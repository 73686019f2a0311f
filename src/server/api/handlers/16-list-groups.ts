import { APIS } from "../../../protocol/apis.ts";
import { errorCode } from "../../../protocol/errors/kafka-error.ts";
import type { GroupCoordinator } from "../../group/coordinator.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";

/**
 * ListGroups, versions 0-5: lists the groups that this broker coordinates. Returns an error and no
 * groups while any coordinator shard is loading.
 *
 * - v4: group state, and a filter by state
 * - v5: group type, and a filter by type
 */
export function listGroupsHandler(deps: {
  readonly coordinator: GroupCoordinator;
}): TypedApiHandler<typeof APIS.listGroups.request, typeof APIS.listGroups.response> {
  const rights = { inHandler: "Describe on the cluster or on a group, to list that group" };
  return handlerFor(APIS.listGroups, rights, async ({ statesFilter, typesFilter }, { access }) => {
    const result = await deps.coordinator.listGroups({ states: statesFilter, types: typesFilter });
    const seesAll = access.allows("Describe", "Cluster");
    const isVisible = ({ groupId }: { readonly groupId: string }): boolean =>
      seesAll || access.allows("Describe", "Group", groupId);
    return result.error === null
      ? { throttleTimeMs: 0, errorCode: 0, groups: result.value.filter(isVisible) }
      : { throttleTimeMs: 0, errorCode: errorCode(result.error), groups: [] };
  });
}
