import { bumpGroupEpoch } from "../consumer/target-assignment.ts";
import type { GroupCommandContext } from "../shard/command-context.ts";
import type { AlterShareOffsetsCommand, DeleteShareOffsetsCommand } from "../shard/commands.ts";
import { topicIdOf } from "../shard/partition-keys.ts";
import type { GroupsState } from "../shard/state.ts";
import { rejectOtherType, ShareGroupUpdate } from "./group-update.ts";
import {
  assignNothing,
  checkUnused,
  startDeletion,
  startInitialization,
  topicIdsOf,
} from "./state-partitions.ts";

/**
 * Handles AlterShareGroupOffsets: replaces the state of partitions of an empty group, which is created
 * if necessary. The response follows when the share coordinator has committed the new state.
 */
export function alterShareOffsets(
  state: GroupsState,
  { groupId, startOffsets }: AlterShareOffsetsCommand,
  context: GroupCommandContext,
): void {
  rejectOtherType(state, groupId);
  const existing = ShareGroupUpdate.find(state, context, groupId);
  if (existing !== null) checkUnused(existing);
  const { topicsById } = context.topics.image();
  const known = new Map(startOffsets.entries().filter(([key]) => topicsById.has(topicIdOf(key))));
  if (known.size === 0) {
    context.reply(new Map());
    return;
  }
  const update = existing ?? ShareGroupUpdate.ensure(state, context, groupId);
  bumpGroupEpoch(update);
  assignNothing(update);
  startInitialization(update, known, context.ticket);
}

/**
 * Handles DeleteShareGroupOffsets: deletes an empty group's state for those of the topics that have
 * any. A topic whose deletion failed earlier is tried again.
 */
export function deleteShareOffsets(
  state: GroupsState,
  { groupId, topicNames }: DeleteShareOffsetsCommand,
  context: GroupCommandContext,
): void {
  const update = ShareGroupUpdate.require(state, context, groupId);
  checkUnused(update);
  const { initialized, deleting } = update.group.statePartitions.get();
  const deletable = topicIdsOf(initialized).union(deleting);
  const topics = context.topics.find(topicNames).filter(({ topicId }) => deletable.has(topicId));
  if (topics.length === 0) context.reply(new Map());
  else startDeletion(update, topics);
}

/**
 * Handles DeleteGroups. While the group has state at the share coordinator, the command deletes that
 * state and must be repeated, so that no state outlives its group.
 */
export function deleteShareGroup(update: ShareGroupUpdate): void {
  const { group, context } = update;
  checkUnused(update);
  const { topicNames } = group.statePartitions.get();
  const topics = context.topics
    .find(new Set(topicNames.values()))
    .filter(({ topicId }) => topicNames.has(topicId));
  if (topics.length > 0) {
    startDeletion(update, topics);
    return;
  }
  update.write({ kind: "targetMetadata", value: null });
  update.write({ kind: "statePartitions", value: null });
  update.write({ kind: "epoch", value: null });
  context.reply(true);
}
