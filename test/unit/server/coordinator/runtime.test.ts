import { describe, expect, test } from "vitest";
import { eventLoopTick } from "../../../../src/base/clock.ts";
import { DiskError } from "../../../../src/base/disk.ts";
import type { Uuid } from "../../../../src/base/ids.ts";
import { errorName, KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import { batchCompression, stampBatch } from "../../../../src/protocol/records/batch.ts";
import { buildBatch, encodeBatch } from "../../../../src/protocol/records/batch-builder.ts";
import type { OffsetToCommit } from "../../../../src/server/group/shard/commands.ts";
import { OTHER_TOPIC_ID, TOPIC_ID } from "../../replica/support.ts";
import {
  GroupWorld,
  joinErrorOf,
  member,
  offsetOf,
  syncErrorOf,
  watch,
} from "./support/group-world.ts";
import { MemoryLog } from "./support/memory-log.ts";

describe("loading", () => {
  test("returns retriable errors while the log is being replayed", async () => {
    const log = new MemoryLog();
    let open!: () => void;
    log.gate = new Promise((resolve) => (open = resolve));
    const before = await GroupWorld.open();
    await before.commit(5);
    for (const batch of before.log.batches) log.append(Buffer.from(batch));
    const world = await GroupWorld.open({}, log);
    const join = world.join();
    const sync = world.sync({ memberId: "a", generationId: 1 });
    expect(await world.commit(6)).toEqual(["COORDINATOR_LOAD_IN_PROGRESS"]);
    await expect(world.fetch()).rejects.toThrow("COORDINATOR_LOAD_IN_PROGRESS");
    await expect(world.fetch("group", true)).rejects.toThrow("COORDINATOR_LOAD_IN_PROGRESS");
    expect(joinErrorOf(join)).toBe("COORDINATOR_LOAD_IN_PROGRESS");
    expect(syncErrorOf(sync)).toBe("REBALANCE_IN_PROGRESS");
    expect(await world.heartbeat({ memberId: "a", generationId: 1 })).toBe("NONE");
    open();
    await world.clock.runUntilIdle();
    expect(await world.fetch()).toBe(5);
  });

  test("yields to the event loop every 5 ms", async () => {
    const before = await GroupWorld.open();
    for (let i = 0; i < 20; i += 1) await before.commit(i, { groupId: `group-${i}` });
    const world = new GroupWorld({}, before.log);
    world.clock.tickMs = 1;
    world.coordinator.onLeadership(0, 1, world.log);
    for (let i = 0; i < 100 && world.clock.pollCount === 0; i += 1) await Promise.resolve();
    expect(world.clock.pollCount).toBe(1);
    expect(world.clock.nowMs()).toBeLessThan(10);
    world.clock.tickMs = 0;
    await world.clock.runUntilIdle();
    expect(await world.fetch("group-19")).toBe(19);
  });

  test("holds all responses until the records above the high watermark are committed", async () => {
    const before = await GroupWorld.open();
    await before.commit(1);
    before.log.autoCommit = false;
    before.startCommit(2);
    await before.clock.runUntilIdle();
    const world = new GroupWorld({}, before.log);
    world.coordinator.onLeadership(0, 1, before.log);
    await world.clock.runUntilIdle();
    await expect(world.fetch()).rejects.toThrow("COORDINATOR_LOAD_IN_PROGRESS");
    const later = world.startCommit(3, { groupId: "other" });
    await world.clock.runUntilIdle();
    expect(later.isSettled).toBe(false);
    before.log.commit();
    await world.clock.runUntilIdle();
    expect(await world.fetch()).toBe(2);
    expect(later.value).toEqual({ error: null, value: [0] });
  });

  test("serves no older state while the loaded records wait for the leader lease", async () => {
    const before = await GroupWorld.open();
    await before.commit(1);
    const { log } = before;
    log.highWatermark = 0;
    const world = await GroupWorld.open({}, log);
    // Without the lease, the high watermark advances but `whenCommitted` does not resolve.
    log.mayAck = false;
    log.highWatermark = log.endOffset;
    const describeGroup = () => world.coordinator.describeGroups(["group"]);
    expect(await describeGroup()).toEqual([{ error: "NOT_COORDINATOR" }]);
    log.mayAck = true;
    expect(await describeGroup()).toEqual([{ error: "COORDINATOR_LOAD_IN_PROGRESS" }]);
    log.commit();
    await world.clock.runUntilIdle();
    expect(await describeGroup()).toMatchObject([{ value: { groupState: "Empty" } }]);
  });

  test("does not serve an unreadable partition", async () => {
    const log = new MemoryLog();
    const before = await GroupWorld.open({}, log);
    await before.commit(1);
    log.readError = new KafkaError("KAFKA_STORAGE_ERROR");
    const world = await GroupWorld.open({}, log);
    expect(await world.commit(2)).toEqual(["NOT_COORDINATOR"]);
  });

  test("loads a corrupt partition once it has been repaired", async () => {
    const log = new MemoryLog();
    await (await GroupWorld.open({}, log)).commit(1);
    const corruption = new KafkaError("CORRUPT_MESSAGE");
    log.readError = new KafkaError("NOT_LEADER_OR_FOLLOWER", "awaits repair", {
      cause: corruption,
    });
    const world = await GroupWorld.open({}, log);
    for (const next of [corruption, null]) {
      await expect(world.fetch()).rejects.toThrow("COORDINATOR_LOAD_IN_PROGRESS");
      log.readError = next;
      await world.clock.advance(1_000);
    }
    expect(await world.fetch()).toBe(1);
  });

  test("loads a partition after a read error has passed", async () => {
    const log = new MemoryLog();
    await (await GroupWorld.open({}, log)).commit(1);
    const cause = new DiskError("EIO", "00000000000000000000.log", "read");
    log.readError = new KafkaError("KAFKA_STORAGE_ERROR", cause.message, { cause });
    const world = await GroupWorld.open({}, log);
    log.readError = null;
    await world.clock.advance(1_000);
    expect(await world.fetch()).toBe(1);
  });

  test("closes while a load waits for a repair", async () => {
    const log = new MemoryLog();
    await (await GroupWorld.open({}, log)).commit(1);
    log.readError = new KafkaError("CORRUPT_MESSAGE");
    const world = await GroupWorld.open({}, log);
    const closed = watch(world.coordinator.close());
    await world.clock.advance(1_000);
    expect(closed.isSettled).toBe(true);
  });

  test("fails on a batch with an invalid checksum", async () => {
    const log = new MemoryLog();
    await (await GroupWorld.open({}, log)).commit(1);
    log.batches[0]!.writeUInt8(log.batches[0]!.readUInt8(70) ^ 1, 70);
    expect(await (await GroupWorld.open({}, log)).commit(2)).toEqual(["NOT_COORDINATOR"]);
  });

  test("fails on a malformed record but skips an unknown record type", async () => {
    const log = new MemoryLog();
    const keyOfType = (type: number) => Buffer.from([0, type, 0, 1, 65]);
    log.append(buildBatch({ records: [{ key: keyOfType(3), value: null }], timestampMs: 0 }));
    expect(await (await GroupWorld.open({}, log)).commit(2)).toEqual(["NONE"]);
    log.append(
      buildBatch({ records: [{ key: keyOfType(2), value: Buffer.from([0]) }], timestampMs: 0 }),
    );
    expect(await (await GroupWorld.open({}, log)).commit(2)).toEqual(["NOT_COORDINATOR"]);
  });
});

/** Builds an empty batch, like those that compaction leaves behind. */
function emptyBatch(baseOffset: number): Buffer {
  const noProducer = { producerId: -1, producerEpoch: -1, baseSequence: -1, leaderEpoch: 0 };
  const times = { baseTimestamp: 0, maxTimestamp: 0 };
  const header = { ...noProducer, ...times, attributes: 0, lastOffsetDelta: 4, recordCount: 0 };
  return encodeBatch({ ...header, baseOffset }, Buffer.alloc(0));
}

describe("loading a compacted log", () => {
  /**
   * Builds a log with one commit batch at each of the given offsets, each for a different group.
   */
  async function compactedLog(offsets: readonly number[]): Promise<MemoryLog> {
    const log = new MemoryLog();
    for (const offset of offsets) {
      const world = await GroupWorld.open();
      await world.commit(offset, { groupId: `group-${offset}` });
      const batch = Buffer.from(world.log.batches[0]!);
      stampBatch(batch, 0, offset, 0);
      log.batches.push(batch);
    }
    log.commit();
    return log;
  }

  test("skips offset gaps and empty batches", async () => {
    const log = await compactedLog([3, 10, 50]);
    log.batches.splice(2, 0, emptyBatch(20));
    const world = await GroupWorld.open({}, log);
    expect(await Promise.all([3, 10, 50].map((offset) => world.fetch(`group-${offset}`)))).toEqual([
      3, 10, 50,
    ]);
  });

  test("tolerates a gap at the end of the log, and loads records appended after it", async () => {
    const log = await compactedLog([3, 10]);
    log.compactedEnd = 100;
    log.highWatermark = 100;
    const world = await GroupWorld.open({}, log);
    expect(await world.fetch("group-10")).toBe(10);
    const [late] = (await compactedLog([100])).batches;
    log.batches.push(late!);
    log.commit();
    expect(await (await GroupWorld.open({}, log)).fetch("group-100")).toBe(100);
  });

  test("fails on a gap above the high watermark", async () => {
    const log = await compactedLog([3]);
    log.compactedEnd = 100;
    log.highWatermark = 50;
    const world = await GroupWorld.open({}, log);
    expect(await world.commit(1)).toEqual(["NOT_COORDINATOR"]);
  });
});

describe("leadership", () => {
  test("returns NOT_COORDINATOR if another broker leads or __consumer_offsets does not exist", async () => {
    const world = new GroupWorld();
    expect(await world.commit(1)).toEqual(["NOT_COORDINATOR"]);
    world.partitionCount = null;
    expect(await world.commit(1)).toEqual(["NOT_COORDINATOR"]);
    await expect(world.fetch()).rejects.toThrow("NOT_COORDINATOR");
  });

  test("fails all waiting requests with NOT_COORDINATOR on resignation", async () => {
    const world = await GroupWorld.open();
    const joins = [await world.startMember({ groupId: "a" }), await world.startMember()];
    await world.clock.advance(1_000);
    world.log.autoCommit = false;
    const commit = world.startCommit(1, { groupId: "simple" });
    await world.clock.runUntilIdle();
    world.coordinator.onResignation(0);
    await world.clock.runUntilIdle();
    expect(joins.map(joinErrorOf)).toEqual(["NOT_COORDINATOR", "NOT_COORDINATOR"]);
    expect(commit.value).toEqual({ error: "NOT_COORDINATOR" });
    expect(await world.commit(2)).toEqual(["NOT_COORDINATOR"]);
    world.log.commit();
    await world.clock.advance(60_000);
    expect(world.log.batches).toHaveLength(3);
  });

  test("does not append a staged commit after resignation", async () => {
    const world = await GroupWorld.open();
    const commit = world.startCommit(1);
    world.coordinator.onResignation(0);
    await world.clock.runUntilIdle();
    expect(commit.value).toEqual({ error: "NOT_COORDINATOR" });
    expect(world.log.batches).toHaveLength(0);
  });

  test("keeps the group state when the same leader moves to a later epoch", async () => {
    const world = await GroupWorld.open();
    const [leader, follower] = await world.stableGroup(2);
    expect(await world.leave(follower!)).toEqual(["NONE"]);
    world.log.autoCommit = false;
    const commit = world.startCommit(1, { groupId: "simple" });
    await world.clock.runUntilIdle();
    world.coordinator.onLeadership(0, 1, world.log);
    world.log.commit();
    await world.clock.runUntilIdle();
    expect(commit.value).toEqual({ error: null, value: [0] });
    expect(await world.heartbeat(follower!)).toBe("UNKNOWN_MEMBER_ID");
    const join = world.join(leader);
    await world.clock.runUntilIdle();
    expect(join.value!.members).toHaveLength(1);
  });

  test("reloads after another leader, and ignores an earlier epoch", async () => {
    const world = await GroupWorld.open();
    await world.commit(1);
    const log = new MemoryLog();
    log.batches.push(...world.log.batches);
    log.commit();
    world.coordinator.onLeadership(0, 5, log);
    expect(await world.fetch().catch(String)).toContain("COORDINATOR_LOAD_IN_PROGRESS");
    await world.clock.runUntilIdle();
    world.coordinator.onLeadership(0, 4, new MemoryLog());
    await world.clock.runUntilIdle();
    expect(await world.fetch()).toBe(1);
  });

  test("fails waiting requests on close and ignores later leadership", async () => {
    const world = await GroupWorld.open();
    const join = await world.startMember();
    await world.clock.runUntilIdle();
    await world.coordinator.close();
    await world.clock.runUntilIdle();
    expect(joinErrorOf(join)).toBe("NOT_COORDINATOR");
    await world.coordinator.close();
    world.coordinator.onLeadership(0, 9, world.log);
    expect(await world.commit(1)).toEqual(["NOT_COORDINATOR"]);
  });
});

describe("writing to the log", () => {
  test("appends the commits of one event loop tick as one batch", async () => {
    const world = await GroupWorld.open();
    const commits = Array.from({ length: 50 }, (_, index) =>
      world.startCommit(index, { groupId: `group-${index}` }),
    );
    await world.clock.runUntilIdle();
    expect(commits.every(({ value }) => value?.error === null)).toBe(true);
    expect(world.log.batches).toHaveLength(1);
    expect(world.log.recordCount).toBe(50);
  });

  test.each(["gzip", "snappy", "lz4", "zstd"] as const)(
    "compresses batches with %s",
    async (compression) => {
      const log = new MemoryLog();
      const world = new GroupWorld({ compression }, log);
      world.coordinator.onLeadership(0, 0, log);
      while (!(await world.commit(5)).includes("NONE")) await eventLoopTick();
      expect(log.batches.map((batch) => batchCompression(batch))).toEqual([compression]);
      const next = await world.failOver();
      expect(await next.fetch()).toBe(5);
    },
  );

  test("splits records into batches of at most maxBatchBytes", async () => {
    const world = await GroupWorld.open({ maxBatchBytes: 400 });
    const commits = Array.from({ length: 10 }, (_, index) =>
      world.startCommit(index, { groupId: `group-${index}` }),
    );
    await world.clock.runUntilIdle();
    expect(commits.every(({ value }) => value?.error === null)).toBe(true);
    expect(world.log.batches.length).toBeGreaterThan(2);
    expect(world.log.batches.every((batch) => batch.length <= 400)).toBe(true);
  });

  test("rolls back the state after a rejected append, and keeps serving", async () => {
    const world = await GroupWorld.open();
    await world.commit(1);
    world.log.appendError = new KafkaError("NOT_ENOUGH_REPLICAS");
    const commits = [world.startCommit(2), world.startCommit(3, { groupId: "new" })];
    await world.clock.runUntilIdle();
    for (const { value } of commits) expect(value).toEqual({ error: "COORDINATOR_NOT_AVAILABLE" });
    world.log.appendError = null;
    expect(await world.fetch()).toBe(1);
    expect(await world.fetch("group", true)).toBe(1);
    expect(await world.commit(0, { groupId: "new", generationId: 1, memberId: "x" })).toEqual([
      "GROUP_ID_NOT_FOUND",
    ]);
    expect(await world.commit(4)).toEqual(["NONE"]);
  });

  test("does not fail read-only requests that shared a tick with a rejected commit", async () => {
    const world = await GroupWorld.open();
    const [leader] = await world.stableGroup(1);
    await world.commit(1, { groupId: "simple" });
    world.log.appendError = new KafkaError("NOT_ENOUGH_REPLICAS");
    for (let i = 0; i < 3; i += 1) {
      await world.clock.advance(9_000);
      const commit = world.startCommit(2, { groupId: "simple" });
      const fetch = world.fetch("simple", true);
      expect(await world.heartbeat(leader!)).toBe("NONE");
      expect(await fetch).toBe(1);
      expect(commit.value).toEqual({ error: "COORDINATOR_NOT_AVAILABLE" });
    }
  });

  test("starts a new rebalance if the assignment is rejected", async () => {
    const world = await GroupWorld.open();
    const joins = [await world.startMember(), await world.startMember()];
    await world.clock.advance(6_000);
    const [leader, follower] = joins.map(({ value }) => member(value!));
    const waiting = world.sync(follower!);
    await world.clock.runUntilIdle();
    world.log.appendError = new KafkaError("NOT_ENOUGH_REPLICAS");
    const leading = world.sync(leader!, {});
    await world.clock.runUntilIdle();
    expect(syncErrorOf(leading)).toBe("COORDINATOR_NOT_AVAILABLE");
    expect(syncErrorOf(waiting)).toBe("COORDINATOR_NOT_AVAILABLE");
    world.log.appendError = null;
    expect(await world.heartbeat(follower!)).toBe("REBALANCE_IN_PROGRESS");
  });

  test("retries a session expiry whose records were rejected", async () => {
    const world = await GroupWorld.open();
    const [leader] = await world.stableGroup(1);
    world.log.appendError = new KafkaError("NOT_ENOUGH_REPLICAS");
    await world.clock.advance(11_000);
    world.log.appendError = null;
    expect(await world.heartbeat({ ...leader!, generationId: 77 })).toBe("ILLEGAL_GENERATION");
    await world.clock.advance(1_000);
    expect(await world.heartbeat(leader!)).toBe("UNKNOWN_MEMBER_ID");
  });

  test("retries the deletion of a topic's offsets after a rejection", async () => {
    const world = await GroupWorld.open();
    await world.commit(1);
    world.log.appendError = new KafkaError("NOT_ENOUGH_REPLICAS");
    world.coordinator.onTopicsDeleted([{ name: "topic", topicId: TOPIC_ID }]);
    await world.clock.advance(2_000);
    expect(await world.fetch()).toBe(1);
    world.log.appendError = null;
    await world.clock.advance(1_000);
    expect(await world.fetch()).toBe(-1);
  });

  test("keeps the offsets of a recreated topic when a deletion is retried late", async () => {
    const world = await GroupWorld.open();
    const commitFor = (topicId: Uuid, ...offsets: OffsetToCommit[]) =>
      world.commit(0, { offsets: offsets.map((offset) => ({ ...offset, topicId })) });
    await commitFor(TOPIC_ID, offsetOf("topic", 0, 5), offsetOf("topic", 1, 5));
    world.log.appendError = new KafkaError("NOT_ENOUGH_REPLICAS");
    world.coordinator.onTopicsDeleted([{ name: "topic", topicId: TOPIC_ID }]);
    await world.clock.runUntilIdle();
    world.log.appendError = null;
    expect(await commitFor(OTHER_TOPIC_ID, offsetOf("topic", 0, 1))).toEqual(["NONE"]);
    await world.clock.advance(1_000);
    expect(await world.fetchAll()).toEqual(["topic-0=1"]);
  });

  test("times out the response to a slow commit, which can still succeed", async () => {
    const world = await GroupWorld.open({ writeTimeoutMs: 5_000 });
    world.log.autoCommit = false;
    const commit = world.startCommit(1);
    await world.clock.advance(4_999);
    expect(commit.isSettled).toBe(false);
    await world.clock.advance(2);
    expect(commit.value).toEqual({ error: "COORDINATOR_NOT_AVAILABLE" });
    expect(await world.fetch()).toBe(-1);
    world.log.commit();
    await world.clock.runUntilIdle();
    expect(await world.fetch()).toBe(1);
  });

  test("times out each response separately while the high watermark is stalled", async () => {
    const world = await GroupWorld.open({ writeTimeoutMs: 5_000 });
    const [leader] = await world.stableGroup(1);
    world.log.autoCommit = false;
    world.startCommit(1, leader);
    await world.clock.advance(6_000);
    for (let i = 0; i < 3; i += 1) {
      const heartbeat = world.startHeartbeat(leader!);
      await world.clock.advance(4_999);
      expect(heartbeat.isSettled).toBe(false);
      await world.clock.advance(2);
      expect(errorName(heartbeat.value!.errorCode)).toBe("COORDINATOR_NOT_AVAILABLE");
    }
    const heartbeat = world.startHeartbeat(leader!);
    world.log.commit();
    await world.clock.runUntilIdle();
    expect(errorName(heartbeat.value!.errorCode)).toBe("NONE");
    expect(await world.fetch()).toBe(1);
  });

  test("limits group changes while the high watermark is stalled", async () => {
    const world = await GroupWorld.open();
    const [leader] = await world.stableGroup(1);
    world.log.autoCommit = false;
    world.startCommit(1, leader);
    await world.clock.advance(5_001);
    const joins = Array.from({ length: 1_001 }, () => world.join());
    const heartbeat = world.startHeartbeat(leader!);
    await world.clock.runUntilIdle();
    const rejected = joins.filter(({ isSettled }) => isSettled).map(joinErrorOf);
    expect(new Set(rejected)).toEqual(new Set(["COORDINATOR_NOT_AVAILABLE"]));
    expect(joins[0]!.isSettled || heartbeat.isSettled).toBe(false);
    world.log.commit();
    await world.clock.runUntilIdle();
    expect(errorName(heartbeat.value!.errorCode)).toBe("NONE");
    const later = world.join();
    await world.clock.runUntilIdle();
    expect([joins[0]!, later].map(joinErrorOf)).toEqual([
      "MEMBER_ID_REQUIRED",
      "MEMBER_ID_REQUIRED",
    ]);
  });

  test("reloads from the log after an append fails to commit", async () => {
    const world = await GroupWorld.open();
    await world.commit(1);
    world.log.autoCommit = false;
    const commit = world.startCommit(2);
    await world.clock.runUntilIdle();
    world.log.lose(new KafkaError("UNKNOWN_SERVER_ERROR"));
    await world.clock.runUntilIdle();
    expect(commit.value).toEqual({ error: "UNKNOWN_SERVER_ERROR" });
    await expect(world.fetch()).rejects.toThrow("COORDINATOR_LOAD_IN_PROGRESS");
    world.log.commit();
    await world.clock.runUntilIdle();
    expect(await world.fetch()).toBe(2);
  });

  test("stops serving if an append fails because leadership or the disk is lost", async () => {
    for (const name of ["NOT_LEADER_OR_FOLLOWER", "KAFKA_STORAGE_ERROR"] as const) {
      const world = await GroupWorld.open();
      world.log.autoCommit = false;
      const commit = world.startCommit(2);
      await world.clock.runUntilIdle();
      world.log.lose(new KafkaError(name));
      await world.clock.runUntilIdle();
      expect(commit.value).toEqual({ error: "NOT_COORDINATOR" });
      expect(await world.commit(3)).toEqual(["NOT_COORDINATOR"]);
    }
  });

  test("holds a response until earlier records are committed", async () => {
    const world = await GroupWorld.open();
    const [leader] = await world.stableGroup(1);
    world.log.autoCommit = false;
    const commit = world.startCommit(1, leader);
    await world.clock.runUntilIdle();
    const heartbeat = world.startHeartbeat(leader!);
    await world.clock.runUntilIdle();
    expect(heartbeat.isSettled || commit.isSettled).toBe(false);
    world.log.commit();
    await world.clock.runUntilIdle();
    expect(heartbeat.isSettled && commit.isSettled).toBe(true);
  });
});

test("a failover restores a group's last generation, assignments and offsets", async () => {
  const world = await GroupWorld.open();
  const members = await world.stableGroup(2);
  await world.commit(42, members[1]);
  const next = await world.failOver();
  expect(await next.heartbeat(members[0]!)).toBe("NONE");
  expect(await next.fetch()).toBe(42);
  const sync = next.sync(members[1]!);
  await next.clock.runUntilIdle();
  expect(sync.value!.assignment.toString()).toBe("for 1");
  await next.clock.advance(10_001);
  expect(await next.heartbeat(members[0]!)).toBe("UNKNOWN_MEMBER_ID");
});

test("a group larger than group.max.size rebalances after a failover", async () => {
  const world = await GroupWorld.open();
  const members = await world.stableGroup(3);
  const next = await world.failOver({ maxSize: 2 });
  expect(await next.heartbeat(members[0]!)).toBe("REBALANCE_IN_PROGRESS");
  const joins = members.map(({ memberId }) => next.join({ memberId }));
  await next.clock.runUntilIdle();
  expect(joinErrorOf(joins[2]!)).toBe("GROUP_MAX_SIZE_REACHED");
  expect(joins.slice(0, 2).map(joinErrorOf)).toEqual(["NONE", "NONE"]);
});
