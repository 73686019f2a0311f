import { describe, expect, test, vi } from "vitest";
import { offsetOf } from "../coordinator/support/group-world.ts";
import {
  ConsumerWorld,
  type HeartbeatFields,
  idOf,
  partitionsOf,
  REBALANCE_TIMEOUT_MS,
  SESSION_TIMEOUT_MS,
} from "./support/consumer-world.ts";
import { ALL_OFF, ALL_ON } from "../../../../src/server/config/switches.ts";

/** Member a, in epoch 2, has been told to revoke partition 1. Member b, in epoch 3, waits for it. */
async function revoking(): Promise<ConsumerWorld> {
  const world = await ConsumerWorld.start();
  expect(await world.enter("a")).toEqual({ epoch: 2, assigned: partitionsOf(0, 1) });
  expect(await world.enter("b")).toEqual({ epoch: 3, assigned: [] });
  expect(await world.beat("a", 2)).toEqual({ epoch: 2, assigned: partitionsOf(0) });
  return world;
}

function owning(...partitions: number[]): HeartbeatFields {
  return { topicPartitions: partitionsOf(...partitions) };
}

function matching(subscribedTopicRegex: string): HeartbeatFields {
  return { subscribedTopicNames: [], subscribedTopicRegex };
}

function commitOf(memberId: string, generationId: number, partitionIndex: number) {
  return {
    memberId,
    generationId,
    offsets: [{ ...offsetOf("topic", partitionIndex, 5), topicId: idOf("topic") }],
  };
}

describe("reconciliation", () => {
  test("moves a partition only after its owner reports the revocation", async () => {
    const world = await revoking();
    await world.beat("a", 2);
    await world.beat("a", 2, owning(0, 1));
    expect(await world.beat("b", 3)).toEqual({ epoch: 3 });
    expect(await world.list()).toEqual(["consumer Reconciling"]);
    expect(await world.beat("a", 2, owning(0))).toEqual({ epoch: 3 });
    expect(await world.beat("b", 3)).toEqual({ epoch: 3, assigned: partitionsOf(1) });
    expect(await world.list(["Consumer"])).toEqual(["consumer Stable"]);
    expect(await world.list(["classic"])).toEqual([]);
  });

  test.each([
    ["durable", ALL_OFF, partitionsOf(0), partitionsOf(1)],
    ["kafka", ALL_ON, undefined, undefined],
  ] as const)(
    "repeats an unconfirmed assignment, except in the kafka profile (%s)",
    async (_profile, switches, kept, gained) => {
      const world = await ConsumerWorld.start({ switches });
      await world.enter("a");
      await world.beat("a", 2, owning(0, 1));
      await world.enter("b");
      // Each member misses one response. Its epoch has not changed, so nothing fences it.
      await world.beat("a", 2);
      expect(await world.beat("a", 2)).toEqual({ epoch: 2, assigned: kept });
      await world.beat("a", 2, owning(0));
      await world.beat("b", 3);
      expect(await world.beat("b", 3)).toEqual({ epoch: 3, assigned: gained });
      await world.beat("b", 3, owning(1));
      expect(await world.beat("a", 3)).toEqual({ epoch: 3 });
      expect(await world.beat("b", 3)).toEqual({ epoch: 3 });
    },
  );

  test("fences any other epoch than the current one, except after a lost response", async () => {
    const world = await revoking();
    await world.beat("a", 2, owning(0));
    expect(await world.beat("a", 2, owning(0))).toEqual({ epoch: 3 });
    expect((await world.beat("a", 2, owning(0, 1))).error).toBe("FENCED_MEMBER_EPOCH");
    expect((await world.beat("a", 1, owning(0))).error).toBe("FENCED_MEMBER_EPOCH");
    expect((await world.beat("a", 4, owning(0))).error).toBe("FENCED_MEMBER_EPOCH");
  });

  test.each([false, true])(
    "removes a member that never revokes (failover: %s)",
    async (failsOver) => {
      const world = await revoking();
      if (failsOver) await world.reload();
      await world.clock.advance(REBALANCE_TIMEOUT_MS - 1_000);
      expect((await world.beat("a", 2, owning(0, 1))).epoch).toBe(2);
      await world.clock.advance(2_000);
      expect((await world.beat("a", 2)).error).toBe("UNKNOWN_MEMBER_ID");
      expect((await world.beat("b", 3)).assigned).toEqual(partitionsOf(0, 1));
    },
  );

  test("assigns at once to the first member of a group that has become empty", async () => {
    const world = await ConsumerWorld.start({
      timingMs: (name) => (name === "session.timeout.ms" ? SESSION_TIMEOUT_MS : 5_000),
    });
    await world.enter("a");
    await world.beat("a", -1);
    expect(await world.describe()).toMatchObject({ groupEpoch: 3, assignmentEpoch: 3 });
    expect(await world.enter("b")).toEqual({ epoch: 4, assigned: partitionsOf(0, 1) });
  });

  test("follows a topic that grows and is deleted", async () => {
    const world = await ConsumerWorld.start();
    await world.enter("a");
    world.setTopics({ topic: 2, other: 1 });
    expect(await world.beat("a", 2, owning(0, 1))).toEqual({ epoch: 2 });
    world.setTopics({ topic: 3 });
    expect(await world.beat("a", 2)).toEqual({ epoch: 3, assigned: partitionsOf(0, 1, 2) });
    world.setTopics({});
    expect((await world.beat("a", 3)).assigned).toEqual([]);
  });

  test("reserves a static member's partitions until its session expires", async () => {
    const world = await ConsumerWorld.start();
    const instance = { instanceId: "pod-0" };
    await world.enter("a", instance);
    expect((await world.enter("b", instance)).error).toBe("UNRELEASED_INSTANCE_ID");
    await world.beat("a", -2, instance);
    expect(await world.enter("b", instance)).toEqual({ epoch: 2, assigned: partitionsOf(0, 1) });
    expect((await world.beat("a", 2, instance)).error).toBe("FENCED_INSTANCE_ID");
    await world.beat("b", -2, instance);
    await world.clock.advance(SESSION_TIMEOUT_MS + 1_000);
    expect(await world.list()).toEqual(["consumer Empty"]);
  });

  test.each([
    ["range", 3],
    ["uniform", 2],
  ])("a static member that returns with the assignor %s gets epoch %i", async (name, epoch) => {
    const world = await ConsumerWorld.start();
    const instance = { instanceId: "pod-0" };
    await world.enter("a", instance);
    await world.beat("a", -2, instance);
    expect((await world.enter("b", { ...instance, serverAssignor: name })).epoch).toBe(epoch);
  });

  test("keeps the epoch if a member's new assignor is outvoted", async () => {
    const world = await ConsumerWorld.start();
    for (const memberId of ["a", "b", "c"])
      await world.enter(memberId, { serverAssignor: "range" });
    await world.beat("c", 4, { serverAssignor: "uniform" });
    expect((await world.describe())?.groupEpoch).toBe(4);
  });
});

describe("regular expressions", () => {
  test("match whole names of describable topics, including new ones", async () => {
    const world = await ConsumerWorld.start();
    const others = { topaz: 1, stopic: 1 };
    world.setTopics(others);
    world.mayDescribe = (topic) => topic !== "topaz";
    await world.enter("a", matching("top.*"));
    world.setTopics({ ...others, topic: 1 });
    await world.clock.advance(5_000);
    const { epoch } = await world.beat("a", 1);
    expect((await world.beat("a", epoch!)).assigned).toEqual(partitionsOf(0));
  });

  test("that are slow leave most of the time to other requests", async () => {
    const world = await ConsumerWorld.start();
    world.setTopics({ first: 1, second: 1 });
    // Each topic takes 100 ms.
    const mayDescribe = vi.fn(() => true);
    const nowMs = world.clock.nowMs.bind(world.clock);
    world.clock.nowMs = () => nowMs() + 100 * mayDescribe.mock.calls.length;
    world.mayDescribe = mayDescribe;
    await world.enter("a", matching(".*"));
    await world.clock.advance(300);
    expect(mayDescribe).toHaveBeenCalledTimes(1);
    await world.clock.advance(300);
    expect(mayDescribe).toHaveBeenCalledTimes(2);
  });

  test("do not backtrack", async () => {
    const world = await ConsumerWorld.start();
    world.setTopics({ ["a".repeat(249)]: 1, topic: 1 });
    const { epoch } = await world.enter("a", matching("(a+)+b|topic"));
    expect((await world.beat("a", epoch!)).assigned).toEqual(partitionsOf(0));
  });
});

describe("rejections", () => {
  test.each<[string, HeartbeatFields, string]>([
    ["a blank member id", { memberId: " " }, "INVALID_REQUEST"],
    ["owned partitions", owning(0), "INVALID_REQUEST"],
    ["no subscription", { subscribedTopicNames: null }, "INVALID_REQUEST"],
    [
      "too many topics",
      { subscribedTopicNames: Array.from({ length: 50_001 }, () => "t") },
      "INVALID_REQUEST",
    ],
    ["an unknown assignor", { serverAssignor: "x".repeat(32_767) }, "UNSUPPORTED_ASSIGNOR"],
    ["a malformed regex", matching("("), "INVALID_REGULAR_EXPRESSION"],
    ["a huge regex", matching("(abc){1000}".repeat(500)), "INVALID_REGULAR_EXPRESSION"],
  ])("a join with %s creates no group", async (_name, fields, expected) => {
    const world = await ConsumerWorld.start();
    const { error, message } = await world.enter("a", fields);
    expect(error).toBe(expected);
    expect(Buffer.byteLength(message!)).toBeLessThanOrEqual(32_767);
    expect(await world.list()).toEqual([]);
  });

  test("a full group accepts only its members", async () => {
    const world = await ConsumerWorld.start({ maxSize: 1 });
    await world.enter("a");
    expect((await world.enter("b")).error).toBe("GROUP_MAX_SIZE_REACHED");
    expect((await world.enter("a")).epoch).toBe(2);
  });

  test("a full group accepts a static member that takes its own place", async () => {
    const world = await ConsumerWorld.start({ maxSize: 1 });
    const instance = { instanceId: "pod-0" };
    await world.enter("a", instance);
    expect((await world.enter("b", instance)).error).toBe("UNRELEASED_INSTANCE_ID");
    await world.beat("a", -2, instance);
    expect((await world.enter("c", { instanceId: "pod-1" })).error).toBe("GROUP_MAX_SIZE_REACHED");
    expect(await world.enter("b", instance)).toEqual({ epoch: 2, assigned: partitionsOf(0, 1) });
  });

  test("the protocol is unsupported until group.version is finalized", async () => {
    const world = await ConsumerWorld.start();
    world.image = { ...world.image, features: new Map() };
    expect((await world.enter("a")).error).toBe("UNSUPPORTED_VERSION");
  });
});

describe("offsets", () => {
  test("an older epoch may commit only partitions that the member has kept", async () => {
    const world = await revoking();
    await world.beat("a", 2, owning(0));
    expect(await world.commit(5, commitOf("a", 2, 0))).toEqual(["NONE"]);
    expect(await world.commit(5, commitOf("a", 2, 1))).toEqual(["STALE_MEMBER_EPOCH"]);
    const inTransaction = (apiVersion: number): Promise<unknown> =>
      world.commitInTransaction(5, { ...commitOf("a", 2, 1), apiVersion });
    expect(await inTransaction(5)).toEqual(["ILLEGAL_GENERATION"]);
    expect(await inTransaction(6)).toEqual(["STALE_MEMBER_EPOCH"]);
    const query = { groupId: "group", topics: null, memberId: "a", memberEpoch: 2 };
    expect((await world.coordinator.fetchOffsets(query, false)).error).toBe("STALE_MEMBER_EPOCH");
  });

  test("only a transaction may commit without naming a member", async () => {
    const world = await revoking();
    expect(await world.commit(5)).toEqual(["UNKNOWN_MEMBER_ID"]);
    expect(await world.commitInTransaction(5)).toEqual(["NONE"]);
  });

  test.each(["deletion", "expiration"])(
    "%s removes a group only once it is empty",
    async (cause) => {
      const world = await ConsumerWorld.start(
        {},
        { offsetsRetentionMs: 1_000, offsetsRetentionCheckIntervalMs: 1_000 },
      );
      const remove = () =>
        cause === "deletion"
          ? world.settle(world.coordinator.deleteGroup("group"))
          : world.clock.advance(5_000);
      await world.enter("a");
      await world.commit(5, commitOf("a", 2, 0));
      await remove();
      expect(await world.fetch()).toBe(5);
      expect(await world.coordinator.listProgress()).toMatchObject([{ memberCount: 1 }]);
      await world.beat("a", -1);
      await remove();
      await world.reload();
      expect([await world.fetch(), await world.list()]).toEqual([-1, []]);
    },
  );
});

test("a coordinator whose leader lease has expired confirms no assignment", async () => {
  const world = await ConsumerWorld.start();
  const { epoch } = await world.enter("a");
  world.log.mayAck = false;
  expect(await world.beat("a", epoch!)).toMatchObject({ error: "NOT_COORDINATOR" });
  world.log.mayAck = true;
  expect(await world.beat("a", epoch!, owning(0, 1))).toEqual({ epoch });
});

test("a group does not keep subscribed names that are too long to name a topic", async () => {
  const world = await ConsumerWorld.start();
  const longest = "t".repeat(249);
  await world.enter("a", { subscribedTopicNames: [longest, `${longest}t`] });
  expect((await world.describe())?.members[0]?.subscribedTopicNames).toEqual([longest]);
});
