import { describe, expect, test } from "vitest";
import { Deadlines } from "../../../../src/replica/partition/delayed.ts";
import { MemoryBudget } from "../../../../src/base/memory-budget.ts";
import {
  DelayedFetch,
  type FetchTarget,
  fixedPartitions,
} from "../../../../src/replica/fetch/delayed-fetch.ts";
import { noTraffic } from "../../../../src/replica/partition/traffic-counters.ts";
import type { LeaderPartition } from "../../../../src/replica/partition/leader-partition.ts";
import { TimerQueue } from "../../../../src/base/timer-queue.ts";
import { ManualClock, settle } from "../../../support/manual-clock.ts";
import { stateOf, TOPIC_ID } from "../support.ts";
import { batchOf } from "../../storage/support/log-world.ts";

const BATCH = batchOf(1);

/**
 * Creates a fetch of one partition whose log lends out one-batch buffers and counts those not yet
 * released.
 */
function setUp(options: { minBytes: number; memory?: MemoryBudget; maxBytes?: number }) {
  const memory = options.memory ?? new MemoryBudget(0);
  const clock = new ManualClock();
  const lent = { now: 0, ever: 0 };
  const requested = { maxBytes: -1 };
  const partition = {
    traffic: noTraffic(),
    isLeader: true,
    committedBytes: BATCH.length,
    maxMessageBytes: 700,
    highWatermark: 1,
    lastStableOffset: 1,
    logStartOffset: 0,
    logEndOffset: 1,
    notServingError: null,
    rejection: () => null,
    watch: () => true,
    unwatch: () => undefined,
    log: {
      hasSegmentBoundary: () => false,
      readCached: () => null,
      read: (options?: { readonly maxBytes: number }) => {
        requested.maxBytes = options?.maxBytes ?? -1;
        lent.now += 1;
        lent.ever += 1;
        const release = () => void (lent.now -= 1);
        return Promise.resolve({ records: BATCH, nextOffset: 1, release });
      },
    },
  };
  const target: FetchTarget = {
    topic: "t",
    topicId: TOPIC_ID,
    partition: 0,
    fetchOffset: 0,
    currentLeaderEpoch: -1,
    lastFetchedEpoch: -1,
    partitionMaxBytes: 1000,
  };
  const fetch = new DelayedFetch(
    {
      clock,
      deadlines: new Deadlines({ clock, timers: new TimerQueue(clock) }, { granularityMs: 10 }),
      memory,
      idleRules: { scope: "leader" },
      find: () => partition as unknown as LeaderPartition,
    },
    fixedPartitions([target]),
    {
      minBytes: options.minBytes,
      maxBytes: options.maxBytes ?? 1000,
      maxWaitMs: 500,
      isReadCommitted: false,
    },
  );
  return { fetch, lent, requested, clock, memory, partition };
}

test("keeps borrowed buffers until they are released", async () => {
  const { fetch, lent } = setUp({ minBytes: 1 });
  expect(await fetch.run()).not.toBeNull();
  expect(lent.now).toBe(1);
  fetch.release();
  fetch.release();
  expect(lent).toEqual({ now: 0, ever: 1 });
});

test("releases earlier buffers when it reads again", async () => {
  const { fetch, lent } = setUp({ minBytes: BATCH.length + 5 });
  const response = fetch.run();
  for (let i = 0; i < 10; i += 1) await Promise.resolve();
  fetch.onCommitted(BATCH.length);
  for (let i = 0; i < 10; i += 1) await Promise.resolve();
  fetch.expire();
  await response;
  expect(lent.ever).toBeGreaterThan(1);
  expect(lent.now).toBe(1);
});

test("holds no memory while waiting, and returns the available records at the deadline", async () => {
  const { fetch, lent, clock, memory } = setUp({
    minBytes: BATCH.length + 5,
    memory: new MemoryBudget(5_000),
  });
  const response = fetch.run();
  await settle();
  expect(lent).toEqual({ now: 0, ever: 1 });
  expect(memory.usedBytes).toBe(0);
  clock.advanceSync(600);
  expect((await response)![0]!.records.length).toBe(BATCH.length);
});

test("releases its buffers when the connection closes", async () => {
  const { fetch, lent } = setUp({ minBytes: BATCH.length + 5 });
  const response = fetch.run();
  for (let i = 0; i < 10; i += 1) await Promise.resolve();
  fetch.close();
  expect(await response).toBeNull();
  fetch.release();
  expect(lent.now).toBe(0);
});

describe("memory", () => {
  test("charges reads to the budget until the response is returned", async () => {
    const memory = new MemoryBudget(5_000);
    const { fetch, partition } = setUp({ minBytes: 1, memory });
    let duringReadBytes = -1;
    const { read } = partition.log;
    partition.log.read = () => {
      duringReadBytes = memory.usedBytes;
      return read();
    };
    expect(await fetch.run()).not.toBeNull();
    expect(duringReadBytes).toBe(700);
    expect(memory.usedBytes).toBe(0);
    expect(partition.traffic.bytesOut).toBe(BATCH.length);
  });

  test("reads no more than its share of the budget", async () => {
    const memory = new MemoryBudget(5_000);
    memory.take(2_600);
    const { fetch, requested } = setUp({ minBytes: 1, memory });
    await fetch.run();
    expect(requested.maxBytes).toBe(300);
  });

  test("waits while the budget is exhausted, then reads", async () => {
    const memory = new MemoryBudget(100);
    memory.take(100);
    const { fetch, lent } = setUp({ minBytes: 1, memory });
    const response = fetch.run();
    expect(await stateOf(response)).toBe("pending");
    expect(lent.ever).toBe(0);
    memory.release(50);
    expect((await response)![0]!.records.length).toBe(BATCH.length);
    expect(memory.usedBytes).toBe(50);
  });

  test("returns no records if the budget stays exhausted until the deadline", async () => {
    const memory = new MemoryBudget(100);
    memory.take(100);
    const { fetch, clock } = setUp({ minBytes: 1, memory });
    const response = fetch.run();
    await settle();
    clock.advanceSync(600);
    const [partition] = (await response)!;
    expect(partition).toMatchObject({ errorCode: 0, highWatermark: 1 });
    expect(partition!.records.length).toBe(0);
    expect(memory.usedBytes).toBe(100);
  });

  test("releases its reservation when the connection closes", async () => {
    const memory = new MemoryBudget(5_000);
    const { fetch, partition } = setUp({ minBytes: 1, memory });
    const { read } = partition.log;
    partition.log.read = () => {
      fetch.close();
      return read();
    };
    expect(await fetch.run()).toBeNull();
    expect(memory.usedBytes).toBe(0);
  });
});
