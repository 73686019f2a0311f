import type { KafkaError, ErrorName } from "../../../protocol/errors/kafka-error.ts";
import type { SyncGroupResponse } from "../../../protocol/messages/14-sync-group.ts";
import {
  type ClassicGroup,
  EMPTY_ASSIGNMENT,
  GroupDraft,
  groupMetadataOf,
  isEmptyGroup,
  validateMember,
} from "../shard/classic-group.ts";
import { coordinatorErrorName } from "../../coordinator/errors.ts";
import type { SyncCommand } from "../shard/commands.ts";
import type { GroupsState } from "../shard/state.ts";
import { type GroupCommandContext, syncError, timerKey } from "../shard/command-context.ts";
import { prepareRebalance, resetAssignments, writeGroup } from "./rebalance.ts";

/**
 * Handles SyncGroup: the leader supplies all assignments, and each member receives its own
 * (invariant `one-assignment-per-generation`).
 */
export function syncGroup(
  state: GroupsState,
  command: SyncCommand,
  context: GroupCommandContext,
): void {
  const { request } = command;
  const existing = state.groups.get(request.groupId);
  const error = existing === undefined ? "UNKNOWN_MEMBER_ID" : validateSyncGroup(existing, command);
  if (existing === undefined || error !== null) {
    context.reply(syncError(error ?? "UNKNOWN_MEMBER_ID"));
    return;
  }
  const group = GroupDraft.of(existing);
  group.pendingSyncMembers.delete(request.memberId);
  if (group.pendingSyncMembers.size === 0) context.cancel(timerKey("sync", group.groupId));
  if (group.state === "Stable") {
    context.reply(assignedResponse(group, group.member(request.memberId).assignment));
  } else {
    waitForAssignment(context, group, request.memberId);
    if (group.leaderId === request.memberId) assign(context, group, command);
  }
  state.groups.set(group.groupId, group);
}

/**
 * Handles the log's rejection of a generation's assignments: fails the waiting SyncGroup requests
 * and starts a new rebalance.
 */
export function failSync(
  context: GroupCommandContext,
  group: GroupDraft,
  generationId: number,
  error: ErrorName,
): void {
  if (group.state !== "CompletingRebalance" || group.generationId !== generationId) return;
  resetAssignments(context, group, error);
  prepareRebalance(context, group);
}

/**
 * Removes the members that did not send SyncGroup within the rebalance timeout, and starts a new
 * rebalance.
 */
export function expirePendingSync(
  context: GroupCommandContext,
  group: GroupDraft,
  generationId: number,
): void {
  if (group.generationId !== generationId || group.pendingSyncMembers.size === 0) return;
  if (group.state !== "CompletingRebalance" && group.state !== "Stable") return;
  for (const memberId of [...group.pendingSyncMembers]) context.removeMember(group, memberId);
  prepareRebalance(context, group);
}

function validateSyncGroup(group: ClassicGroup, { request }: SyncCommand): ErrorName | null {
  if (isEmptyGroup(group)) return "UNKNOWN_MEMBER_ID";
  const error = validateMember(group, request.memberId, request.groupInstanceId);
  if (error !== null) return error;
  if (request.generationId !== group.generationId) return "ILLEGAL_GENERATION";
  if (
    differs(request.protocolType, group.protocolType) ||
    differs(request.protocolName, group.protocolName)
  ) {
    return "INCONSISTENT_GROUP_PROTOCOL";
  }
  return group.state === "PreparingRebalance" ? "REBALANCE_IN_PROGRESS" : null;
}

/**
 * Whether the request and the group name different protocols. Null, as sent before SyncGroup v5,
 * matches anything.
 */
function differs(requested: string | null, actual: string | null): boolean {
  return requested !== null && actual !== null && requested !== actual;
}

function waitForAssignment(
  context: GroupCommandContext,
  group: GroupDraft,
  memberId: string,
): void {
  const member = group.member(memberId);
  context.replyTo(member.syncTicket, syncError("REBALANCE_IN_PROGRESS"));
  group.update({ ...member, syncTicket: context.ticket });
}

function assign(context: GroupCommandContext, group: GroupDraft, { request }: SyncCommand): void {
  const { groupId, generationId } = group;
  // Copy the assignments, because the request's buffers point into the socket's read buffer.
  const assignments = new Map(
    request.assignments.map(({ memberId, assignment }) => [memberId, Buffer.from(assignment)]),
  );
  group.transitionTo("Stable", context.nowMs);
  for (const member of [...group.members.values()]) {
    const assignment = assignments.get(member.memberId) ?? EMPTY_ASSIGNMENT;
    group.update({ ...member, assignment, syncTicket: null });
    if (member.syncTicket === null) continue;
    context.replyTo(member.syncTicket, assignedResponse(group, assignment));
    // The session timer may have fired and been ignored while the member waited, so restart it.
    context.renewSession(groupId, member.memberId, member.sessionTimeoutMs);
  }
  writeGroup(context, group, groupMetadataOf(group));
  context.onRejected = (error: KafkaError) => ({
    kind: "assignmentRejected",
    groupId,
    generationId,
    error: coordinatorErrorName(error.errorName),
  });
}

function assignedResponse(group: ClassicGroup, assignment: Buffer): SyncGroupResponse {
  return {
    throttleTimeMs: 0,
    errorCode: 0,
    protocolType: group.protocolType,
    protocolName: group.protocolName,
    assignment,
  };
}
