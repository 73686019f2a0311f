import { describe, expect, test } from "vitest";
import { must } from "../../../../src/base/assert.ts";
import { stampMaxTimestamp } from "../../../../src/protocol/records/batch.ts";
import { ClientBatches } from "../../../../src/replica/client-batches.ts";
import { InlineOffload } from "../../../../src/server/process/offload.ts";
import type { LogConfig } from "../../../../src/storage/segment/log-config.ts";
import type { SegmentSummary } from "../../../../src/storage/log/types.ts";
import {
  Retention,
  findDeletableSegments,
  type RetentionContext,
} from "../../../../src/storage/manager/retention.ts";
import { batchOf, CLIENT, logWorld, readAll } from "../support/log-world.ts";
import { settle } from "../../../support/manual-clock.ts";

const NOW_MS = 1_800_000_000_000;
const KEEP = {
  cleanupPolicy: { compacts: false, deletes: true },
  retentionBytes: Infinity,
  retentionMs: Infinity,
};
const CONTEXT: RetentionContext = {
  nowMs: NOW_MS,
  logStartOffset: 0,
  highWatermark: Infinity,
  unchangedForMs: () => 0,
};

/** Builds segments of ten records and 100 bytes with the given ages. The last one is active. */
function segments(...agesMs: number[]): SegmentSummary[] {
  return agesMs.map((ageMs, index) => ({
    baseOffset: index * 10,
    endOffset: index * 10 + 10,
    sizeBytes: 100,
    maxTimestampMs: NOW_MS - ageMs,
    isVerified: true,
    isActive: index === agesMs.length - 1,
  }));
}

function deletableEnd(...args: Parameters<typeof findDeletableSegments>): number | null {
  return findDeletableSegments(...args)?.endOffset ?? null;
}

describe("retention by time", () => {
  const config = { ...KEEP, retentionMs: 1_000 };

  test("selects expired segments up to the first one that has not expired", () => {
    expect(deletableEnd(segments(3_000, 1_001, 1_000, 5_000, 0), config, CONTEXT)).toBe(20);
    expect(deletableEnd(segments(1_000, 3_000), config, CONTEXT)).toBeNull();
  });

  test("includes an expired active segment unless it is empty", () => {
    const all = segments(3_000, 2_000);
    expect(findDeletableSegments(all, config, CONTEXT)).toMatchObject({
      endOffset: 20,
      includesActive: true,
    });
    const empty = { ...must(all[1], "two"), endOffset: 10, sizeBytes: 0, maxTimestampMs: -1 };
    const context = { ...CONTEXT, unchangedForMs: () => 9_999 };
    expect(findDeletableSegments([must(all[0], "two"), empty], config, context)).toMatchObject({
      endOffset: 10,
      includesActive: false,
    });
  });

  test.each([
    ["in the future", -3_600_000],
    ["missing", NOW_MS + 1],
  ])("uses the observed age when the timestamp is %s", (_name, age) => {
    const all = segments(age, 0);
    const context = (unchangedMs: number) => ({ ...CONTEXT, unchangedForMs: () => unchangedMs });
    expect(deletableEnd(all, config, context(1_000))).toBeNull();
    expect(deletableEnd(all, config, context(1_001))).toBe(10);
  });

  test("deletes nothing while the clock is set back, and resumes once it is corrected", () => {
    const all = segments(2_000, 0);
    const back = { ...CONTEXT, nowMs: NOW_MS - 3_600_000 };
    expect(deletableEnd(all, config, back)).toBeNull();
    expect(deletableEnd(all, config, CONTEXT)).toBe(10);
  });
});

describe("retention by size", () => {
  test.each([
    [400, null],
    [399, null],
    [301, null],
    [300, 10],
    [200, 20],
    [199, 20],
    [0, 40],
  ])(
    "with 400 bytes and retention.bytes=%d, selects the segments below %s",
    (retentionBytes, expected) => {
      expect(deletableEnd(segments(0, 0, 0, 0), { ...KEEP, retentionBytes }, CONTEXT)).toBe(
        expected,
      );
    },
  );

  test("counts expired segments toward the size limit", () => {
    const config = { ...KEEP, retentionBytes: 300, retentionMs: 1_000 };
    expect(deletableEnd(segments(2_000, 0, 0, 0), config, CONTEXT)).toBe(10);
  });
});

describe("retention limits", () => {
  test("never selects a segment that extends past the high watermark", () => {
    const config = { ...KEEP, retentionMs: 1_000, retentionBytes: 0 };
    const all = segments(9_000, 9_000, 9_000);
    expect(deletableEnd(all, config, { ...CONTEXT, highWatermark: 19 })).toBe(10);
    expect(
      deletableEnd(all, config, { ...CONTEXT, highWatermark: 9, logStartOffset: 30 }),
    ).toBeNull();
  });

  test("without cleanup.policy=delete, selects only segments below the log start offset", () => {
    const compacted = {
      retentionBytes: 0,
      retentionMs: 0,
      cleanupPolicy: { compacts: true, deletes: false },
    };
    expect(deletableEnd(segments(9, 9, 9), compacted, CONTEXT)).toBeNull();
    expect(deletableEnd(segments(9, 9, 9), compacted, { ...CONTEXT, logStartOffset: 19 })).toBe(10);
    // The active segment is selected only for its age or size.
    expect(deletableEnd(segments(9, 9), KEEP, { ...CONTEXT, logStartOffset: 20 })).toBe(10);
  });
});

describe("Retention.apply", () => {
  const HOUR_MS = 3_600_000;

  /** Creates four segments of two records each, one hour apart. The last one is active. */
  async function filled(config: Partial<LogConfig> = {}) {
    const world = logWorld();
    const log = await world.open({ retentionMs: HOUR_MS * 2.5, segmentMs: 60_000, ...config });
    const startMs = world.clock.wallMs();
    for (let hour = 0; hour < 4; hour += 1) {
      log.append(batchOf(2, 20, { timestampMs: startMs + hour * HOUR_MS }), CLIENT);
      await log.flush();
    }
    let highWatermark = 8;
    const retention = new Retention(world.clock);
    const applyAfter = async (afterMs: number): Promise<number> => {
      await world.clock.jump(afterMs);
      await retention.apply([{ log, highWatermark }]);
      return log.logStartOffset;
    };
    const setHighWatermark = (offset: number) => (highWatermark = offset);
    return { ...world, log, applyAfter, setHighWatermark, startMs };
  }

  test("advances the log start offset past expired segments and keeps the rest readable", async () => {
    const { log, applyAfter } = await filled();
    expect(await applyAfter(HOUR_MS)).toBe(0);
    expect(await applyAfter(2 * HOUR_MS)).toBe(2);
    expect(log.segmentBaseOffsets).toEqual([2, 4, 6]);
    expect(await readAll(log)).toHaveLength(3);
    await expect(
      log.read({ offset: 1, endOffset: 8, maxBytes: 1, minOneBatch: true }),
    ).rejects.toMatchObject({ errorName: "OFFSET_OUT_OF_RANGE" });
  });

  test("empties a fully expired log without reusing offsets", async () => {
    const { log, applyAfter } = await filled();
    await applyAfter(7 * HOUR_MS);
    expect(await applyAfter(1)).toBe(8);
    expect(log.sizeBytes).toBe(0);
    expect(log.append(batchOf(1), CLIENT).baseOffset).toBe(8);
  });

  test("waits for the high watermark", async () => {
    const { applyAfter, setHighWatermark } = await filled();
    setHighWatermark(3);
    expect(await applyAfter(7 * HOUR_MS)).toBe(2);
    setHighWatermark(8);
    await applyAfter(1);
    expect(await applyAfter(1)).toBe(8);
  });

  test("ages a segment with a future timestamp from its last observed change", async () => {
    const { log, applyAfter, setHighWatermark, startMs } = await filled({ retentionMs: HOUR_MS });
    log.append(batchOf(1, 20, { timestampMs: startMs + 1_000_000 * HOUR_MS }), CLIENT);
    await log.flush();
    // The earlier segments have expired by their own timestamps.
    expect(await applyAfter(4.5 * HOUR_MS)).toBe(8);
    expect(await applyAfter(0.9 * HOUR_MS)).toBe(8);
    log.append(batchOf(1, 20, { timestampMs: startMs + 1_000_000 * HOUR_MS }), CLIENT);
    expect(await applyAfter(0.9 * HOUR_MS)).toBe(8);
    setHighWatermark(10);
    expect(await applyAfter(0.9 * HOUR_MS)).toBe(8);
    await applyAfter(0.2 * HOUR_MS);
    expect(await applyAfter(1)).toBe(10);
  });

  test("keeps recent records whose producer did not set the batch's max timestamp", async () => {
    const { open, clock } = logWorld();
    const log = await open({ retentionMs: HOUR_MS });
    const clientBatches = new ClientBatches({ clock, offload: new InlineOffload() });
    log.append(batchOf(1, 20, { timestampMs: clock.wallMs() }), CLIENT);
    await clock.jump(1.5 * HOUR_MS);
    const fresh = batchOf(2, 20, { timestampMs: clock.wallMs(), compression: "snappy" });
    stampMaxTimestamp(fresh, 0, -1);
    log.append(await clientBatches.prepare(fresh, log.config), CLIENT);
    await log.flush();
    const retention = new Retention(clock);
    for (let applyAfter = 0; applyAfter < 2; applyAfter += 1) {
      await retention.apply([{ log, highWatermark: 3 }]);
      await clock.jump(1);
    }
    expect(log.logStartOffset).toBe(0);
  });

  test.each([true, false])("works after a restart (clean shutdown: %s)", async (isClean) => {
    const { log, open, clock } = await filled();
    await (isClean ? log.close() : log.abandon());
    const again = await open({ retentionMs: HOUR_MS * 2.5, segmentMs: 60_000 }, { isClean });
    await clock.jump(3 * HOUR_MS);
    const state = { isOver: false };
    void new Retention(clock).apply([{ log: again, highWatermark: 8 }]).then(() => {
      state.isOver = true;
    });
    for (let tick = 0; tick < 10; tick += 1) await settle();
    expect({ ...state, logStartOffset: again.logStartOffset }).toEqual({
      isOver: true,
      logStartOffset: 2,
    });
  });

  test("skips a closed log and continues with the others", async () => {
    const one = await filled();
    const two = await filled();
    await one.log.close();
    await two.clock.jump(3 * HOUR_MS);
    const logs = [one.log, two.log].map((log) => ({ log, highWatermark: 8 }));
    await new Retention(two.clock).apply(logs);
    await settle();
    expect(one.log.logStartOffset).toBe(0);
    expect(two.log.logStartOffset).toBe(2);
  });
});
