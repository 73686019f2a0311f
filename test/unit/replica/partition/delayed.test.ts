import { fc } from "../../../support/fast-check.ts";
import { describe, expect, test } from "vitest";
import { TimerQueue } from "../../../../src/base/timer-queue.ts";
import { KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import {
  AckGroup,
  AckQueue,
  type AckWaiter,
  Deadlines,
} from "../../../../src/replica/partition/delayed.ts";
import { CommittedBytes } from "../../../../src/replica/partition/committed-bytes.ts";
import { SizesByOffset } from "../../../../src/replica/stream/sizes-by-offset.ts";
import { ManualClock } from "../../../support/manual-clock.ts";
import { stateOf } from "../support.ts";

interface Waiting extends AckWaiter {
  readonly settled: (KafkaError | null)[];
}

function waiter(endOffset: number): Waiting {
  const settled: (KafkaError | null)[] = [];
  return { endOffset, settled, settle: (rejection) => settled.push(rejection) };
}

describe("AckQueue", () => {
  test("settles exactly the waiters whose offset is reached, once, in offset order", async () => {
    await fc.assert(
      fc.property(fc.array(fc.nat(20)), fc.array(fc.nat(20)), (endOffsets, offsets) => {
        const queue = new AckQueue();
        const order: number[] = [];
        const waiters = endOffsets.map((endOffset) => ({
          endOffset,
          settle: () => void order.push(endOffset),
        }));
        for (const each of waiters) queue.add(each);
        let reached = -1;
        for (const offset of offsets) {
          order.length = 0;
          queue.release(offset);
          const due = endOffsets.filter((each) => each > reached && each <= offset);
          expect(order).toEqual(due.toSorted((a, b) => a - b));
          reached = Math.max(reached, offset);
        }
        expect(queue.length).toBe(endOffsets.filter((each) => each > reached).length);
      }),
    );
  });

  test("settles waiters of the same offset in arrival order", () => {
    const queue = new AckQueue();
    const order: string[] = [];
    const named = (name: string, endOffset: number): AckWaiter => ({
      endOffset,
      settle: () => void order.push(name),
    });
    queue.add(named("a", 5));
    queue.add(named("c", 9));
    queue.add(named("b", 5));
    queue.release(9);
    expect(order).toEqual(["a", "b", "c"]);
  });

  test("never settles a removed waiter", () => {
    const queue = new AckQueue();
    const gone = waiter(1);
    const stays = waiter(1);
    queue.add(gone);
    queue.add(stays);
    queue.remove(gone);
    queue.release(1);
    expect(gone.settled).toEqual([]);
    expect(stays.settled).toEqual([null]);
  });

  test("fails all waiters on rejection and empties the queue", () => {
    const queue = new AckQueue();
    const all = [waiter(1), waiter(2)];
    for (const each of all) queue.add(each);
    const rejection = new KafkaError("NOT_LEADER_OR_FOLLOWER");
    queue.reject(rejection);
    queue.release(9);
    for (const each of all) expect(each.settled).toEqual([rejection]);
  });
});

describe("AckGroup", () => {
  const queue = new AckQueue();
  const source = {
    awaitAck: (each: AckWaiter) => queue.add(each),
    awaitWrite: (each: AckWaiter) => {
      queue.remove(each);
      each.settle(null);
    },
  };

  function timing(clock: ManualClock): Deadlines {
    return new Deadlines({ clock, timers: new TimerQueue(clock) }, { granularityMs: 100 });
  }

  test("resolves when its last ack settles", async () => {
    const group = new AckGroup();
    group.add(source, 1, -1);
    const second = group.add(source, 2, -1);
    const done = group.wait(timing(new ManualClock()), 1_000);
    queue.release(1);
    expect(await stateOf(done)).toBe("pending");
    queue.release(2);
    expect(await stateOf(done)).toBe("resolved");
    expect(second.rejection).toBeNull();
  });

  test("fails only the pending acks with REQUEST_TIMED_OUT", async () => {
    const clock = new ManualClock();
    const group = new AckGroup();
    const first = group.add(source, 1, -1);
    const second = group.add(source, 2, -1);
    const done = group.wait(timing(clock), 1_000);
    queue.release(1);
    clock.advanceSync(999);
    expect(await stateOf(done)).toBe("pending");
    clock.advanceSync(101);
    expect(await stateOf(done)).toBe("resolved");
    expect(first.rejection).toBeNull();
    expect(second.rejection?.errorName).toBe("REQUEST_TIMED_OUT");
    expect(queue.length).toBe(0);
  });
});

describe("Deadlines", () => {
  function setUp(): { clock: ManualClock; deadlines: Deadlines } {
    const clock = new ManualClock();
    const timers = new TimerQueue(clock);
    return { clock, deadlines: new Deadlines({ clock, timers }, { granularityMs: 10 }) };
  }

  test("expires a request never early and at most one granularity late", async () => {
    await fc.assert(
      fc.property(fc.nat(1_000), fc.nat(1_000), (startMs, delayMs) => {
        const { clock, deadlines } = setUp();
        clock.advanceSync(startMs);
        let expiredMs = -1;
        deadlines.add(delayMs, { expire: () => (expiredMs = clock.nowMs()) });
        clock.advanceSync(5_000);
        expect(expiredMs).toBeGreaterThanOrEqual(startMs + delayMs);
        expect(expiredMs).toBeLessThan(startMs + delayMs + 10);
      }),
    );
  });

  test("never expires a cancelled deadline", () => {
    const { clock, deadlines } = setUp();
    let isExpired = false;
    deadlines.add(50, { expire: () => (isExpired = true) }).cancel();
    clock.advanceSync(1_000);
    expect(isExpired).toBe(false);
  });

  test("expires the rest of a bucket in order, despite repeated or reentrant cancellation", async () => {
    await fc.assert(
      fc.property(fc.array(fc.nat(9)), fc.array(fc.nat(9)), (before, byFirst) => {
        const { clock, deadlines } = setUp();
        const all = Array.from({ length: 10 }, (_, index) => index);
        const expired: number[] = [];
        const handles = all.map((index) =>
          deadlines.add(50, {
            expire: () => {
              if (expired.push(index) === 1) cancel(byFirst);
            },
          }),
        );
        const cancel = (indexes: number[]): void => {
          for (const index of indexes) handles[index]!.cancel();
        };
        cancel(before);
        const left = all.filter((index) => !before.includes(index));
        expect(deadlines.parkedCount).toBe(left.length);
        clock.advanceSync(60);
        expect(expired).toEqual(left.filter((index, at) => at === 0 || !byFirst.includes(index)));
        expect(deadlines.parkedCount).toBe(0);
      }),
    );
  });

  test("shares one timer among a thousand simultaneous deadlines", () => {
    const { clock, deadlines } = setUp();
    let expiredCount = 0;
    for (let i = 0; i < 1_000; i += 1) deadlines.add(500, { expire: () => (expiredCount += 1) });
    expect(clock.pendingCount).toBe(1);
    clock.advanceSync(510);
    expect(expiredCount).toBe(1_000);
    expect(clock.pendingCount).toBe(0);
  });

  test("parks a request for at most ten minutes", () => {
    const { clock, deadlines } = setUp();
    let isExpired = false;
    deadlines.add(2 ** 31 - 1, { expire: () => (isExpired = true) });
    clock.advanceSync(600_010);
    expect(isExpired).toBe(true);
  });
});

describe("CommittedBytes", () => {
  test("counts each committed batch once, and at least one byte per advance", () => {
    const bytes = new CommittedBytes();
    bytes.addBatch(5, 100);
    bytes.addBatch(6, 10);
    bytes.addBatch(9, 1_000);
    expect(bytes.commitUpTo(6)).toBe(110);
    expect(bytes.commitUpTo(8)).toBe(1);
    expect(bytes.commitUpTo(9)).toBe(1_000);
    expect(bytes.totalBytes).toBe(1_111);
  });

  test("tracks a stalled high watermark in bounded space without losing bytes", () => {
    const bytes = new CommittedBytes();
    for (let endOffset = 1; endOffset <= 5_000; endOffset += 1) bytes.addBatch(endOffset, 10);
    expect(bytes.uncommittedBytes).toBe(50_000);
    expect(bytes.commitUpTo(999)).toBe(9_990);
    // The batches beyond the limit have been merged into one entry.
    expect(bytes.commitUpTo(4_999)).toBe(1);
    bytes.addBatch(5_001, 7);
    expect(bytes.commitUpTo(5_000)).toBe(40_010);
    expect(bytes.uncommittedBytes).toBe(7);
  });
});

test("an unbounded SizesByOffset releases each entry individually", () => {
  const sizes = new SizesByOffset();
  for (let endOffset = 1; endOffset <= 5_000; endOffset += 1) sizes.add(endOffset, 10);
  expect(sizes.takeUpTo(4_999)).toBe(49_990);
  expect(sizes.takeUpTo(4_999)).toBe(0);
  expect(sizes.clear()).toBe(10);
});
