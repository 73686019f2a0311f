import { APIS } from "../../../protocol/apis.ts";
import { errorCode } from "../../../protocol/errors/kafka-error.ts";
import type { DescribeGroupsResponse } from "../../../protocol/messages/15-describe-groups.ts";
import type { GroupAnswer, GroupCoordinator } from "../../group/coordinator.ts";
import type { GroupDescription } from "../../group/listing.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import { ALL_GROUP_OPERATIONS, NOT_ASKED } from "../authorized-operations.ts";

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
    const answers = await deps.coordinator.describeGroups(groupIds);
    const operations = request.includeAuthorizedOperations ? ALL_GROUP_OPERATIONS : NOT_ASKED;
    const groups = answers.map((answer, index) => {
      const group = describe(groupIds[index] ?? "", answer, apiVersion);
      return { ...group, authorizedOperations: group.errorCode === 0 ? operations : NOT_ASKED };
    });
    return { throttleTimeMs: 0, groups };
  });
}

function describe(
  groupId: string,
  answer: GroupAnswer<GroupDescription | null>,
  apiVersion: number,
): Described {
  const nothing: Described = {
    errorCode: 0,
    errorMessage: null,
    groupId,
    groupState: "",
    protocolType: "",
    protocolData: "",
    members: [],
    authorizedOperations: NOT_ASKED,
  };
  if (answer.error !== null) return { ...nothing, errorCode: errorCode(answer.error) };
  if (answer.value !== null) {
    return { ...nothing, ...answer.value, members: [...answer.value.members] };
  }
  if (apiVersion < 6) return { ...nothing, groupState: DEAD };
  return {
    ...nothing,
    groupState: DEAD,
    errorCode: errorCode("GROUP_ID_NOT_FOUND"),
    errorMessage: `Group ${groupId} not found.`,
  };
}
