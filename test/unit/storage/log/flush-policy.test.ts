import { fc } from "../../../support/fast-check.ts";
import { describe, expect, test } from "vitest";
import { FlushPolicy } from "../../../../src/storage/log/flush-policy.ts";

function policy(flushMessages: number, flushMs = Infinity): FlushPolicy {
  return new FlushPolicy({ flushMessages, flushMs }, 0);
}

describe("FlushPolicy.safeEndOffset", () => {
  test.each([
    ["unset: covers everything written", Infinity, 30],
    ["1: covers only flushed data", 1, 10],
    ["5: excludes a first unflushed batch that exceeds the limit", 5, 10],
    ["8: reaches the batch boundary at flushed + 7", 8, 17],
    ["12: does not end inside a batch", 12, 17],
    ["20: excludes a batch that exceeds the limit by one", 20, 17],
    ["21: covers everything", 21, 30],
  ])("with flush.messages %s", (_name, flushMessages, expected) => {
    const flushPolicy = policy(flushMessages);
    flushPolicy.wrote([10], 0);
    flushPolicy.flushed(flushPolicy.startFlush());
    flushPolicy.wrote([17, 30], 0);
    expect(flushPolicy.safeEndOffset(0)).toBe(expected);
  });

  test("is always a batch boundary between flushed and flushed + flush.messages - 1", async () => {
    const steps = fc.array(
      fc.oneof(
        fc.record({ kind: fc.constant("write"), count: fc.integer({ min: 1, max: 9 }) }),
        fc.record({ kind: fc.constantFrom("start", "end"), count: fc.constant(0) }),
      ),
      { maxLength: 60 },
    );
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 20 }), steps, (flushMessages, run) => {
        const flushPolicy = policy(flushMessages);
        const boundaries = new Set([0]);
        let end = 0;
        const covered: number[] = [];
        for (const { kind, count } of run) {
          if (kind === "write") {
            end += count;
            boundaries.add(end);
            flushPolicy.wrote([end], 0);
          } else if (kind === "start") {
            covered.push(flushPolicy.startFlush());
          } else {
            const first = covered.shift();
            if (first !== undefined) flushPolicy.flushed(first);
          }
          const safe = flushPolicy.safeEndOffset(0);
          const limit = Math.min(end, flushPolicy.flushedEndOffset + flushMessages - 1);
          expect(boundaries.has(safe)).toBe(true);
          expect(safe).toBeGreaterThanOrEqual(flushPolicy.flushedEndOffset);
          expect(safe).toBe(
            Math.max(
              ...[...boundaries].filter(
                (boundary) => boundary <= Math.max(limit, flushPolicy.flushedEndOffset),
              ),
            ),
          );
        }
      }),
    );
  });

  test("counts an fsync only for data written before it started", () => {
    const flushPolicy = policy(1);
    flushPolicy.wrote([5], 0);
    const covered = flushPolicy.startFlush();
    flushPolicy.wrote([9], 1);
    flushPolicy.flushed(covered);
    expect(flushPolicy.flushedEndOffset).toBe(5);
    expect(flushPolicy.safeEndOffset(1)).toBe(5);
    expect(flushPolicy.isFlushDue()).toBe(true);
  });
});

describe("overlapping fsyncs", () => {
  test("data covered by an fsync in flight needs no further fsync", () => {
    const flushPolicy = policy(1);
    flushPolicy.wrote([5], 0);
    flushPolicy.startFlush();
    expect(flushPolicy.isFlushDue()).toBe(false);
    flushPolicy.wrote([9], 1);
    expect(flushPolicy.isFlushDue()).toBe(true);
    flushPolicy.startFlush();
    expect(flushPolicy.isFlushDue()).toBe(false);
  });

  test("the oldest unflushed time advances only as fsyncs complete", () => {
    const flushPolicy = policy(Infinity, 100);
    flushPolicy.wrote([1], 10);
    const first = flushPolicy.startFlush();
    flushPolicy.wrote([2], 20);
    const second = flushPolicy.startFlush();
    flushPolicy.wrote([3], 30);
    expect(flushPolicy.oldestUnflushedMs).toBe(10);
    flushPolicy.flushed(first);
    expect(flushPolicy.oldestUnflushedMs).toBe(20);
    flushPolicy.flushed(second);
    expect(flushPolicy.oldestUnflushedMs).toBe(30);
    flushPolicy.flushed(flushPolicy.startFlush());
    expect(flushPolicy.oldestUnflushedMs).toBeNull();
  });
});

describe("flush.ms", () => {
  test("counts written data as safe until it has been unsynced for twice the interval", () => {
    const flushPolicy = policy(Infinity, 100);
    flushPolicy.wrote([5], 0);
    expect(flushPolicy.safeEndOffset(200)).toBe(5);
    expect(flushPolicy.safeEndOffset(201)).toBe(0);
    flushPolicy.flushed(flushPolicy.startFlush());
    expect(flushPolicy.safeEndOffset(201)).toBe(5);
  });

  test("measures from the first write that the fsync in flight does not cover", () => {
    const flushPolicy = policy(Infinity, 100);
    flushPolicy.wrote([5], 0);
    const covered = flushPolicy.startFlush();
    flushPolicy.wrote([9], 150);
    flushPolicy.flushed(covered);
    expect(flushPolicy.oldestUnflushedMs).toBe(150);
    expect(flushPolicy.safeEndOffset(350)).toBe(9);
    expect(flushPolicy.safeEndOffset(351)).toBe(5);
  });
});

test("a stricter policy counts only flushed data until the next fsync", () => {
  const flushPolicy = policy(Infinity);
  flushPolicy.wrote([5, 9], 0);
  flushPolicy.maybeUpdate({ flushMessages: 3, flushMs: Infinity });
  expect(flushPolicy.safeEndOffset(0)).toBe(0);
  flushPolicy.flushed(flushPolicy.startFlush());
  expect(flushPolicy.safeEndOffset(0)).toBe(9);
});

test("handles a single write with 200,000 batches", () => {
  const flushPolicy = policy(1000);
  const count = 200_000;
  const ends = Array.from({ length: count }, (_, index) => index + 1);
  flushPolicy.wrote(ends, 0);
  expect(flushPolicy.safeEndOffset(0)).toBe(999);
  flushPolicy.flushed(flushPolicy.startFlush());
  expect(flushPolicy.safeEndOffset(0)).toBe(count);
});
