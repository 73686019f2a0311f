import { errorCode, KafkaError } from "../../protocol/errors/kafka-error.ts";
import { consumesTopic, isEmpty, pendingMembersOf, tombstonesOf } from "./any-group.ts";
import { usesConsumerProtocol } from "./shard/classic-group.ts";
import type { DeleteGroupCommand, DeleteOffsetsCommand } from "./shard/commands.ts";
import { ConsumerGroup } from "./shard/consumer-group.ts";
import type { GroupsState } from "./shard/state.ts";
import { type GroupCommandContext, timerKey } from "./shard/command-context.ts";
import { writeGroupRecord } from "./shard/replay.ts";
import { deleteShareGroup } from "./share/admin.ts";
import { ShareGroupUpdate } from "./share/group-update.ts";
import { CleanupSlice } from "./cleanup-slice.ts";

/**
 * Max bytes of tombstones in one batch of a group deletion: a few thousand offsets, and half the
 * default max batch size.
 */
const DELETION_BYTES = 512 * 1024;

/**
 * Deletes one empty group (DeleteGroups). Offsets are deleted first, pending ones too, so that none
 * outlives its group. Replies false if the batch filled up and the command must be repeated.
 */
export function deleteGroup(
  state: GroupsState,
  { groupId }: DeleteGroupCommand,
  context: GroupCommandContext,
): void {
  const share = ShareGroupUpdate.find(state, context, groupId);
  if (share !== null) {
    deleteShareGroup(share);
    return;
  }
  const group = state.findGroup(groupId);
  if (group === undefined) throw new KafkaError("GROUP_ID_NOT_FOUND");
  if (!isEmpty(group)) throw new KafkaError("NON_EMPTY_GROUP");
  const slice = new CleanupSlice(state, context, DELETION_BYTES);
  for (const topic of state.topicsOf(groupId)) {
    for (const partitionIndex of state.partitionsOf(groupId, topic)) {
      if (slice.isFull) {
        context.reply(false);
        return;
      }
      slice.removeOffset(groupId, topic, partitionIndex);
    }
  }
  for (const memberId of pendingMembersOf(group))
    context.cancel(timerKey("session", groupId, memberId));
  for (const tombstone of tombstonesOf(group)) slice.write(tombstone);
  context.reply(true);
}

/**
 * Handles OffsetDelete: deletes the committed and pending offsets of topics that the group does not
 * subscribe to. The group itself remains.
 */
export function deleteOffsets(
  state: GroupsState,
  { groupId, partitions }: DeleteOffsetsCommand,
  context: GroupCommandContext,
): void {
  const group = state.findGroup(groupId);
  if (group === undefined) throw new KafkaError("GROUP_ID_NOT_FOUND");
  // Only the consumer protocol tells us which topics the members use.
  const hasKnownTopics = group instanceof ConsumerGroup || usesConsumerProtocol(group);
  if (!isEmpty(group) && !hasKnownTopics) throw new KafkaError("NON_EMPTY_GROUP");
  const codes = partitions.map(({ topic, partitionIndex }) => {
    if (consumesTopic(group, topic)) return errorCode("GROUP_SUBSCRIBED_TO_TOPIC");
    if (state.storedOffsets({ groupId, topic, partitionIndex }).length > 0) {
      writeGroupRecord(state, context, {
        kind: "offset",
        groupId,
        topic,
        partitionIndex,
        value: null,
      });
    }
    return errorCode("NONE");
  });
  context.reply(codes);
}
