import {
  type ClassicGroup,
  EMPTY_ASSIGNMENT,
  GroupDraft,
  type GroupMember,
  groupMetadataOf,
  hasSameProtocols,
  validateMember,
  type MemberProtocol,
  selectProtocol,
  supportsProtocols,
  uniqueProtocols,
} from "../shard/classic-group.ts";
import type { JoinCommand } from "../shard/commands.ts";
import type { GroupsState } from "../shard/state.ts";
import {
  type GroupCommandContext,
  joinError,
  syncError,
  timerKey,
} from "../shard/command-context.ts";
import {
  joinedResponse,
  maybeCompleteJoin,
  prepareRebalance,
  rebalanceOrCompleteJoin,
  writeGroup,
} from "./rebalance.ts";

/**
 * Max time that a new member may wait for its first join to complete, as in Kafka. It replaces the
 * session timeout until then.
 */
const NEW_MEMBER_JOIN_TIMEOUT_MS = 5 * 60 * 1000;
/**
 * Max member ids per group that have been issued but not yet used to join. Each expires after its
 * session timeout.
 */
const MAX_PENDING_MEMBERS = 10_000;

interface Join {
  readonly context: GroupCommandContext;
  readonly command: JoinCommand;
  readonly group: GroupDraft;
  /**
   * The request's protocols, copied because the request's buffers point into the socket's read
   * buffer.
   */
  readonly protocols: readonly MemberProtocol[];
}

/** Handles JoinGroup: a member joins, rejoins, or updates its protocol metadata. */
export function joinGroup(
  state: GroupsState,
  command: JoinCommand,
  context: GroupCommandContext,
): void {
  const { groupId, memberId } = command.request;
  const existing = state.groups.get(groupId);
  if (existing === undefined && memberId !== "") {
    context.reply(joinError(memberId, "UNKNOWN_MEMBER_ID"));
    return;
  }
  const group =
    existing === undefined ? GroupDraft.create(groupId, context.nowMs) : GroupDraft.of(existing);
  const join: Join = {
    context,
    command,
    group,
    protocols: uniqueProtocols(command.request.protocols),
  };
  if (!acceptsJoin(group, memberId, context.options.maxSize)) {
    if (memberId !== "") context.removeMember(group, memberId);
    maybeCompleteJoin(context, group);
    context.reply(joinError("", "GROUP_MAX_SIZE_REACHED"));
  } else if (!supportsProtocols(group, command.request.protocolType, join.protocols)) {
    context.reply(joinError(memberId, "INCONSISTENT_GROUP_PROTOCOL"));
  } else if (memberId === "") {
    joinAsNew(join);
  } else {
    joinAsKnown(join);
  }
  const isKept = existing !== undefined || group.members.size + group.pendingMembers.size > 0;
  if (!isKept) return;
  state.groups.set(groupId, group);
  // Write a record for a new group right away, so that the group still exists after a failover.
  if (existing === undefined && context.records.length === 0) {
    const empty = GroupDraft.create(groupId, context.nowMs);
    context.records.push({ kind: "group", groupId, value: groupMetadataOf(empty) });
  }
}

/**
 * Whether the group can accept this member under `group.max.size`, by Kafka's rule. During the join
 * phase only the members that have rejoined count; otherwise all members do. An empty group accepts
 * any member.
 */
function acceptsJoin(group: ClassicGroup, memberId: string, maxSize: number): boolean {
  if (memberId === "" && group.pendingMembers.size >= MAX_PENDING_MEMBERS) return false;
  const member = group.members.get(memberId);
  switch (group.state) {
    case "Empty":
      return true;
    case "PreparingRebalance":
      return (member?.joinTicket ?? null) !== null || group.awaitingJoinCount < maxSize;
    case "CompletingRebalance":
    case "Stable":
      return member !== undefined || group.members.size < maxSize;
  }
}

function joinAsNew(join: Join): void {
  const { context, group, command } = join;
  const { groupInstanceId, sessionTimeoutMs } = command.request;
  const prefix = groupInstanceId ?? command.caller.clientId;
  const memberId = `${prefix}-${command.memberIdSuffix}`;
  if (groupInstanceId !== null) {
    const oldMemberId = group.staticMembers.get(groupInstanceId);
    if (oldMemberId === undefined) addMember(join, memberId);
    else replaceStaticMember(join, oldMemberId, memberId);
    persistStaticMemberId(join, groupInstanceId, memberId);
  } else if (command.caller.apiVersion >= 4) {
    // KIP-394: if the client never receives this response, it leaves only a pending id behind and
    // not a full member.
    group.pendingMembers.add(memberId);
    context.renewSession(group.groupId, memberId, sessionTimeoutMs);
    context.reply(joinError(memberId, "MEMBER_ID_REQUIRED"));
  } else {
    addMember(join, memberId);
  }
}

function joinAsKnown(join: Join): void {
  const { context, group, command } = join;
  const { memberId, groupInstanceId } = command.request;
  if (group.pendingMembers.has(memberId)) {
    // Pending ids are issued to dynamic members only. Kafka also treats a group instance id here as
    // an error.
    if (groupInstanceId === null) addMember(join, memberId);
    else context.reply(joinError(memberId, "UNKNOWN_MEMBER_ID"));
    return;
  }
  const error = validateMember(group, memberId, groupInstanceId);
  if (error !== null) {
    context.reply(joinError(memberId, error));
    return;
  }
  const member = group.member(memberId);
  const isSame = hasSameProtocols(member, join.protocols);
  const isLeader = group.leaderId === memberId;
  switch (group.state) {
    case "PreparingRebalance":
      updateMember(join, member);
      break;
    case "CompletingRebalance":
      // With unchanged metadata, the member probably missed the response. Resend it for the current
      // generation.
      if (isSame) context.reply(joinedResponse(group, memberId));
      else updateMember(join, member);
      break;
    case "Stable":
      // The leader rejoins to trigger a new assignment, for example after partitions were added.
      if (isLeader || !isSame) updateMember(join, member);
      else context.reply({ ...joinedResponse(group, memberId), members: [] });
      break;
    case "Empty":
      context.reply(joinError(memberId, "UNKNOWN_MEMBER_ID"));
      break;
  }
}

function addMember(join: Join, memberId: string): void {
  const { context, group, command } = join;
  const { request, caller } = command;
  if (group.state === "PreparingRebalance" && group.previousState === "Empty") {
    group.isMemberAdded = true;
  }
  if (group.members.size === 0) group.protocolType = request.protocolType;
  group.add({
    memberId,
    groupInstanceId: request.groupInstanceId,
    clientId: caller.clientId,
    clientHost: caller.clientHost,
    rebalanceTimeoutMs: rebalanceTimeoutMsOf(command),
    sessionTimeoutMs: request.sessionTimeoutMs,
    protocols: join.protocols,
    assignment: EMPTY_ASSIGNMENT,
    isNew: true,
    joinTicket: context.ticket,
    syncTicket: null,
  });
  context.renewSession(group.groupId, memberId, NEW_MEMBER_JOIN_TIMEOUT_MS);
  rebalanceOrCompleteJoin(context, group);
}

function updateMember(join: Join, member: GroupMember): void {
  const { context, group } = join;
  group.update(rejoined(join, member));
  rebalanceOrCompleteJoin(context, group);
}

/**
 * Returns the member updated from this JoinGroup request. An earlier JoinGroup that is still
 * waiting fails with REBALANCE_IN_PROGRESS.
 */
function rejoined(join: Join, member: GroupMember): GroupMember {
  const { context, command } = join;
  context.replyTo(member.joinTicket, joinError(member.memberId, "REBALANCE_IN_PROGRESS"));
  return {
    ...member,
    protocols: join.protocols,
    rebalanceTimeoutMs: rebalanceTimeoutMsOf(command),
    sessionTimeoutMs: command.request.sessionTimeoutMs,
    joinTicket: context.ticket,
  };
}

/**
 * Handles a restarted static member: it gets a new member id, and the old id is fenced (KIP-345).
 */
function replaceStaticMember(join: Join, oldMemberId: string, memberId: string): void {
  const { context, group } = join;
  const oldLeaderId = group.leaderId;
  const old = group.member(oldMemberId);
  context.replyTo(old.joinTicket, joinError(oldMemberId, "FENCED_INSTANCE_ID"));
  context.replyTo(old.syncTicket, syncError("FENCED_INSTANCE_ID"));
  context.cancel(timerKey("session", group.groupId, oldMemberId));
  const member = rejoined(join, { ...old, memberId, joinTicket: null, syncTicket: null });
  group.replaceStatic(oldMemberId, { ...member, isNew: false });
  context.renewSession(group.groupId, memberId, member.sessionTimeoutMs);
  switch (group.state) {
    case "Stable":
      if (group.protocolName === selectProtocol(group)) {
        keepGeneration(join, memberId, oldLeaderId);
      } else {
        prepareRebalance(context, group);
      }
      break;
    case "CompletingRebalance":
      // The leader may already have computed an assignment for the old member id.
      prepareRebalance(context, group);
      break;
    case "PreparingRebalance":
    case "Empty":
      maybeCompleteJoin(context, group);
      break;
  }
}

/**
 * Lets a restarted static member take over its previous assignment without a rebalance (invariant
 * `static-member-keeps-assignment`).
 */
function keepGeneration(join: Join, memberId: string, oldLeaderId: string | null): void {
  const { context, group, command } = join;
  const response = joinedResponse(group, memberId);
  if (command.caller.apiVersion >= 9) {
    context.reply({ ...response, skipAssignment: group.leaderId === memberId });
  } else {
    // Report the old leader id. An older client that saw itself as leader would compute an
    // assignment that is never used (KAFKA-13542).
    context.reply({ ...response, leader: oldLeaderId ?? "", members: [] });
  }
  group.update({ ...group.member(memberId), joinTicket: null });
  writeGroup(context, group, groupMetadataOf(group));
}

/**
 * Rewrites the group's last record with a static member's new member id. The group is normally
 * written only once it has its assignments. A failover before then would load the old id and fence
 * the member, which clients treat as fatal.
 */
function persistStaticMemberId(
  { context, group }: Join,
  groupInstanceId: string,
  memberId: string,
): void {
  const { lastWritten } = group;
  const old = lastWritten?.members.find((member) => member.groupInstanceId === groupInstanceId);
  if (lastWritten === null || old === undefined || old.memberId === memberId) return;
  writeGroup(context, group, {
    ...lastWritten,
    leader: lastWritten.leader === old.memberId ? memberId : lastWritten.leader,
    members: lastWritten.members.map((member) => (member === old ? { ...old, memberId } : member)),
  });
}

/** Returns the request's rebalance timeout. JoinGroup v0 has none and uses the session timeout. */
export function rebalanceTimeoutMsOf({ request, caller }: JoinCommand): number {
  return caller.apiVersion === 0 ? request.sessionTimeoutMs : request.rebalanceTimeoutMs;
}
