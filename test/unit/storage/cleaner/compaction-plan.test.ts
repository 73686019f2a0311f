import { fc } from "../../../support/fast-check.ts";
import { describe, expect, test } from "vitest";
import { CleaningAbortedError, CleanerThrottle } from "../../../../src/storage/cleaner/throttle.ts";
import {
  type CleaningLimits,
  groupSegments,
  planCleaning,
} from "../../../../src/storage/cleaner/cleaning-plan.ts";
import { OffsetMap } from "../../../../src/storage/cleaner/offset-map.ts";
import { ManualClock } from "../../../support/manual-clock.ts";
import type { SegmentSummary } from "../../../../src/storage/log/types.ts";

/** Builds segments of 100 offsets and 1000 bytes each. The last one is active. */
function segments(count: number): SegmentSummary[] {
  return Array.from({ length: count }, (_, index) => ({
    baseOffset: 100 * index,
    isVerified: true,
    endOffset: 100 * index + 100,
    sizeBytes: 1000,
    maxTimestampMs: 10 * index,
    isActive: index === count - 1,
  }));
}

const LIMITS: CleaningLimits = {
  endOffset: 10_000,
  cleanedOffset: 0,
  logStartOffset: 0,
  minCompactionLagMs: 0,
  nowMs: 1000,
};

describe("planCleaning", () => {
  test("selects all segments but the active one, all dirty at first", () => {
    expect(planCleaning(segments(4), LIMITS)).toMatchObject({
      firstDirtyOffset: 0,
      firstUncleanableOffset: 300,
      dirtyBytes: 3000,
      dirtyRatio: 1,
    });
  });

  test("excludes a segment that extends past the end offset", () => {
    const plan = planCleaning(segments(4), { ...LIMITS, endOffset: 299 });
    expect(plan.firstUncleanableOffset).toBe(200);
    expect(plan.segments.map(({ baseOffset }) => baseOffset)).toEqual([0, 100]);
    expect(planCleaning(segments(4), { ...LIMITS, endOffset: 300 }).firstUncleanableOffset).toBe(
      300,
    );
    expect(planCleaning(segments(4), { ...LIMITS, endOffset: 0 }).dirtyBytes).toBe(0);
  });

  test("excludes an empty active segment, which may receive unsynced records during the round", () => {
    const [first, second] = segments(2);
    const empty = { ...second!, endOffset: second!.baseOffset, sizeBytes: 0 };
    expect(planCleaning([first!, empty], LIMITS).segments).toEqual([first]);
  });

  test("counts only data after the cleaner checkpoint as dirty", () => {
    const plan = planCleaning(segments(5), { ...LIMITS, cleanedOffset: 300 });
    expect(plan).toMatchObject({ firstDirtyOffset: 300, dirtyBytes: 1000, dirtyRatio: 0.25 });
    expect(planCleaning(segments(5), { ...LIMITS, cleanedOffset: 400 }).dirtyBytes).toBe(0);
  });

  test("limits a round to the oldest 128 dirty segments and continues in the next round", () => {
    const many = { ...LIMITS, endOffset: Infinity };
    const first = planCleaning(segments(300), many);
    expect(first).toMatchObject({ firstUncleanableOffset: 12_800, dirtyBytes: 299_000 });
    expect(first.segments.length).toBe(128);
    const next = planCleaning(segments(300), { ...many, cleanedOffset: 12_800 });
    expect(next).toMatchObject({ firstDirtyOffset: 12_800, firstUncleanableOffset: 25_600 });
    expect(next.dirtyRatio).toBeCloseTo(171 / 299);
  });

  test("ignores a checkpoint outside the log's range", () => {
    expect(planCleaning(segments(3), { ...LIMITS, cleanedOffset: 900 }).firstDirtyOffset).toBe(0);
    const trimmed = segments(5).slice(2);
    expect(planCleaning(trimmed, { ...LIMITS, logStartOffset: 250 }).firstDirtyOffset).toBe(250);
    const plan = planCleaning(segments(5), { ...LIMITS, cleanedOffset: 100, logStartOffset: 250 });
    expect(plan.firstDirtyOffset).toBe(250);
  });

  test("stops at the first segment younger than min.compaction.lag.ms", () => {
    const limits = { ...LIMITS, minCompactionLagMs: 985 };
    expect(planCleaning(segments(4), limits).firstUncleanableOffset).toBe(200);
    // Segments that are already clean stay cleanable.
    const later = { ...limits, cleanedOffset: 300 };
    expect(planCleaning(segments(4), later).firstUncleanableOffset).toBe(300);
  });
});

describe("groupSegments", () => {
  const limits = { segmentBytes: 2500, segmentIndexBytes: 100 };
  const small = (index: number) => ({
    baseOffset: 100 * index,
    endOffset: 100 * index + 100,
    sizeBytes: 1000,
    indexBytes: 16,
    timeIndexBytes: 24,
  });
  const basesOf = (groups: { baseOffset: number }[][]): number[][] =>
    groups.map((group) => group.map(({ baseOffset }) => baseOffset));

  test("keeps groups within segment.bytes and leaves an oversized segment on its own", () => {
    const huge = { ...small(2), sizeBytes: 9000 };
    const list = [small(0), small(1), huge, small(3), small(4), small(5)];
    expect(basesOf(groupSegments(list, limits))).toEqual([[0, 100], [200], [300, 400], [500]]);
  });

  test("keeps groups within segment.index.bytes", () => {
    const wide = (index: number) => ({ ...small(index), sizeBytes: 10, timeIndexBytes: 48 });
    expect(basesOf(groupSegments([0, 1, 2].map(wide), limits))).toEqual([[0, 100], [200]]);
    const tall = (index: number) => ({ ...small(index), sizeBytes: 10, indexBytes: 48 });
    expect(basesOf(groupSegments([0, 1, 2].map(tall), limits))).toEqual([[0, 100], [200]]);
  });

  test("limits a group to 64 segments", () => {
    const many = Array.from({ length: 150 }, (_, index) => ({ ...small(index), sizeBytes: 1 }));
    const wide = { segmentBytes: 1000, segmentIndexBytes: 10_000 };
    expect(groupSegments(many, wide).map(({ length }) => length)).toEqual([64, 64, 22]);
  });

  test("keeps relative offsets within the range of an index entry", () => {
    const far = { ...small(1), sizeBytes: 10, endOffset: 2 ** 31 };
    expect(basesOf(groupSegments([small(0), far], limits))).toEqual([[0, 100]]);
    const farther = { ...far, endOffset: 2 ** 31 + 1 };
    expect(basesOf(groupSegments([small(0), farther], limits))).toEqual([[0], [100]]);
  });
});

describe("OffsetMap", () => {
  test("returns the latest offset of each key, like a Map", async () => {
    await fc.assert(
      fc.property(fc.array(fc.string({ maxLength: 3 }), { maxLength: 500 }), (keys) => {
        const map = new OffsetMap({ keyCount: keys.length, maxBytes: 1_000_000 });
        const model = new Map<string, number>();
        keys.forEach((key, index) => {
          expect(map.put(Buffer.from(key), index * 2 ** 33)).toBe(true);
          model.set(key, index * 2 ** 33);
        });
        expect(map.keyCount).toBe(model.size);
        for (const [key, offset] of model) expect(map.get(Buffer.from(key))).toBe(offset);
        expect(map.get(Buffer.from("long key"))).toBeNull();
      }),
    );
  });

  test("rejects new keys when full but still updates existing ones", () => {
    const map = new OffsetMap({ keyCount: 1_000_000, maxBytes: 24 * 100 });
    let count = 0;
    while (map.put(Buffer.from(`key-${count}`), count)) count += 1;
    expect(count).toBe(90);
    expect(map.put(Buffer.from("key-3"), 999)).toBe(true);
    expect([map.get(Buffer.from("key-3")), map.get(Buffer.from("key-4"))]).toEqual([999, 4]);
  });
});

describe("CleanerThrottle", () => {
  test("stays within its byte rate", async () => {
    const clock = new ManualClock({ startMs: 1_000 });
    const throttle = new CleanerThrottle(clock, { maxBytesPerSecond: 1000 });
    const state = { isOver: false };
    const spent = throttle.spend(500).then(() => {
      state.isOver = true;
    });
    await clock.jump(499);
    expect(state.isOver).toBe(false);
    await clock.jump(2);
    await spent;
  });

  test("ends a pending wait on stop and aborts further work", async () => {
    const clock = new ManualClock({ startMs: 1_000 });
    const throttle = new CleanerThrottle(clock, { maxBytesPerSecond: 1 });
    const spent = throttle.spend(1_000_000);
    throttle.stop();
    await spent;
    await expect(throttle.maybeYield()).rejects.toThrow(CleaningAbortedError);
  });
});
