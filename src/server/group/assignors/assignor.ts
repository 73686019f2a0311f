import type { Uuid } from "../../../base/ids.ts";
import type { PartitionKey } from "../shard/partition-keys.ts";

export interface AssignableTopic {
  readonly topicId: Uuid;
  readonly partitions: { readonly length: number };
}

export interface AssignableMember {
  readonly memberId: string;
  readonly instanceId: string | null;
  /** The subscribed topics, without duplicates. All members use the same object for a topic. */
  readonly topics: readonly AssignableTopic[];
  /** The member's previous target assignment, which may include partitions that no longer exist. */
  readonly previous: ReadonlySet<PartitionKey>;
}

/**
 * A server-side assignor. It gives each partition of a subscribed topic to exactly one subscriber,
 * and returns the partitions of every member by member id.
 */
export type Assignor = (members: readonly AssignableMember[]) => Map<string, Set<PartitionKey>>;

/** Lists the subscribers of each topic, in the order of `members`. */
export function subscribersByTopic<Member extends { readonly topics: readonly object[] }>(
  members: readonly Member[],
): Map<Member["topics"][number], Member[]> {
  const byTopic = new Map<Member["topics"][number], Member[]>();
  for (const member of members) {
    for (const topic of member.topics) {
      const subscribers = byTopic.get(topic);
      if (subscribers === undefined) byTopic.set(topic, [member]);
      else subscribers.push(member);
    }
  }
  return byTopic;
}
