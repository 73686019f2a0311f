import { expect, test } from "vitest";
import { assignShared, type SharingMember } from "../../../../src/server/group/assignors/simple.ts";
import {
  type PartitionKey,
  partitionKey,
} from "../../../../src/server/group/shard/partition-keys.ts";
import { fc } from "../../../support/fast-check.ts";
import { idOf } from "./support/consumer-world.ts";

function topicOf(length: number, index = 0): PartitionKey[] {
  return Array.from({ length }, (_, partitionIndex) =>
    partitionKey(idOf(`t${index}`), partitionIndex),
  );
}

/** Groups with equal or different subscriptions, and a previous assignment that ignores them. */
const groups = fc
  .record({
    sizes: fc.array(fc.integer({ min: 1, max: 8 }), { minLength: 1, maxLength: 3 }),
    isHomogeneous: fc.boolean(),
    members: fc.array(fc.tuple(fc.nat(7), fc.array(fc.nat(23))), {
      minLength: 1,
      maxLength: 20,
      size: "max",
    }),
  })
  .map(({ sizes, isHomogeneous, members }): SharingMember[] => {
    const topics = sizes.map(topicOf);
    const keys = topics.flat();
    return members.map(([mask, previous], index) => ({
      memberId: `m${index}`,
      topics: topics.filter((_, bit) => isHomogeneous || (mask >> bit) % 2 === 1),
      previous: new Set(previous.map((choice) => keys[choice % keys.length]!)),
    }));
  });

test("every partition has as many subscribers as gives each member one, and the loads are balanced", async () => {
  await fc.assert(
    fc.property(groups, (members) => {
      const targets = assignShared(members);
      const topics = [...new Set(members.flatMap((member) => member.topics))];
      const isHomogeneous = members.every((member) => member.topics.length === topics.length);
      for (const pool of isHomogeneous && topics.length > 0 ? [topics.flat()] : topics) {
        const subscribed = members
          .filter((member) => member.topics.flat().includes(pool[0]!))
          .map(({ memberId }) => targets.get(memberId)!);
        for (const key of pool) {
          const holders = [...targets.values()].filter((target) => target.has(key));
          expect(holders).toHaveLength(Math.ceil(subscribed.length / pool.length));
          for (const holder of holders) expect(subscribed).toContain(holder);
        }
        const loads = subscribed.map((target) => target.intersection(new Set(pool)).size);
        expect(Math.min(...loads)).toBeGreaterThanOrEqual(Math.max(1, Math.max(...loads) - 1));
      }
    }),
  );
});

test("an assignment is kept while nothing changes", async () => {
  await fc.assert(
    fc.property(groups, (members) => {
      const targets = assignShared(members);
      const again = members.map((member) => ({
        ...member,
        previous: targets.get(member.memberId)!,
      }));
      expect(assignShared(again)).toEqual(targets);
    }),
  );
});

test("while there are enough partitions, a new member moves only its own", () => {
  const topics = [topicOf(12)];
  let targets = new Map<string, Set<PartitionKey>>();
  for (let count = 1; count <= 12; count += 1) {
    const previous = targets;
    const members = Array.from({ length: count }, (_, index) => ({
      memberId: `m${index}`,
      topics,
      previous: previous.get(`m${index}`) ?? new Set<PartitionKey>(),
    }));
    targets = assignShared(members);
    for (const [memberId, before] of previous)
      expect(targets.get(memberId)!.isSubsetOf(before)).toBe(true);
  }
});
