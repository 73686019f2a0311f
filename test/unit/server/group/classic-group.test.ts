import { describe, expect, test } from "vitest";
import { errorName } from "../../../../src/protocol/errors/kafka-error.ts";
import {
  GroupWorld,
  joinErrorOf,
  member,
  syncErrorOf,
} from "../coordinator/support/group-world.ts";

describe("joining", () => {
  test("gives a dynamic member an id first, which it then joins with (KIP-394)", async () => {
    const world = await GroupWorld.open();
    const first = world.join({ clientId: "billing" });
    await world.clock.runUntilIdle();
    expect(joinErrorOf(first)).toBe("MEMBER_ID_REQUIRED");
    expect(first.value!.memberId).toMatch(/^billing-[0-9a-f]{8}-[0-9a-f]{4}-4/);
    const second = world.join({ memberId: first.value!.memberId });
    await world.clock.advance(3_000);
    expect(second.value).toMatchObject({
      errorCode: 0,
      generationId: 1,
      protocolType: "consumer",
      protocolName: "range",
      leader: first.value!.memberId,
      memberId: first.value!.memberId,
      skipAssignment: false,
    });
  });

  test("skips MEMBER_ID_REQUIRED below version 4", async () => {
    const world = await GroupWorld.open();
    const join = world.join({ version: 3 });
    await world.clock.advance(3_000);
    expect(joinErrorOf(join)).toBe("NONE");
  });

  test("rejects an unknown member id, whether or not the group exists", async () => {
    const world = await GroupWorld.open();
    const join = world.join({ memberId: "unknown-member" });
    await world.clock.runUntilIdle();
    expect(joinErrorOf(join)).toBe("UNKNOWN_MEMBER_ID");
    await world.stableGroup(1);
    const again = world.join({ memberId: "unknown-member" });
    await world.clock.runUntilIdle();
    expect(joinErrorOf(again)).toBe("UNKNOWN_MEMBER_ID");
  });

  test("extends the initial rebalance delay while new members arrive", async () => {
    const world = await GroupWorld.open();
    const first = await world.startMember();
    await world.clock.advance(2_000);
    const second = await world.startMember();
    await world.clock.advance(1_500);
    expect(first.isSettled).toBe(false);
    await world.clock.advance(3_000);
    expect(first.value!.generationId).toBe(1);
    expect(second.value!.generationId).toBe(1);
    expect(first.value!.members).toHaveLength(2);
    expect(second.value!.members).toEqual([]);
  });

  test("accepts a member after all others left during the initial rebalance", async () => {
    const world = await GroupWorld.open();
    const pending = world.join();
    await world.clock.runUntilIdle();
    const { memberId } = pending.value!;
    world.join({ memberId });
    await world.clock.runUntilIdle();
    expect(await world.leave({ memberId })).toEqual(["NONE"]);
    const next = await world.startMember();
    await world.clock.advance(6_000);
    expect(next.value).toMatchObject({ errorCode: 0, generationId: 1 });
  });

  test("extends the initial delay no further than the rebalance timeout", async () => {
    const world = await GroupWorld.open();
    const first = await world.startMember({ rebalanceTimeoutMs: 7_000 });
    for (let i = 0; i < 3; i += 1) {
      await world.clock.advance(2_900);
      await world.startMember({ rebalanceTimeoutMs: 7_000 });
    }
    await world.clock.advance(1_500);
    expect(first.isSettled).toBe(true);
  });

  test("completes the first join immediately if the delay is 0", async () => {
    const world = await GroupWorld.open({ initialRebalanceDelayMs: 0 });
    const join = await world.startMember();
    await world.clock.runUntilIdle();
    expect(join.value!.generationId).toBe(1);
  });

  test("elects one leader per generation, and sends the member list only to it", async () => {
    const world = await GroupWorld.open();
    const joins = [];
    for (let i = 0; i < 3; i += 1) joins.push(await world.startMember());
    await world.clock.advance(6_000);
    const leaders = joins.filter(({ value }) => value!.leader === value!.memberId);
    expect(leaders).toHaveLength(1);
    expect(new Set(joins.map(({ value }) => value!.leader)).size).toBe(1);
    expect(joins.map(({ value }) => value!.members.length).sort()).toEqual([0, 0, 3]);
  });

  test("selects by vote among the protocols that all members support", async () => {
    const world = await GroupWorld.open();
    const protocols = (...names: string[]) =>
      names.map((name) => ({ name, metadata: Buffer.from(name) }));
    const joins = [
      await world.startMember({ protocols: protocols("sticky", "range", "only-mine") }),
      await world.startMember({ protocols: protocols("range", "sticky") }),
      await world.startMember({ protocols: protocols("range", "sticky") }),
    ];
    await world.clock.advance(6_000);
    expect(joins.map(({ value }) => value!.protocolName)).toEqual(["range", "range", "range"]);
    const leader = joins.find(({ value }) => value!.members.length > 0);
    expect(leader!.value!.members.map(({ metadata }) => metadata.toString())).toEqual([
      "range",
      "range",
      "range",
    ]);
  });

  test("rejects a member without a common protocol, and leaves the group stable", async () => {
    const world = await GroupWorld.open();
    const [leader] = await world.stableGroup(1);
    const odd = world.join({ protocols: [{ name: "odd", metadata: Buffer.alloc(0) }] });
    const connect = world.join({ protocolType: "connect" });
    const none = world.join({ groupId: "new", protocols: [] });
    const untyped = world.join({ groupId: "new", protocolType: "" });
    await world.clock.runUntilIdle();
    for (const join of [odd, connect, none, untyped]) {
      expect(joinErrorOf(join)).toBe("INCONSISTENT_GROUP_PROTOCOL");
    }
    expect(await world.heartbeat(leader!)).toBe("NONE");
  });

  test("rejects out-of-range session timeouts and an empty group id", async () => {
    const world = await GroupWorld.open();
    const short = world.join({ sessionTimeoutMs: 5_999 });
    const long = world.join({ sessionTimeoutMs: 1_800_001 });
    const noGroup = world.join({ groupId: "" });
    await world.clock.runUntilIdle();
    expect(joinErrorOf(short)).toBe("INVALID_SESSION_TIMEOUT");
    expect(joinErrorOf(long)).toBe("INVALID_SESSION_TIMEOUT");
    expect(joinErrorOf(noGroup)).toBe("INVALID_GROUP_ID");
  });

  test("rejects members beyond group.max.size", async () => {
    const world = await GroupWorld.open({ maxSize: 2 });
    const members = await world.stableGroup(2);
    const third = world.join();
    await world.clock.runUntilIdle();
    expect(joinErrorOf(third)).toBe("GROUP_MAX_SIZE_REACHED");
    expect(await world.heartbeat(members[1]!)).toBe("NONE");
  });

  test("expires a pending member id after its session timeout", async () => {
    const world = await GroupWorld.open();
    const first = world.join({ sessionTimeoutMs: 6_000 });
    await world.clock.runUntilIdle();
    await world.clock.advance(6_001);
    const late = world.join({ memberId: first.value!.memberId });
    await world.clock.runUntilIdle();
    expect(joinErrorOf(late)).toBe("UNKNOWN_MEMBER_ID");
  });

  test("fails a member's waiting JoinGroup when the member sends another", async () => {
    const world = await GroupWorld.open();
    const [leader] = await world.stableGroup(2);
    const rejoin = world.join({ memberId: leader!.memberId });
    await world.clock.runUntilIdle();
    const again = world.join({ memberId: leader!.memberId });
    await world.clock.runUntilIdle();
    expect(joinErrorOf(rejoin)).toBe("REBALANCE_IN_PROGRESS");
    expect(again.isSettled).toBe(false);
  });
});

describe("rebalancing", () => {
  test("delivers the leader's assignment once it is committed", async () => {
    const world = await GroupWorld.open();
    const joins = [await world.startMember(), await world.startMember()];
    await world.clock.advance(6_000);
    const [leader, follower] = joins.map(({ value }) => member(value!));
    const waiting = world.sync(follower!);
    await world.clock.runUntilIdle();
    expect(waiting.isSettled).toBe(false);
    world.log.autoCommit = false;
    const leading = world.sync(leader!, { [leader!.memberId]: "a", [follower!.memberId]: "b" });
    await world.clock.runUntilIdle();
    expect(waiting.isSettled || leading.isSettled).toBe(false);
    world.log.commit();
    await world.clock.runUntilIdle();
    expect(waiting.value!.assignment.toString()).toBe("b");
    expect(leading.value).toMatchObject({ protocolType: "consumer", protocolName: "range" });
    expect(leading.value!.assignment.toString()).toBe("a");
  });

  test("gives an empty assignment to a member that the leader omitted", async () => {
    const world = await GroupWorld.open();
    const joins = [await world.startMember(), await world.startMember()];
    await world.clock.advance(6_000);
    const [leader, follower] = joins.map(({ value }) => member(value!));
    world.sync(leader!, { [leader!.memberId]: "all" });
    const sync = world.sync(follower!);
    await world.clock.runUntilIdle();
    expect(sync.value!.errorCode).toBe(0);
    expect(sync.value!.assignment).toHaveLength(0);
  });

  test("increments the generation on every rebalance", async () => {
    const world = await GroupWorld.open();
    const [leader] = await world.stableGroup(1);
    let generationId = leader!.generationId;
    for (let i = 0; i < 4; i += 1) {
      const rejoin = world.join({ memberId: leader!.memberId });
      await world.clock.runUntilIdle();
      expect(rejoin.value!.generationId).toBe(generationId + 1);
      generationId = rejoin.value!.generationId;
      await world.assign([member(rejoin.value!)]);
    }
  });

  test("starts when a new member joins, and is signalled through heartbeats", async () => {
    const world = await GroupWorld.open();
    const [old] = await world.stableGroup(1);
    const joining = await world.startMember();
    await world.clock.runUntilIdle();
    expect(await world.heartbeat(old!)).toBe("REBALANCE_IN_PROGRESS");
    expect(joining.isSettled).toBe(false);
    const rejoin = world.join({ memberId: old!.memberId });
    await world.clock.runUntilIdle();
    expect(rejoin.value!.generationId).toBe(old!.generationId + 1);
    expect(joining.value!.generationId).toBe(old!.generationId + 1);
  });

  test("removes members that do not rejoin within the rebalance timeout", async () => {
    const world = await GroupWorld.open();
    const members = await world.stableGroup(2, { sessionTimeoutMs: 300_000 });
    const rejoin = world.join({ memberId: members[0]!.memberId, sessionTimeoutMs: 300_000 });
    await world.clock.advance(59_000);
    expect(rejoin.isSettled).toBe(false);
    await world.clock.advance(1_001);
    expect(rejoin.value!.members.map(({ memberId }) => memberId)).toEqual([members[0]!.memberId]);
    expect(await world.heartbeat(members[1]!)).toBe("UNKNOWN_MEMBER_ID");
  });

  test("replaces a leader that does not rejoin", async () => {
    const world = await GroupWorld.open();
    const members = await world.stableGroup(2, { sessionTimeoutMs: 300_000 });
    const other = { name: "range", metadata: Buffer.from("changed") };
    const rejoin = world.join({
      memberId: members[1]!.memberId,
      protocols: [other],
      sessionTimeoutMs: 300_000,
    });
    await world.clock.advance(60_001);
    expect(rejoin.value!.leader).toBe(members[1]!.memberId);
  });

  test("removes members that do not sync within the rebalance timeout", async () => {
    const world = await GroupWorld.open();
    const joins = [];
    for (let i = 0; i < 2; i += 1) {
      joins.push(await world.startMember({ sessionTimeoutMs: 300_000 }));
    }
    await world.clock.advance(6_000);
    const [leader, follower] = joins.map(({ value }) => member(value!));
    world.sync(leader!, {});
    await world.clock.advance(60_001);
    expect(await world.heartbeat(follower!)).toBe("UNKNOWN_MEMBER_ID");
    expect(await world.heartbeat(leader!)).toBe("REBALANCE_IN_PROGRESS");
  });

  test("is not triggered by a follower that rejoins with unchanged metadata", async () => {
    const world = await GroupWorld.open();
    const members = await world.stableGroup(2);
    const rejoin = world.join({ memberId: members[1]!.memberId });
    await world.clock.runUntilIdle();
    expect(rejoin.value).toMatchObject({
      generationId: members[1]!.generationId,
      members: [],
      leader: members[0]!.memberId,
    });
    const sync = world.sync(members[1]!);
    await world.clock.runUntilIdle();
    expect(sync.value!.assignment.toString()).toBe("for 1");
    expect(await world.heartbeat(members[0]!)).toBe("NONE");
  });

  test("resends a lost JoinGroup response in CompletingRebalance", async () => {
    const world = await GroupWorld.open();
    const joins = [await world.startMember(), await world.startMember()];
    await world.clock.advance(6_000);
    const again = world.join({ memberId: joins[0]!.value!.memberId });
    await world.clock.runUntilIdle();
    expect(again.value).toEqual(joins[0]!.value);
  });

  test("fails waiting SyncGroup requests with REBALANCE_IN_PROGRESS", async () => {
    const world = await GroupWorld.open();
    const joins = [await world.startMember(), await world.startMember()];
    await world.clock.advance(6_000);
    const follower = member(joins[1]!.value!);
    const waiting = world.sync(follower);
    await world.clock.runUntilIdle();
    await world.leave({ memberId: joins[0]!.value!.memberId });
    expect(syncErrorOf(waiting)).toBe("REBALANCE_IN_PROGRESS");
  });

  test("rejects a SyncGroup with a stale generation, an unknown member or a different protocol", async () => {
    const world = await GroupWorld.open();
    const [leader] = await world.stableGroup(1);
    const { memberId, generationId } = leader!;
    const syncs = [
      world.sync({ memberId, generationId: generationId - 1 }),
      world.sync({ memberId: "unknown-member", generationId }),
      world.sync(leader!, {}, { protocolName: "sticky" }),
      world.sync(leader!, {}, { protocolType: "connect" }),
      world.sync(leader!, {}, { groupId: "elsewhere" }),
      world.sync(leader!, {}, { groupId: "" }),
    ];
    await world.clock.runUntilIdle();
    expect(syncs.map(syncErrorOf)).toEqual([
      "ILLEGAL_GENERATION",
      "UNKNOWN_MEMBER_ID",
      "INCONSISTENT_GROUP_PROTOCOL",
      "INCONSISTENT_GROUP_PROTOCOL",
      "UNKNOWN_MEMBER_ID",
      "INVALID_GROUP_ID",
    ]);
  });
});

describe("sessions", () => {
  test("removes a member that sends no heartbeat within its session timeout", async () => {
    const world = await GroupWorld.open();
    const members = await world.stableGroup(2);
    for (let i = 0; i < 4; i += 1) {
      await world.clock.advance(4_000);
      expect(await world.heartbeat(members[0]!)).toBe(i < 2 ? "NONE" : "REBALANCE_IN_PROGRESS");
    }
    expect(await world.heartbeat(members[1]!)).toBe("UNKNOWN_MEMBER_ID");
  });

  test("reads pending heartbeats before expiring sessions after a stall", async () => {
    const world = await GroupWorld.open();
    const [leader] = await world.stableGroup(1);
    world.clock.stall(15_000);
    expect(await world.heartbeat(leader!)).toBe("NONE");
    await world.clock.runUntilIdle();
    expect(await world.heartbeat(leader!)).toBe("NONE");
    await world.clock.advance(10_001);
    expect(await world.heartbeat(leader!)).toBe("UNKNOWN_MEMBER_ID");
  });

  test("counts a commit that is not yet appended as a heartbeat after a stall", async () => {
    const world = await GroupWorld.open();
    const [leader] = await world.stableGroup(1);
    world.clock.stall(15_000);
    expect(await world.commit(1, leader)).toEqual(["NONE"]);
    await world.clock.advance(1_000);
    expect(await world.heartbeat(leader!)).toBe("NONE");
  });

  test("does not expire a member that is waiting in JoinGroup", async () => {
    const world = await GroupWorld.open();
    const members = await world.stableGroup(2, { sessionTimeoutMs: 10_000 });
    const rejoin = world.join({ memberId: members[0]!.memberId });
    for (let i = 0; i < 5; i += 1) {
      await world.clock.advance(8_000);
      expect(await world.heartbeat(members[1]!)).toBe("REBALANCE_IN_PROGRESS");
    }
    const second = world.join({ memberId: members[1]!.memberId });
    await world.clock.runUntilIdle();
    expect(joinErrorOf(rejoin)).toBe("NONE");
    expect(joinErrorOf(second)).toBe("NONE");
  });

  test("still expires a silent member after a rebalance", async () => {
    const world = await GroupWorld.open();
    const [leader] = await world.stableGroup(1);
    const rejoin = world.join({ memberId: leader!.memberId });
    await world.clock.runUntilIdle();
    await world.assign([member(rejoin.value!)]);
    await world.clock.advance(10_001);
    expect(await world.heartbeat(member(rejoin.value!))).toBe("UNKNOWN_MEMBER_ID");
  });

  test("rejects heartbeats for a group without members", async () => {
    const world = await GroupWorld.open();
    expect(await world.heartbeat({ memberId: "a", generationId: 0 })).toBe("UNKNOWN_MEMBER_ID");
    const [leader] = await world.stableGroup(1);
    await world.leave(leader!);
    expect(await world.heartbeat(leader!)).toBe("UNKNOWN_MEMBER_ID");
    expect(await world.heartbeat({ memberId: "", generationId: 2 })).toBe("UNKNOWN_MEMBER_ID");
    expect(await world.heartbeat(leader!, { groupId: "" })).toBe("INVALID_GROUP_ID");
  });

  test("rejects a heartbeat with the wrong generation", async () => {
    const world = await GroupWorld.open();
    const [leader] = await world.stableGroup(1);
    const { memberId, generationId } = leader!;
    expect(await world.heartbeat({ memberId, generationId: generationId + 1 })).toBe(
      "ILLEGAL_GENERATION",
    );
  });
});

describe("leaving", () => {
  test("starts a rebalance immediately", async () => {
    const world = await GroupWorld.open();
    const members = await world.stableGroup(2);
    expect(await world.leave(members[0]!)).toEqual(["NONE"]);
    expect(await world.heartbeat(members[1]!)).toBe("REBALANCE_IN_PROGRESS");
    const rejoin = world.join({ memberId: members[1]!.memberId });
    await world.clock.runUntilIdle();
    expect(rejoin.value).toMatchObject({ leader: members[1]!.memberId, generationId: 2 });
  });

  test("handles several members in one request, each with its own result", async () => {
    const world = await GroupWorld.open();
    const members = await world.stableGroup(3);
    expect(
      await world.leave(members[0]!, { memberId: "unknown-member" }, members[1]!, {
        memberId: "",
        groupInstanceId: "unknown",
      }),
    ).toEqual(["NONE", "UNKNOWN_MEMBER_ID", "NONE", "UNKNOWN_MEMBER_ID"]);
    const rejoin = world.join({ memberId: members[2]!.memberId });
    await world.clock.runUntilIdle();
    expect(rejoin.value!.members).toHaveLength(1);
  });

  test("keeps incrementing the generation after the group has been empty", async () => {
    const world = await GroupWorld.open();
    const [leader] = await world.stableGroup(1);
    await world.leave(leader!);
    const [next] = await world.stableGroup(1);
    expect(next!.generationId).toBeGreaterThan(leader!.generationId + 1);
  });

  test("removes a pending member id without a rebalance", async () => {
    const world = await GroupWorld.open();
    const [leader] = await world.stableGroup(1);
    const pending = world.join();
    await world.clock.runUntilIdle();
    expect(await world.leave({ memberId: pending.value!.memberId })).toEqual(["NONE"]);
    expect(await world.heartbeat(leader!)).toBe("NONE");
  });

  test("fails the leaving member's waiting request, and lets the group rebalance", async () => {
    const world = await GroupWorld.open();
    const joins = [await world.startMember(), await world.startMember()];
    await world.clock.advance(6_000);
    const follower = member(joins[1]!.value!);
    const sync = world.sync(follower);
    await world.clock.runUntilIdle();
    await world.leave(follower);
    expect(syncErrorOf(sync)).toBe("UNKNOWN_MEMBER_ID");
    const rejoin = await world.startMember();
    await world.clock.runUntilIdle();
    const other = world.join({ memberId: joins[0]!.value!.memberId });
    await world.clock.runUntilIdle();
    expect([rejoin, other].map((join) => errorName(join.value!.errorCode))).toEqual([
      "NONE",
      "NONE",
    ]);
  });

  test("returns UNKNOWN_MEMBER_ID for each member of an unknown group", async () => {
    const world = await GroupWorld.open();
    expect(await world.leave({ memberId: "a" }, { memberId: "b" })).toEqual([
      "UNKNOWN_MEMBER_ID",
      "UNKNOWN_MEMBER_ID",
    ]);
  });
});
