import { expect, test } from "vitest";
import type {
  AssignableMember,
  AssignableTopic,
} from "../../../../src/server/group/assignors/assignor.ts";
import { assignRanges } from "../../../../src/server/group/assignors/range.ts";
import { assignUniformly } from "../../../../src/server/group/assignors/uniform.ts";
import { partitionKey, topicIdOf } from "../../../../src/server/group/shard/partition-keys.ts";
import { fc } from "../../../support/fast-check.ts";
import { idOf } from "./support/consumer-world.ts";

function topicOf(length: number, index: number): AssignableTopic {
  return { topicId: idOf(`t${index}`), partitions: { length } };
}

function keysOf({ topicId, partitions }: AssignableTopic) {
  return Array.from(partitions, (_, index) => partitionKey(topicId, index));
}

function topicsOf(members: readonly AssignableMember[]): AssignableTopic[] {
  return [...new Set(members.flatMap(({ topics }) => topics))];
}

/** Groups with any subscriptions, and a previous assignment that ignores them. */
const groups = fc
  .record({
    sizes: fc.array(fc.integer({ min: 1, max: 12 }), { minLength: 1, maxLength: 5 }),
    masks: fc.array(fc.nat(31), { minLength: 1, maxLength: 7 }),
    owners: fc.array(fc.nat(7), { maxLength: 60, size: "max" }),
  })
  .map(({ sizes, masks, owners }) => {
    const topics = sizes.map(topicOf);
    return masks.map((mask, member): AssignableMember => ({
      memberId: `m${member}`,
      instanceId: null,
      topics: topics.filter((_, index) => ((mask >> index) & 1) === 1),
      previous: new Set(topics.flatMap(keysOf).filter((_, index) => owners[index] === member)),
    }));
  });

test.each([
  ["range", assignRanges],
  ["uniform", assignUniformly],
])(
  "%s gives each partition to exactly one subscriber, and keeps its own result",
  async (_name, assign) => {
    await fc.assert(
      fc.property(groups, (members) => {
        const result = assign(members);
        const next = members.map((member) => ({
          ...member,
          previous: result.get(member.memberId)!,
        }));
        expect(next.flatMap(({ previous }) => [...previous]).sort()).toEqual(
          topicsOf(members).flatMap(keysOf).sort(),
        );
        for (const { topics, previous } of next) {
          expect(topics.flatMap(keysOf)).toEqual(expect.arrayContaining([...previous]));
        }
        expect(assign(next)).toEqual(result);
      }),
    );
  },
);

test("uniform leaves no partition that a subscriber with two fewer could take", async () => {
  await fc.assert(
    fc.property(groups, (members) => {
      const result = assignUniformly(members);
      for (const { memberId, topics } of members) {
        const larger = [...result.values()].filter(
          ({ size }) => size > result.get(memberId)!.size + 1,
        );
        const theirTopics = new Set(larger.flatMap((keys) => Array.from(keys, topicIdOf)));
        expect(topics.filter(({ topicId }) => theirTopics.has(topicId))).toEqual([]);
      }
    }),
  );
});

test("uniform moves the fewest partitions if all subscriptions are equal", async () => {
  await fc.assert(
    fc.property(groups, (members) => {
      const topics = topicsOf(members);
      const keys = topics.flatMap(keysOf);
      const result = assignUniformly(members.map((member) => ({ ...member, topics })));
      const kept = members.flatMap(({ memberId, previous }) =>
        [...previous].filter((key) => result.get(memberId)!.has(key)),
      );
      // At best, the members that had the most get the larger quotas.
      const maxKept = members
        .map(({ previous }) => keys.filter((key) => previous.has(key)).length)
        .sort((a, b) => b - a)
        .reduce(
          (sum, count, rank) =>
            sum + Math.min(count, Math.ceil((keys.length - rank) / members.length)),
          0,
        );
      expect(kept).toHaveLength(maxKept);
    }),
  );
});

test("range splits co-partitioned topics alike, in the order of the instance ids", () => {
  const topics = [5, 5].map(topicOf);
  const result = assignRanges([
    { memberId: "a", instanceId: "pod-1", topics, previous: new Set() },
    { memberId: "b", instanceId: "pod-0", topics, previous: new Set() },
  ]);
  expect(result.get("b")).toEqual(new Set(topics.flatMap((topic) => keysOf(topic).slice(0, 3))));
});
