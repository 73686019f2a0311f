import { describe, expect, test } from "vitest";
import { errorName, KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import { GroupWorld, offsetOf, watch } from "../coordinator/support/group-world.ts";
import { subscription } from "../coordinator/support/subscription.ts";

async function deleteGroup(world: GroupWorld, groupId = "group") {
  const result = watch(world.coordinator.deleteGroup(groupId));
  await world.clock.runUntilIdle();
  return result.value!.error ?? "NONE";
}

async function deleteOffsets(world: GroupWorld, topic: string, groupId = "group") {
  const partitions = [0, 1].map((partitionIndex) => ({ topic, partitionIndex }));
  const result = watch(world.coordinator.deleteOffsets(groupId, partitions));
  await world.clock.runUntilIdle();
  const { value } = result;
  return value!.error ?? value!.value.map((code) => errorName(code)).join();
}

async function listed(world: GroupWorld): Promise<string[]> {
  const result = await world.coordinator.listGroups({ states: [], types: [] });
  return result.error === null ? result.value.map(({ groupId }) => groupId).sort() : [result.error];
}

describe("DeleteGroups", () => {
  test("deletes the group and its offsets durably", async () => {
    const world = await GroupWorld.open();
    const [leader] = await world.stableGroup(1);
    await world.commit(5, leader);
    await world.leave(leader!);
    await world.commit(6, { groupId: "other" });
    expect(await deleteGroup(world)).toBe("NONE");
    const expectGone = async (each: GroupWorld): Promise<void> => {
      expect(await listed(each)).toEqual(["other"]);
      expect(await each.fetchAll()).toEqual([]);
      expect(await each.fetchAll("other")).toEqual(["topic-0=6"]);
    };
    await expectGone(world);
    await expectGone(await world.failOver());
  });

  test("rejects a non-empty or unknown group", async () => {
    const world = await GroupWorld.open();
    const [leader] = await world.stableGroup(1);
    await world.commit(5, leader);
    expect(await deleteGroup(world)).toBe("NON_EMPTY_GROUP");
    expect(await deleteGroup(world, "unknown")).toBe("GROUP_ID_NOT_FOUND");
    expect(await world.fetch()).toBe(5);
    expect(await world.heartbeat(leader!)).toBe("NONE");
  });

  test("discards pending member ids", async () => {
    const world = await GroupWorld.open();
    const pending = world.join();
    await world.clock.runUntilIdle();
    expect(await deleteGroup(world)).toBe("NONE");
    expect(await listed(world)).toEqual([]);
    const joined = world.join({ memberId: pending.value!.memberId });
    await world.clock.runUntilIdle();
    expect(errorName(joined.value!.errorCode)).toBe("UNKNOWN_MEMBER_ID");
  });

  test("splits a group with many offsets over several batches", async () => {
    const world = await GroupWorld.open({ maxBatchBytes: 2_000_000 });
    const offsets = Array.from({ length: 15_000 }, (_, index) => offsetOf("topic", index, 1));
    await world.commit(0, { offsets });
    const before = world.log.batches.length;
    expect(await deleteGroup(world)).toBe("NONE");
    expect(world.log.batches.length - before).toBeGreaterThan(1);
    const next = await world.failOver();
    expect(await listed(next)).toEqual([]);
    expect(await next.fetchAll()).toEqual([]);
  });

  test("respects a small max batch size, as does offset expiration", async () => {
    const world = await GroupWorld.open({ maxBatchBytes: 5_000, offsetsRetentionMs: 1 });
    for (const groupId of ["group", "old"]) {
      for (let from = 0; from < 500; from += 20) {
        const offsets = Array.from({ length: 20 }, (_, index) =>
          offsetOf("topic", from + index, 1),
        );
        expect(await world.commit(0, { groupId, offsets })).not.toContain("UNKNOWN_SERVER_ERROR");
      }
    }
    expect(await deleteGroup(world)).toBe("NONE");
    expect(await listed(world)).toEqual(["old"]);
    await world.clock.advance(600_000);
    expect(await listed(world)).toEqual([]);
  });

  test("leaves the group unchanged if the log rejects the append", async () => {
    const world = await GroupWorld.open();
    await world.commit(5);
    world.log.appendError = new KafkaError("NOT_ENOUGH_REPLICAS");
    expect(await deleteGroup(world)).toBe("COORDINATOR_NOT_AVAILABLE");
    world.log.appendError = null;
    expect(await listed(world)).toEqual(["group"]);
    expect(await world.fetch()).toBe(5);
  });
});

describe("OffsetDelete", () => {
  test("deletes only the requested offsets, durably", async () => {
    const world = await GroupWorld.open();
    await world.commit(0, { offsets: [offsetOf("topic", 0, 1), offsetOf("gone", 1, 2)] });
    expect(await deleteOffsets(world, "gone")).toBe("NONE,NONE");
    expect(await world.fetchAll()).toEqual(["topic-0=1"]);
    const next = await world.failOver();
    expect(await next.fetchAll()).toEqual(["topic-0=1"]);
  });

  test("rejects topics that the group subscribes to", async () => {
    const world = await GroupWorld.open();
    const [leader] = await world.stableGroup(1, { protocols: subscription("topic") });
    const offsets = [offsetOf("topic", 0, 1), offsetOf("left", 0, 2)];
    await world.commit(0, { ...leader, offsets });
    const rejected = "GROUP_SUBSCRIBED_TO_TOPIC,GROUP_SUBSCRIBED_TO_TOPIC";
    expect(await deleteOffsets(world, "topic")).toBe(rejected);
    expect(await deleteOffsets(world, "left")).toBe("NONE,NONE");
    expect(await world.fetchAll()).toEqual(["topic-0=1"]);
  });

  test("rejects all topics while the members' subscriptions are unknown", async () => {
    const world = await GroupWorld.open();
    const consumer = await world.stableGroup(1);
    await world.commit(1, consumer[0]);
    expect(await deleteOffsets(world, "topic")).toMatch(/^GROUP_SUBSCRIBED_TO_TOPIC/);
    const groupId = "connect";
    const [worker] = await world.stableGroup(1, { groupId, protocolType: "connect" });
    await world.commit(1, { ...worker, groupId });
    expect(await deleteOffsets(world, "topic", groupId)).toBe("NON_EMPTY_GROUP");
    await world.clock.advance(60_000);
    expect(await deleteOffsets(world, "topic", groupId)).toBe("NONE,NONE");
  });

  test("rejects an unknown or empty group id", async () => {
    const world = await GroupWorld.open();
    expect(await deleteOffsets(world, "topic", "unknown")).toBe("GROUP_ID_NOT_FOUND");
    expect(await deleteOffsets(world, "topic", "")).toBe("INVALID_GROUP_ID");
  });
});
