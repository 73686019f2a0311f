import { describe, expect, test, vi } from "vitest";
import {
  GroupWorld,
  type JoinOptions,
  joinErrorOf,
  member,
  type Member,
  RANGE,
  syncErrorOf,
} from "../coordinator/support/group-world.ts";

/** Forms a stable group of the static members "one", "two", …, and returns them leader first. */
async function staticGroup(world: GroupWorld, count: number): Promise<Member[]> {
  const names = ["one", "two", "three"].slice(0, count);
  const joins = names.map((groupInstanceId) => world.join({ groupInstanceId }));
  for (let i = 0; i < 20 && joins.some((join) => !join.isSettled); i += 1) {
    await world.clock.advance(1_000);
  }
  return world.assign(joins.map(({ value }) => member(value!)));
}

async function settled(world: GroupWorld, options: JoinOptions) {
  const join = world.join(options);
  await world.clock.runUntilIdle();
  return join;
}

/**
 * Checks that member "two" is not fenced by its previous id after a failover, which clients treat
 * as fatal.
 */
async function expectKnownAfterFailover(world: GroupWorld, memberId: string) {
  const next = await world.failOver();
  const again = await settled(next, { groupInstanceId: "two", memberId });
  expect(joinErrorOf(again)).toBe("NONE");
  const sync = next.sync(member(again.value!), {}, { groupInstanceId: "two" });
  await next.clock.runUntilIdle();
  expect(sync.value!.assignment.toString()).toBe("for 1");
}

describe("a static member (KIP-345)", () => {
  test("joins without MEMBER_ID_REQUIRED, with its instance id as the member id prefix", async () => {
    const world = await GroupWorld.open();
    const [leader] = await staticGroup(world, 1);
    expect(leader!.memberId).toMatch(/^one-[0-9a-f-]{36}$/);
  });

  test("keeps its assignment without a rebalance if it restarts within its session", async () => {
    const world = await GroupWorld.open();
    const members = await staticGroup(world, 2);
    const back = await settled(world, { groupInstanceId: "two" });
    expect(back.value).toMatchObject({
      errorCode: 0,
      generationId: members[1]!.generationId,
      leader: members[0]!.memberId,
      skipAssignment: false,
      members: [],
    });
    expect(back.value!.memberId).not.toBe(members[1]!.memberId);
    const sync = world.sync(member(back.value!), {}, { groupInstanceId: "two" });
    await world.clock.runUntilIdle();
    expect(sync.value!.assignment.toString()).toBe("for 1");
    expect(await world.heartbeat(members[0]!)).toBe("NONE");
  });

  test("is not awaited in a busy loop if its rebalance timeout is tiny", async () => {
    const world = await GroupWorld.open();
    const joins = ["one", "two"].map((groupInstanceId) =>
      world.join({ groupInstanceId, rebalanceTimeoutMs: 1 }),
    );
    await world.clock.advance(3_000);
    const [one, two] = await world.assign(joins.map(({ value }) => member(value!)));
    await world.leave(two!);
    const after = vi.spyOn(world.clock, "after");
    await world.clock.advance(2_000);
    expect(await world.heartbeat(one!)).toBe("REBALANCE_IN_PROGRESS");
    expect(after.mock.calls.length).toBeLessThan(10);
  });

  test("fences its previous member id in every API", async () => {
    const world = await GroupWorld.open();
    const [old] = await staticGroup(world, 1);
    await settled(world, { groupInstanceId: "one" });
    const rejoin = await settled(world, { groupInstanceId: "one", memberId: old!.memberId });
    const sync = world.sync(old!, {}, { groupInstanceId: "one" });
    await world.clock.runUntilIdle();
    expect(joinErrorOf(rejoin)).toBe("FENCED_INSTANCE_ID");
    expect(syncErrorOf(sync)).toBe("FENCED_INSTANCE_ID");
    expect(await world.heartbeat(old!, { groupInstanceId: "one" })).toBe("FENCED_INSTANCE_ID");
    expect(await world.commit(1, { ...old!, groupInstanceId: "one" })).toEqual([
      "FENCED_INSTANCE_ID",
    ]);
    expect(await world.leave({ memberId: old!.memberId, groupInstanceId: "one" })).toEqual([
      "FENCED_INSTANCE_ID",
    ]);
    expect(await world.heartbeat(old!)).toBe("UNKNOWN_MEMBER_ID");
  });

  test("is told to skip the assignment when it restarts as the leader, from version 9", async () => {
    const world = await GroupWorld.open();
    const [, follower] = await staticGroup(world, 2);
    const back = await settled(world, { groupInstanceId: "one", version: 9 });
    expect(back.value).toMatchObject({ skipAssignment: true, leader: back.value!.memberId });
    expect(back.value!.members).toHaveLength(2);
    expect(await world.heartbeat(follower!)).toBe("NONE");
  });

  test("is given its old id as the leader below version 9, so that it does not assign", async () => {
    const world = await GroupWorld.open();
    const [old] = await staticGroup(world, 2);
    const back = await settled(world, { groupInstanceId: "one", version: 8 });
    expect(back.value).toMatchObject({
      leader: old!.memberId,
      skipAssignment: false,
      members: [],
    });
  });

  test("triggers a rebalance if its restart changes the group's protocol", async () => {
    const world = await GroupWorld.open();
    const both = [...RANGE, { name: "sticky", metadata: Buffer.alloc(0) }];
    const joins = ["one", "two"].map((groupInstanceId) =>
      world.join({ groupInstanceId, protocols: both }),
    );
    await world.clock.advance(6_000);
    const [leader] = await world.assign(joins.map(({ value }) => member(value!)));
    const back = await settled(world, { groupInstanceId: "two", protocols: [both[1]!] });
    expect(back.isSettled).toBe(false);
    expect(await world.heartbeat(leader!)).toBe("REBALANCE_IN_PROGRESS");
  });

  test("triggers a rebalance if it restarts in CompletingRebalance", async () => {
    const world = await GroupWorld.open();
    const joins = ["one", "two"].map((groupInstanceId) => world.join({ groupInstanceId }));
    await world.clock.advance(6_000);
    const waiting = world.sync(member(joins[1]!.value!), {}, { groupInstanceId: "two" });
    await world.clock.runUntilIdle();
    const back = await settled(world, { groupInstanceId: "two" });
    expect(syncErrorOf(waiting)).toBe("FENCED_INSTANCE_ID");
    expect(back.isSettled).toBe(false);
    expect(await world.heartbeat(member(joins[0]!.value!))).toBe("REBALANCE_IN_PROGRESS");
  });

  test("is recognized after a failover if it restarted during a rebalance", async () => {
    const world = await GroupWorld.open();
    const [leader] = await staticGroup(world, 2);
    world.join({ groupInstanceId: "one", memberId: leader!.memberId });
    const back = await settled(world, { groupInstanceId: "two" });
    expect(back.value!.generationId).toBe(leader!.generationId + 1);
    await expectKnownAfterFailover(world, back.value!.memberId);
  });

  test("is recognized after a failover if it rejoined after its session expired", async () => {
    const world = await GroupWorld.open();
    const [leader] = await staticGroup(world, 2);
    const one = { groupInstanceId: "one", memberId: leader!.memberId };
    for (let i = 0; i < 3; i += 1) {
      await world.clock.advance(4_000);
      await world.heartbeat(leader!, one);
    }
    const back = await settled(world, { groupInstanceId: "two" });
    await settled(world, one);
    expect(back.value!.generationId).toBe(leader!.generationId + 1);
    await expectKnownAfterFailover(world, back.value!.memberId);
  });

  test("is fenced if it is replaced while waiting in JoinGroup", async () => {
    const world = await GroupWorld.open();
    const first = await settled(world, { groupInstanceId: "one" });
    const second = await settled(world, { groupInstanceId: "one" });
    expect(joinErrorOf(first)).toBe("FENCED_INSTANCE_ID");
    await world.clock.advance(6_000);
    expect(second.value!.members).toHaveLength(1);
  });

  test("stays in the group until its session expires, even if it misses a rebalance", async () => {
    const world = await GroupWorld.open();
    const joins = ["one", "two"].map((groupInstanceId) =>
      world.join({ groupInstanceId, sessionTimeoutMs: 200_000 }),
    );
    await world.clock.advance(6_000);
    const [leader] = await world.assign(joins.map(({ value }) => member(value!)));
    const rejoin = world.join({
      memberId: leader!.memberId,
      groupInstanceId: "one",
      sessionTimeoutMs: 200_000,
    });
    await world.clock.advance(60_001);
    expect(rejoin.value!.members.map(({ groupInstanceId }) => groupInstanceId)).toEqual([
      "one",
      "two",
    ]);
  });

  test("can be removed by its instance id alone", async () => {
    const world = await GroupWorld.open();
    const members = await staticGroup(world, 2);
    expect(await world.leave({ memberId: "", groupInstanceId: "two" })).toEqual(["NONE"]);
    expect(await world.heartbeat(members[1]!)).toBe("UNKNOWN_MEMBER_ID");
    expect(await world.heartbeat(members[0]!)).toBe("REBALANCE_IN_PROGRESS");
  });

  test("keeps its membership after a failover, and still fences its previous id", async () => {
    const world = await GroupWorld.open();
    const members = await staticGroup(world, 2);
    const next = await world.failOver();
    const back = await settled(next, { groupInstanceId: "two" });
    expect(back.value!.generationId).toBe(members[1]!.generationId);
    expect(await next.heartbeat(members[1]!, { groupInstanceId: "two" })).toBe(
      "FENCED_INSTANCE_ID",
    );
    expect(await next.heartbeat(members[0]!, { groupInstanceId: "one" })).toBe("NONE");
  });
});
