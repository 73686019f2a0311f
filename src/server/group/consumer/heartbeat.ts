import { isDeepStrictEqual } from "node:util";
import { KafkaError } from "../../../protocol/errors/kafka-error.ts";
import type { ConsumerGroupHeartbeatRequest } from "../../../protocol/messages/68-consumer-group-heartbeat.ts";
import { subscribableNames } from "../../../protocol/topic-names.ts";
import type { GroupCommandContext } from "../shard/command-context.ts";
import type { ConsumerHeartbeatCommand, ConsumerHeartbeatResult } from "../shard/commands.ts";
import {
  type ConsumerMember,
  type CurrentAssignment,
  JOIN_EPOCH,
  LEAVE_EPOCH,
  type PartitionEpochs,
  STATIC_LEAVE_EPOCH,
  withEpoch,
} from "../shard/consumer-group.ts";
import { type PartitionKey, toPartitionKeys, toTopicPartitions } from "../shard/partition-keys.ts";
import type { GroupsState } from "../shard/state.ts";
import { removeMembers } from "./downgrade.ts";
import { GroupUpdate } from "./group-update.ts";
import { checkGroupSize, replaceStaticMember, requireMember } from "./members.ts";
import { reconcile } from "./reconciliation.ts";
import { needsResolution, updateMember } from "./subscriptions.ts";
import { refreshTargetAssignment } from "./target-assignment.ts";
import { createConsumerGroup } from "./upgrade.ts";

/**
 * Max heartbeat interval of a member whose assignment is about to change. A member learns of new
 * partitions only from a heartbeat, and they are not consumed until then.
 */
export const WAITING_HEARTBEAT_INTERVAL_MS = 500;

const NEW_MEMBER: ConsumerMember = {
  instanceId: null,
  rackId: null,
  clientId: "",
  clientHost: "",
  topicNames: new Set(),
  regex: "",
  rebalanceTimeoutMs: -1,
  serverAssignor: null,
  classic: null,
};

/** Handles a valid ConsumerGroupHeartbeat request. Throws KafkaError to reject or fence the member. */
export function consumerGroupHeartbeat(
  state: GroupsState,
  command: ConsumerHeartbeatCommand,
  context: GroupCommandContext,
): void {
  const { groupId, memberEpoch } = command.request;
  const existing = GroupUpdate.find(state, context, groupId);
  const isShareGroup = state.shareGroups.has(groupId);
  if (existing === null && (memberEpoch !== JOIN_EPOCH || isShareGroup)) {
    const missing = `${memberEpoch < 0 ? "Group" : "Consumer group"} ${groupId} not found.`;
    const isOtherType = isShareGroup || state.groups.has(groupId);
    const message = isOtherType ? `Group ${groupId} is not a consumer group.` : missing;
    throw new KafkaError("GROUP_ID_NOT_FOUND", message);
  }
  const update = existing ?? createConsumerGroup(state, context, groupId);
  context.reply(memberEpoch < 0 ? leave(update, command.request) : heartbeat(update, command));
}

function heartbeat(
  update: GroupUpdate,
  command: ConsumerHeartbeatCommand,
): ConsumerHeartbeatResult {
  const { group, context } = update;
  const { request } = command;
  const { memberId, instanceId } = request;
  const owned = request.topicPartitions === null ? null : toPartitionKeys(request.topicPartitions);
  checkGroupSize(update, memberId, instanceId);
  if (request.memberEpoch !== JOIN_EPOCH) {
    requireMember(group, memberId, instanceId);
    checkMemberEpoch(group.currentOf(memberId), request.memberEpoch, owned);
  } else if (instanceId !== null) {
    claimInstanceId(update, memberId, instanceId);
  }

  const before = group.currentOf(memberId);
  const hasSubscriptionChanged = updateMember(
    update,
    memberId,
    merge(previousMember(update, request), command),
  );
  refreshTargetAssignment(update, memberId);
  reconcile(update, memberId, { owned, hasSubscriptionChanged });
  update.renewSession(memberId);

  const member = requireMember(group, memberId, null);
  const { memberEpoch, assigned } = group.currentOf(memberId);
  const regexToResolve = needsResolution(update, member.regex) ? member.regex : null;
  const heartbeatIntervalMs = nextIntervalMs(update, memberId, regexToResolve !== null);
  group.nextHeartbeatMs.set(member, context.nowMs + heartbeatIntervalMs);
  if (owned !== null)
    group.confirmedAssignments.set(member, isSame(owned, assigned) ? assigned : null);
  const sendsAssignment =
    mayLackAssignment(update, member, request) || !isDeepStrictEqual(assigned, before.assigned);
  const assignment = sendsAssignment
    ? { topicPartitions: toTopicPartitions(assigned.keys()) }
    : null;
  return { response: { memberId, memberEpoch, heartbeatIntervalMs, assignment }, regexToResolve };
}

/** Removes a member, or reserves a static member's partitions until its session expires. */
function leave(
  update: GroupUpdate,
  { memberId, instanceId, memberEpoch }: ConsumerGroupHeartbeatRequest,
): ConsumerHeartbeatResult {
  requireMember(update.group, memberId, instanceId);
  if (memberEpoch === LEAVE_EPOCH) {
    removeMembers(update, [memberId]);
  } else {
    const current = update.group.currentOf(memberId);
    // The member returns with a new member id, which owns these partitions in all its epochs.
    const assigned = withEpoch(current.assigned.keys(), JOIN_EPOCH);
    update.write({
      kind: "currentAssignment",
      memberId,
      value: { ...current, memberEpoch, assigned, pendingRevocation: new Map() },
    });
    update.cancelRebalanceTimeout(memberId);
  }
  const response = { memberId, memberEpoch, heartbeatIntervalMs: 0, assignment: null };
  return { response, regexToResolve: null };
}

/**
 * Fences a member that is not in its current epoch. The previous epoch is accepted from a member that
 * owns nothing outside its assignment, because the response with the new epoch may have been lost.
 */
function checkMemberEpoch(
  current: CurrentAssignment,
  epoch: number,
  owned: readonly PartitionKey[] | null,
): void {
  if (epoch === current.memberEpoch) return;
  const isBehind = epoch < current.memberEpoch;
  const ownsOnlyAssigned = owned?.every((key) => current.assigned.has(key)) === true;
  if (isBehind && epoch === current.previousMemberEpoch && ownsOnlyAssigned) return;
  throw new KafkaError(
    "FENCED_MEMBER_EPOCH",
    `The consumer group member has a ${isBehind ? "smaller" : "greater"} member epoch (${epoch}) than the one known by ` +
      `the group coordinator (${current.memberEpoch}). The member must abandon all its partitions and rejoin.`,
  );
}

/** Lets a joining static member replace the previous holder of its instance id, if that one has left. */
function claimInstanceId(update: GroupUpdate, memberId: string, instanceId: string): void {
  const { group } = update;
  const ownerId = group.staticMembers.get(instanceId);
  if (ownerId === undefined) return;
  // A static member of the classic protocol shuts down without notice.
  const isClassic = requireMember(group, ownerId, null).classic !== null;
  if (isClassic || group.currentOf(ownerId).memberEpoch === STATIC_LEAVE_EPOCH) {
    replaceStaticMember(update, ownerId, memberId);
    return;
  }
  // The holder itself joins again after a lost response or after being fenced. Kafka rejects it.
  if (ownerId === memberId && !update.switches.rejectsRepeatedStaticJoin) return;
  throw new KafkaError(
    "UNRELEASED_INSTANCE_ID",
    `Static member ${memberId} with instance id ${instanceId} cannot join the group because the instance id is owned by ${ownerId} member.`,
  );
}

/**
 * Returns the member to which a heartbeat applies. A join states the whole subscription. Kafka keeps
 * the omitted part, so a static member that restarts without its regex still consumes those topics.
 */
function previousMember(
  update: GroupUpdate,
  { memberId, memberEpoch }: ConsumerGroupHeartbeatRequest,
): ConsumerMember {
  const member = update.group.members.get(memberId) ?? NEW_MEMBER;
  if (memberEpoch !== JOIN_EPOCH || update.switches.keepsSubscriptionOnRejoin) return member;
  return { ...member, topicNames: new Set(), regex: "" };
}

/** Applies a heartbeat to a member. A heartbeat omits the fields that have not changed. */
function merge(old: ConsumerMember, { request, caller }: ConsumerHeartbeatCommand): ConsumerMember {
  const { subscribedTopicNames, rebalanceTimeoutMs } = request;
  return {
    instanceId: request.instanceId ?? old.instanceId,
    rackId: request.rackId ?? old.rackId,
    clientId: caller.clientId,
    clientHost: caller.clientHost,
    topicNames:
      subscribedTopicNames === null ? old.topicNames : subscribableNames(subscribedTopicNames),
    regex: request.subscribedTopicRegex ?? old.regex,
    rebalanceTimeoutMs: rebalanceTimeoutMs === -1 ? old.rebalanceTimeoutMs : rebalanceTimeoutMs,
    serverAssignor: request.serverAssignor ?? old.serverAssignor,
    classic: null,
  };
}

/**
 * Whether a member may have missed the response with its assignment. Kafka relies on a full request after
 * that. librdkafka sends none after a timeout, and its timeout is the heartbeat interval, which
 * `nextIntervalMs` shortens. So Holdfast repeats the assignment until the member confirms it.
 */
function mayLackAssignment(
  { group, switches }: GroupUpdate,
  member: ConsumerMember,
  request: ConsumerGroupHeartbeatRequest,
): boolean {
  if (isFullRequest(request)) return true;
  const { assigned } = group.currentOf(request.memberId);
  return (
    !switches.sendsAssignmentOnce &&
    !isDeepStrictEqual(group.confirmedAssignments.get(member), assigned)
  );
}

function isSame(owned: readonly PartitionKey[], assigned: PartitionEpochs): boolean {
  return new Set(owned).size === assigned.size && owned.every((key) => assigned.has(key));
}

/** Whether the request has all its fields, as when a client joins or has missed a response. */
function isFullRequest(request: ConsumerGroupHeartbeatRequest): boolean {
  const hasSubscription =
    request.subscribedTopicNames !== null || request.subscribedTopicRegex !== null;
  return hasSubscription && request.rebalanceTimeoutMs !== -1 && request.topicPartitions !== null;
}

function nextIntervalMs(update: GroupUpdate, memberId: string, isResolving: boolean): number {
  const { group } = update;
  const intervalMs = update.timingMs("heartbeat.interval.ms");
  const isWaiting =
    isResolving ||
    group.assignmentEpoch < group.groupEpoch ||
    group.currentOf(memberId).state === "unreleased";
  return isWaiting && !update.switches.keepsHeartbeatInterval
    ? Math.min(intervalMs, WAITING_HEARTBEAT_INTERVAL_MS)
    : intervalMs;
}
