import { APIS } from "../../../protocol/apis.ts";
import { errorCode } from "../../../protocol/errors/kafka-error.ts";
import type { DescribeGroupsResponse } from "../../../protocol/messages/15-describe-groups.ts";
import type { GroupResult, GroupCoordinator } from "../../group/coordinator.ts";
import type { GroupDescription } from "../../group/listing.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import { AUTHORIZED_OPERATIONS_OMITTED } from "../../security/acl/access.ts";

type Described = DescribeGroupsResponse["groups"][number];

/** The state that Kafka reports for a group that does not exist. */
const DEAD = "Dead";

/**
 * DescribeGroups, versions 0-6: returns the state and members of groups. Duplicate group ids are
 * described once, which bounds the response size.
 *
 * - v3: authorized operations
 * - v4: group instance ids
 * - v6: GROUP_ID_NOT_FOUND for an unknown group; earlier versions report state "Dead" with no error
 */
export function describeGroupsHandler(deps: {
  readonly coordinator: GroupCoordinator;
}): TypedApiHandler<typeof APIS.describeGroups.request, typeof APIS.describeGroups.response> {
  const rights = { inHandler: "Describe on each group" };
  return handlerFor(APIS.describeGroups, rights, async (request, { apiVersion, access }) => {
    const groupIds = [...new Set(request.groups)];
    const results = await deps.coordinator.describeGroups(groupIds);
    const groups = results.map((result, index) => {
      const groupId = groupIds[index] ?? "";
      if (!access.authorize("Describe", "Group", groupId)) {
        return describe(groupId, { error: "GROUP_AUTHORIZATION_FAILED" }, apiVersion);
      }
      const group = describe(groupId, result, apiVersion);
      if (!request.includeAuthorizedOperations || group.errorCode !== 0) return group;
      return { ...group, authorizedOperations: access.authorizedOperations("Group", groupId) };
    });
    return { throttleTimeMs: 0, groups };
  });
}

function describe(
  groupId: string,
  result: GroupResult<GroupDescription | null>,
  apiVersion: number,
): Described {
  const empty: Described = {
    errorCode: 0,
    errorMessage: null,
    groupId,
    groupState: "",
    protocolType: "",
    protocolData: "",
    members: [],
    authorizedOperations: AUTHORIZED_OPERATIONS_OMITTED,
  };
  if (result.error !== null && result.error !== "GROUP_ID_NOT_FOUND") {
    return { ...empty, errorCode: errorCode(result.error) };
  }
  if (result.error === null && result.value !== null) {
    return { ...empty, ...result.value, members: [...result.value.members] };
  }
  if (apiVersion < 6) return { ...empty, groupState: DEAD };
  return {
    ...empty,
    groupState: DEAD,
    errorCode: errorCode("GROUP_ID_NOT_FOUND"),
    errorMessage: result.error === null ? `Group ${groupId} not found.` : (result.message ?? null),
  };
}
