import { expect, test } from "vitest";
import { codecFor } from "../../../../src/protocol/codec/codec.ts";
import { errorName, KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import { joinGroupRequest } from "../../../../src/protocol/messages/11-join-group.ts";
import { consumerProtocolSubscription } from "../../../../src/protocol/messages/internal/consumer-protocol.ts";
import { BATCH_OVERHEAD } from "../../../../src/protocol/records/batch.ts";
import { buildBatch } from "../../../../src/protocol/records/batch-builder.ts";
import { iterateBatchRecords } from "../../../../src/protocol/records/record.ts";
import { encodeValue } from "../../../../src/server/coordinator/versioned-record.ts";
import {
  decodeAssignment,
  encodeAssignment,
} from "../../../../src/server/group/consumer/embedded-protocol.ts";
import { encodeGroupRecord } from "../../../../src/server/group/shard/records.ts";
import { toPartitionKeys } from "../../../../src/server/group/shard/partition-keys.ts";
import { fc } from "../../../support/fast-check.ts";
import { type Member, member } from "../coordinator/support/group-world.ts";
import type { MemoryLog } from "../coordinator/support/memory-log.ts";
import { ConsumerWorld, partitionsOf } from "./support/consumer-world.ts";

function protocolsOwning(partitions: number[]) {
  const subscription = {
    topics: ["topic"],
    userData: null,
    ownedPartitions: [{ topic: "topic", partitions }],
  };
  return [
    {
      name: "cooperative-sticky",
      metadata: encodeValue(1, consumerProtocolSubscription, subscription),
    },
  ];
}

async function joinClassic(
  world: ConsumerWorld,
  memberId: string,
  owned: number[],
): Promise<Member> {
  const join = world.join({ memberId, version: 3, protocols: protocolsOwning(owned) });
  await world.clock.advance(4_000);
  return member(join.value!);
}

/** Sends SyncGroup, in which a group leader assigns `partitions` to itself. Returns the assignment. */
async function sync(world: ConsumerWorld, sender: Member, partitions: number[] = []) {
  const assignment = encodeAssignment(
    toPartitionKeys(partitionsOf(...partitions)),
    Buffer.alloc(2),
    world.image,
  );
  const response = await world.settle(
    world.coordinator.syncGroup({
      ...sender,
      groupId: "group",
      groupInstanceId: null,
      protocolType: null,
      protocolName: null,
      assignments: [{ memberId: sender.memberId, assignment }],
    }),
  );
  return decodeAssignment(response.assignment)!.assignedPartitions.flatMap(
    (topic) => topic.partitions,
  );
}

test.each([
  ["is assigned", [0, 1]],
  ["has yet to revoke", [0]],
])("an upgrade withholds a partition that a classic member %s", async (_name, assigned) => {
  const world = await ConsumerWorld.start();
  const old = await joinClassic(world, "", [0, 1]);
  await sync(world, old, assigned);
  const joined = await world.enter("new");
  expect(joined.assigned).toEqual([]);
  expect(await world.heartbeat(old)).toBe("REBALANCE_IN_PROGRESS");
  expect(await sync(world, await joinClassic(world, old.memberId, [0, 1]))).toEqual([0]);
  expect(await world.beat("new", joined.epoch!)).toEqual({ epoch: joined.epoch });
  await joinClassic(world, old.memberId, [0]);
  expect((await world.beat("new", joined.epoch!)).assigned).toEqual(partitionsOf(1));
});

test.each([
  [2_000, "NONE"],
  [20_000, "UNKNOWN_SERVER_ERROR"],
])("the log can be loaded after a member with %i protocols gets %s", async (length, error) => {
  const world = await ConsumerWorld.start();
  await world.commit(7, { groupId: "other" });
  await world.enter("new");
  const unused = Array.from({ length }, (_, n) => ({
    name: n.toString(36),
    metadata: Buffer.alloc(0),
  }));
  // The request is within the decoder's memory limit. The member's record is more compact.
  const codec = codecFor(joinGroupRequest, 3);
  const request = codec.encode({
    groupId: "group",
    memberId: "",
    sessionTimeoutMs: 10_000,
    protocolType: "consumer",
    protocols: [...protocolsOwning([]), ...unused],
  });
  const join = world.join({ version: 3, protocols: codec.decode(request).protocols });
  await world.clock.runUntilIdle();

  await world.reload();
  expect(await world.fetch("other")).toBe(7);
  expect(errorName(join.value!.errorCode)).toBe(error);
});

test("the rebalance after a downgrade survives a failover", async () => {
  const world = await ConsumerWorld.start();
  await world.enter("new");
  const old = await joinClassic(world, "", []);
  await world.beat("new", -1);
  await world.reload();
  await world.clock.advance(1_000);
  expect(await world.list()).toEqual(["classic PreparingRebalance"]);
  expect(await world.heartbeat(old)).toBe("REBALANCE_IN_PROGRESS");
});

test("an upgrade right after a downgrade still knows the owners", async () => {
  const world = await ConsumerWorld.start();
  await sync(world, await joinClassic(world, "", []), [0, 1]);
  await world.enter("first");
  await world.beat("first", -1);
  expect((await world.enter("second")).assigned).toEqual([]);
});

test("a rejected upgrade leaves the classic group as it was", async () => {
  const world = await ConsumerWorld.start({ allowsUpgrade: false });
  const [old] = await world.stableGroup(1, { protocols: protocolsOwning([]) });
  expect((await world.enter("new")).error).toBe("GROUP_ID_NOT_FOUND");
  expect(await world.heartbeat(old!)).toBe("NONE");
});

test("an empty group changes its type and keeps its offsets", async () => {
  const world = await ConsumerWorld.start();
  await world.commit(5);
  await world.enter("new");
  await world.beat("new", -1);
  await joinClassic(world, "", []);
  await world.reload();
  expect([await world.fetch(), await world.list()]).toEqual([5, ["classic Empty"]]);
});

/** Keeps only the last record of each key. */
function compact(log: MemoryLog): void {
  const all = log.batches
    .splice(0)
    .flatMap((batch) => [...iterateBatchRecords(batch, 0, batch.subarray(BATCH_OVERHEAD))]);
  const last = new Map(all.map((record) => [record.key!.toString("hex"), record]));
  const records = all
    .filter((record) => last.get(record.key!.toString("hex")) === record)
    .map(({ key, value }) => ({ key, value }));
  if (records.length > 0) log.append(buildBatch({ timestampMs: 0, records }));
}

const ACTIONS: Record<string, (world: ConsumerWorld, id: string) => unknown> = {
  join: (world, id) => world.enter(id),
  joinStatic: (world, id) => world.enter(id, { instanceId: "pod" }),
  joinWithRegex: (world, id) => world.enter(id, { subscribedTopicRegex: "o.*" }),
  joinClassic: (world, id) =>
    world.join({ groupInstanceId: id === "a" ? "pod" : id, protocols: protocolsOwning([]) }),
  heartbeat: async (world, id) => {
    const found = (await world.describe())?.members.find(({ memberId }) => memberId === id);
    return world.beat(id, found?.memberEpoch ?? 1);
  },
  leave: (world, id) => world.beat(id, -1),
  leaveStatic: (world, id) => world.beat(id, -2, { instanceId: "pod" }),
  wait: (world) => world.clock.advance(11_000),
};

async function snapshotOf(world: ConsumerWorld) {
  const group = await world.describe();
  const members =
    group?.members.map((each) => ({
      ...each,
      assignment: toPartitionKeys(each.assignment.topicPartitions).sort(),
      targetAssignment: toPartitionKeys(each.targetAssignment.topicPartitions).sort(),
    })) ?? [];
  return { ...group, members: members.sort((a, b) => a.memberId.localeCompare(b.memberId)) };
}

test("after any requests and rejected appends, the compacted log restores the consumer group", async () => {
  const step = fc.tuple(
    fc.constantFrom(...Object.keys(ACTIONS)),
    fc.constantFrom("a", "b", "c"),
    fc.nat(4),
  );
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 25, size: "max" }), async (steps) => {
      const world = await ConsumerWorld.start();
      world.setTopics({ topic: 4, other: 2 });
      for (const [action, id, fault] of steps) {
        world.log.appendError = fault === 4 ? new KafkaError("NOT_ENOUGH_REPLICAS") : null;
        await ACTIONS[action]!(world, id);
        await world.clock.runUntilIdle();
        const owned = (await snapshotOf(world)).members.flatMap(({ assignment }) => assignment);
        expect(new Set(owned).size).toBe(owned.length);
      }
      world.log.appendError = null;
      const before = await snapshotOf(world);
      compact(world.log);
      await world.reload();
      expect(await snapshotOf(world)).toEqual(before);
    }),
    { numRuns: 100 },
  );
});

test("a classic member gets its id before its subscription is read, and none with a rejection", async () => {
  const world = await ConsumerWorld.start();
  await world.enter("new");
  const joinWithoutSubscription = async (memberId: string) => {
    const protocols = [{ name: "range", metadata: Buffer.alloc(0) }];
    const join = world.join({ memberId, version: 9, protocols });
    await world.clock.runUntilIdle();
    return { error: errorName(join.value!.errorCode), memberId: join.value!.memberId };
  };
  const first = await joinWithoutSubscription("");
  expect(first.error).toBe("MEMBER_ID_REQUIRED");
  expect(await joinWithoutSubscription(first.memberId)).toEqual({
    error: "INCONSISTENT_GROUP_PROTOCOL",
    memberId: "",
  });
});

// With the `kafka` profile, a client that calls itself __admin_client can write such records.
test.each([
  ["share an instance id", "pod", { a: ["range"], b: ["range"] }],
  ["repeat a protocol", null, { a: ["range", "range"], b: ["sticky"] }],
])("a group whose loaded members %s is not downgraded", async (_name, instanceId, members) => {
  const world = await ConsumerWorld.start();
  await world.enter("new");
  const records = Object.entries(members).map(([memberId, names]) => {
    const protocols = names.map((name) => ({ ...protocolsOwning([])[0]!, name }));
    const value = {
      instanceId,
      rackId: null,
      clientId: "client",
      clientHost: "/10.0.0.7",
      topicNames: new Set(["topic"]),
      regex: "",
      rebalanceTimeoutMs: 10_000,
      serverAssignor: null,
      classic: { sessionTimeoutMs: 10_000, protocols },
    };
    return encodeGroupRecord({ kind: "member", groupId: "group", memberId, value });
  });
  world.log.append(buildBatch({ timestampMs: 0, records }));
  await world.reload();
  expect(await world.beat("new", -1)).toEqual({ epoch: -1 });
  expect((await world.describe())?.members).toHaveLength(2);
});

test("no sequence of requests with colliding ids and protocols fails an assertion", async () => {
  const step = fc.record({
    action: fc.constantFrom("join", "join", "sync", "leave", "enter", "exit", "wait", "reload"),
    sender: fc.nat(4),
    instanceId: fc.constantFrom(null, null, "", "pod-1", "pod-2"),
    names: fc.array(fc.constantFrom("range", "range", "sticky", ""), { maxLength: 3 }),
    version: fc.constantFrom(3, 9),
    fault: fc.nat(9),
  });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40, size: "max" }), async (steps) => {
      const world = await ConsumerWorld.start();
      const joins: ReturnType<ConsumerWorld["join"]>[] = [];
      for (const { action, sender, instanceId, names, version, fault } of steps) {
        const known = joins.flatMap(({ value }) => (value?.memberId ? [member(value)] : []));
        const unknown = ["", "a"].map((memberId) => ({ memberId, generationId: 1 }));
        const from = [...unknown, ...known.reverse()][sender] ?? unknown[0]!;
        const ids = { memberId: from.memberId, groupInstanceId: instanceId };
        const protocols = names.map((name) => ({ ...protocolsOwning([0])[0]!, name }));
        const actions = {
          join: () => joins.push(world.join({ version, protocols, ...ids })),
          sync: () => world.sync(from),
          leave: () => world.leave(ids),
          enter: () => world.enter(from.memberId, { instanceId }),
          exit: () => world.beat(from.memberId, instanceId === null ? -1 : -2, { instanceId }),
          wait: () => world.clock.advance(6_000),
          reload: () => world.reload(),
        };
        world.log.appendError = fault === 9 ? new KafkaError("NOT_ENOUGH_REPLICAS") : null;
        await actions[action]();
        await world.clock.runUntilIdle();
      }
      world.log.appendError = null;
      await world.reload();
      expect(await world.commit(7, { groupId: "other" })).toEqual(["NONE"]);
    }),
  );
});
