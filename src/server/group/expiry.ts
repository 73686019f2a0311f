import type { Uuid } from "../../base/ids.ts";
import type { Switches } from "../config/switches.ts";
import {
  type AnyGroup,
  consumesTopic,
  isEmpty,
  pendingMembersOf,
  tombstonesOf,
} from "./any-group.ts";
import { isEmptyGroup, usesConsumerProtocol } from "./shard/classic-group.ts";
import type { GroupCommand, SweepRound } from "./shard/commands.ts";
import { ConsumerGroup } from "./shard/consumer-group.ts";
import type { CommittedOffset } from "./shard/records.ts";
import type { GroupsState } from "./shard/state.ts";
import type { GroupCommandContext } from "./shard/command-context.ts";
import { isOtherTopic } from "./offsets.ts";
import { CleanupSlice } from "./cleanup-slice.ts";

const EXPIRE_KEY = "expire-offsets";

/** Schedules the next offset expiration scan after `offsets.retention.check.interval.ms`. */
export function scheduleExpiry(context: GroupCommandContext): void {
  context.schedule(EXPIRE_KEY, context.options.offsetsRetentionCheckIntervalMs, {
    kind: "expireOffsets",
    round: null,
  });
}

/**
 * Deletes offsets whose retention has passed, and empty groups that have no offsets left (invariant
 * `offsets-expire-when-empty`).
 */
export function expireOffsets(
  state: GroupsState,
  round: SweepRound | null,
  context: GroupCommandContext,
): void {
  const slice = new CleanupSlice(state, context);
  const rest = sweep(state, round, slice, (group) => {
    const isComplete = expireOffsetsOf(state, group, slice, context.options.consumer.switches);
    const isUnused = isEmpty(group) && pendingMembersOf(group).size === 0;
    if (isComplete && isUnused && !state.hasOffsets(group.groupId)) {
      for (const tombstone of tombstonesOf(group)) slice.write(tombstone);
    }
    return isComplete;
  });
  if (rest === null) scheduleExpiry(context);
  else context.schedule(EXPIRE_KEY, 0, { kind: "expireOffsets", round: rest });
}

/**
 * Deletes the committed and pending offsets of deleted topics. This may run long after the deletion,
 * if the shard was loading or an append was rejected, so a partition is skipped if any of its offsets
 * belongs to a new topic with the same name.
 */
export function deleteTopics(
  state: GroupsState,
  command: Extract<GroupCommand, { kind: "deleteTopics" }>,
  context: GroupCommandContext,
): void {
  if (command.round === null) forgetShareTopics(state, new Set(command.topics.values()), context);
  const slice = new CleanupSlice(state, context);
  const rest = sweep(state, command.round, slice, ({ groupId }) => {
    for (const [topic, topicId] of command.topics) {
      for (const partitionIndex of state.partitionsOf(groupId, topic)) {
        const stored = state.storedOffsets({ groupId, topic, partitionIndex });
        if (stored.some((value) => isOtherTopic(value, topicId))) continue;
        if (slice.isFull) return false;
        slice.removeOffset(groupId, topic, partitionIndex);
      }
    }
    return true;
  });
  if (rest === null) return;
  const key = `delete-topics:${[...command.topics.values()].join(",")}`;
  context.schedule(key, 0, { ...command, round: rest });
}

/** Removes deleted topics from the share groups, with one command each, because the records can be large. */
function forgetShareTopics(
  state: GroupsState,
  deleted: ReadonlySet<Uuid>,
  context: GroupCommandContext,
): void {
  for (const [groupId, group] of state.shareGroups.entries()) {
    const topicIds = deleted.intersection(group.statePartitions.get().topicNames);
    if (topicIds.size === 0) continue;
    const key = `forget-share-topics:${[...topicIds].join(",")}:${groupId}`;
    context.schedule(key, 0, { kind: "forgetShareTopics", groupId, topicIds });
  }
}

/**
 * Visits groups until the slice's budget is used up. Returns where to resume, or null if the scan
 * is complete.
 */
function sweep(
  state: GroupsState,
  round: SweepRound | null,
  slice: CleanupSlice,
  visit: (group: AnyGroup) => boolean,
): SweepRound | null {
  const { groupIds, next } = round ?? {
    groupIds: [...state.groups.keys(), ...state.consumerGroups.keys()],
    next: 0,
  };
  for (let index = next; index < groupIds.length; index += 1) {
    if (slice.isDone) return { groupIds, next: index };
    slice.countScanned();
    const group = state.findGroup(groupIds[index] ?? "");
    if (group !== undefined && !visit(group)) return { groupIds, next: index };
  }
  return null;
}

/**
 * Deletes a group's expired offsets. Returns false if the slice filled up before all of them were
 * checked.
 */
function expireOffsetsOf(
  state: GroupsState,
  group: AnyGroup,
  slice: CleanupSlice,
  switches: Switches,
): boolean {
  const retentionStartMs = retentionStart(group, switches);
  const topics = state.offsets.get(group.groupId);
  if (retentionStartMs === null || topics === undefined) return true;
  for (const [topic, partitions] of [...topics.entries()]) {
    if (consumesTopic(group, topic)) continue;
    for (const [partitionIndex, value] of [...partitions.entries()]) {
      // A tombstone would also delete the offset of an open transaction.
      const isPending = state.pending({ groupId: group.groupId, topic, partitionIndex }).length > 0;
      if (isPending || !isExpired(value, retentionStartMs(value), slice)) {
        slice.countScanned();
        continue;
      }
      if (slice.isFull) return false;
      slice.removeOffset(group.groupId, topic, partitionIndex);
    }
  }
  return true;
}

/**
 * Returns a function that gives the start of an offset's retention period (KIP-211), or null if
 * none of the group's offsets can expire now.
 *
 * - Empty classic group: when it became empty, or the commit time if that is later. Kafka
 *   ignores a later commit (`expiresOffsetsWithGroup`).
 * - Simple group, or a topic that a stable classic group no longer subscribes to: the commit time.
 * - Consumer group: the commit time, as in Kafka. Its records do not say when it became empty.
 */
function retentionStart(
  group: AnyGroup,
  switches: Switches,
): ((value: CommittedOffset) => number) | null {
  const sinceCommit = (value: CommittedOffset): number => value.commitTimestampMs;
  if (group instanceof ConsumerGroup || group.protocolType === null) return sinceCommit;
  if (isEmptyGroup(group)) {
    if (switches.expiresOffsetsWithGroup)
      return (value) => group.stateTimestampMs ?? value.commitTimestampMs;
    return (value) => Math.max(group.stateTimestampMs ?? 0, value.commitTimestampMs);
  }
  const isKnown = group.state === "Stable" && group.subscribedTopics !== null;
  return usesConsumerProtocol(group) && isKnown ? sinceCommit : null;
}

function isExpired(value: CommittedOffset, startMs: number, slice: CleanupSlice): boolean {
  if (value.expireTimestampMs !== null) {
    return BigInt(Math.trunc(slice.nowMs)) >= value.expireTimestampMs;
  }
  return slice.nowMs - startMs >= slice.retentionMs;
}
