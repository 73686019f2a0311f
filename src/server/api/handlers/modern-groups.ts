// Authorization and error responses that the APIs of consumer groups and share groups have in common.
import { errorCode, type ErrorName } from "../../../protocol/errors/kafka-error.ts";
import type { GroupResult } from "../../group/coordinator.ts";
import type { Caller } from "../../group/shard/commands.ts";
import { type Access, AUTHORIZED_OPERATIONS_OMITTED } from "../../security/acl/access.ts";
import type { RequestContext } from "../api-handler.ts";

const NO_MEMBER = { memberId: null, memberEpoch: 0, heartbeatIntervalMs: 0, assignment: null };

const HIDDEN_TOPICS =
  "The group has described topic(s) that the client is not authorized to describe.";

interface DescribedAssignment {
  readonly topicPartitions: readonly { readonly topicName: string }[];
}

interface Description {
  readonly members: readonly {
    readonly assignment: DescribedAssignment;
    readonly targetAssignment?: DescribedAssignment;
  }[];
}

/** Builds the response to a heartbeat. `send` is called if the client may describe its topics. */
export async function heartbeatResponse<Result extends object>(
  subscribedTopicNames: readonly string[] | null,
  { apiVersion, clientId, clientHost, access }: RequestContext,
  send: (caller: Caller) => Promise<GroupResult<Result>>,
) {
  if (!mayDescribeAll(access, subscribedTopicNames ?? []))
    return heartbeatError("TOPIC_AUTHORIZATION_FAILED");
  const result = await send({ apiVersion, clientId: clientId ?? "", clientHost: `/${clientHost}` });
  return result.error === null
    ? { throttleTimeMs: 0, errorCode: 0, errorMessage: null, ...result.value }
    : heartbeatError(result.error, result.message);
}

function heartbeatError(error: ErrorName, errorMessage: string | null = null) {
  return { throttleTimeMs: 0, errorCode: errorCode(error), errorMessage, ...NO_MEMBER };
}

/** Builds the response that describes groups. Duplicate ids are described once, which bounds its size. */
export async function describeResponse<Value extends Description>(
  request: { readonly groupIds: readonly string[]; readonly includeAuthorizedOperations: boolean },
  access: Access,
  describe: (groupIds: readonly string[]) => Promise<readonly GroupResult<Value>[]>,
) {
  const groupIds = [...new Set(request.groupIds)];
  const groups = (await describe(groupIds)).map((result, index) => {
    const groupId = groupIds[index] ?? "";
    if (!access.authorize("Describe", "Group", groupId)) {
      return failed(groupId, "GROUP_AUTHORIZATION_FAILED");
    }
    if (result.error !== null) return failed(groupId, result.error, result.message);
    if (!mayDescribeAll(access, topicsOf(result.value))) {
      return failed(groupId, "TOPIC_AUTHORIZATION_FAILED", HIDDEN_TOPICS);
    }
    const authorizedOperations = request.includeAuthorizedOperations
      ? access.authorizedOperations("Group", groupId)
      : AUTHORIZED_OPERATIONS_OMITTED;
    return { errorCode: 0, errorMessage: null, groupId, authorizedOperations, ...result.value };
  });
  return { throttleTimeMs: 0, groups };
}

function mayDescribeAll(access: Access, topics: readonly string[]): boolean {
  return topics.every((topic) => access.authorize("Describe", "Topic", topic));
}

function topicsOf({ members }: Description): string[] {
  const topics = members.flatMap(({ assignment, targetAssignment }) => [
    ...assignment.topicPartitions,
    ...(targetAssignment?.topicPartitions ?? []),
  ]);
  return [...new Set(topics.map(({ topicName }) => topicName))];
}

function failed(groupId: string, error: ErrorName, errorMessage: string | null = null) {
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
