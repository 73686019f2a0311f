import { must } from "../../../base/assert.ts";
import type { GroupMetadataValue } from "../../../protocol/messages/internal/group-metadata.ts";
import { prepareRebalance, writeGroup } from "../classic/rebalance.ts";
import {
  computeSubscribedTopics,
  EMPTY_ASSIGNMENT,
  GroupDraft,
  groupMetadataOf,
  metadataOf,
  selectProtocol,
} from "../shard/classic-group.ts";
import { encodeGroupRecord } from "../shard/records.ts";
import { encodeAssignment } from "./embedded-protocol.ts";
import type { GroupUpdate } from "./group-update.ts";
import { deleteConsumerGroup, deleteMember } from "./members.ts";
import { bumpGroupEpoch } from "./target-assignment.ts";

/** Upper bound on the size of a tombstone, excluding the group id and member id. */
const TOMBSTONE_BYTES = 40;

/**
 * Removes members that have left or timed out, and starts a rebalance. If only classic members
 * remain, they rebalance as a classic group.
 */
export function removeMembers(update: GroupUpdate, memberIds: readonly string[]): void {
  const [departedId] = memberIds;
  if (departedId === undefined) return;
  for (const memberId of memberIds) deleteMember(update, memberId);
  if (maybeDowngrade(update, { departedId, needsRebalance: true })) return;
  bumpGroupEpoch(update);
  if (update.group.members.size > 0) return;
  // As in a new group, the assignment interval does not delay the next member's assignment.
  const value = { assignmentEpoch: update.group.groupEpoch, assignmentTimestamp: 0 };
  update.write({ kind: "targetMetadata", value });
}

/**
 * Converts a consumer group that has only classic members to a classic group, if the migration
 * policy allows that. The group epoch becomes the generation.
 */
export function maybeDowngrade(
  update: GroupUpdate,
  { departedId, needsRebalance }: { readonly departedId: string; readonly needsRebalance: boolean },
): boolean {
  const { state, context } = update;
  const classic = context.options.consumer.allowsDowngrade ? toClassicGroup(update) : null;
  if (classic === null || classic.members.size > context.options.maxSize) return false;
  const stable = groupMetadataOf(classic);
  const value = needsRebalance ? withExpiredMember(stable, departedId) : stable;
  // A downgrade that the log rejects would keep the departed member in the group forever.
  if (downgradeBytes(classic.groupId, value) > context.options.maxBatchBytes / 2) return false;

  deleteConsumerGroup(update);
  writeGroup(context, classic, value);
  for (const { memberId, sessionTimeoutMs } of classic.members.values()) {
    context.renewSession(classic.groupId, memberId, sessionTimeoutMs);
  }
  if (needsRebalance) prepareRebalance(context, classic);
  state.groups.set(classic.groupId, classic);
  return true;
}

/** Returns the equivalent classic group, or null unless all members share a classic protocol. */
function toClassicGroup({ group, context }: GroupUpdate): GroupDraft | null {
  const draft = GroupDraft.create(group.groupId, context.nowMs);
  for (const [memberId, member] of group.members.entries()) {
    if (member.classic === null) return null;
    // Members share an instance id only if a client has written their records to the topic itself.
    if (member.instanceId !== null && draft.staticMembers.has(member.instanceId)) return null;
    draft.add({
      memberId,
      groupInstanceId: member.instanceId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      rebalanceTimeoutMs: member.rebalanceTimeoutMs,
      assignment: EMPTY_ASSIGNMENT,
      isNew: false,
      joinTicket: null,
      syncTicket: null,
      ...member.classic,
    });
  }
  if (![...draft.protocolCounts.values()].includes(draft.members.size)) return null;
  draft.state = "Stable";
  draft.generationId = group.groupEpoch;
  draft.protocolType = "consumer";
  draft.protocolName = selectProtocol(draft);
  draft.subscribedTopics = computeSubscribedTopics(draft);
  for (const member of draft.members.values()) {
    // The target assignment would be wrong here: another member may still own part of it.
    const { assigned } = group.currentOf(member.memberId);
    const subscription = metadataOf(member, draft.protocolName);
    draft.update({
      ...member,
      assignment: encodeAssignment(assigned.keys(), subscription, context.topics.image()),
    });
  }
  return draft;
}

/**
 * Adds a member whose session expires as soon as the record is loaded. A classic group's record
 * cannot state that a rebalance is due. Without this member, the next coordinator would load a stable
 * group in which the departed member's partitions have no owner.
 */
function withExpiredMember(value: GroupMetadataValue, memberId: string): GroupMetadataValue {
  const template = must(value.members[0], "a downgraded group must have a member");
  const expired = {
    ...template,
    memberId,
    groupInstanceId: null,
    sessionTimeout: 1,
    assignment: EMPTY_ASSIGNMENT,
  };
  return { ...value, members: [...value.members, expired] };
}

/** Estimates the size of the classic group's record and of three tombstones per member. */
function downgradeBytes(groupId: string, value: GroupMetadataValue): number {
  return value.members.reduce(
    (sum, { memberId }) => sum + 3 * (TOMBSTONE_BYTES + Buffer.byteLength(groupId + memberId)),
    encodeGroupRecord({ kind: "group", groupId, value }).value?.length ?? 0,
  );
}
