import { describe, expect, test } from "vitest";
import { ALL_ON } from "../../../../src/server/config/switches.ts";
import { joinErrorOf, watch } from "../coordinator/support/group-world.ts";
import { idOf, partitionsOf, SESSION_TIMEOUT_MS } from "./support/consumer-world.ts";
import { ShareWorld } from "./support/share-world.ts";

const BOTH = ["topic-0", "topic-1"];

describe("membership", () => {
  test("a new member is assigned partitions once they are initialized, in Kafka's epochs", async () => {
    const world = await ShareWorld.startSharing();
    expect(await world.subscribe("a")).toMatchObject({ epoch: 2, assigned: [] });
    expect(await world.shareBeat("a")).toEqual({ epoch: 3, assigned: BOTH, intervalMs: 5_000 });
    const { endOffset } = world.log;
    expect(await world.shareBeat("a")).toEqual({
      epoch: 3,
      assigned: undefined,
      intervalMs: 5_000,
    });
    expect(world.log.endOffset).toBe(endOffset);
    expect(world.persister.startOffsets()).toEqual({ "group:topic-0": -1, "group:topic-1": -1 });
    expect(world.persister.callCount).toBe(2);
  });

  test("members share partitions if there are more members than partitions", async () => {
    const world = await ShareWorld.startSharing();
    const ids = ["a", "b", "c", "d"];
    for (const id of ids) await world.subscribe(id);
    for (const id of ids) await world.shareBeat(id);
    const assigned = ids.map((id) => world.members.get(id)!.assigned.join());
    expect(assigned.sort()).toEqual(["topic-0", "topic-0", "topic-1", "topic-1"]);
  });

  test("the partitions of a member that leaves or expires go to the others, also after a failover", async () => {
    const world = await ShareWorld.startSharing();
    for (const id of ["a", "b", "c"]) await world.subscribe(id);
    expect(await world.unsubscribe("b")).toMatchObject({ epoch: -1 });
    await world.reload();
    await world.clock.advance(SESSION_TIMEOUT_MS - 1_000);
    await world.shareBeat("a");
    await world.clock.advance(2_000);
    await world.shareBeat("a");
    expect(world.members.get("a")!.assigned).toEqual(BOTH);
    expect(await world.shareBeat("c")).toMatchObject({ error: "UNKNOWN_MEMBER_ID" });
  });

  test("a member loses an unsubscribed topic without waiting for the assignment interval", async () => {
    const world = await ShareWorld.startSharing({ assignmentIntervalMs: 1_000 });
    await world.subscribe("a");
    await world.shareBeat("a");
    const response = await world.shareBeat("a", { subscribedTopicNames: ["other"] });
    expect(response).toEqual({ epoch: 3, assigned: [], intervalMs: 500 });
  });

  test("the assignment interval delays a second member, but not the first one of an empty group", async () => {
    const world = await ShareWorld.startSharing({ assignmentIntervalMs: 1_000 });
    await world.useAndLeave();
    expect(await world.subscribe("a")).toMatchObject({ assigned: BOTH });
    expect(await world.subscribe("b")).toMatchObject({ assigned: [], intervalMs: 500 });
    await world.clock.advance(1_000);
    expect((await world.shareBeat("b")).assigned).toHaveLength(1);
  });

  test("the previous epoch is accepted and gets the assignment again, and others are fenced", async () => {
    const world = await ShareWorld.startSharing();
    await world.subscribe("a");
    await world.shareBeat("a");
    expect(await world.shareBeat("a", { memberEpoch: 2 })).toMatchObject({
      epoch: 3,
      assigned: BOTH,
    });
    for (const memberEpoch of [1, 4]) {
      expect(await world.shareBeat("a", { memberEpoch })).toMatchObject({
        error: "FENCED_MEMBER_EPOCH",
      });
    }
    expect(await world.subscribe("a")).toMatchObject({ epoch: 3, assigned: BOTH });
  });

  test("a full group rejects only new members", async () => {
    const world = await ShareWorld.startSharing({ maxSize: 1 });
    await world.subscribe("a");
    expect(await world.subscribe("b")).toEqual({
      error: "GROUP_MAX_SIZE_REACHED",
      message: "The share group has reached its maximum capacity of 1 members.",
    });
    expect(await world.subscribe("a")).toMatchObject({ assigned: BOTH });
  });

  test.each([
    [{ groupId: " " }, "INVALID_REQUEST", "GroupId can't be empty."],
    [{ rackId: "" }, "INVALID_REQUEST", "RackId can't be empty."],
    [{ memberEpoch: -2 }, "INVALID_REQUEST", "MemberEpoch is invalid."],
    [
      { memberEpoch: 0, subscribedTopicNames: [] },
      "INVALID_REQUEST",
      "SubscribedTopicNames must be set in first request.",
    ],
    [{ memberEpoch: 1 }, "GROUP_ID_NOT_FOUND", "Share group group not found."],
    [{ memberEpoch: -1 }, "GROUP_ID_NOT_FOUND", "Group group not found."],
  ])("rejects %j and creates no group", async (fields, error, message) => {
    const world = await ShareWorld.startSharing();
    expect(await world.shareBeat("a", fields)).toEqual({ error, message });
    expect(await world.list()).toEqual([]);
  });

  test("nothing is served without share.version", async () => {
    const world = await ShareWorld.startSharing();
    world.image = { ...world.image, features: new Map() };
    const disabled = { error: "UNSUPPORTED_VERSION" };
    expect(await world.subscribe("a")).toMatchObject(disabled);
    expect(await world.describeShare()).toMatchObject(disabled);
    expect(await world.alter({ 0: 1 })).toMatchObject(disabled);
  });

  test("a group is described, listed and counted, and does not expire", async () => {
    const world = await ShareWorld.startSharing();
    await world.subscribe("a");
    await world.shareBeat("a", { rackId: "rack" });
    await world.reload();
    expect(await world.describeShare()).toEqual({
      groupState: "Stable",
      groupEpoch: 3,
      assignmentEpoch: 3,
      assignorName: "simple",
      members: [
        {
          memberId: "a",
          rackId: "rack",
          memberEpoch: 3,
          clientId: "client",
          clientHost: "/10.0.0.7",
          subscribedTopicNames: ["topic"],
          assignment: { topicPartitions: [{ topicName: "topic", ...partitionsOf(0, 1)[0] }] },
        },
      ],
    });
    expect(await world.list(["Share"])).toEqual(["share Stable"]);
    expect(await world.list(["consumer"])).toEqual([]);
    expect(await world.coordinator.listProgress()).toEqual([
      { groupId: "group", memberCount: 1, topics: [] },
    ]);
    await world.clock.advance(8 * 24 * 3_600_000);
    expect(await world.list()).toEqual(["share Empty"]);
  });
});

describe("a group id has one type", () => {
  test("the APIs of other groups reject an empty share group", async () => {
    const world = await ShareWorld.startSharing();
    await world.useAndLeave();
    const notConsumer = {
      error: "GROUP_ID_NOT_FOUND",
      message: "Group group is not a consumer group.",
    };
    expect(await world.enter("a")).toEqual(notConsumer);
    expect(await world.settle(world.coordinator.describeConsumerGroups(["group"]))).toEqual([
      notConsumer,
    ]);
    expect(await world.settle(world.coordinator.describeGroups(["group"]))).toEqual([
      { error: "GROUP_ID_NOT_FOUND", message: "Group group is not a classic group." },
    ]);
    const join = world.join();
    await world.clock.runUntilIdle();
    expect(joinErrorOf(join)).toBe("INCONSISTENT_GROUP_PROTOCOL");
    expect(await world.heartbeat({ memberId: "a", generationId: 1 })).toBe("UNKNOWN_MEMBER_ID");
    expect(await world.leave({ memberId: "a" })).toEqual(["UNKNOWN_MEMBER_ID"]);
    expect(await world.commit(1)).toEqual(["GROUP_ID_NOT_FOUND"]);
    expect(await world.commitInTransaction(1)).toEqual(["GROUP_ID_NOT_FOUND"]);
    expect(await world.fetch()).toBe(-1);
    expect(await world.settle(world.coordinator.deleteOffsets("group", []))).toMatchObject({
      error: "GROUP_ID_NOT_FOUND",
    });
    expect(await world.list()).toEqual(["share Empty"]);
  });

  test.each(["classic", "consumer"])("the APIs of share groups reject a %s group", async (type) => {
    const world = await ShareWorld.startSharing();
    await (type === "classic" ? world.commit(1) : world.enter("a"));
    const notShare = { error: "GROUP_ID_NOT_FOUND", message: "Group group is not a share group." };
    expect(await world.subscribe("a")).toEqual(notShare);
    expect(await world.describeShare()).toEqual(notShare);
    expect(await world.settle(world.alter({ 0: 1 }))).toEqual(notShare);
    expect(await world.settle(world.coordinator.deleteShareOffsets("group", new Set()))).toEqual(
      notShare,
    );
  });
});

describe("initialization", () => {
  test("a member that waits for it polls soon, backs off, and skips the assignment interval", async () => {
    const world = await ShareWorld.startSharing({ assignmentIntervalMs: 1_000 });
    world.persister.isHolding = true;
    expect(await world.subscribe("a")).toMatchObject({ intervalMs: 100 });
    await world.clock.advance(700);
    expect(await world.shareBeat("a")).toEqual({ epoch: 2, assigned: undefined, intervalMs: 500 });
    world.persister.release();
    await world.clock.runUntilIdle();
    expect(await world.shareBeat("a")).toMatchObject({ assigned: BOTH, intervalMs: 5_000 });
  });

  test("in the kafka profile, a new member waits for both intervals", async () => {
    const world = await ShareWorld.startSharing({ switches: ALL_ON, assignmentIntervalMs: 1_000 });
    expect(await world.subscribe("a")).toEqual({ epoch: 2, assigned: [], intervalMs: 5_000 });
    expect(await world.shareBeat("a")).toEqual({
      epoch: 2,
      assigned: undefined,
      intervalMs: 5_000,
    });
    await world.clock.advance(1_000);
    expect(await world.shareBeat("a")).toMatchObject({ epoch: 3, assigned: BOTH });
  });

  test("an added partition starts at offset 0, and a new topic at the group's reset policy", async () => {
    const world = await ShareWorld.startSharing();
    await world.subscribe("a", ["topic", "later"]);
    world.setTopics({ topic: 3, later: 1 });
    await world.shareBeat("a");
    expect(await world.shareBeat("a")).toMatchObject({ assigned: ["later-0", ...BOTH, "topic-2"] });
    expect(world.persister.startOffsets()).toMatchObject({
      "group:topic-2": 0,
      "group:later-0": -1,
    });
    expect(world.persister.callCount).toBe(4);
  });

  test("a recreated topic is initialized as a new one, and the old one is forgotten", async () => {
    const world = await ShareWorld.startSharing();
    await world.subscribe("a");
    const topic = { ...world.image.topicsByName.get("topic")!, topicId: idOf("again") };
    world.image = {
      ...world.image,
      offset: world.image.offset + 1,
      topicsByName: new Map([["topic", topic]]),
      topicsById: new Map([[topic.topicId, topic]]),
    };
    world.coordinator.onTopicsDeleted([{ name: "topic", topicId: idOf("topic") }]);
    await world.clock.advance(1);
    await world.shareBeat("a");
    expect(await world.shareBeat("a")).toMatchObject({ assigned: ["again-0", "again-1"] });
    expect(world.persister.startOffsets()).toMatchObject({ "group:again-0": -1 });
    expect(await world.settle(world.coordinator.sharePartitions("group"))).toEqual({
      error: null,
      value: new Set([`${topic.topicId}:0`, `${topic.topicId}:1`]),
    });
  });

  test("after a failure, the whole topic is tried again a second later, and other topics are assigned", async () => {
    const world = await ShareWorld.startSharing();
    world.setTopics({ topic: 2, other: 1 });
    world.persister.errors.set("group:topic-1", "COORDINATOR_NOT_AVAILABLE");
    await world.subscribe("a", ["topic", "other"]);
    world.persister.errors.clear();
    expect(await world.shareBeat("a")).toMatchObject({ assigned: ["other-0"], intervalMs: 500 });
    expect(world.persister.callCount).toBe(3);
    await world.clock.advance(1_000);
    await world.shareBeat("a");
    expect(await world.shareBeat("a")).toMatchObject({ assigned: ["other-0", ...BOTH] });
    expect(Object.values(world.persister.startOffsets())).toEqual([-1, -1, -1]);
  });

  test.each(["a failover", "the retry interval"])(
    "a call that is delayed past %s cannot reset a partition in use",
    async (cause) => {
      const world = await ShareWorld.startSharing();
      world.persister.isHolding = true;
      await world.subscribe("a");
      world.persister.isHolding = false;
      await (cause === "a failover" ? world.reload() : world.clock.advance(30_000));
      await world.shareBeat("a");
      expect(await world.shareBeat("a")).toMatchObject({ assigned: BOTH });
      const state = world.persister.states.get("group:topic-0")!;
      world.persister.states.set("group:topic-0", { ...state, startOffset: 7 });
      world.persister.release();
      await world.clock.runUntilIdle();
      expect(world.persister.startOffsets()["group:topic-0"]).toBe(7);
    },
  );

  test("an attempt that has been replaced assigns nothing, because its successor will reset the state", async () => {
    const world = await ShareWorld.startSharing();
    world.persister.isHolding = true;
    await world.subscribe("a");
    await world.clock.advance(30_000);
    await world.shareBeat("a");
    for (const resume of world.persister.held.splice(0, 2)) resume();
    await world.clock.runUntilIdle();
    await world.shareBeat("a");
    expect(world.members.get("a")!.assigned).toEqual([]);
  });

  test("initialized partitions are not initialized again after a failover or by a later member", async () => {
    const world = await ShareWorld.startSharing();
    await world.useAndLeave();
    await world.reload();
    expect(await world.subscribe("a")).toMatchObject({ assigned: BOTH });
    expect(world.persister.callCount).toBe(2);
  });
});

describe("an operator's changes", () => {
  test("a start offset that was set for a new group survives its first member", async () => {
    const world = await ShareWorld.startSharing();
    expect(await world.settle(world.alter({ 0: 5 }))).toMatchObject({ error: null });
    await world.reload();
    expect(await world.list()).toEqual(["share Empty"]);
    await world.subscribe("a");
    expect(world.persister.startOffsets()).toEqual({ "group:topic-0": 5, "group:topic-1": 0 });
  });

  test("each reset has a higher state epoch", async () => {
    const world = await ShareWorld.startSharing();
    await world.useAndLeave();
    for (const offset of [5, 3]) {
      const before = world.persister.states.get("group:topic-0")!.stateEpoch;
      await world.settle(world.alter({ 0: offset }));
      expect(world.persister.states.get("group:topic-0")!.stateEpoch).toBeGreaterThan(before);
    }
  });

  test("a group with members, or with an operation in flight, is not changed", async () => {
    const world = await ShareWorld.startSharing();
    const attempts = () =>
      world.settle(
        Promise.all([
          world.alter({ 0: 1 }),
          world.coordinator.deleteShareOffsets("group", new Set(["topic"])),
          world.coordinator.deleteGroup("group"),
        ]),
      );
    world.persister.isHolding = true;
    await world.subscribe("a");
    for (const { error } of await attempts()) expect(error).toBe("NON_EMPTY_GROUP");
    await world.unsubscribe("a");
    for (const { error } of await attempts()) expect(error).toBe("COORDINATOR_LOAD_IN_PROGRESS");
    expect(world.persister.callCount).toBe(2);
  });

  test("deleting a group deletes its state first, and frees its id", async () => {
    const world = await ShareWorld.startSharing();
    await world.useAndLeave();
    world.persister.errors.set("group:topic-1", "COORDINATOR_NOT_AVAILABLE");
    expect(await world.settle(world.coordinator.deleteGroup("group"))).toEqual({
      error: "COORDINATOR_NOT_AVAILABLE",
    });
    await world.reload();
    expect(await world.list()).toEqual(["share Empty"]);
    world.persister.errors.clear();
    expect(await world.settle(world.coordinator.deleteGroup("group"))).toMatchObject({
      error: null,
    });
    expect(world.persister.states.size).toBe(0);
    expect(await world.commit(1)).toEqual(["NONE"]);
    await world.reload();
    expect(await world.list()).toEqual(["classic Empty"]);
  });

  test("deleting a group deletes the state of an interrupted initialization", async () => {
    const world = await ShareWorld.startSharing();
    world.persister.errors.set("group:topic-1", "REQUEST_TIMED_OUT");
    await world.useAndLeave();
    world.persister.errors.clear();
    expect(world.persister.states.size).toBe(1);
    await world.settle(world.coordinator.deleteGroup("group"));
    expect(world.persister.states.size).toBe(0);
  });

  test("a member that joins during a deletion keeps the group, and gets new state afterwards", async () => {
    const world = await ShareWorld.startSharing();
    await world.useAndLeave();
    world.persister.isHolding = true;
    const deletion = watch(world.coordinator.deleteGroup("group"));
    await world.clock.runUntilIdle();
    expect(await world.subscribe("a")).toMatchObject({ assigned: [] });
    expect(world.persister.held).toHaveLength(2);
    world.persister.release();
    await world.clock.runUntilIdle();
    expect(deletion.value).toEqual({ error: "NON_EMPTY_GROUP" });
    await world.shareBeat("a");
    expect(await world.shareBeat("a")).toMatchObject({ assigned: BOTH });
    expect(world.persister.states.size).toBe(2);
  });

  test("a request that waits for the share coordinator fails when the group coordinator moves", async () => {
    const world = await ShareWorld.startSharing();
    world.persister.isHolding = true;
    const altered = world.alter({ 0: 5 });
    await world.clock.runUntilIdle();
    await world.reload();
    expect(await altered).toEqual({ error: "NOT_COORDINATOR" });
  });
});
