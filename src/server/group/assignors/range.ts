import { type PartitionKey, partitionKey } from "../shard/partition-keys.ts";
import { type AssignableMember, type Assignor, subscribersByTopic } from "./assignor.ts";

/**
 * The `range` assignor: splits each topic into one contiguous range per subscriber. Topics with the
 * same partition count and subscribers are split alike, which joins of co-partitioned topics need.
 */
export const assignRanges: Assignor = (assignable) => {
  const members = [...assignable]
    .sort(compareMembers)
    .map((member) => ({ assigned: new Set<PartitionKey>(), ...member }));
  for (const [{ topicId, partitions }, subscribers] of subscribersByTopic(members)) {
    let next = 0;
    for (const [index, { assigned }] of subscribers.entries()) {
      const end = next + Math.ceil((partitions.length - next) / (subscribers.length - index));
      for (; next < end; next += 1) assigned.add(partitionKey(topicId, next));
    }
  }
  return new Map(members.map(({ memberId, assigned }) => [memberId, assigned]));
};

/** Orders static members first and by instance id, so that a restart does not change their ranges. */
function compareMembers(a: AssignableMember, b: AssignableMember): number {
  if ((a.instanceId === null) !== (b.instanceId === null)) return a.instanceId === null ? 1 : -1;
  return (a.instanceId ?? a.memberId) < (b.instanceId ?? b.memberId) ? -1 : 1;
}
