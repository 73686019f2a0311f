import { describe, expect, test, vi } from "vitest";
import { CREDIT_BYTES } from "../../../../src/replica/stream/replication-messages.ts";
import { TestFollowerLog, TestLeaderPartition, topicOf } from "./support.ts";
import { StreamWorld } from "./world.ts";

/** Creates a follower of `count` empty partitions, which the leader reads from its tail cache. */
async function setUp(count: number, options: Parameters<StreamWorld["leader"]>[2] = {}) {
  const world = new StreamWorld();
  const leader = await world.leader(1, undefined, options);
  const follower = world.follower(2);
  const partitions = Array.from({ length: count }, (_, topic) => {
    const led = new TestLeaderPartition();
    led.isCached = true;
    leader.partitions.byTopic.set(topicOf(topic), led);
    const followed = new TestFollowerLog(follower.clock, topicOf(topic));
    follower.receivers.follow(1, followed);
    return { led, followed };
  });
  const runFor = (durationMs: number) => world.nodes.runFor(durationMs);
  await runFor(1_000);
  leader.wire.messages.length = 0;
  return { partitions, first: partitions[0]!, second: partitions[1]!, wire: leader.wire, runFor };
}

describe("a replication stream with many partitions", () => {
  test("sends the batches of 2,000 partitions in one message, without an asynchronous read", async () => {
    const { partitions, wire, runFor } = await setUp(2_000);
    for (const { led } of partitions) led.append();
    await runFor(50);
    expect(wire.messages.map(({ frames }) => frames.length)).toEqual([2_000]);
    for (const { led } of partitions) {
      expect([led.progress.get(2)?.safe, led.readCount, led.unreleasedCount]).toEqual([1, 0, 0]);
    }
  });

  test.each([100_000, 1_000_000])(
    "keeps cached batches of %i bytes within the credit",
    async (sizeBytes) => {
      const { partitions, wire, runFor } = await setUp(20_000_000 / sizeBytes);
      for (const { led, followed } of partitions) {
        followed.options.writeMs = 100;
        led.append({ sizeBytes });
      }
      await runFor(2_000);
      expect(wire.recordBytes).toBe(20_000_000);
      expect(wire.maxInFlightBytes).toBeLessThanOrEqual(CREDIT_BYTES + 2 * sizeBytes);
    },
  );

  test("does not visit an idle partition on either side", async () => {
    const { first, second, runFor } = await setUp(2);
    const visits = [
      vi.spyOn(second.led.log, "logEndOffset", "get"),
      vi.spyOn(second.led.sessions.get(2)!, "highWatermark", "get"),
      vi.spyOn(second.followed, "position", "get"),
    ];
    first.led.append();
    await runFor(50);
    first.led.setHighWatermark(1);
    await runFor(50);
    expect(first.followed.highWatermark).toBe(1);
    for (const visit of visits) expect(visit).not.toHaveBeenCalled();
  });

  test("does not revisit a partition that waits for its fsync whenever another is written", async () => {
    const { partitions, first, runFor } = await setUp(50);
    const visit = vi.spyOn(first.followed, "position", "get");
    for (const { led, followed } of partitions) {
      followed.options.writeMs = Infinity;
      led.append();
      await runFor(5);
      followed.receivedOffset = 1;
      followed.notify();
    }
    expect(visit.mock.calls.length).toBeLessThanOrEqual(2);
  });

  test("does not revisit throttled partitions whenever another has records", async () => {
    const isThrottled = vi.fn<() => boolean>(() => true);
    const throttle = { bytesPerSecond: () => 1, isThrottled };
    const { partitions, first, runFor } = await setUp(50, { throttle });
    for (const { led } of partitions.slice(1)) {
      led.append();
      led.setHighWatermark(1);
      await runFor(1);
    }
    isThrottled.mockClear();
    first.led.append();
    await runFor(50);
    expect(first.followed.safeOffset).toBe(1);
    expect(isThrottled).not.toHaveBeenCalled();
  });

  test("sends one frame per batch while partitions are written in turn", async () => {
    const { partitions, wire, runFor } = await setUp(5, { watermarkLingerMs: 200 });
    for (const { led } of [...partitions, ...partitions, ...partitions]) {
      led.append();
      await runFor(5);
      led.setHighWatermark(led.log.logEndOffset);
    }
    expect(wire.frames).toHaveLength(15);
    await runFor(200);
    expect(partitions.map(({ followed }) => followed.highWatermark)).toEqual([3, 3, 3, 3, 3]);
  });
});
