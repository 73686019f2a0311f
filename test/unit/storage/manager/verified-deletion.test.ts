/** Tests of rule `verify-before-delete`: corruption on one replica never makes a deletion remove more. */
import { describe, expect, test } from "vitest";
import { buildBatch } from "../../../../src/protocol/records/batch-builder.ts";
import { InlineOffload } from "../../../../src/server/process/offload.ts";
import { offsetFileName } from "../../../../src/storage/format/file-names.ts";
import type { Log, LogConfig } from "../../../../src/storage/log/log.ts";
import { Retention } from "../../../../src/storage/manager/retention.ts";
import { completeSwaps } from "../../../../src/storage/segment/swap.ts";
import { COMPACTED, CompactionWorld } from "../support/compaction-world.ts";
import { batchOf, CLIENT, DIRECTORY, logWorld } from "../support/log-world.ts";
import type { ScriptedDisk } from "../support/scripted-disk.ts";

const DAY_MS = 86_400_000;
const BATCH_BYTES = batchOf(1).length;
const LOG = `${DIRECTORY}/${offsetFileName(0, ".log")}`;
const TIME_INDEX = `${DIRECTORY}/${offsetFileName(0, ".timeindex")}`;
/** Positions of header fields within a batch. */
const BASE_OFFSET_END = 8;
const LAST_OFFSET_DELTA_END = 27;
const MAX_TIMESTAMP_AT = 35;

type Corrupt = (disk: ScriptedDisk) => void;

function edit(path: string, change: (bytes: Buffer) => Buffer): Corrupt {
  return (disk) => disk.put(path, change(disk.content(path)));
}

function zeroBatches(index: number, endIndex: number): Corrupt {
  return edit(LOG, (bytes) => bytes.fill(0, index * BATCH_BYTES, endIndex * BATCH_BYTES));
}

/**
 * Writes a segment with one batch of each age and an active segment with a new one, corrupts the
 * files after a clean shutdown, and opens the log again.
 */
async function restarted(agesDays: readonly number[], corrupt: Corrupt) {
  const { open, clock, disk } = logWorld();
  const config = { retentionMs: 7 * DAY_MS, indexIntervalBytes: 1 };
  const first = await open(config);
  const append = (days: number) =>
    first.append(batchOf(1, 20, { timestampMs: clock.wallMs() - days * DAY_MS }), CLIENT);
  for (const days of agesDays) append(days);
  first.rollSegment();
  append(0);
  await first.close();
  corrupt(disk);
  const log = await open(config, { isClean: true, recoveryPoint: first.logEndOffset });
  const retention = new Retention(clock);
  const startAfter = async (days: number): Promise<number> => {
    await clock.jump(days * DAY_MS);
    await retention.apply([{ log, highWatermark: log.logEndOffset }]);
    return log.logStartOffset;
  };
  return { log, disk, retention, startAfter };
}

describe("retention by time", () => {
  test.each<[string, Corrupt, { offset: number; endOffset: number }]>([
    ["a zeroed tail", zeroBatches(2, 4), { offset: 2, endOffset: 4 }],
    [
      "a zeroed batch and an empty time index",
      (disk) => {
        zeroBatches(1, 2)(disk);
        disk.put(TIME_INDEX, Buffer.alloc(0));
      },
      { offset: 1, endOffset: 2 },
    ],
    [
      "a lowered timestamp in its only young batch",
      edit(LOG, (bytes) =>
        bytes.fill(
          0,
          2 * BATCH_BYTES + MAX_TIMESTAMP_AT + 2,
          2 * BATCH_BYTES + MAX_TIMESTAMP_AT + 3,
        ),
      ),
      { offset: 2, endOffset: 3 },
    ],
  ])("keeps a segment with %s, and reports the corruption", async (_name, corrupt, range) => {
    const { log, startAfter } = await restarted([9, 8, 2, 8], corrupt);
    expect(await startAfter(0)).toBe(0);
    expect(log.corruptRanges).toMatchObject([range]);
  });

  test("keeps a corrupt segment whose indexes an earlier process has rebuilt", async () => {
    const { log, disk, startAfter } = await restarted([9, 8, 2, 8, 8], zeroBatches(2, 3));
    await startAfter(0);
    await log.close();
    const { open, clock } = logWorld(disk.clone());
    const again = await open(log.config, { isClean: true, recoveryPoint: 6 });
    await new Retention(clock).apply([{ log: again, highWatermark: 6 }]);
    expect(again.logStartOffset).toBe(0);
  });

  test("goes by the batches if the time index has lost its last entry", async () => {
    const { startAfter } = await restarted(
      [9, 8, 2, 8, 8],
      edit(TIME_INDEX, (bytes) => bytes.subarray(0, -12)),
    );
    expect(await startAfter(0)).toBe(0);
    expect(await startAfter(5.5)).toBe(5);
  });

  test("keeps a segment whose file shrinks to a batch boundary while the log is open", async () => {
    const { log, disk, startAfter } = await restarted([9, 8, 2], () => undefined);
    edit(LOG, (bytes) => bytes.subarray(0, 2 * BATCH_BYTES))(disk);
    expect(await startAfter(0)).toBe(0);
    expect(log.corruptRanges).toMatchObject([{ offset: 2, endOffset: 3 }]);
  });

  test("deletes an unrepaired segment once it has been unchanged for retention.ms", async () => {
    const { startAfter } = await restarted([9, 8, 2], zeroBatches(2, 3));
    expect(await startAfter(0)).toBe(0);
    expect(await startAfter(6.9)).toBe(0);
    expect(await startAfter(0.2)).toBeGreaterThanOrEqual(3);
  });

  test("deletes an unreadable segment once it has been unchanged for retention.ms", async () => {
    const { log, disk, startAfter } = await restarted([9, 8], () => undefined);
    await log.segmentSummaries();
    disk.fail("read", LOG, "EIO");
    expect(await startAfter(0)).toBe(0);
    expect(await startAfter(7.1)).toBeGreaterThanOrEqual(2);
  });

  test("verifies and deletes an intact segment in one check, unless it is stopped", async () => {
    const { log, retention, startAfter } = await restarted([9, 8], () => undefined);
    await retention.apply([{ log, highWatermark: 3 }], () => true);
    expect(log.logStartOffset).toBe(0);
    expect(await startAfter(0)).toBe(2);
  });

  test("does not read a segment that this process has written", async () => {
    const { open, clock, disk } = logWorld();
    const log = await open({ retentionMs: DAY_MS });
    log.append(batchOf(1, 20, { timestampMs: clock.wallMs() - 2 * DAY_MS }), CLIENT);
    await log.retireSegment(log.segments.active);
    await new Retention(clock).apply([{ log, highWatermark: 1 }]);
    expect({ start: log.logStartOffset, reads: disk.count("read", ".log") }).toEqual({
      start: 1,
      reads: 0,
    });
  });

  test("resumes the scan of a segment after each step", async () => {
    const { log } = await restarted([9, 8, 2, 8], () => undefined);
    const segment = log.segments.list[0]!;
    const limits = { endOffset: 4, epochAt: () => -1 };
    expect(await segment.verify(limits, 1)).toBe(2 * BATCH_BYTES);
    expect(segment.isVerified).toBe(false);
    expect(await segment.verify(limits, 1)).toBe(2 * BATCH_BYTES);
    expect(segment.isVerified).toBe(true);
  });
});

test("retention by size does not count bytes after a segment's last batch", async () => {
  const { open, clock, disk } = logWorld();
  const first = await open();
  for (let count = 0; count < 3; count += 1) {
    first.append(batchOf(1), CLIENT);
    await first.retireSegment(first.segments.active);
  }
  await first.close();
  const second = `${DIRECTORY}/${offsetFileName(1, ".log")}`;
  edit(second, (bytes) => Buffer.concat([bytes, Buffer.alloc(10_000)]))(disk);
  const config = { retentionMs: Infinity, retentionBytes: 3 * BATCH_BYTES };
  const log = await open(config, { isClean: true, recoveryPoint: 3 });
  await new Retention(clock).apply([{ log, highWatermark: 3 }]);
  expect(log.logStartOffset).toBe(0);
});

test("a timestamp lookup bounds a corrupt tail by the next segment, so that it can be repaired", async () => {
  const { log, disk } = await restarted([9, 8, 2], () => undefined);
  await log.segmentSummaries();
  const file = await disk.open(LOG);
  await file.writev([Buffer.alloc(BATCH_BYTES)], 2 * BATCH_BYTES);
  const [{ maxTimestampMs } = { maxTimestampMs: 0 }] = await log.segmentSummaries();
  const lookup = log.findByTimestamp(BigInt(maxTimestampMs), 4, new InlineOffload());
  await expect(lookup).rejects.toMatchObject({ errorName: "CORRUPT_MESSAGE" });
  expect(log.corruptRanges).toMatchObject([{ offset: 2, endOffset: 3 }]);
});

test("completing a swap deletes no segment because of a corrupt header in the new one", async () => {
  const { log, disk } = await restarted([9, 8], () => undefined);
  await log.close();
  const swapped = disk.content(LOG);
  swapped[BATCH_BYTES + LAST_OFFSET_DELTA_END - 1] = 64;
  disk.put(`${LOG}.swap`, swapped);
  await completeSwaps({ disk, clock: logWorld().clock }, DIRECTORY);
  expect(disk.names(DIRECTORY)).toContain(offsetFileName(2, ".log"));
});

describe("compaction", () => {
  const PAUSED = {
    ...COMPACTED,
    segmentBytes: 1_000_000,
    indexIntervalBytes: 1,
    minCleanableDirtyRatio: 2,
  };

  /** Writes one inactive segment with a batch for each key and age. */
  async function written(batches: readonly (readonly [key: string, ageMs: number])[]) {
    const world = new CompactionWorld(7);
    await world.start();
    const log = await world.open("topic", PAUSED);
    for (const [key, ageMs] of batches) {
      const records = [{ key: Buffer.from(key), value: Buffer.from("value") }];
      log.append(buildBatch({ records, timestampMs: world.wallMs - ageMs }), CLIENT);
    }
    const segment = log.segments.active;
    await world.run(log.retireSegment(segment));
    const openFile = (suffix: ".log" | ".timeindex") =>
      world.run(world.ports.disk.open(segment.path(suffix)));
    return { world, log, openFile, batchBytes: segment.sizeBytes / batches.length };
  }

  async function compact(world: CompactionWorld, log: Log, config: Partial<LogConfig> = {}) {
    log.updateConfig({ ...PAUSED, minCleanableDirtyRatio: 0.01, ...config });
    await world.advance(200);
    return await world.cleanedOffset("topic");
  }

  test("does not take a key's latest value for an old one because its base offset is corrupt", async () => {
    const { world, log, openFile, batchBytes } = await written([
      ["b", 0],
      ["a", 0],
      ["a", 0],
    ]);
    const file = await openFile(".log");
    await world.run(file.writev([Buffer.from([0])], 2 * batchBytes + BASE_OFFSET_END - 1));
    expect(await compact(world, log)).toBe(0);
    expect(log.corruptRanges).toMatchObject([{ offset: 2, endOffset: 3 }]);
  });

  test("does not pass off the lost end of a file as compacted", async () => {
    const { world, log, openFile, batchBytes } = await written([
      ["a", 0],
      ["a", 0],
      ["b", 0],
    ]);
    await world.run((await openFile(".log")).truncate(2 * batchBytes));
    expect(await compact(world, log)).toBe(0);
    expect(log.corruptRanges).toMatchObject([{ offset: 2, endOffset: 3 }]);
  });

  test("keeps min.compaction.lag.ms if the time index has lost its last entry", async () => {
    const old = ["a", 2 * DAY_MS] as const;
    const { world, openFile } = await written([old, old, ["a", 0], old, old]);
    await world.run((await openFile(".timeindex")).truncate(12));
    await world.end("order");
    await world.start();
    const log = await world.open("topic", PAUSED);
    expect(await compact(world, log, { minCompactionLagMs: DAY_MS })).toBe(0);
    expect(await compact(world, log, { minCompactionLagMs: 1 })).toBe(5);
  });
});
