import { assert, must } from "../../../base/assert.ts";
import type { PartitionKey } from "../shard/partition-keys.ts";
import { subscribersByTopic } from "./assignor.ts";

export interface SharingMember {
  readonly memberId: string;
  /** The assignable partitions of each subscribed topic. All members use the same array for a topic. */
  readonly topics: readonly (readonly PartitionKey[])[];
  /** The member's previous target assignment. */
  readonly previous: ReadonlySet<PartitionKey>;
}

interface Member extends SharingMember {
  readonly assigned: Set<PartitionKey>;
}

/**
 * The `simple` assignor of share groups. It returns the partitions of every member by member id.
 *
 * - Each partition goes to ceil(members / partitions) members, so that every member has one.
 * - Balanced: the members' partition counts differ by at most one.
 * - Sticky: a member keeps its partitions as far as these two rules allow.
 *
 * As in Kafka, the rules apply to each topic on its own if the members' subscriptions differ.
 */
export function assignShared(sharing: readonly SharingMember[]): Map<string, Set<PartitionKey>> {
  const members = sharing.map((member): Member => ({ assigned: new Set(), ...member }));
  const owners = new Map<PartitionKey, Member[]>();
  for (const member of members) {
    for (const key of member.previous) owners.getOrInsertComputed(key, () => []).push(member);
  }
  const topics = subscribersByTopic(members);
  if (topics.values().every(({ length }) => length === members.length)) {
    share([...topics.keys()].flat(), members, owners);
  } else {
    for (const [partitions, subscribers] of topics) share(partitions, subscribers, owners);
  }
  return new Map(members.map(({ memberId, assigned }) => [memberId, assigned]));
}

/** Assigns partitions to members that all subscribe to them. */
function share(
  partitions: readonly PartitionKey[],
  members: readonly Member[],
  owners: ReadonlyMap<PartitionKey, readonly Member[]>,
): void {
  if (partitions.length === 0) return;
  const sharing = Math.ceil(members.length / partitions.length);
  const minLoad = Math.floor((sharing * partitions.length) / members.length);
  let extraCount = (sharing * partitions.length) % members.length;
  const loads = new Map(members.map((member) => [member, 0]));
  const vacancies = new Map(partitions.map((key) => [key, sharing]));

  /** Gives a vacant partition to a subscriber whose load is below `maxLoad`. */
  const maybeGive = (key: PartitionKey, member: Member, maxLoad: number): void => {
    const load = loads.get(member) ?? Infinity;
    const vacancy = vacancies.get(key);
    if (vacancy === undefined || load >= maxLoad || member.assigned.has(key)) return;
    if (load === minLoad && extraCount === 0) return;
    if (load === minLoad) extraCount -= 1;
    member.assigned.add(key);
    loads.set(member, load + 1);
    if (vacancy === 1) vacancies.delete(key);
    else vacancies.set(key, vacancy - 1);
  };

  for (const maxLoad of [minLoad, minLoad + 1]) {
    for (const key of partitions) {
      for (const owner of owners.get(key) ?? []) maybeGive(key, owner, maxLoad);
    }
  }
  for (const maxLoad of [minLoad, minLoad + 1]) {
    for (const member of members) {
      for (const key of vacancies.keys()) {
        if (must(loads.get(member), "a member must have a load") >= maxLoad) break;
        maybeGive(key, member, maxLoad);
      }
    }
  }
  assert(vacancies.size === 0, "every partition must be assigned");
}
