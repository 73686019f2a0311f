import { describe, expect, test } from "vitest";
import { KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import {
  batchProducerId,
  isControl,
  isTransactional,
} from "../../../../src/protocol/records/batch.ts";
import { fc } from "../../../support/fast-check.ts";
import { volume } from "../../../support/volume.ts";
import { OTHER_TOPIC_ID, TOPIC_ID } from "../../replica/support.ts";
import { GroupWorld, member, offsetOf, watch } from "../coordinator/support/group-world.ts";
import { MemoryLog } from "../coordinator/support/memory-log.ts";

const UNSTABLE = "UNSTABLE_OFFSET_COMMIT";

describe("a transactional offset", () => {
  test.each([
    ["commit", 9],
    ["abort", 5],
  ] as const)(
    "is pending until the %s marker, also across failovers",
    async (outcome, expected) => {
      const first = await GroupWorld.open();
      const expectPending = async (world: GroupWorld): Promise<void> => {
        expect(await world.fetch()).toBe(5);
        await expect(world.fetch("group", true)).rejects.toThrow(UNSTABLE);
      };
      await first.commit(5);
      expect(await first.commitInTransaction(9)).toEqual(["NONE"]);
      await expectPending(first);
      const second = await first.failOver();
      await expectPending(second);
      expect((await second.endTransaction(outcome)).value).toBe("NONE");
      expect(await second.fetch("group", true)).toBe(expected);
      expect(await (await second.failOver()).fetch("group", true)).toBe(expected);
    },
  );

  test("is not affected by another producer's marker, and leaves other groups stable", async () => {
    const world = await GroupWorld.open();
    await world.commitInTransaction(9);
    await world.endTransaction("commit", { producerId: 2 });
    await expect(world.fetch("group", true)).rejects.toThrow(UNSTABLE);
    expect(await world.fetch("other", true)).toBe(-1);
  });

  test("takes effect together with all others of its transaction", async () => {
    const world = await GroupWorld.open();
    await world.commitInTransaction(0, { offsets: [offsetOf("a", 0, 1), offsetOf("b", 1, 2)] });
    await world.commitInTransaction(3, { groupId: "other" });
    await world.endTransaction("commit");
    expect(await world.fetchAll()).toEqual(["a-0=1", "b-1=2"]);
    expect(await world.fetchAll("other")).toEqual(["topic-0=3"]);
  });

  test("is not revived by the producer's next transaction after an abort", async () => {
    const world = await GroupWorld.open();
    await world.commitInTransaction(9);
    await world.endTransaction("abort");
    await world.commitInTransaction(0, { offsets: [offsetOf("topic", 1, 4)] });
    await world.endTransaction("commit");
    expect(await world.fetchAll()).toEqual(["topic-1=4"]);
  });

  test("gets its own batch, after the plain commits of the same tick", async () => {
    const world = await GroupWorld.open();
    world.startCommit(5);
    await world.commitInTransaction(9, { producerId: 7 });
    world.startCommit(6);
    await world.endTransaction("abort", { producerId: 7 });
    const batches = world.log.batches.map((batch) => [
      batchProducerId(batch),
      isTransactional(batch),
      isControl(batch),
    ]);
    expect(batches).toEqual([
      [-1, false, false],
      [7, true, false],
      [-1, false, false],
      [7, true, true],
    ]);
  });

  test("is not pending if the log rejects it, or its metadata is too large", async () => {
    const world = await GroupWorld.open({ offsetMetadataMaxBytes: 3 });
    const offsets = [offsetOf("topic", 0, 9, "long")];
    expect(await world.commitInTransaction(0, { offsets })).toEqual(["OFFSET_METADATA_TOO_LARGE"]);
    world.log.appendError = new KafkaError("INVALID_PRODUCER_EPOCH");
    expect(await world.commitInTransaction(9)).toEqual(["INVALID_PRODUCER_EPOCH"]);
    expect(await world.fetch("group", true)).toBe(-1);
    expect(world.log.batches).toEqual([]);
  });
});

describe("a marker", () => {
  test("is neither acknowledged nor visible before it is committed", async () => {
    const world = await GroupWorld.open();
    await world.commitInTransaction(9);
    world.log.autoCommit = false;
    const ended = await world.endTransaction("commit");
    const stable = watch(world.coordinator.fetchOffsets({ groupId: "group", topics: null }, true));
    expect(await world.fetch()).toBe(-1);
    expect([ended.isSettled, stable.isSettled]).toEqual([false, false]);
    const next = await world.failOver();
    expect(ended.value).toBe("NOT_LEADER_OR_FOLLOWER");
    await expect(next.fetch("group", true)).rejects.toThrow(UNSTABLE);
  });

  test("that is loaded from above the high watermark delays stable reads", async () => {
    const before = await GroupWorld.open();
    await before.commitInTransaction(9);
    before.log.autoCommit = false;
    await before.endTransaction("commit");
    const world = await GroupWorld.open({}, before.log);
    const stable = watch(world.coordinator.fetchOffsets({ groupId: "group", topics: null }, true));
    await world.clock.runUntilIdle();
    expect(stable.isSettled).toBe(false);
    world.log.commit();
    expect(await world.fetch("group", true)).toBe(9);
  });

  test("that the log rejects leaves the offsets pending", async () => {
    const world = await GroupWorld.open();
    await world.commitInTransaction(9);
    world.log.appendError = new KafkaError("TRANSACTION_COORDINATOR_FENCED");
    expect((await world.endTransaction("abort")).value).toBe("TRANSACTION_COORDINATOR_FENCED");
    world.log.appendError = null;
    await world.endTransaction("commit");
    expect(await world.fetch()).toBe(9);
  });

  test("gets a retriable error while the shard is absent or loading", async () => {
    const world = await GroupWorld.open();
    await world.commit(1);
    world.coordinator.onResignation(0);
    expect((await world.endTransaction("commit")).value).toBe("NOT_LEADER_OR_FOLLOWER");
    world.log.gate = new Promise(() => {});
    world.coordinator.onLeadership(0, 0, world.log);
    expect((await world.endTransaction("commit")).value).toBe("NOT_LEADER_OR_FOLLOWER");
  });
});

describe("verification", () => {
  test("writes nothing if the transaction ends while it is being verified", async () => {
    const world = await GroupWorld.open();
    world.verifyWrite = () =>
      Promise.resolve(() => {
        throw new KafkaError("INVALID_TXN_STATE");
      });
    expect(await world.commitInTransaction(9)).toEqual(["INVALID_TXN_STATE"]);
    expect(world.log.batches).toEqual([]);
  });

  test("lets no marker come between the guard and the append", async () => {
    const world = await GroupWorld.open();
    let batchCount = -1;
    world.verifyWrite = () =>
      Promise.resolve(() => queueMicrotask(() => (batchCount = world.log.batches.length)));
    await world.commitInTransaction(9);
    expect(batchCount).toBe(1);
  });

  test("rejects a commit without a producer id or group id", async () => {
    const world = await GroupWorld.open();
    expect(await world.commitInTransaction(9, { producerId: -1 })).toEqual([
      "INVALID_PRODUCER_ID_MAPPING",
    ]);
    expect(await world.commitInTransaction(9, { groupId: "" })).toEqual(["INVALID_GROUP_ID"]);
  });
});

describe("consumer fencing (KIP-447)", () => {
  test("rejects an unknown member, an old generation and a replaced instance", async () => {
    const world = await GroupWorld.open();
    const join = world.join({ groupInstanceId: "static" });
    await world.clock.advance(3_000);
    const current = { ...member(join.value!), groupInstanceId: "static" };
    await world.assign([current]);
    const errorOf = async (changed: object) =>
      (await world.commitInTransaction(9, { ...current, ...changed }))[0];
    expect(await errorOf({ memberId: "gone", groupInstanceId: null })).toBe("UNKNOWN_MEMBER_ID");
    expect(await errorOf({ generationId: current.generationId - 1 })).toBe("ILLEGAL_GENERATION");
    expect(await errorOf({ memberId: "replaced" })).toBe("FENCED_INSTANCE_ID");
    expect(await world.fetch("group", true)).toBe(-1);
    expect(await errorOf({})).toBe("NONE");
  });

  test("accepts a commit without a member, and one during a rebalance", async () => {
    const world = await GroupWorld.open();
    const join = await world.startMember();
    await world.clock.advance(3_000);
    expect(await world.commit(9, member(join.value!))).toEqual(["REBALANCE_IN_PROGRESS"]);
    expect(await world.commitInTransaction(9, member(join.value!))).toEqual(["NONE"]);
    expect(await world.commitInTransaction(9)).toEqual(["NONE"]);
  });
});

describe("deletion", () => {
  const deletions: Record<string, (world: GroupWorld) => unknown> = {
    DeleteGroups: ({ coordinator }) => coordinator.deleteGroup("group"),
    OffsetDelete: ({ coordinator }) =>
      coordinator.deleteOffsets("group", [{ topic: "topic", partitionIndex: 0 }]),
    DeleteTopics: ({ coordinator }) =>
      coordinator.onTopicsDeleted([{ name: "topic", topicId: TOPIC_ID }]),
  };

  test.each(Object.entries(deletions))(
    "%s deletes a pending offset for good",
    async (_name, remove) => {
      const world = await GroupWorld.open();
      await world.commitInTransaction(9);
      remove(world);
      await world.clock.runUntilIdle();
      expect(await world.fetch("group", true)).toBe(-1);
      await world.endTransaction("commit");
      expect(await world.fetchAll()).toEqual([]);
      expect(await (await world.failOver()).fetchAll()).toEqual([]);
    },
  );

  test("of a topic spares a pending offset for its successor with the same name", async () => {
    const world = await GroupWorld.open();
    await world.commit(0, { offsets: [{ ...offsetOf("topic", 0, 5), topicId: TOPIC_ID }] });
    await world.commitInTransaction(0, {
      offsets: [{ ...offsetOf("topic", 0, 2), topicId: OTHER_TOPIC_ID }],
    });
    world.coordinator.onTopicsDeleted([{ name: "topic", topicId: TOPIC_ID }]);
    await world.endTransaction("commit");
    expect(await world.fetch()).toBe(2);
  });

  test("by retention waits for the transaction, for offsets and for groups", async () => {
    const world = await GroupWorld.open({
      offsetsRetentionMs: 1_000,
      offsetsRetentionCheckIntervalMs: 1_000,
    });
    const groups = async () => {
      const found = await world.coordinator.describeGroups(["group", "only-pending"]);
      return found.map((result) => result.error === null && result.value !== null);
    };
    await world.commit(0, { offsets: [offsetOf("topic", 0, 5), offsetOf("topic", 1, 6)] });
    await world.commitInTransaction(9);
    await world.commitInTransaction(9, { groupId: "only-pending" });
    await world.clock.advance(5_000);
    expect(await world.fetchAll()).toEqual(["topic-0=5"]);
    expect(await groups()).toEqual([true, true]);
    await world.endTransaction("abort");
    await world.clock.advance(5_000);
    expect(await groups()).toEqual([false, false]);
  });
});

/** A record for the one offset key of the property test. Null `offset` is a tombstone. */
interface Written {
  readonly batch: Buffer;
  readonly offset: number | null;
  /** The producer whose marker the record is waiting for, or the marker's outcome. */
  status: number | "commit" | "abort";
}

test("the last committed record wins, in memory, after a reload and after compaction", async () => {
  const step = fc.record({
    kind: fc.constantFrom(
      "plain",
      "pending",
      "pending",
      "pending",
      "commit",
      "commit",
      "abort",
      "delete",
    ),
    producerId: fc.nat(2),
  });
  await fc.assert(
    fc.property(fc.array(step, { minLength: 4, maxLength: 16 }), async (steps) => {
      const world = await GroupWorld.open();
      const written: Written[] = [];
      const lastCommitted = () => written.findLast(({ status }) => status === "commit");
      for (const [offset, { kind, producerId }] of steps.entries()) {
        if (kind === "commit" || kind === "abort") {
          await world.endTransaction(kind, { producerId });
          for (const record of written) if (record.status === producerId) record.status = kind;
        } else {
          const index = world.log.batches.length;
          if (kind === "plain") await world.commit(offset);
          else if (kind === "pending") await world.commitInTransaction(offset, { producerId });
          else
            void world.coordinator.deleteOffsets("group", [{ topic: "topic", partitionIndex: 0 }]);
          await world.clock.runUntilIdle();
          const batch = world.log.batches[index];
          const status = kind === "pending" ? producerId : "commit";
          if (batch !== undefined)
            written.push({ batch, offset: kind === "delete" ? null : offset, status });
        }
        expect(await world.fetch()).toBe(lastCommitted()?.offset ?? -1);
      }
      const expected = lastCommitted()?.offset ?? -1;
      const reloaded = await world.failOver();
      expect(await reloaded.fetch()).toBe(expected);
      // Compaction keeps a key's last committed record, markers, and records of open transactions.
      const obsolete = written.filter(
        (record) => typeof record.status === "string" && record !== lastCommitted(),
      );
      const compacted = new MemoryLog();
      compacted.batches.push(
        ...world.log.batches.filter((batch) => !obsolete.some((record) => record.batch === batch)),
      );
      compacted.commit();
      expect(await (await GroupWorld.open({}, compacted)).fetch()).toBe(expected);
    }),
    { numRuns: volume(150) },
  );
});
