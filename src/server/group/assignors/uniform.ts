import { must } from "../../../base/assert.ts";
import { bisect } from "../../../base/binary-search.ts";
import { type PartitionKey, partitionIndexOf, partitionKey } from "../shard/partition-keys.ts";
import { type AssignableMember, type Assignor, subscribersByTopic } from "./assignor.ts";

/**
 * Max shares that balancing visits before it stops at the end of a round. Only a group with hundreds
 * of different subscriptions reaches it, and its next assignment continues from that result.
 */
const MAX_BALANCING_STEPS = 500_000;

interface Member extends AssignableMember {
  readonly index: number;
  /** The sum of the member's quotas. */
  load: number;
  readonly assigned: Set<PartitionKey>;
}

/** The partitions of all topics that have the same subscribers. They are interchangeable. */
interface Pool {
  readonly shares: readonly Share[];
  /** The partitions that no subscriber had before. */
  readonly unassigned: PartitionKey[];
}

/** One subscriber's part of a pool. */
interface Share {
  readonly member: Member;
  /** The partitions of the pool that the member had before. */
  readonly previous: PartitionKey[];
  /** The number of the pool's partitions that the member will get. */
  quota: number;
}

/**
 * The `uniform` assignor. It first decides how many partitions each member gets, and then which.
 *
 * - Balanced: no partition could move to a subscriber that has at least two partitions fewer.
 * - Sticky: a balanced assignment is kept. If all members subscribe to the same topics, the fewest
 *   possible partitions move.
 * - If several members could take an extra partition, the earliest in the list gets it.
 */
export const assignUniformly: Assignor = (assignable) => {
  const members = assignable.map((member, index): Member => ({
    index,
    load: 0,
    assigned: new Set(),
    ...member,
  }));
  // Pools with few subscribers go first, because the others have more ways to compensate.
  const pools = createPools(members).sort((a, b) => a.shares.length - b.shares.length);
  for (const { shares, unassigned } of pools) distribute(shares, unassigned.length);
  let steps = 0;
  for (let hasChanged = true; hasChanged && steps < MAX_BALANCING_STEPS;) {
    hasChanged = false;
    for (const { shares } of pools) {
      if (maybeBalance(shares)) hasChanged = true;
      steps += shares.length;
    }
  }
  for (const pool of pools) fillQuotas(pool);
  return new Map(members.map(({ memberId, assigned }) => [memberId, assigned]));
};

/** Groups the partitions into pools, with quotas that match the previous assignment. */
function createPools(members: readonly Member[]): Pool[] {
  const owners = new Map<PartitionKey, Member>();
  for (const member of members) for (const key of member.previous) owners.set(key, member);
  const bySubscribers = new Map<string, { subscribers: Member[]; keys: PartitionKey[] }>();
  for (const [{ topicId, partitions }, subscribers] of subscribersByTopic(members)) {
    const id =
      subscribers.length === members.length ? "all" : subscribers.map(({ index }) => index).join();
    const entry = bySubscribers.get(id) ?? { subscribers, keys: [] };
    for (let index = 0; index < partitions.length; index += 1)
      entry.keys.push(partitionKey(topicId, index));
    bySubscribers.set(id, entry);
  }
  return Array.from(bySubscribers.values(), ({ subscribers, keys }) => {
    const shares = new Map<Member | undefined, Share>();
    for (const member of subscribers) shares.set(member, { member, previous: [], quota: 0 });
    const unassigned: PartitionKey[] = [];
    for (const key of keys) (shares.get(owners.get(key))?.previous ?? unassigned).push(key);
    for (const share of shares.values()) addQuota(share, share.previous.length);
    return { shares: [...shares.values()], unassigned };
  });
}

/** Recomputes a pool's quotas if moving one of its partitions would improve the balance. */
function maybeBalance(shares: readonly Share[]): boolean {
  const minLoad = minLoadOf(shares);
  if (!shares.some(({ quota, member }) => quota > 0 && member.load > minLoad + 1)) return false;
  const count = shares.reduce((sum, { quota }) => sum + quota, 0);
  for (const share of shares) addQuota(share, -share.quota);
  distribute(shares, count);
  return true;
}

/** Adds `count` partitions to the quotas of the members with the lowest load. */
function distribute(shares: readonly Share[], count: number): void {
  const costOf = (load: number): number =>
    shares.reduce((sum, { member }) => sum + Math.max(load - member.load, 0), 0);
  const minLoad = minLoadOf(shares);
  // The highest load to which all members can be raised.
  const level = minLoad + bisect(0, count, (step) => costOf(minLoad + step + 1) <= count);
  const remainder = count - costOf(level);
  for (const share of shares) addQuota(share, Math.max(level - share.member.load, 0));
  // The remainder goes first to members that would otherwise have to revoke a partition.
  const candidates = shares.filter(({ member }) => member.load === level);
  const shrinking = candidates.filter(({ quota, previous }) => quota < previous.length);
  const others = candidates.filter(({ quota, previous }) => quota >= previous.length);
  for (const share of [...shrinking, ...others].slice(0, remainder)) addQuota(share, 1);
}

/**
 * Chooses the partitions for a pool's quotas. A member keeps its lowest partition indexes, and the
 * rest are assigned round-robin, so that each topic stays spread over the members.
 */
function fillQuotas({ shares, unassigned }: Pool): void {
  for (const { member, previous, quota } of shares) {
    if (quota < previous.length) previous.sort((a, b) => partitionIndexOf(a) - partitionIndexOf(b));
    for (const [index, key] of previous.entries()) {
      if (index < quota) member.assigned.add(key);
      else unassigned.push(key);
    }
  }
  let receivers = shares;
  for (let round = 0; receivers.length > 0; round += 1) {
    receivers = receivers.filter(({ previous, quota }) => previous.length + round < quota);
    for (const { member } of receivers) {
      member.assigned.add(must(unassigned.pop(), "the quotas must add up to the pool's size"));
    }
  }
}

function minLoadOf(shares: readonly Share[]): number {
  return shares.reduce((min, { member }) => Math.min(min, member.load), Infinity);
}

function addQuota(share: Share, count: number): void {
  share.quota += count;
  share.member.load += count;
}
