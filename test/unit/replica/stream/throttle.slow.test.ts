import { describe, expect, test } from "vitest";
import type { ThrottleOptions } from "../../../../src/replica/stream/throttle.ts";
import { TestFollowerLog, TestLeaderPartition, topicOf } from "./support.ts";
import { StreamWorld } from "./world.ts";

const BATCH_BYTES = 500_000;
const MEGABYTES = 20;
/** Upper bound on the data in flight when the follower asks its leader to pause. */
const CREDIT_MEGABYTES = 9;

/** Creates an empty follower of two 20 MB partitions. The first is throttled on the given side. */
async function setUp(side: "leader" | "follower", options: { highWatermark?: number } = {}) {
  const rate = { bytesPerSecond: 2_000_000 };
  const throttle: ThrottleOptions = {
    bytesPerSecond: () => rate.bytesPerSecond,
    isThrottled: ({ topicId }) => topicId === topicOf(0),
  };
  const world = new StreamWorld();
  const leader = await world.leader(1, undefined, side === "leader" ? { throttle } : {});
  const follower = world.follower(2, undefined, side === "follower" ? throttle : undefined);
  const partitions = [0, 1].map((topic) => {
    const led = new TestLeaderPartition();
    for (let n = 0; n < (MEGABYTES * 1e6) / BATCH_BYTES; n += 1) {
      led.append({ sizeBytes: BATCH_BYTES });
    }
    led.highWatermark = options.highWatermark ?? led.log.logEndOffset;
    leader.partitions.byTopic.set(topicOf(topic), led);
    const followed = new TestFollowerLog(follower.clock, topicOf(topic));
    follower.receivers.follow(1, followed);
    return followed;
  });
  const megabytes = () => partitions.map(({ log }) => (log.batches.length * BATCH_BYTES) / 1e6);
  const runFor = (seconds: number) => world.nodes.runFor(1_000 * seconds);
  return { world, rate, partitions, megabytes, runFor, wire: leader.wire };
}

describe.each(["leader", "follower"] as const)(
  "replication throttle on the %s (KIP-73)",
  (side) => {
    const burst = side === "leader" ? 1 : CREDIT_MEGABYTES;

    test("limits only the throttled partition to the configured rate", async () => {
      const { megabytes, runFor, partitions, wire } = await setUp(side);
      await runFor(5);
      const [slow, fast] = megabytes();
      expect(fast).toBe(MEGABYTES);
      expect(slow).toBeGreaterThan(7);
      expect(slow).toBeLessThan(10 + burst);
      await runFor(6);
      expect(megabytes()).toEqual([MEGABYTES, MEGABYTES]);
      // No data was discarded and sent again.
      expect(wire.recordBytes).toBe(2 * MEGABYTES * 1e6);
      expect(partitions.flatMap(({ problems }) => problems)).toEqual([]);
    });

    test("does not throttle a replica that has all committed records", async () => {
      const { megabytes, runFor } = await setUp(side, { highWatermark: 0 });
      await runFor(2);
      expect(megabytes()).toEqual([MEGABYTES, MEGABYTES]);
    });

    test("applies a changed rate within a second", async () => {
      const { megabytes, runFor, rate } = await setUp(side);
      rate.bytesPerSecond = 1;
      await runFor(60);
      expect(megabytes()[0]).toBeLessThan(1 + burst);
      rate.bytesPerSecond = Number.MAX_VALUE;
      await runFor(2);
      expect(megabytes()[0]).toBe(MEGABYTES);
    });
  },
);
