import { errorCode, type ErrorName, KafkaError } from "../../../protocol/errors/kafka-error.ts";
import type { HeartbeatResponse } from "../../../protocol/messages/12-heartbeat.ts";
import {
  type ClassicGroup,
  GroupDraft,
  type GroupMember,
  hasAllMembersJoined,
  validateMember,
} from "../shard/classic-group.ts";
import type {
  HeartbeatCommand,
  LeaveCommand,
  LeaveResult,
  LeavingMember,
} from "../shard/commands.ts";
import type { GroupsState } from "../shard/state.ts";
import type { GroupCommandContext } from "../shard/command-context.ts";
import { completeJoin, maybeCompleteJoin, prepareRebalance } from "./rebalance.ts";

/**
 * Handles Heartbeat: renews the member's session and reports whether a rebalance is in progress.
 * Throws KafkaError for an unknown or fenced member or a stale generation.
 */
export function heartbeat(
  state: GroupsState,
  { request }: HeartbeatCommand,
  context: GroupCommandContext,
): void {
  const group = state.groups.get(request.groupId);
  const error = group === undefined ? "UNKNOWN_MEMBER_ID" : heartbeatError(group, request);
  if (group === undefined || error !== null) throw new KafkaError(error ?? "UNKNOWN_MEMBER_ID");
  const member = group.members.get(request.memberId);
  if (member !== undefined) {
    context.renewSession(group.groupId, member.memberId, member.sessionTimeoutMs);
  }
  const isRebalancing = group.state === "PreparingRebalance";
  const response: HeartbeatResponse = {
    throttleTimeMs: 0,
    errorCode: errorCode(isRebalancing ? "REBALANCE_IN_PROGRESS" : "NONE"),
  };
  context.reply(response);
}

function heartbeatError(
  group: ClassicGroup,
  request: HeartbeatCommand["request"],
): ErrorName | null {
  const error = validateMember(group, request.memberId, request.groupInstanceId);
  if (error !== null) return error;
  return request.generationId === group.generationId ? null : "ILLEGAL_GENERATION";
}

/**
 * Handles LeaveGroup. A member is identified by member id, group instance id, or both; admin
 * clients remove static members by instance id alone. Triggers at most one rebalance.
 */
export function leaveGroup(
  state: GroupsState,
  command: LeaveCommand,
  context: GroupCommandContext,
): void {
  const existing = state.groups.get(command.groupId);
  if (existing === undefined) {
    context.reply(command.members.map((member) => leaveResult(member, "UNKNOWN_MEMBER_ID")));
    return;
  }
  const group = GroupDraft.of(existing);
  const results = command.members.map((member) =>
    leaveResult(member, leave(context, group, member)),
  );
  if (group.state === "PreparingRebalance") maybeCompleteJoin(context, group);
  else if (group.members.size < existing.members.size) prepareRebalance(context, group);
  state.groups.set(group.groupId, group);
  context.reply(results);
}

function leave(context: GroupCommandContext, group: GroupDraft, leaving: LeavingMember): ErrorName {
  const { memberId, groupInstanceId } = leaving;
  if (memberId === "") {
    const staticId = groupInstanceId === null ? null : group.staticMembers.get(groupInstanceId);
    if (staticId === undefined || staticId === null) return "UNKNOWN_MEMBER_ID";
    context.removeMember(group, staticId);
    return "NONE";
  }
  if (!group.pendingMembers.has(memberId)) {
    const error = validateMember(group, memberId, groupInstanceId);
    if (error !== null) return error;
  }
  context.removeMember(group, memberId);
  return "NONE";
}

function leaveResult(leaving: LeavingMember, error: ErrorName): LeaveResult {
  const { memberId, groupInstanceId } = leaving;
  return { memberId, groupInstanceId, errorCode: errorCode(error) };
}

/** Removes a member or pending member whose session has expired, and rebalances if needed. */
export function expireMember(
  context: GroupCommandContext,
  group: GroupDraft,
  memberId: string,
): void {
  const member = group.members.get(memberId);
  if (member === undefined && !group.pendingMembers.has(memberId)) return;
  if (member !== undefined && isAwaitingResponse(member)) return;
  context.removeMember(group, memberId);
  if (group.state === "PreparingRebalance") {
    // This includes the initial rebalance, which may have been waiting only for the expired member.
    if (hasAllMembersJoined(group)) completeJoin(context, group);
  } else if (member !== undefined) {
    prepareRebalance(context, group);
  }
}

/**
 * Whether the member is exempt from session expiry because it is blocked in JoinGroup or SyncGroup
 * and cannot send heartbeats. New members are not exempt, since they may have disconnected
 * unnoticed.
 */
function isAwaitingResponse(member: GroupMember): boolean {
  return !member.isNew && (member.joinTicket !== null || member.syncTicket !== null);
}
