import type { JoinGroupResponse } from "../../../protocol/messages/11-join-group.ts";
import type { GroupMetadataValue } from "../../../protocol/messages/internal/group-metadata.ts";
import type { ErrorName } from "../../../protocol/errors/kafka-error.ts";
import {
  type ClassicGroup,
  computeSubscribedTopics,
  EMPTY_ASSIGNMENT,
  type GroupDraft,
  groupMetadataOf,
  groupRebalanceTimeoutMs,
  hasAllMembersJoined,
  metadataOf,
  selectProtocol,
} from "../shard/classic-group.ts";
import { type GroupCommandContext, syncError, timerKey } from "../shard/command-context.ts";

/** Min time by which a join phase is extended. A client may set a rebalance timeout of 0. */
const MIN_JOIN_EXTENSION_MS = 1_000;

/**
 * Starts a rebalance or, if the group is already in the join phase, completes that phase if all
 * members have joined.
 */
export function rebalanceOrCompleteJoin(context: GroupCommandContext, group: GroupDraft): void {
  if (group.state === "PreparingRebalance") maybeCompleteJoin(context, group);
  else prepareRebalance(context, group);
}

/**
 * Moves the group to PreparingRebalance, so that all members must rejoin. Waiting SyncGroup
 * requests fail with REBALANCE_IN_PROGRESS.
 */
export function prepareRebalance(context: GroupCommandContext, group: GroupDraft): void {
  if (group.state === "CompletingRebalance")
    resetAssignments(context, group, "REBALANCE_IN_PROGRESS");
  group.pendingSyncMembers.clear();
  context.cancel(timerKey("sync", group.groupId));
  const isInitial = group.state === "Empty";
  group.transitionTo("PreparingRebalance", context.nowMs);
  if (isInitial) {
    const delayMs = context.options.initialRebalanceDelayMs;
    const remainingMs = Math.max(groupRebalanceTimeoutMs(group) - delayMs, 0);
    scheduleInitialJoin(context, group, delayMs, remainingMs);
  } else if (hasAllMembersJoined(group)) {
    completeJoin(context, group);
  } else {
    scheduleJoin(context, group);
  }
}

/**
 * Completes the join phase if all members have joined. The initial rebalance waits for its delay
 * instead.
 */
export function maybeCompleteJoin(context: GroupCommandContext, group: GroupDraft): void {
  if (group.state !== "PreparingRebalance" || group.previousState === "Empty") return;
  if (hasAllMembersJoined(group)) completeJoin(context, group);
}

/**
 * Called when the initial rebalance delay expires. Extends the delay if new members joined during
 * it, and otherwise completes the join phase.
 */
export function completeInitialJoin(
  context: GroupCommandContext,
  group: GroupDraft,
  delayMs: number,
  remainingMs: number,
): void {
  if (group.state !== "PreparingRebalance") return;
  if (group.isMemberAdded && remainingMs > 0) {
    group.isMemberAdded = false;
    const nextDelayMs = Math.min(context.options.initialRebalanceDelayMs, remainingMs);
    scheduleInitialJoin(context, group, nextDelayMs, Math.max(remainingMs - delayMs, 0));
  } else {
    completeJoin(context, group);
  }
}

/**
 * Completes the join phase: removes dynamic members that did not rejoin, starts the next
 * generation, and responds to the waiting JoinGroup requests. A generation without members is
 * written immediately, since no leader will send an assignment.
 */
export function completeJoin(context: GroupCommandContext, group: GroupDraft): void {
  if (group.state !== "PreparingRebalance") return;
  context.cancel(timerKey("join", group.groupId));
  for (const member of [...group.members.values()]) {
    if (member.joinTicket === null && member.groupInstanceId === null) {
      context.removeMember(group, member.memberId);
    }
  }
  if (group.members.size > 0 && !electJoinedLeader(group)) {
    // Only static members remain and none has rejoined. Wait until they do or their sessions
    // expire.
    scheduleJoin(context, group, MIN_JOIN_EXTENSION_MS);
    return;
  }
  group.generationId += 1;
  group.isMemberAdded = false;
  group.pendingSyncMembers.clear();
  group.protocolName = group.members.size === 0 ? null : selectProtocol(group);
  group.subscribedTopics = computeSubscribedTopics(group);
  if (group.members.size === 0) {
    group.transitionTo("Empty", context.nowMs);
    writeGroup(context, group, groupMetadataOf(group));
    return;
  }
  group.transitionTo("CompletingRebalance", context.nowMs);
  for (const member of [...group.members.values()]) {
    context.replyTo(member.joinTicket, joinedResponse(group, member.memberId));
    context.renewSession(group.groupId, member.memberId, member.sessionTimeoutMs);
    group.update({ ...member, joinTicket: null, isNew: false });
    group.pendingSyncMembers.add(member.memberId);
  }
  context.schedule(timerKey("sync", group.groupId), groupRebalanceTimeoutMs(group), {
    kind: "expirePendingSync",
    groupId: group.groupId,
    generationId: group.generationId,
  });
}

/** Clears all assignments and fails the waiting SyncGroup requests with `error`. */
export function resetAssignments(
  context: GroupCommandContext,
  group: GroupDraft,
  error: ErrorName,
): void {
  for (const member of [...group.members.values()]) {
    if (member.syncTicket !== null) {
      context.replyTo(member.syncTicket, syncError(error));
      context.renewSession(group.groupId, member.memberId, member.sessionTimeoutMs);
    }
    group.update({ ...member, assignment: EMPTY_ASSIGNMENT, syncTicket: null });
  }
}

/** Builds a member's successful JoinGroup response. Only the leader receives the member list. */
export function joinedResponse(group: ClassicGroup, memberId: string): JoinGroupResponse {
  return {
    throttleTimeMs: 0,
    errorCode: 0,
    generationId: group.generationId,
    protocolType: group.protocolType,
    protocolName: group.protocolName,
    leader: group.leaderId ?? "",
    skipAssignment: false,
    memberId,
    members: group.leaderId === memberId ? joinedMembers(group) : [],
  };
}

function joinedMembers(group: ClassicGroup): JoinGroupResponse["members"] {
  return [...group.members.values()].map((member) => ({
    memberId: member.memberId,
    groupInstanceId: member.groupInstanceId,
    metadata: metadataOf(member, group.protocolName),
  }));
}

/** Writes a group metadata record, and remembers it as the state that a failover would load. */
export function writeGroup(
  context: GroupCommandContext,
  group: GroupDraft,
  value: GroupMetadataValue,
): void {
  group.lastWritten = value;
  context.records.push({ kind: "group", groupId: group.groupId, value });
}

/**
 * Ensures that the group leader is a member that has rejoined, choosing a new one if needed.
 * Returns false if no member has rejoined.
 */
function electJoinedLeader(group: GroupDraft): boolean {
  const leader = group.leaderId === null ? undefined : group.members.get(group.leaderId);
  if (leader !== undefined && leader.joinTicket !== null) return true;
  const joined = [...group.members.values()].find((member) => member.joinTicket !== null);
  if (joined === undefined) return false;
  group.leaderId = joined.memberId;
  return true;
}

function scheduleJoin(context: GroupCommandContext, group: ClassicGroup, minDelayMs = 0): void {
  const delayMs = Math.max(groupRebalanceTimeoutMs(group), minDelayMs);
  context.schedule(timerKey("join", group.groupId), delayMs, {
    kind: "completeJoin",
    groupId: group.groupId,
  });
}

function scheduleInitialJoin(
  context: GroupCommandContext,
  group: ClassicGroup,
  delayMs: number,
  remainingMs: number,
): void {
  context.schedule(timerKey("join", group.groupId), delayMs, {
    kind: "completeInitialJoin",
    groupId: group.groupId,
    delayMs,
    remainingMs,
  });
}
