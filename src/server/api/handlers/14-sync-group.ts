import { APIS } from "../../../protocol/apis.ts";
import type { GroupCoordinator } from "../../group/coordinator.ts";
import { syncError } from "../../group/shard/command-context.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";

/**
 * SyncGroup, versions 0-5: the group leader submits the assignments, and each member waits for its
 * own.
 *
 * - v3: group instance id
 * - v5: protocol type and name, which are required and must match the group's
 */
export function syncGroupHandler(deps: {
  readonly coordinator: GroupCoordinator;
}): TypedApiHandler<typeof APIS.syncGroup.request, typeof APIS.syncGroup.response> {
  return handlerFor(APIS.syncGroup, { group: "Read" }, (request, { apiVersion }) => {
    const isNamed = request.protocolType !== null && request.protocolName !== null;
    if (apiVersion >= 5 && !isNamed) return syncError("INCONSISTENT_GROUP_PROTOCOL");
    return deps.coordinator.syncGroup(request);
  });
}
