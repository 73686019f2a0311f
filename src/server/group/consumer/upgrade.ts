import { must } from "../../../base/assert.ts";
import { KafkaError } from "../../../protocol/errors/kafka-error.ts";
import {
  type ClassicGroup,
  type GroupMember,
  isEmptyGroup,
  usesConsumerProtocol,
} from "../shard/classic-group.ts";
import {
  type GroupCommandContext,
  joinError,
  syncError,
  timerKey,
} from "../shard/command-context.ts";
import { type ConsumerMember, withEpoch } from "../shard/consumer-group.ts";
import type { PartitionKey } from "../shard/partition-keys.ts";
import { writeGroupRecord } from "../shard/replay.ts";
import type { GroupsState } from "../shard/state.ts";
import {
  decodeAssignment,
  decodeSubscription,
  existingPartitions,
  toConsumerMember,
} from "./embedded-protocol.ts";
import { GroupUpdate } from "./group-update.ts";
import { startMemberTimers } from "./members.ts";
import { bumpGroupEpoch } from "./target-assignment.ts";

interface ConvertedMember {
  readonly memberId: string;
  readonly member: ConsumerMember;
  /** The partitions that the group leader last assigned to the member. */
  readonly assigned: readonly PartitionKey[];
  /** The partitions that the member reported in its last JoinGroup request. */
  readonly owned: readonly PartitionKey[];
}

/**
 * Creates a consumer group. A classic group with the same id is upgraded: its members keep their
 * partitions, and its generation becomes their epoch. Throws KafkaError GROUP_ID_NOT_FOUND if the
 * classic group cannot be upgraded.
 */
export function createConsumerGroup(
  state: GroupsState,
  context: GroupCommandContext,
  groupId: string,
): GroupUpdate {
  const classic = state.groups.get(groupId);
  if (classic !== undefined)
    writeGroupRecord(state, context, { kind: "group", groupId, value: null });
  const update = new GroupUpdate(state, context, state.ensureConsumerGroup(groupId));
  if (classic !== undefined && !isEmptyGroup(classic)) upgrade(update, classic);
  return update;
}

function upgrade(update: GroupUpdate, classic: ClassicGroup): void {
  const { group, context } = update;
  const { allowsUpgrade, maxSize } = context.options.consumer;
  if (!allowsUpgrade) throw upgradeError(classic, "online upgrade is disabled");
  if (!usesConsumerProtocol(classic))
    throw upgradeError(classic, "the group does not use the consumer embedded protocol");
  if (classic.members.size > maxSize)
    throw upgradeError(classic, "the group size exceeds the consumer group maximum size");
  // A group that has not completed its first rebalance is in generation 0, which is not an epoch.
  const epoch = Math.max(classic.generationId, 1);
  writeMembers(
    update,
    Array.from(classic.members.values(), (member) => convert(context, classic, member)),
    epoch,
  );
  const metadataHash = context.topics.hash(group.subscribedTopics.keys());
  update.write({ kind: "epoch", value: { epoch, metadataHash } });
  update.write({
    kind: "targetMetadata",
    value: { assignmentEpoch: epoch, assignmentTimestamp: 0 },
  });
  // An interrupted rebalance leaves partitions without an owner.
  if (classic.state !== "Stable" || !isFullyAssigned(update)) bumpGroupEpoch(update);

  for (const { memberId, joinTicket, syncTicket } of classic.members.values()) {
    context.replyTo(joinTicket, joinError(memberId, "REBALANCE_IN_PROGRESS"));
    context.replyTo(syncTicket, syncError("REBALANCE_IN_PROGRESS"));
  }
  context.cancel(timerKey("join", group.groupId));
  context.cancel(timerKey("sync", group.groupId));
  startMemberTimers(update);
}

/**
 * Writes the converted members. A cooperative consumer keeps consuming during a rebalance, even
 * partitions that are no longer in its assignment. Those become pending revocations, so that no other
 * member receives them early (invariant `revoke-before-assign`).
 */
function writeMembers(
  update: GroupUpdate,
  members: readonly ConvertedMember[],
  epoch: number,
): void {
  const allAssigned = new Set(members.flatMap(({ assigned }) => assigned));
  const isUnowned = (key: PartitionKey): boolean => !update.group.ownedPartitions.has(key);
  for (const { memberId, member, assigned, owned } of members) {
    const target = new Set(assigned.filter(isUnowned));
    const revoking = owned.filter((key) => !allAssigned.has(key) && isUnowned(key));
    update.write({ kind: "member", memberId, value: member });
    update.write({ kind: "targetAssignment", memberId, value: target });
    update.write({
      kind: "currentAssignment",
      memberId,
      value: {
        memberEpoch: epoch,
        previousMemberEpoch: epoch,
        state: revoking.length === 0 ? "stable" : "unrevoked",
        assigned: withEpoch(target, epoch),
        pendingRevocation: withEpoch(revoking, epoch),
      },
    });
  }
}

function isFullyAssigned({ group, context }: GroupUpdate): boolean {
  let unassignedCount = 0;
  for (const { partitions } of context.topics.find(group.subscribedTopics.keys()))
    unassignedCount += partitions.length;
  for (const [, target] of group.targetAssignments.entries()) unassignedCount -= target.size;
  return unassignedCount === 0;
}

function convert(
  context: GroupCommandContext,
  classic: ClassicGroup,
  member: GroupMember,
): ConvertedMember {
  const protocol =
    member.protocols.find(({ name }) => name === classic.protocolName) ??
    must(member.protocols[0], "a member must have a protocol");
  if (protocol.metadata.length > context.options.maxBatchBytes)
    throw new KafkaError("MESSAGE_TOO_LARGE");
  const subscription = decodeSubscription(protocol.metadata);
  const assignment = decodeAssignment(member.assignment);
  if (subscription === null || assignment === null)
    throw upgradeError(classic, "the embedded consumer protocol is malformed");
  if ((assignment.userData?.length ?? 0) > 0) {
    throw upgradeError(
      classic,
      "its assignor puts user data in assignments, which would be lost. Switch to a built-in assignor first",
    );
  }
  const image = context.topics.image();
  return {
    memberId: member.memberId,
    member: toConsumerMember(member, subscription),
    assigned: existingPartitions(assignment.assignedPartitions, image),
    owned: existingPartitions(subscription.ownedPartitions, image),
  };
}

function upgradeError({ groupId }: ClassicGroup, reason: string): KafkaError {
  return new KafkaError(
    "GROUP_ID_NOT_FOUND",
    `Cannot upgrade classic group ${groupId} to consumer group because ${reason}.`,
  );
}
