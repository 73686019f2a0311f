import { beforeEach, describe, expect, test, vi } from "vitest";
import { eventLoopTick } from "../../../../src/base/clock.ts";
import { KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import { REPLICATION_SERVICE } from "../../../../src/replica/stream/replication-codec.ts";
import { CREDIT_BYTES } from "../../../../src/replica/stream/replication-messages.ts";
import { encodeHello } from "../../../../src/rpc/hello.ts";
import {
  TestFollowerLog,
  type TestFollowerLogOptions,
  TestLeaderPartition,
  topicOf,
} from "./support.ts";
import { helloOf, StreamWorld, type TestFollower, type TestLeader } from "./world.ts";

const MIB = 1024 * 1024;

describe("replication streams", () => {
  let world: StreamWorld;
  let leader: TestLeader;
  let follower: TestFollower;

  beforeEach(async () => {
    world = new StreamWorld();
    leader = await world.leader(1);
    follower = world.follower(2);
  });

  function lead(topic: number, led = new TestLeaderPartition(), at = leader): TestLeaderPartition {
    at.partitions.lead(topicOf(topic), led);
    return led;
  }

  function follow(
    topic: number,
    options: Partial<TestFollowerLogOptions> = {},
    by = follower,
  ): TestFollowerLog {
    const followed = new TestFollowerLog(by.clock, topicOf(topic), 0, options);
    by.receivers.follow(1, followed);
    return followed;
  }

  function expectEqual(led: TestLeaderPartition, followed: TestFollowerLog): void {
    expect(followed.log.logEndOffset).toBe(led.log.logEndOffset);
    expect(followed.log.batches.length).toBe(led.log.batches.length);
    for (const [index, { bytes }] of followed.log.batches.entries()) {
      expect(bytes.equals(led.log.batches[index]!.bytes)).toBe(true);
    }
    expect(followed.problems).toEqual([]);
  }

  /**
   * Lets the follower's disk write for several rounds, then checks that everything arrived and the
   * credit was never exceeded.
   */
  async function expectWritten(
    leaderPartitions: readonly TestLeaderPartition[],
    all: readonly TestFollowerLog[],
    rounds: number,
    maxInFlightBytes = CREDIT_BYTES,
  ): Promise<void> {
    for (let round = 0; round < rounds; round += 1) {
      for (const followed of all) followed.writeAll();
      await world.nodes.runFor(20);
    }
    for (const [index, led] of leaderPartitions.entries()) expectEqual(led, all[index]!);
    expect(leader.wire.maxInFlightBytes).toBeLessThanOrEqual(maxInFlightBytes);
  }

  test("reports a full disk when it first discards records in a session", async () => {
    const led = lead(0);
    const followed = follow(0);
    followed.isDiskFull = true;
    await world.nodes.runFor(50);
    expect(led.diskFullReports).toEqual([]);
    for (const fill of [1, 2]) {
      led.append({ count: 3, fill });
      await world.nodes.runFor(50);
      expect(led.diskFullReports).toEqual([2]);
    }
    followed.isDiskFull = false;
    follower.receivers.follow(1, followed);
    await world.nodes.runFor(50);
    expectEqual(led, followed);
    expect(led.diskFullReports).toEqual([2]);
  });

  test.each([
    [true, [2]],
    [false, []],
  ])(
    "drops a log with isDiskFull=%s, and reports only a full disk",
    async (isDiskFull, reports) => {
      const led = lead(0);
      const followed = follow(0);
      await world.nodes.runFor(50);
      followed.isDiskFull = isDiskFull;
      follower.receivers.unfollow(followed);
      await world.nodes.runFor(50);
      expect(led.sessions.size).toBe(0);
      expect(led.diskFullReports).toEqual(reports);
    },
  );

  test("replicates existing and new records in order, with the high watermark", async () => {
    const led = lead(0);
    for (let index = 0; index < 5; index += 1) led.append({ count: 3, fill: index });
    const followed = follow(0);
    await world.nodes.runFor(50);
    expectEqual(led, followed);
    for (let index = 0; index < 100; index += 1) {
      led.append({ fill: index });
      if (index % 10 === 0) await world.nodes.runFor(1);
    }
    led.setHighWatermark(40);
    await world.nodes.runFor(50);
    expectEqual(led, followed);
    expect(followed.highWatermark).toBe(40);
    expect(led.progress.get(2)).toEqual({ received: 115, safe: 115 });
    expect(led.unreleasedCount).toBe(0);
    expect([leader.warnings, follower.warnings, leader.wire.problems]).toEqual([[], [], []]);
  });

  test("batches many partitions into few messages", async () => {
    const leaderPartitions = Array.from({ length: 100 }, (_, topic) => lead(topic));
    for (const led of leaderPartitions) led.append();
    const all = leaderPartitions.map((_, topic) => follow(topic));
    await world.nodes.runFor(50);
    for (const [index, led] of leaderPartitions.entries()) expectEqual(led, all[index]!);
    expect(leader.wire.messages.length).toBeLessThan(15);
    expect(leader.wire.openedCount).toBe(1);
  });

  test("sends a changed high watermark or log start offset without records", async () => {
    const led = lead(0);
    led.append({ count: 10 });
    led.append({ count: 10 });
    const followed = follow(0);
    await world.nodes.runFor(50);
    leader.wire.messages.length = 0;
    led.setHighWatermark(10);
    await world.nodes.runFor(50);
    led.removeBefore(10);
    await world.nodes.runFor(50);
    expect(followed.highWatermark).toBe(10);
    expect(leader.wire.frames).toMatchObject([
      { highWatermark: 10, logStartOffset: 0 },
      { highWatermark: 10, logStartOffset: 10 },
    ]);
    expect(leader.wire.recordBytes).toBe(0);
  });

  test("with waitsForFetch, no partition is sent more until the follower has written", async () => {
    world = new StreamWorld();
    leader = await world.leader(1, undefined, { waitsForFetch: true });
    follower = world.follower(2);
    const led = [lead(0), lead(1)];
    const followed = [0, 1].map((topic) => follow(topic, { writeMs: Infinity }));
    led[0]!.append();
    await world.nodes.runFor(50);
    led[0]!.append();
    // The parts of a large batch must not wait for each other.
    led[1]!.append({ sizeBytes: 4 * MIB });
    await world.nodes.runFor(50);
    expect(followed.map(({ log }) => log.logEndOffset)).toEqual([1, 0]);
    await expectWritten(led, followed, 10);
  });

  describe("a lingering high watermark update", () => {
    let led: TestLeaderPartition;

    beforeEach(async () => {
      world = new StreamWorld();
      leader = await world.leader(1, undefined, { watermarkLingerMs: 200 });
      led = lead(0);
      led.append({ count: 10 });
      led.append({ count: 10 });
      follow(0, {}, world.follower(2));
      await world.nodes.runFor(500);
      leader.wire.messages.length = 0;
      led.setHighWatermark(10);
      await world.nodes.runFor(100);
    });

    test("is sent once, with the next records", async () => {
      led.append();
      await world.nodes.runFor(500);
      expect(leader.wire.frames).toMatchObject([{ highWatermark: 10 }]);
      expect(leader.wire.recordBytes).toBeGreaterThan(0);
    });

    test("is sent alone after the linger time, however often it has changed", async () => {
      led.setHighWatermark(20);
      await world.nodes.runFor(110);
      expect(leader.wire.frames).toMatchObject([{ highWatermark: 20 }]);
    });

    test("does not delay a log start offset update", async () => {
      led.removeBefore(10);
      await world.nodes.runFor(10);
      expect(leader.wire.frames).toMatchObject([{ highWatermark: 10, logStartOffset: 10 }]);
    });

    test("is sent at once if the ISR has no spare replica", async () => {
      led.hasSpareReplica = false;
      led.setHighWatermark(20);
      await world.nodes.runFor(10);
      expect(leader.wire.frames).toMatchObject([{ highWatermark: 20 }]);
    });
  });

  test("sends nothing for an idle partition", async () => {
    const led = lead(0);
    led.append();
    follow(0);
    await world.nodes.runFor(1_000);
    const messageCount = leader.wire.messages.length;
    const readCount = led.readCount;
    await world.nodes.runFor(600_000);
    expect(leader.wire.messages.length).toBe(messageCount);
    expect(led.readCount).toBe(readCount);
    expect(world.nodes.net.openedCount).toBe(1);
  });

  test("stops at the credit limit and resumes when the follower has written", async () => {
    const leaderPartitions = [lead(0), lead(1), lead(2)];
    for (const led of leaderPartitions)
      for (let i = 0; i < 80; i += 1) led.append({ sizeBytes: 200_000 });
    const all = leaderPartitions.map((_, topic) => follow(topic, { writeMs: Infinity }));
    await world.nodes.runFor(2_000);
    expect(leader.wire.recordBytes).toBeGreaterThan(CREDIT_BYTES / 2);
    expect(leader.wire.recordBytes).toBeLessThanOrEqual(CREDIT_BYTES);
    await expectWritten(leaderPartitions, all, 100);
    expect(leader.wire.problems).toEqual([]);
  });

  test("serves a new partition however many wait on a stalled follower disk", async () => {
    const stuck = Array.from({ length: 40 }, (_, topic) => lead(topic));
    for (const led of stuck) for (let i = 0; i < 20; i += 1) led.append({ sizeBytes: 20_000 });
    const waiting = stuck.map((_, topic) => follow(topic, { writeMs: Infinity }));
    await world.nodes.runFor(1_000);
    const led = lead(stuck.length);
    const followed = follow(stuck.length);
    for (let i = 0; i < 100; i += 1) {
      led.append({ sizeBytes: 20_000 });
      await world.nodes.runFor(5);
    }
    await world.nodes.runFor(100);
    expectEqual(led, followed);
    await expectWritten(stuck, waiting, 20);
  });

  test.each([
    { what: "a few busy partitions", count: 4, batchCount: 100, sizeBytes: 50_000 },
    { what: "two hundred quiet partitions", count: 200, batchCount: 1, sizeBytes: 50_000 },
    { what: "partitions with large batches", count: 20, batchCount: 5, sizeBytes: 1_000_000 },
  ])(
    "$what on a stalled follower disk do not block catch-up on another disk",
    async ({ count, batchCount, sizeBytes }) => {
      const stuck = Array.from({ length: count }, (_, topic) => lead(topic));
      for (const led of stuck) {
        for (let i = 0; i < batchCount; i += 1) led.append({ sizeBytes });
      }
      const waiting = stuck.map((_, topic) =>
        follow(topic, { writeMs: Infinity, directory: "/stuck" }),
      );
      const led = lead(count);
      const followed = follow(count, { directory: "/healthy" });
      await world.nodes.runFor(1_000);
      for (let i = 0; i < 200; i += 1) led.append({ sizeBytes: 50_000 });
      led.setHighWatermark(led.log.logEndOffset);
      await world.nodes.runFor(1_000);
      expectEqual(led, followed);
      // One window for each directory, and two overflow batches.
      await expectWritten(stuck, waiting, 50, 2 * CREDIT_BYTES + 2 * sizeBytes);
    },
  );

  test("does not block in-sync partitions behind a batch that lacks credit", async () => {
    const stuck = [lead(0), lead(1), lead(2)];
    const large = lead(3);
    const small = lead(4);
    for (const led of stuck) led.append({ sizeBytes: 3_000_000 });
    const waiting = stuck.map((_, topic) =>
      follow(topic, { writeMs: Infinity, directory: "/stuck" }),
    );
    const healthy = [follow(3, { directory: "/healthy" }), follow(4, { directory: "/healthy" })];
    await world.nodes.runFor(1_000);
    large.append({ sizeBytes: 3_000_000 });
    for (let i = 0; i < 100; i += 1) {
      small.append({ sizeBytes: 20_000 });
      await world.nodes.runFor(5);
    }
    await world.nodes.runFor(100);
    expectEqual(small, healthy[1]!);
    await expectWritten([...stuck, large], [...waiting, healthy[0]!], 20, 2 * CREDIT_BYTES);
  });

  test.each([
    { count: 1, sizeBytes: 5 * MIB, directory: "/healthy" },
    { count: 1, sizeBytes: 9 * MIB, directory: "/healthy" },
    { count: 1, sizeBytes: 9 * MIB, directory: "/stuck" },
    { count: 3, sizeBytes: 3 * MIB, directory: "/healthy" },
    { count: 700, sizeBytes: 15_000, directory: "/healthy" },
  ])(
    "$count stalled partitions with batches of $sizeBytes bytes block neither small nor large batches in $directory",
    async ({ count, sizeBytes, directory }) => {
      const stuck = Array.from({ length: count }, (_, index) => {
        const led = new TestLeaderPartition();
        for (let i = 0; i < 2; i += 1) led.append({ sizeBytes });
        return lead(2 + index, led);
      });
      const waiting = stuck.map((_, index) =>
        follow(2 + index, { writeMs: Infinity, directory: "/stuck" }),
      );
      await world.nodes.runFor(1_000);
      expect(leader.wire.recordBytes).toBeLessThanOrEqual(CREDIT_BYTES + 2 * sizeBytes);
      const small = lead(0);
      const large = lead(1);
      const healthy = [follow(0, { directory }), follow(1, { directory })];
      large.append({ sizeBytes: 9 * MIB });
      for (let i = 0; i < 20; i += 1) small.append({ sizeBytes: 20_000 });
      await world.nodes.runFor(1_000);
      expectEqual(small, healthy[0]!);
      expectEqual(large, healthy[1]!);
      await expectWritten(stuck, waiting, 20, 2 * CREDIT_BYTES + 9 * MIB + 2 * sizeBytes);
      expect([follower.warnings, leader.wire.openedCount]).toEqual([[], 1]);
    },
  );

  test("keeps the reserve for small batches while many large ones wait in the same directory", async () => {
    for (let topic = 1; topic <= 12; topic += 1) {
      lead(topic).append({ sizeBytes: MIB });
      follow(topic, { writeMs: Infinity });
    }
    await world.nodes.runFor(1_000);
    const led = lead(0);
    led.append();
    const followed = follow(0);
    await world.nodes.runFor(100);
    expectEqual(led, followed);
  });

  test("splits a batch larger than the whole credit, and serves other partitions in between", async () => {
    const large = lead(0);
    const small = lead(1);
    const all = [follow(0), follow(1)];
    await world.nodes.runFor(50);
    large.append({ sizeBytes: CREDIT_BYTES + 2 * MIB });
    large.append();
    for (let index = 0; index < 5; index += 1) small.append({ sizeBytes: 300_000 });
    await world.nodes.runFor(3_000);
    expectEqual(large, all[0]!);
    expectEqual(small, all[1]!);
    expect(Math.max(...leader.wire.messageBytes)).toBeLessThan(2.1 * MIB);
    const { frames } = leader.wire;
    expect(frames.findLastIndex(({ slot }) => slot === 1)).toBeLessThan(
      frames.findLastIndex(({ isPartial }) => isPartial === true),
    );
    expect(large.unreleasedCount).toBe(0);
  });

  test("sends a large batch again after the connection breaks in the middle of it", async () => {
    const led = lead(0);
    const followed = follow(0);
    await world.nodes.runFor(50);
    world.nodes.net.links.delay("node-1", "node-2", 100);
    led.append({ sizeBytes: CREDIT_BYTES });
    await world.nodes.runFor(150);
    expect(leader.wire.frames.at(-1)?.isPartial).toBe(true);
    world.nodes.net.breakConnections("node-1", "node-2");
    await world.nodes.runFor(10_000);
    expectEqual(led, followed);
    expect(led.unreleasedCount).toBe(0);
  });

  test("blocks only its own partition when a read hangs", async () => {
    const hanging = lead(0);
    const quick = lead(1);
    let resume: () => void = () => undefined;
    hanging.append();
    hanging.beforeRead = () => new Promise((resolve) => (resume = resolve));
    const all = [follow(0), follow(1)];
    for (let index = 0; index < 200; index += 1) {
      quick.append({ sizeBytes: 100_000 });
      await world.nodes.runFor(1);
    }
    await world.nodes.runFor(50);
    expectEqual(quick, all[1]!);
    expect(all[0]!.log.batches).toEqual([]);
    hanging.beforeRead = () => Promise.resolve();
    resume();
    await eventLoopTick();
    await world.nodes.runFor(50);
    expectEqual(hanging, all[0]!);
  });

  test("frees the credit of hung reads when their partitions move to another leader", async () => {
    const hanging = Array.from({ length: 40 }, (_, index) => lead(1 + index));
    for (const [index, led] of hanging.entries()) {
      led.append();
      led.beforeRead = () => new Promise(() => undefined);
      follow(1 + index);
    }
    await world.nodes.runFor(100);
    for (const led of hanging) led.endSessions("NOT_LEADER_OR_FOLLOWER");
    for (const index of hanging.keys()) leader.partitions.byTopic.delete(topicOf(1 + index));
    const led = lead(0);
    led.append();
    const followed = follow(0);
    await world.nodes.runFor(100);
    expectEqual(led, followed);
  });

  test("reads records that are written while an empty read is completing", async () => {
    const led = lead(0);
    led.writtenEndOffset = 0;
    let resume: () => void = () => undefined;
    led.afterRead = () => new Promise((resolve) => (resume = resolve));
    const followed = follow(0);
    await world.nodes.runFor(20);
    led.append();
    await world.nodes.runFor(20);
    expect(led.readCount).toBe(1);
    led.writtenEndOffset = 1;
    led.notify();
    await world.nodes.runFor(20);
    led.afterRead = () => Promise.resolve();
    resume();
    await eventLoopTick();
    await world.nodes.runFor(20);
    expectEqual(led, followed);
  });

  test("releases all buffers when a session ends during a read or before a send", async () => {
    const led = lead(0);
    const busy = lead(1);
    led.append({ sizeBytes: CREDIT_BYTES });
    let resume: () => void = () => undefined;
    led.beforeRead = () => new Promise((resolve) => (resume = resolve));
    for (const isBlocked of [false, true]) {
      const followed = follow(0);
      const other = follow(1);
      await world.nodes.runFor(20);
      world.nodes.net.links.delay("node-1", "node-2", isBlocked ? 200 : 0);
      for (let index = 0; index < 15; index += 1) busy.append({ sizeBytes: 100_000 });
      await world.nodes.runFor(5);
      if (isBlocked) {
        resume();
        await eventLoopTick();
        await world.nodes.runFor(5);
        expect(led.unreleasedCount).toBe(1);
      }
      follower.receivers.unfollow(followed);
      await world.nodes.runFor(20);
      if (!isBlocked) resume();
      await eventLoopTick();
      await world.nodes.runFor(1_000);
      busy.append();
      await world.nodes.runFor(1_000);
      expect([led.unreleasedCount, led.sessions.size]).toEqual([0, 0]);
      expect(followed.log.logEndOffset).toBe(0);
      expectEqual(busy, other);
    }
  });

  test("resets the retry backoff after a successful session", async () => {
    const led = lead(0);
    const rejection = { kind: "rejected", error: "KAFKA_STORAGE_ERROR" } as const;
    const openSession = vi.spyOn(led, "openSession").mockReturnValue(rejection);
    const followed = follow(0);
    await world.nodes.runFor(10_000);
    openSession.mockRestore();
    await world.nodes.runFor(2_000);
    expect(led.sessions.size).toBe(1);
    led.endSessions("NOT_LEADER_OR_FOLLOWER");
    await world.nodes.runFor(300);
    expect(led.sessions.size).toBe(1);
    expectEqual(led, followed);
  });

  test("sends what it has read before reading again", async () => {
    const hanging = lead(0);
    const led = lead(1);
    hanging.append();
    hanging.beforeRead = () => new Promise(() => undefined);
    follow(0);
    const followed = follow(1);
    await world.nodes.runFor(20);
    led.beforeRead = () => {
      // Notify before the tick in which the records are sent.
      world.nodes.clock.afterPoll(() => led.notify());
      return Promise.resolve();
    };
    for (let index = 0; index < 10; index += 1) {
      led.append();
      await world.nodes.runFor(5);
    }
    expectEqual(led, followed);
    expect([led.readCount, followed.mismatchCount, led.unreleasedCount]).toEqual([10, 0, 0]);
  });

  test.each([1, 4, 12])(
    "leaves credit for another partition while %i partitions hang on follower writes",
    async (hangingCount) => {
      for (let topic = 1; topic <= hangingCount; topic += 1) {
        const led = lead(topic);
        for (let index = 0; index < 100; index += 1) led.append({ sizeBytes: 100_000 });
        follow(topic, { writeMs: Infinity });
      }
      await world.nodes.runFor(1_000);
      const led = lead(0);
      const followed = follow(0);
      for (let index = 0; index < 50; index += 1) led.append({ sizeBytes: 100_000 });
      await world.nodes.runFor(1_000);
      expectEqual(led, followed);
    },
  );

  test("coalesces updates while the network is slow", async () => {
    const led = lead(0);
    const other = lead(1);
    const [followed] = [follow(0), follow(1)];
    await world.nodes.runFor(50);
    world.nodes.net.links.delay("node-1", "node-2", 100);
    for (let index = 0; index < 40; index += 1) led.append({ sizeBytes: 100_000 });
    await world.nodes.runFor(10);
    leader.wire.messages.length = 0;
    // The follower does not need every intermediate high watermark.
    for (let offset = 1; offset <= 40; offset += 1) {
      other.setHighWatermark(offset);
      await world.nodes.runFor(1);
    }
    await world.nodes.runFor(1_000);
    expectEqual(led, followed);
    expect(leader.wire.frames.filter(({ slot }) => slot === 1).length).toBeLessThan(5);
    expect(leader.wire.maxQueuedBytes).toBeLessThan(1.3 * MIB);
  });

  test("sends all updates from one tick in one frame", async () => {
    const led = lead(0);
    const followed = follow(0);
    await world.nodes.runFor(50);
    leader.wire.messages.length = 0;
    for (let index = 0; index < 50; index += 1) {
      led.append();
      led.setHighWatermark(index);
    }
    await world.nodes.runFor(50);
    expectEqual(led, followed);
    expect(leader.wire.frames).toHaveLength(1);
  });

  test("limits messages to 256 KiB, unless a batch is larger", async () => {
    const leaderPartitions = Array.from({ length: 8 }, (_, topic) => lead(topic));
    for (const led of leaderPartitions)
      for (let i = 0; i < 40; i += 1) led.append({ sizeBytes: 50_000 });
    const all = leaderPartitions.map((_, topic) => follow(topic));
    await world.nodes.runFor(500);
    for (const [index, led] of leaderPartitions.entries()) expectEqual(led, all[index]!);
    expect(Math.max(...leader.wire.messageBytes)).toBeLessThan(260 * 1024);
  });

  test("reconnects after a broken connection and resumes at the log end", async () => {
    const led = lead(0);
    const followed = follow(0);
    for (let round = 0; round < 20; round += 1) {
      for (let index = 0; index < 20; index += 1) {
        led.append({ sizeBytes: 50_000, fill: round + index });
        await world.nodes.runFor(0.5);
      }
      world.nodes.net.breakConnections("node-1", "node-2");
      await world.nodes.runFor(round * 10);
    }
    await world.nodes.runFor(5_000);
    expectEqual(led, followed);
    expect(led.unreleasedCount).toBe(0);
    expect(led.sessions.size).toBe(1);
  });

  describe("the HTTP/2 window", () => {
    let led: TestLeaderPartition;
    let followed: TestFollowerLog;

    beforeEach(async () => {
      led = lead(0);
      followed = follow(0);
      await world.nodes.runFor(2_000);
    });

    async function appendAfter(delayMs: number): Promise<void> {
      await world.nodes.runFor(delayMs);
      led.append();
      await world.nodes.runFor(100);
    }

    test("is small for a minute after a stream was lost", async () => {
      world.nodes.net.breakConnections("node-1", "node-2");
      await appendAfter(55_000);
      expect(follower.windows).toEqual(["large", "small"]);
      await appendAfter(10_000);
      await appendAfter(120_000);
      expect(follower.windows).toEqual(["large", "small", "large"]);
      expectEqual(led, followed);
    });

    test("stays small until a batch that is sent in parts has arrived", async () => {
      world.nodes.net.breakConnections("node-1", "node-2");
      await world.nodes.runFor(65_000);
      led.append({ sizeBytes: 4 * MIB });
      await world.nodes.runFor(1_000);
      expect(follower.windows).toEqual(["large", "small", "large"]);
      expect(leader.wire.recordBytes).toBe(4 * MIB);
      expectEqual(led, followed);
    });

    test("is large after the leader was killed and restarted", async () => {
      leader.kill();
      await world.nodes.runFor(100);
      const restarted = await world.leader(1);
      await world.nodes.runFor(2_000);
      expect(restarted.wire.openedCount).toBe(1);
      expect(follower.windows.at(-1)).toBe("large");
    });
  });

  test("loses nothing across a network partition", async () => {
    const led = lead(0);
    const followed = follow(0);
    for (const partitionMs of [500, 10_000]) {
      for (const [from, to] of [
        ["node-1", "node-2"],
        ["node-2", "node-1"],
      ] as const) {
        for (let index = 0; index < 100; index += 1) {
          led.append({ sizeBytes: 20_000 });
          if (index === 50) world.nodes.net.links.block(from, to);
          await world.nodes.runFor(1);
        }
        await world.nodes.runFor(partitionMs);
        world.nodes.net.links.healAll();
        await world.nodes.runFor(3_000);
        expectEqual(led, followed);
      }
    }
  });

  test("truncates a diverged log and resumes from there", async () => {
    const before = new TestLeaderPartition(0);
    for (let index = 0; index < 5; index += 1) before.append({ fill: 1 });
    const led = lead(0, new TestLeaderPartition(1, before.log));
    for (let index = 0; index < 5; index += 1) led.append({ fill: 2 });
    const followed = new TestFollowerLog(follower.clock, topicOf(0), 1);
    followed.log.batches = [...before.log.batches];
    // Records from epoch 0 that only the follower has.
    const alone = new TestLeaderPartition(0, before.log);
    for (let index = 0; index < 3; index += 1) alone.append({ fill: 3 });
    followed.log.batches = [...alone.log.batches];
    followed.writeAll();
    follower.receivers.follow(1, followed);
    await world.nodes.runFor(100);
    expect(followed.sessionEnds).toMatchObject([{ kind: "diverging", epoch: 0, endOffset: 5 }]);
    expectEqual(led, followed);
  });

  test("skips ahead when the leader has deleted the fetch offset", async () => {
    const led = lead(0);
    for (let index = 0; index < 10; index += 1) led.append();
    led.removeBefore(7);
    const followed = follow(0);
    await world.nodes.runFor(100);
    expect(followed.sessionEnds).toMatchObject([
      { kind: "outOfRange", logStartOffset: 7, logEndOffset: 10 },
    ]);
    expectEqual(led, followed);
  });

  test("ends the session when records are deleted just before they are read", async () => {
    const led = lead(0);
    for (let index = 0; index < 10; index += 1) led.append();
    led.beforeRead = () => {
      led.log.removeBefore(5);
      led.beforeRead = () => Promise.resolve();
      return Promise.resolve();
    };
    const followed = follow(0);
    await world.nodes.runFor(100);
    expect(followed.sessionEnds).toMatchObject([
      { kind: "outOfRange", logStartOffset: 5, logEndOffset: 10 },
    ]);
    expectEqual(led, followed);
    expect(leader.wire.problems).toEqual([]);
  });

  test("reports a read error by name and retries after a backoff", async () => {
    const led = lead(0);
    led.append();
    led.beforeRead = () => Promise.reject(new KafkaError("CORRUPT_MESSAGE"));
    const followed = follow(0);
    await world.nodes.runFor(1_000);
    expect(followed.sessionEnds[0]).toMatchObject({ kind: "rejected", error: "CORRUPT_MESSAGE" });
    expect(followed.sessionEnds.length).toBeLessThan(7);
    led.beforeRead = () => Promise.resolve();
    await world.nodes.runFor(1_500);
    expectEqual(led, followed);
  });

  test("reports lost leadership, after which the follower may stop retrying", async () => {
    const led = lead(0);
    led.append();
    const followed = follow(0);
    await world.nodes.runFor(50);
    followed.retryAfterRejection = "never";
    led.endSessions("NOT_LEADER_OR_FOLLOWER");
    leader.partitions.byTopic.delete(topicOf(0));
    await world.nodes.runFor(10_000);
    expect(followed.sessionEnds).toMatchObject([
      { kind: "rejected", error: "NOT_LEADER_OR_FOLLOWER" },
    ]);
    expect(led.fetchPositions).toHaveLength(1);
    lead(0, led);
    follower.receivers.follow(1, followed);
    led.append();
    await world.nodes.runFor(2_000);
    expectEqual(led, followed);
  });

  test("keeps an idle stream open once a partition returns to it", async () => {
    const leaderPartitions = [lead(0), lead(1)];
    const all = [follow(0), follow(1)];
    for (const followed of all) followed.retryAfterRejection = "never";
    await world.nodes.runFor(50);
    // Both sessions end before either is unfollowed, so the stream becomes idle twice.
    for (const led of leaderPartitions) led.endSessions("FENCED_LEADER_EPOCH");
    await world.nodes.runFor(50);
    for (const followed of all) follower.receivers.unfollow(followed);
    const again = follow(0);
    await world.nodes.runFor(2_000);
    leaderPartitions[0]!.append();
    await world.nodes.runFor(50);
    expectEqual(leaderPartitions[0]!, again);
  });

  test("stops sending to a failed log, returns its credit, and resumes later", async () => {
    const led = lead(0);
    const other = lead(1);
    for (let index = 0; index < 100; index += 1) {
      led.append({ sizeBytes: 100_000 });
      other.append({ sizeBytes: 100_000 });
    }
    const failing = follow(0, { writeMs: Infinity });
    await world.nodes.runFor(100);
    failing.isFailed = true;
    follower.receivers.unfollow(failing);
    const followed = follow(1);
    await world.nodes.runFor(1_000);
    expectEqual(other, followed);
    expect([led.sessions.size, failing.hasListener]).toEqual([0, false]);
    follower.receivers.follow(1, failing);
    await world.nodes.runFor(1_000);
    // This time the stream stopped because appendFrame returned "failed".
    expect([led.sessions.size, failing.hasListener]).toEqual([0, false]);
    failing.isFailed = false;
    failing.options.writeMs = 1;
    failing.writeAll();
    follower.receivers.follow(1, failing);
    await world.nodes.runFor(1_000);
    expectEqual(led, failing);
  });

  test("backs off when frames repeatedly do not match the log", async () => {
    const led = lead(0);
    led.append();
    const followed = follow(0);
    await world.nodes.runFor(50);
    followed.appendFrame = ({ records }) => {
      if (records.length === 0) return "appended";
      followed.mismatchCount += 1;
      return Promise.resolve();
    };
    led.append();
    await world.nodes.runFor(10_000);
    expect(followed.mismatchCount).toBeGreaterThan(5);
    expect(followed.mismatchCount).toBeLessThan(20);
    expect(followed.problems).toEqual([]);
  });

  test("accepts records only from the new leader after a leader change", async () => {
    const other = await world.leader(3);
    const led = lead(0);
    led.append({ fill: 1 });
    const followed = follow(0);
    await world.nodes.runFor(50);
    const next = lead(0, new TestLeaderPartition(1, led.log), other);
    next.append({ fill: 2 });
    led.append({ fill: 3 });
    followed.leaderEpoch = 1;
    follower.receivers.follow(3, followed);
    await world.nodes.runFor(100);
    expectEqual(next, followed);
    expect(led.sessions.size).toBe(0);
    // A stream without partitions is closed.
    await world.nodes.runFor(2_000);
    const before = world.nodes.net.openedCount;
    leader.kill();
    await world.nodes.runFor(5_000);
    expect(world.nodes.net.openedCount).toBe(before);
  });

  test("replaces the log of a partition that is followed again", async () => {
    const led = lead(0);
    led.append();
    const first = follow(0);
    await world.nodes.runFor(50);
    const second = follow(0);
    led.append();
    await world.nodes.runFor(50);
    expect([first.hasListener, first.log.logEndOffset]).toEqual([false, 1]);
    expectEqual(led, second);
    follower.receivers.unfollow(first);
    led.append();
    await world.nodes.runFor(50);
    expectEqual(led, second);
    expect(leader.wire.openedCount).toBe(1);
  });

  test("sends all fetch positions again after the leader restarts", async () => {
    const leaderPartitions = [lead(0), lead(1)];
    for (const led of leaderPartitions) led.append();
    const all = [follow(0), follow(1)];
    await world.nodes.runFor(50);
    leader.kill();
    await world.nodes.runFor(3_000);
    const restarted = await world.leader(1);
    const restartedPartitions = leaderPartitions.map((led, topic) =>
      lead(topic, new TestLeaderPartition(0, led.log), restarted),
    );
    for (const led of restartedPartitions) led.append();
    await world.nodes.runFor(2_000);
    for (const [index, led] of restartedPartitions.entries()) expectEqual(led, all[index]!);
  });

  test("looks up the leader's address for each connection attempt", async () => {
    const led = lead(0);
    led.append();
    const there = world.addresses.get(1)!;
    world.addresses.delete(1);
    const followed = follow(0);
    await world.nodes.runFor(5_000);
    expect(world.nodes.net.openedCount).toBe(0);
    world.addresses.set(1, { host: "node-9", port: 1 });
    await world.nodes.runFor(2_000);
    expect(world.nodes.net.openedCount).toBeGreaterThan(1);
    world.addresses.set(1, there);
    await world.nodes.runFor(2_000);
    expectEqual(led, followed);
    // `retry` applies an address change without waiting for the next attempt.
    world.addresses.delete(1);
    follower.receivers.retry();
    await world.nodes.runFor(10);
    expect(led.sessions.size).toBe(0);
    world.addresses.set(1, there);
    led.append();
    follower.receivers.retry();
    await world.nodes.runFor(20);
    expectEqual(led, followed);
  });

  test("does not connect until this broker has registered", async () => {
    let epoch: number | null = null;
    const early = world.follower(5, () => epoch);
    const led = lead(0);
    led.append();
    const followed = follow(0, {}, early);
    await world.nodes.runFor(5_000);
    expect(world.nodes.net.openedCount).toBe(0);
    epoch = 8;
    early.receivers.retry();
    await world.nodes.runFor(50);
    expectEqual(led, followed);
    expect(led.sessions.get(5)!.follower).toEqual({ brokerId: 5, brokerEpoch: 8 });
  });

  test("discards the sessions and progress of a follower's previous broker epoch", async () => {
    const led = lead(0);
    led.append();
    follow(0);
    await world.nodes.runFor(50);
    expect(led.progress.get(2)).toEqual({ received: 1, safe: 1 });
    follower.rpc.powerOff();
    const again = world.follower(2, () => 200);
    const followed = follow(0, { writeMs: Infinity }, again);
    await world.nodes.runFor(10);
    expect(led.sessions.get(2)!.follower.brokerEpoch).toBe(200);
    // The restarted follower has written nothing yet.
    expect(led.progress.get(2)).toEqual({ received: 0, safe: 0 });
    expectEqual(led, followed);
    const late = world.follower(2, () => 102);
    follow(0, {}, late);
    await world.nodes.runFor(500);
    expect(led.sessions.get(2)!.follower.brokerEpoch).toBe(200);
    expect(leader.warnings.join()).toContain("Broker epoch 102 of broker 2 is stale");
  });

  test("keeps serving a follower when another process claims its id and a higher broker epoch", async () => {
    const led = lead(0);
    const followed = follow(0);
    await world.nodes.runFor(50);
    const hello = { ...helloOf(8, 2 ** 50), nodeId: 2 };
    const listener = { onMessage: () => undefined, onEnd: () => undefined };
    const { rpc } = world.nodes.process("node-8");
    rpc.open(world.addresses.get(1)!, REPLICATION_SERVICE, encodeHello(hello), listener);
    await world.nodes.runFor(50);
    led.append();
    await world.nodes.runFor(50);
    expectEqual(led, followed);
  });

  test("discards a follower's progress when its stream is lost", async () => {
    const led = lead(0);
    led.append();
    follow(0);
    await world.nodes.runFor(50);
    expect(led.progress.size).toBe(1);
    follower.kill();
    await world.nodes.runFor(50);
    expect([led.progress.size, led.sessions.size]).toEqual([0, 0]);
  });

  test("calls neither side after close", async () => {
    const led = lead(0);
    led.append();
    const followed = follow(0);
    await world.nodes.runFor(50);
    follower.receivers.close();
    follower.receivers.close();
    led.append();
    follower.receivers.follow(1, followed);
    await world.nodes.runFor(5_000);
    expect([followed.log.logEndOffset, followed.hasListener]).toEqual([1, false]);
    expect(led.sessions.size).toBe(0);

    const second = follow(0, {}, world.follower(6));
    await world.nodes.runFor(50);
    expectEqual(led, second);
    leader.senders.close();
    leader.senders.close();
    led.append();
    await world.nodes.runFor(5_000);
    expect([led.sessions.size, second.log.logEndOffset]).toEqual([0, 2]);
  });
});
