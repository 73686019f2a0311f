import { APIS } from "../../../protocol/apis.ts";
import { errorCode } from "../../../protocol/errors/kafka-error.ts";
import type { DescribeGroupsResponse } from "../../../protocol/messages/15-describe-groups.ts";
import type { GroupResult, GroupCoordinator } from "../../group/coordinator.ts";
import type { GroupDescription } from "../../group/listing.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import { ALL_GROUP_OPERATIONS, AUTHORIZED_OPERATIONS_OMITTED } from "../authorized-operations.ts";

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
  return handlerFor(APIS.describeGroups, async (request, { apiVersion }) => {
    const groupIds = [...new Set(request.groups)];
    const results = await deps.coordinator.describeGroups(groupIds);
    const operations = request.includeAuthorizedOperations
      ? ALL_GROUP_OPERATIONS
      : AUTHORIZED_OPERATIONS_OMITTED;
    const groups = results.map((result, index) => {
      const group = describe(groupIds[index] ?? "", result, apiVersion);
      return {
        ...group,
        authorizedOperations: group.errorCode === 0 ? operations : AUTHORIZED_OPERATIONS_OMITTED,
      };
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
  if (result.error !== null) return { ...empty, errorCode: errorCode(result.error) };
  if (result.value !== null) {
    return { ...empty, ...result.value, members: [...result.value.members] };
  }
  if (apiVersion < 6) return { ...empty, groupState: DEAD };
  return {
    ...empty,
    groupState: DEAD,
    errorCode: errorCode("GROUP_ID_NOT_FOUND"),
    errorMessage: `Group ${groupId} not found.`,
  };
}
