import { groupTombstones } from "./consumer/members.ts";
import { type ClassicGroup, isEmptyGroup, isSubscribedTo } from "./shard/classic-group.ts";
import { ConsumerGroup } from "./shard/consumer-group.ts";
import type { GroupRecord } from "./shard/records.ts";

/** A group that commits offsets, as deletion and expiration see it. */
export type AnyGroup = ClassicGroup | ConsumerGroup;

/** Whether a member subscribes to the topic, so that its offsets must be kept. */
export function consumesTopic(group: AnyGroup, topic: string): boolean {
  return group instanceof ConsumerGroup
    ? group.subscribedTopics.has(topic)
    : isSubscribedTo(group, topic);
}

export function isEmpty(group: AnyGroup): boolean {
  return group instanceof ConsumerGroup ? group.members.size === 0 : isEmptyGroup(group);
}

/** Returns the member ids that a classic group has issued and that have not joined yet. */
export function pendingMembersOf(group: AnyGroup): ReadonlySet<string> {
  return group instanceof ConsumerGroup ? new Set() : group.pendingMembers;
}

/** Returns the records that delete an empty group. */
export function tombstonesOf(group: AnyGroup): GroupRecord[] {
  return group instanceof ConsumerGroup
    ? groupTombstones(group)
    : [{ kind: "group", groupId: group.groupId, value: null }];
}
