import { expect, test } from "vitest";
import { KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import type { GroupFilter } from "../../../../src/server/group/listing.ts";
import { GroupWorld, RANGE, watch } from "../coordinator/support/group-world.ts";
import { MemoryLog } from "../coordinator/support/memory-log.ts";

async function list(world: GroupWorld, filter: Partial<GroupFilter> = {}) {
  const result = await world.coordinator.listGroups({ states: [], types: [], ...filter });
  if (result.error !== null) return result.error;
  return result.value.map(({ groupId, groupState }) => `${groupId} ${groupState}`).sort();
}

async function describeGroup(world: GroupWorld, groupId = "group") {
  const [result] = await world.coordinator.describeGroups([groupId]);
  if (result!.error !== null) throw new Error(result!.error);
  return result!.value;
}

async function openWorld(): Promise<GroupWorld> {
  const world = await GroupWorld.open();
  await world.commit(1, { groupId: "simple" });
  await world.stableGroup(1, { groupId: "stable" });
  await world.startMember({ groupId: "joining" });
  return world;
}

test("lists groups with their states, and filters them as Kafka does", async () => {
  const world = await openWorld();
  const all = ["joining PreparingRebalance", "simple Empty", "stable Stable"];
  expect(await list(world)).toEqual(all);
  expect(await list(world, { states: ["STABLE", " empty "] })).toEqual(all.slice(1));
  expect(await list(world, { states: ["Dead"] })).toEqual([]);
  expect(await list(world, { types: ["Classic", "consumer"] })).toEqual(all);
  expect(await list(world, { types: ["consumer"] })).toEqual([]);
  expect(await list(world, { types: ["nonsense"] })).toEqual([]);
});

test("lists a simple group with an empty protocol type", async () => {
  const world = await openWorld();
  const result = await world.coordinator.listGroups({ states: [], types: [] });
  const types = result.error === null && result.value.map((group) => group.protocolType).sort();
  expect(types).toEqual(["", "consumer", "consumer"]);
});

test("does not list or describe uncommitted groups", async () => {
  const world = await openWorld();
  world.log.autoCommit = false;
  world.startCommit(1, { groupId: "new" });
  await world.clock.runUntilIdle();
  expect(await list(world, { states: ["empty"] })).toEqual(["simple Empty"]);
  expect(await describeGroup(world, "new")).toBe(null);
  world.log.commit();
  await world.clock.runUntilIdle();
  expect(await list(world, { states: ["empty"] })).toEqual(["new Empty", "simple Empty"]);
});

test("yields to the event loop every 5 ms while describing many groups", async () => {
  const world = await openWorld();
  world.clock.tickMs = 1;
  const before = world.clock.pollCount;
  const result = watch(world.coordinator.describeGroups(Array<string>(20).fill("stable")));
  await Promise.resolve();
  expect(world.clock.pollCount - before).toBe(1);
  expect(result.isSettled).toBe(false);
  world.clock.tickMs = 0;
  await world.clock.runUntilIdle();
  expect(result.value).toHaveLength(20);
});

test("fails while a partition is loading, and omits an unreadable partition", async () => {
  const world = await openWorld();
  const loading = new MemoryLog();
  let open = (): void => undefined;
  loading.gate = new Promise((resolve) => {
    open = () => resolve();
  });
  loading.batches.push(...world.log.batches.map((batch) => Buffer.from(batch)));
  loading.commit();
  world.coordinator.onLeadership(1, 0, loading);
  expect(await list(world)).toBe("COORDINATOR_LOAD_IN_PROGRESS");
  open();
  await world.clock.runUntilIdle();
  expect(await list(world)).toHaveLength(6);
  const unreadable = new MemoryLog();
  unreadable.batches.push(...loading.batches);
  unreadable.readError = new KafkaError("KAFKA_STORAGE_ERROR");
  world.coordinator.onLeadership(2, 0, unreadable);
  await world.clock.runUntilIdle();
  expect(await list(world)).toHaveLength(6);
});

test("describes a stable group with its members' metadata and assignments", async () => {
  const world = await GroupWorld.open();
  const [leader] = await world.stableGroup(2);
  const found = (await describeGroup(world))!;
  expect(found).toMatchObject({
    groupState: "Stable",
    protocolType: "consumer",
    protocolData: "range",
  });
  expect(found.members).toHaveLength(2);
  expect(found.members[0]).toEqual({
    memberId: leader!.memberId,
    groupInstanceId: null,
    clientId: "client",
    clientHost: "/10.0.0.7",
    memberMetadata: RANGE[0]!.metadata,
    memberAssignment: Buffer.from("for 0"),
  });
});

test("describes a rebalancing group without its protocol and member metadata", async () => {
  const world = await GroupWorld.open();
  await world.stableGroup(1);
  await world.startMember({ groupInstanceId: null });
  const found = (await describeGroup(world))!;
  expect(found).toMatchObject({ groupState: "PreparingRebalance", protocolData: "" });
  expect(found.members.map(({ memberMetadata }) => memberMetadata.length)).toEqual([0, 0]);
});

test("describes an unknown group as null and a simple group as Empty", async () => {
  const world = await GroupWorld.open();
  expect(await describeGroup(world, "unknown")).toBe(null);
  await world.commit(1);
  expect(await describeGroup(world)).toEqual({
    groupState: "Empty",
    protocolType: "",
    protocolData: "",
    members: [],
  });
});
