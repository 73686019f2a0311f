import { isDeepStrictEqual } from "node:util";
import { KafkaError } from "../../../protocol/errors/kafka-error.ts";
import type { ShareGroupHeartbeatRequest } from "../../../protocol/messages/76-share-group-heartbeat.ts";
import { subscribableNames } from "../../../protocol/topic-names.ts";
import { assignShared } from "../assignors/simple.ts";
import { WAITING_HEARTBEAT_INTERVAL_MS } from "../consumer/heartbeat.ts";
import { validateNotBlank, validateSize } from "../consumer/heartbeat-validation.ts";
import { deleteMemberRecords, memberOf } from "../consumer/members.ts";
import { checkSubscriptionCount } from "../consumer/subscriptions.ts";
import { INVALID_MEMBER_ID, isValidMemberId } from "../../share/contract.ts";
import {
  bumpGroupEpoch,
  checkSubscribedTopics,
  isAssignmentDue,
  writeTargetAssignment,
} from "../consumer/target-assignment.ts";
import type { GroupCommandContext } from "../shard/command-context.ts";
import type { ShareHeartbeatCommand, ShareHeartbeatResult } from "../shard/commands.ts";
import { JOIN_EPOCH, LEAVE_EPOCH } from "../shard/consumer-group.ts";
import { toTopicPartitions, topicIdOf } from "../shard/partition-keys.ts";
import type { ShareAssignment } from "../shard/share-group.ts";
import type { GroupsState } from "../shard/state.ts";
import { ShareGroupUpdate } from "./group-update.ts";
import { assignNothing, initializeSubscribed } from "./state-partitions.ts";

/** The heartbeat interval of a member whose partitions have just begun to be initialized. */
const MIN_HEARTBEAT_INTERVAL_MS = 100;

/** Checks the rules for a heartbeat that do not depend on its group. Throws KafkaError. */
export function validateShareHeartbeat(request: ShareGroupHeartbeatRequest): void {
  const { memberId, groupId, rackId } = request;
  const problem =
    (isValidMemberId(memberId) ? null : INVALID_MEMBER_ID) ??
    validateNotBlank({ MemberId: memberId, GroupId: groupId, RackId: rackId }) ??
    validateEpoch(request) ??
    validateSize(request);
  if (problem !== null) throw new KafkaError("INVALID_REQUEST", problem);
}

/** Handles a valid ShareGroupHeartbeat request. Throws KafkaError to reject or fence the member. */
export function shareGroupHeartbeat(
  state: GroupsState,
  command: ShareHeartbeatCommand,
  context: GroupCommandContext,
): void {
  const { groupId, memberId, memberEpoch } = command.request;
  if (memberEpoch === LEAVE_EPOCH) {
    const update = ShareGroupUpdate.require(state, context, groupId);
    memberOf(update.group, memberId);
    removeShareMember(update, memberId);
    context.reply({ memberId, memberEpoch, heartbeatIntervalMs: 0, assignment: null });
    return;
  }
  const update =
    memberEpoch === JOIN_EPOCH
      ? ShareGroupUpdate.ensure(state, context, groupId)
      : ShareGroupUpdate.require(state, context, groupId, `Share group ${groupId} not found.`);
  context.reply(heartbeat(update, command));
}

/** Removes a member that has left or whose session has expired. */
export function removeShareMember(update: ShareGroupUpdate, memberId: string): void {
  deleteMemberRecords(update, memberId);
  bumpGroupEpoch(update);
  if (update.group.members.size === 0) assignNothing(update);
}

function validateEpoch(request: ShareGroupHeartbeatRequest): string | null {
  if (request.memberEpoch < LEAVE_EPOCH) return "MemberEpoch is invalid.";
  return request.memberEpoch === JOIN_EPOCH && (request.subscribedTopicNames ?? []).length === 0
    ? "SubscribedTopicNames must be set in first request."
    : null;
}

function heartbeat(update: ShareGroupUpdate, command: ShareHeartbeatCommand): ShareHeartbeatResult {
  const { group } = update;
  const { request } = command;
  const { memberId } = request;
  checkMember(update, request);
  const before = group.currentAssignments.get(memberId);
  const { groupEpoch } = group;
  updateMember(update, command);
  initializeSubscribed(update, { isEpochNew: group.groupEpoch > groupEpoch });
  if (isAssignmentDue(update, update.config.assignmentIntervalMs)) assign(update);
  // A deleted or unsubscribed topic leaves the member's assignment before the next target does.
  const isCurrent =
    before?.memberEpoch === group.assignmentEpoch && group.groupEpoch === groupEpoch;
  const { memberEpoch, assigned } = isCurrent ? before : reconcile(update, memberId);
  update.renewSession(memberId);

  // A member in its previous epoch has missed a response. Kafka waits for a full request, which
  // librdkafka does not send after a timeout.
  const hasMissedResponse =
    request.memberEpoch !== before?.memberEpoch && !update.switches.sendsAssignmentOnce;
  const sendsAssignment =
    request.subscribedTopicNames !== null ||
    hasMissedResponse ||
    !isDeepStrictEqual(assigned, before?.assigned);
  const assignment = sendsAssignment ? { topicPartitions: toTopicPartitions(assigned) } : null;
  return { memberId, memberEpoch, heartbeatIntervalMs: nextIntervalMs(update), assignment };
}

/**
 * Rejects a new member of a full group, and fences a member that is not in its current epoch. The
 * previous epoch is accepted, because the response with the new one may have been lost.
 */
function checkMember(
  { group, context }: ShareGroupUpdate,
  { memberId, memberEpoch: epoch }: ShareGroupHeartbeatRequest,
): void {
  const { maxSize } = context.options.share;
  if (group.members.size >= maxSize && !group.members.has(memberId)) {
    throw new KafkaError(
      "GROUP_MAX_SIZE_REACHED",
      `The share group has reached its maximum capacity of ${maxSize} members.`,
    );
  }
  if (epoch === JOIN_EPOCH) return;
  memberOf(group, memberId);
  const { memberEpoch = JOIN_EPOCH, previousMemberEpoch } =
    group.currentAssignments.get(memberId) ?? {};
  if (epoch === memberEpoch || epoch === previousMemberEpoch) return;
  const [comparison, detail] =
    epoch > memberEpoch
      ? ["greater", ""]
      : ["smaller", `, and it does not match the previous member epoch (${previousMemberEpoch})`];
  throw new KafkaError(
    "FENCED_MEMBER_EPOCH",
    `The share group member has a ${comparison} member epoch (${epoch}) than the one known by the ` +
      `group coordinator (${memberEpoch})${detail}. The member must abandon all its partitions and rejoin.`,
  );
}

/** Adds or updates a member, and bumps the group epoch if the group needs a new target assignment. */
function updateMember(update: ShareGroupUpdate, { request, caller }: ShareHeartbeatCommand): void {
  const { group } = update;
  const { memberId, subscribedTopicNames: names } = request;
  const old = group.members.get(memberId);
  // A heartbeat omits the fields that have not changed.
  const member = {
    rackId: request.rackId ?? old?.rackId ?? null,
    clientId: caller.clientId,
    clientHost: caller.clientHost,
    topicNames: names === null ? memberOf(group, memberId).topicNames : subscribableNames(names),
  };
  if (!isDeepStrictEqual(member, old)) update.write({ kind: "member", memberId, value: member });
  if (isDeepStrictEqual(member.topicNames, old?.topicNames)) {
    checkSubscribedTopics(update);
    return;
  }
  checkSubscriptionCount(group, ({ topicNames }) => topicNames.size);
  bumpGroupEpoch(update);
}

function assign(update: ShareGroupUpdate): void {
  const { group, context } = update;
  const initialized = Map.groupBy(group.statePartitions.get().initialized, topicIdOf);
  const members = Array.from(group.members.entries(), ([memberId, { topicNames }]) => ({
    memberId,
    topics: context.topics
      .find(topicNames)
      .map(({ topicId }) => initialized.get(topicId))
      .filter((partitions) => partitions !== undefined),
    previous: group.targetOf(memberId),
  }));
  writeTargetAssignment(update, assignShared(members));
}

/** Moves a member to its target assignment in one step, because no partition has to be revoked. */
function reconcile(update: ShareGroupUpdate, memberId: string): ShareAssignment {
  const { group, context } = update;
  const { topicNames } = memberOf(group, memberId);
  const current = group.currentAssignments.get(memberId);
  const memberEpoch = group.assignmentEpoch;
  const value = {
    memberEpoch,
    previousMemberEpoch:
      current?.memberEpoch === memberEpoch
        ? current.previousMemberEpoch
        : (current?.memberEpoch ?? JOIN_EPOCH),
    // The target may be older than the subscription, and a member is never left with other topics.
    assigned: context.topics.filter(group.targetOf(memberId), (name) => topicNames.has(name)),
  };
  if (!isDeepStrictEqual(value, current))
    update.write({ kind: "currentAssignment", memberId, value });
  return value;
}

/**
 * Shortens the interval while the assignment is about to change. The `kafka` profile does not: with
 * `share.auto.offset.reset=latest`, a new group skips the records that arrive until it first fetches.
 */
function nextIntervalMs({ group, context, config, switches }: ShareGroupUpdate): number {
  const isWaiting =
    group.assignmentEpoch < group.groupEpoch || group.initializedEpoch.get() < group.groupEpoch;
  if (!isWaiting || switches.keepsHeartbeatInterval) return config.heartbeatIntervalMs;
  // An initialization usually takes milliseconds. Back off if this one does not.
  const elapsedMs = Math.round(context.nowMs - (group.operation.get()?.startedMs ?? -Infinity));
  return Math.min(
    Math.max(elapsedMs, MIN_HEARTBEAT_INTERVAL_MS),
    WAITING_HEARTBEAT_INTERVAL_MS,
    config.heartbeatIntervalMs,
  );
}
