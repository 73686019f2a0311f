import { KafkaError } from "../../../protocol/errors/kafka-error.ts";
import { timerKey } from "../shard/command-context.ts";
import { type ConsumerGroup, type ConsumerMember, JOIN_EPOCH } from "../shard/consumer-group.ts";
import type { ConsumerGroupRecord } from "../shard/consumer-records.ts";
import type { ModernGroup, ModernMember } from "../shard/modern-group.ts";
import type { GroupUpdate, ModernUpdate } from "./group-update.ts";
import { deleteUnusedRegex } from "./subscriptions.ts";
import { bumpGroupEpoch } from "./target-assignment.ts";

/**
 * Returns the member that a request identifies. Throws KafkaError UNKNOWN_MEMBER_ID or
 * FENCED_INSTANCE_ID.
 */
export function requireMember(
  group: ConsumerGroup,
  memberId: string,
  instanceId: string | null,
): ConsumerMember {
  const ownerId = instanceId === null ? memberId : group.staticMembers.get(instanceId);
  if (ownerId === undefined)
    throw new KafkaError("UNKNOWN_MEMBER_ID", `Instance id ${instanceId} is unknown.`);
  if (ownerId !== memberId) {
    throw new KafkaError(
      "FENCED_INSTANCE_ID",
      `Static member ${memberId} with instance id ${instanceId} was fenced by member ${ownerId}.`,
    );
  }
  return memberOf(group, memberId);
}

/** Returns a member. Throws KafkaError UNKNOWN_MEMBER_ID. */
export function memberOf<Member extends ModernMember>(
  group: ModernGroup<Member>,
  memberId: string,
): Member {
  const member = group.members.get(memberId);
  if (member !== undefined) return member;
  throw new KafkaError(
    "UNKNOWN_MEMBER_ID",
    `Member ${memberId} is not a member of group ${group.groupId}.`,
  );
}

/** Rejects a new member if the group has `group.consumer.max.size` members. */
export function checkGroupSize(
  { group, context }: GroupUpdate,
  memberId: string,
  instanceId: string | null,
): void {
  const { maxSize } = context.options.consumer;
  // A known static member takes its own place, or is rejected for another reason.
  if (instanceId !== null && group.staticMembers.has(instanceId)) return;
  if (group.members.size < maxSize || group.members.has(memberId)) return;
  throw new KafkaError(
    "GROUP_MAX_SIZE_REACHED",
    `The consumer group has reached its maximum capacity of ${maxSize} members.`,
  );
}

/**
 * Transfers the subscription and partitions of a restarted static member to its new member id,
 * without a rebalance (invariant `static-member-keeps-assignment`).
 */
export function replaceStaticMember(
  update: GroupUpdate,
  oldMemberId: string,
  memberId: string,
): void {
  const { group } = update;
  if (memberId !== oldMemberId && group.members.has(memberId)) {
    // The id is in use under another instance id, or none. That member's partitions need an owner.
    deleteMember(update, memberId);
    bumpGroupEpoch(update);
  }
  const member = requireMember(group, oldMemberId, null);
  const target = group.targetOf(oldMemberId);
  const current = {
    ...group.currentOf(oldMemberId),
    memberEpoch: JOIN_EPOCH,
    previousMemberEpoch: JOIN_EPOCH,
  };
  deleteMemberRecords(update, oldMemberId);
  update.write({ kind: "member", memberId, value: member });
  update.write({ kind: "targetAssignment", memberId, value: target });
  update.write({ kind: "currentAssignment", memberId, value: current });
}

/** Deletes a member and releases its partitions. The caller must bump the group epoch. */
export function deleteMember(update: GroupUpdate, memberId: string): void {
  const { regex } = requireMember(update.group, memberId, null);
  deleteMemberRecords(update, memberId);
  deleteUnusedRegex(update, regex);
}

/** Deletes a consumer group and its members, but not its offsets. */
export function deleteConsumerGroup(update: GroupUpdate): void {
  for (const memberId of [...update.group.members.keys()]) deleteMember(update, memberId);
  for (const tombstone of groupTombstones(update.group)) update.write(tombstone);
}

/** Returns the tombstones that delete an empty group, in the order in which Kafka can load them. */
export function groupTombstones({
  groupId,
  resolvedRegexes,
}: ConsumerGroup): ConsumerGroupRecord[] {
  return [
    ...Array.from(
      resolvedRegexes.keys(),
      (regex) => ({ kind: "regex", groupId, regex, value: null }) as const,
    ),
    { kind: "targetMetadata", groupId, value: null },
    { kind: "partitionMetadata", groupId, value: null },
    { kind: "epoch", groupId, value: null },
  ];
}

/** Starts the timers of a group's members after the group was loaded or upgraded. */
export function startMemberTimers(update: GroupUpdate): void {
  for (const memberId of update.group.members.keys()) {
    update.renewSession(memberId);
    if (update.group.currentOf(memberId).pendingRevocation.size > 0)
      update.startRebalanceTimeout(memberId);
  }
}

/** Writes the tombstones of a member, and cancels its timers. */
export function deleteMemberRecords(update: ModernUpdate, memberId: string): void {
  // Kafka fails to load a log in which a member is deleted before its assignments.
  update.write({ kind: "currentAssignment", memberId, value: null });
  update.write({ kind: "targetAssignment", memberId, value: null });
  update.write({ kind: "member", memberId, value: null });
  const { context, group } = update;
  context.cancel(timerKey("session", group.groupId, memberId));
  context.cancel(timerKey("rebalance", group.groupId, memberId));
}
