import { APIS } from "../../../protocol/apis.ts";
import { errorCode, type ErrorName } from "../../../protocol/errors/kafka-error.ts";
import type { ConsumerGroupDescribeResponse } from "../../../protocol/messages/69-consumer-group-describe.ts";
import type { ConsumerGroupDescription } from "../../group/consumer/describe.ts";
import type { GroupCoordinator } from "../../group/coordinator.ts";
import { AUTHORIZED_OPERATIONS_OMITTED } from "../../security/acl/access.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";

type Described = ConsumerGroupDescribeResponse["groups"][number];

const HIDDEN_TOPICS =
  "The group has described topic(s) that the client is not authorized to describe.";

/**
 * ConsumerGroupDescribe, versions 0-1: returns the epochs, members and assignments of consumer groups
 * (KIP-848). Duplicate group ids are described once, which bounds the response size.
 *
 * - v1: the protocol of each member (KIP-1099)
 */
export function consumerGroupDescribeHandler(deps: {
  readonly coordinator: GroupCoordinator;
}): TypedApiHandler<
  typeof APIS.consumerGroupDescribe.request,
  typeof APIS.consumerGroupDescribe.response
> {
  const rights = { inHandler: "Describe on each group and on each topic of its assignments" };
  return handlerFor(APIS.consumerGroupDescribe, rights, async (request, { access }) => {
    const groupIds = [...new Set(request.groupIds)];
    const results = await deps.coordinator.describeConsumerGroups(groupIds);
    const groups = results.map((result, index): Described => {
      const groupId = groupIds[index] ?? "";
      if (!access.authorize("Describe", "Group", groupId)) {
        return failed(groupId, "GROUP_AUTHORIZATION_FAILED");
      }
      if (result.error !== null) return failed(groupId, result.error, result.message);
      if (!topicsOf(result.value).every((topic) => access.authorize("Describe", "Topic", topic))) {
        return failed(groupId, "TOPIC_AUTHORIZATION_FAILED", HIDDEN_TOPICS);
      }
      const authorizedOperations = request.includeAuthorizedOperations
        ? access.authorizedOperations("Group", groupId)
        : AUTHORIZED_OPERATIONS_OMITTED;
      return { errorCode: 0, errorMessage: null, groupId, authorizedOperations, ...result.value };
    });
    return { throttleTimeMs: 0, groups };
  });
}

function topicsOf({ members }: ConsumerGroupDescription): string[] {
  const topics = members.flatMap(({ assignment, targetAssignment }) => [
    ...assignment.topicPartitions,
    ...targetAssignment.topicPartitions,
  ]);
  return [...new Set(topics.map(({ topicName }) => topicName))];
}

function failed(groupId: string, error: ErrorName, errorMessage: string | null = null): Described {
  return {
    errorCode: errorCode(error),
    errorMessage,
    groupId,
    groupState: "",
    groupEpoch: 0,
    assignmentEpoch: 0,
    assignorName: "",
    members: [],
    authorizedOperations: AUTHORIZED_OPERATIONS_OMITTED,
  };
}
