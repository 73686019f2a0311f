import { KafkaError } from "../../../protocol/errors/kafka-error.ts";
import type { GroupMetadataValue } from "../../../protocol/messages/internal/group-metadata.ts";
import {
  type ClassicGroup,
  computeSubscribedTopics,
  GroupDraft,
  groupMetadataOf,
} from "./classic-group.ts";
import type { ConsumerGroupRecord } from "./consumer-records.ts";
import type { GroupRecord } from "./records.ts";
import type { ShareGroupRecord } from "./share-records.ts";
import type { GroupsState } from "./state.ts";

/**
 * Adds a record to a command's output and applies it to the state immediately, so that later
 * commands see it.
 */
export function writeGroupRecord(
  state: GroupsState,
  context: { readonly records: GroupRecord[] },
  record: GroupRecord,
  producerId: number | null = null,
): void {
  context.records.push(record);
  replayGroupRecord(state, record, producerId);
}

/**
 * Applies a record to the state. The durable part of the state depends on the log alone. An offset
 * with a `producerId` is part of a transaction, and stays pending until that producer's marker.
 */
export function replayGroupRecord(
  state: GroupsState,
  record: GroupRecord,
  producerId: number | null,
): void {
  if (record.kind === "group") {
    replayClassicGroup(state, record.groupId, record.value);
  } else if (record.kind === "share") {
    replayShareGroup(state, record);
  } else if (record.kind !== "offset") {
    replayConsumerGroup(state, record);
  } else if (record.value === null) {
    state.deleteOffset(record);
  } else {
    // A consumer with manually assigned partitions commits without joining.
    ensureGroup(state, record.groupId);
    if (producerId === null) state.setOffset(record, record.value);
    else state.addPendingOffset(record, record.value, producerId);
  }
}

function replayClassicGroup(
  state: GroupsState,
  groupId: string,
  value: GroupMetadataValue | null,
): void {
  if (value === null) {
    state.groups.delete(groupId);
    return;
  }
  if (!state.groups.has(groupId)) state.releaseGroupId(groupId);
  state.groups.set(groupId, groupOf(groupId, value));
}

function replayConsumerGroup(state: GroupsState, record: ConsumerGroupRecord): void {
  const { groupId } = record;
  if (record.value !== null) {
    state.ensureConsumerGroup(groupId).apply(record);
  } else if (record.kind === "epoch") {
    state.consumerGroups.delete(groupId);
    // The classic group that inherits the offsets may have no record until its first rebalance.
    if (state.hasOffsets(groupId)) ensureGroup(state, groupId);
  } else {
    state.consumerGroups.get(groupId)?.apply(record);
  }
}

function replayShareGroup(state: GroupsState, { groupId, change }: ShareGroupRecord): void {
  if (change.value !== null) state.ensureShareGroup(groupId).apply(change);
  else if (change.kind === "epoch") state.shareGroups.delete(groupId);
  else state.shareGroups.get(groupId)?.apply(change);
}

/** Creates a simple group for offsets that have no group, so that they are listed and expire. */
function ensureGroup(state: GroupsState, groupId: string): void {
  if (state.findGroup(groupId) === undefined) {
    state.releaseGroupId(groupId);
    state.groups.set(groupId, GroupDraft.create(groupId, null));
  }
}

/**
 * Rebuilds a group from its metadata record. The group is Stable if it has members, and Empty
 * otherwise.
 */
function groupOf(groupId: string, value: GroupMetadataValue): ClassicGroup {
  const stateTimestampMs = value.currentStateTimestamp === -1 ? null : value.currentStateTimestamp;
  const group = GroupDraft.create(groupId, stateTimestampMs);
  group.generationId = value.generation;
  group.protocolType = value.protocolType === "" ? null : value.protocolType;
  group.protocolName = value.protocol;
  for (const member of value.members) {
    const { memberId, groupInstanceId } = member;
    if (
      group.members.has(memberId) ||
      (groupInstanceId !== null && group.staticMembers.has(groupInstanceId))
    ) {
      throw new KafkaError(
        "CORRUPT_MESSAGE",
        `The record of group ${groupId} contains a duplicate member.`,
      );
    }
    group.add({
      memberId,
      groupInstanceId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      rebalanceTimeoutMs:
        member.rebalanceTimeout === -1 ? member.sessionTimeout : member.rebalanceTimeout,
      sessionTimeoutMs: member.sessionTimeout,
      protocols: [{ name: value.protocol ?? "", metadata: Buffer.from(member.subscription) }],
      assignment: Buffer.from(member.assignment),
      isNew: false,
      joinTicket: null,
      syncTicket: null,
    });
  }
  if (group.members.size > 0) {
    group.state = "Stable";
    if (value.leader !== null && group.members.has(value.leader)) group.leaderId = value.leader;
  }
  group.subscribedTopics = computeSubscribedTopics(group);
  // Do not keep `value` itself, because its buffers point into the log read buffer.
  group.lastWritten = groupMetadataOf(group);
  return group;
}
