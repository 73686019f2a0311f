import { KafkaError } from "../../../protocol/errors/kafka-error.ts";
import type { ConsumerGroupHeartbeatRequest } from "../../../protocol/messages/68-consumer-group-heartbeat.ts";
import { JOIN_EPOCH, STATIC_LEAVE_EPOCH } from "../shard/consumer-group.ts";

/** Max topics in one request. A longer list would hardly fit in a record batch of the default size. */
export const MAX_SUBSCRIBED_TOPICS = 50_000;

/** An id that Java's `trim` reduces to nothing: only spaces and ASCII control characters below them. */
const BLANK = /^[^!-\uffff]*$/;

/** Checks the rules for a heartbeat that do not depend on its group. Throws KafkaError. */
export function validateHeartbeat(
  request: ConsumerGroupHeartbeatRequest,
  apiVersion: number,
  assignors: readonly string[],
): void {
  const problem =
    validateIds(request, apiVersion) ?? validateEpoch(request) ?? validateSize(request);
  if (problem !== null) throw new KafkaError("INVALID_REQUEST", problem);
  const { serverAssignor } = request;
  if (serverAssignor === null || assignors.includes(serverAssignor)) return;
  throw new KafkaError(
    "UNSUPPORTED_ASSIGNOR",
    `ServerAssignor ${serverAssignor} is not supported. Supported assignors: ${assignors.join(", ")}.`,
  );
}

function validateIds(request: ConsumerGroupHeartbeatRequest, apiVersion: number): string | null {
  // From version 1, the client generates its member id (KIP-1082).
  const mayOmitMemberId = apiVersion === 0 && request.memberEpoch === JOIN_EPOCH;
  return validateNotBlank({
    MemberId: mayOmitMemberId ? null : request.memberId,
    GroupId: request.groupId,
    InstanceId: request.instanceId,
    RackId: request.rackId,
  });
}

/** Returns the problem if one of the ids, which are keyed by their field names, is blank. */
export function validateNotBlank(ids: Readonly<Record<string, string | null>>): string | null {
  const blank = Object.entries(ids).find(([, id]) => id !== null && BLANK.test(id));
  return blank === undefined ? null : `${blank[0]} can't be empty.`;
}

function validateEpoch(request: ConsumerGroupHeartbeatRequest): string | null {
  const { memberEpoch } = request;
  if (memberEpoch < STATIC_LEAVE_EPOCH) return "MemberEpoch is invalid.";
  if (memberEpoch === STATIC_LEAVE_EPOCH && request.instanceId === null)
    return "InstanceId can't be null.";
  if (memberEpoch !== JOIN_EPOCH) return null;
  if (request.rebalanceTimeoutMs === -1)
    return "RebalanceTimeoutMs must be provided in first request.";
  if (request.topicPartitions?.length !== 0)
    return "TopicPartitions must be empty when (re-)joining.";
  return request.subscribedTopicNames === null && request.subscribedTopicRegex === null
    ? "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining."
    : null;
}

export function validateSize({
  subscribedTopicNames,
}: Pick<ConsumerGroupHeartbeatRequest, "subscribedTopicNames">): string | null {
  if ((subscribedTopicNames?.length ?? 0) > MAX_SUBSCRIBED_TOPICS) {
    return `SubscribedTopicNames can't have more than ${MAX_SUBSCRIBED_TOPICS} topics.`;
  }
  return null;
}
