import { APIS } from "../../../protocol/apis.ts";
import { errorCode } from "../../../protocol/errors/kafka-error.ts";
import type { GroupCoordinator } from "../../group/coordinator.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";

/**
 * LeaveGroup, versions 0-5: removes members, so that the group rebalances without waiting for their
 * sessions to expire.
 *
 * - v3: several members, each with its own error; a static member may be named by instance id alone
 * - v5: reason
 */
export function leaveGroupHandler(deps: {
  readonly coordinator: GroupCoordinator;
}): TypedApiHandler<typeof APIS.leaveGroup.request, typeof APIS.leaveGroup.response> {
  return handlerFor(APIS.leaveGroup, { group: "Read" }, async (request, { apiVersion }) => {
    const isSingle = apiVersion < 3;
    const members = isSingle
      ? [{ memberId: request.memberId, groupInstanceId: null, reason: null }]
      : request.members;
    const result = await deps.coordinator.leaveGroup(request.groupId, members);
    if (result.error !== null) {
      return { throttleTimeMs: 0, errorCode: errorCode(result.error), members: [] };
    }
    if (isSingle) {
      return { throttleTimeMs: 0, errorCode: result.value[0]?.errorCode ?? 0, members: [] };
    }
    return { throttleTimeMs: 0, errorCode: 0, members: result.value };
  });
}
