import { describe, expect, test, vi } from "vitest";
import { DiskError } from "../../../../src/base/disk.ts";
import { SeededRandom } from "../../../../src/base/random.ts";
import { batchBaseOffset, batchLeaderEpoch } from "../../../../src/protocol/records/batch.ts";
import { FaultyDisk } from "../../../../src/storage/disk/faulty-disk.ts";
import { Log, type LogConfig } from "../../../../src/storage/log/log.ts";
import { RecoveryReport } from "../../../../src/storage/segment/recovery-report.ts";
import { batchOf, CLIENT, CONFIG, DIRECTORY, logWorld, readAll } from "../support/log-world.ts";
import { settle } from "../../../support/manual-clock.ts";
import type { ScriptedDisk } from "../support/scripted-disk.ts";

const SIZE = batchOf(1).length;
const LAST_OFFSET_DELTA_END = 27;
/** Three batches per segment. */
const SMALL: Partial<LogConfig> = { segmentBytes: 3 * SIZE, indexIntervalBytes: 1 };

function file(baseOffset: number, suffix: string): string {
  return `${DIRECTORY}/${String(baseOffset).padStart(20, "0")}${suffix}`;
}

/** Creates a log with `count` single-record batches, all flushed. */
async function filled(count: number, config: Partial<LogConfig> = SMALL) {
  const world = logWorld();
  const log = await world.open(config);
  for (let i = 0; i < count; i += 1) log.append(batchOf(1), CLIENT);
  await log.flush();
  await settle();
  return { ...world, log };
}

function reopen(disk: ScriptedDisk, recoveryPoint: number, config = SMALL): Promise<Log> {
  return logWorld(disk.clone()).open(config, { recoveryPoint });
}

const offsets = (batches: readonly Buffer[]): number[] =>
  batches.map((each) => batchBaseOffset(each));
const range = (from: number, to: number): number[] =>
  Array.from({ length: to - from }, (_, i) => from + i);

function changesOf(disk: ScriptedDisk, from: number): string[] {
  const kinds = ["remove", "truncate", "datasync", "syncDir", "rename"];
  return disk.calls
    .slice(from)
    .filter(({ operation }) => kinds.includes(operation))
    .map(({ operation, path }) => `${operation} ${path.slice(DIRECTORY.length + 1)}`);
}

describe("truncateTo", () => {
  test("is not reported as a recovery after an unclean shutdown", async () => {
    const { dependencies, clock } = logWorld();
    const info = vi.fn();
    const recoveryReport = new RecoveryReport({ clock, logger: { ...dependencies.logger, info } });
    const options = { directory: DIRECTORY, config: CONFIG };
    const log = await Log.open({ ...dependencies, recoveryReport }, options);
    for (let i = 0; i < 2; i += 1) log.append(batchOf(1), CLIENT);
    await log.truncateTo(1);
    recoveryReport.summarize();
    expect(info).not.toHaveBeenCalled();
  });

  test("deletes later segments newest first, truncates the last one, and is durable on return", async () => {
    const { log, disk } = await filled(10);
    const before = disk.calls.length;
    await log.truncateTo(4);
    const changes = changesOf(disk, before);
    const logs = changes.filter(
      (change) => change.endsWith(".log") || change.startsWith("syncDir"),
    );
    expect(logs.slice(0, 5)).toEqual([
      "remove 00000000000000000009.log",
      "remove 00000000000000000006.log",
      "truncate 00000000000000000003.log",
      "datasync 00000000000000000003.log",
      "syncDir ",
    ]);
    expect(log.logEndOffset).toBe(4);
    expect(log.flushedEndOffset).toBe(4);
    expect(log.segmentBaseOffsets).toEqual([0, 3]);
  });

  test.each([
    ["more", 3],
    ["less", 0],
  ])("does not truncate %s because of a misread last offset", async (_what, bit) => {
    const { disk, clock, dependencies } = logWorld();
    const faulty = new FaultyDisk({ disk, clock });
    const options = { directory: DIRECTORY, config: CONFIG };
    const log = await Log.open({ ...dependencies, disk: faulty }, options);
    for (let i = 0; i < 5; i += 1) log.append(batchOf(2), CLIENT);
    await log.flush();
    // Flip a bit in the batch that spans the target offset, or in one that must be kept.
    const position = (bit === 0 ? 3 : 1) * batchOf(2).length + LAST_OFFSET_DELTA_END - 1;
    const fault = { kind: "flipBit", position, bit } as const;
    faulty.setRules([{ operations: ["read"], path: "/**/*.log", times: 1, fault }]);
    await log.truncateTo(bit === 0 ? 7 : 6);
    expect(log.logEndOffset).toBe(6);
    expect(offsets(await readAll(log))).toEqual([0, 2, 4]);
  });

  test("keeps a corrupt range that ends at the target offset, so that it can be repaired", async () => {
    const { log, disk } = await filled(3, {});
    const path = file(0, ".log");
    const bytes = disk.content(path);
    bytes[2 * SIZE - 1]! ^= 1;
    disk.put(path, bytes);
    await log.truncateTo(2);
    expect(log.logEndOffset).toBe(2);
    expect(log.corruptRanges).toMatchObject([{ offset: 1, endOffset: 2 }]);
  });

  test("rolls back producer state and leader epochs to the truncation point", async () => {
    const world = logWorld();
    const log = await world.open(SMALL);
    const of = (sequence: number, epoch: number): void => {
      log.append(batchOf(1, 20, { producerId: 7, producerEpoch: 0, baseSequence: sequence }), {
        leaderEpoch: epoch,
        origin: "client",
      });
    };
    for (let i = 0; i < 8; i += 1) of(i, i < 5 ? 1 : 2);
    await log.truncateTo(4);
    expect(log.latestLeaderEpoch).toBe(1);
    expect(() => of(8, 3)).toThrow(
      expect.objectContaining({ errorName: "OUT_OF_ORDER_SEQUENCE_NUMBER" }),
    );
    for (let i = 4; i < 8; i += 1) of(i, 3);
    await log.flush();
    const batches = await readAll(log);
    expect(offsets(batches)).toEqual(range(0, 8));
    expect(batches.map((batch) => batchLeaderEpoch(batch))).toEqual([1, 1, 1, 1, 3, 3, 3, 3]);
    expect(log.endOffsetForEpoch(1)).toEqual({ leaderEpoch: 1, endOffset: 4 });
    const again = await reopen(world.disk, log.flushedEndOffset);
    expect(offsets(await readAll(again))).toEqual(range(0, 8));
    expect(again.endOffsetForEpoch(1)).toEqual({ leaderEpoch: 1, endOffset: 4 });
  });

  test("removes the whole batch that spans the target offset", async () => {
    const { open } = logWorld();
    const log = await open();
    for (const count of [3, 5, 2]) log.append(batchOf(count), CLIENT);
    await log.truncateTo(6);
    expect(log.logEndOffset).toBe(3);
    await log.truncateTo(6);
    expect(log.logEndOffset).toBe(3);
  });

  test("restarts the log at a target below its first segment", async () => {
    const { log } = await filled(10);
    await log.advanceLogStartOffset(7);
    expect(log.segmentBaseOffsets[0]).toBeGreaterThan(2);
    await log.truncateTo(2);
    log.append(batchOf(1), CLIENT);
    await log.flush();
    expect(offsets(await readAll(log))).toEqual([2]);
  });

  test("handles unwritten batches and a target at a segment boundary", async () => {
    const { open } = logWorld();
    const log = await open(SMALL);
    for (let i = 0; i < 7; i += 1) log.append(batchOf(1), CLIENT);
    await log.truncateTo(3);
    expect(log.logEndOffset).toBe(3);
    expect(offsets(await readAll(log))).toEqual([0, 1, 2]);
    log.append(batchOf(1), CLIENT);
    await log.flush();
    expect(offsets(await readAll(log))).toEqual([0, 1, 2, 3]);
  });

  test("lowers the checkpoints before modifying any file", async () => {
    const world = logWorld();
    const notifications: { limits: object; flushed: number; calls: number }[] = [];
    const log = await world.open(SMALL, {
      beforeTruncation: (limits) => {
        const flushed = log.flushedEndOffset;
        notifications.push({ limits, flushed, calls: changesOf(world.disk, 0).length });
        return Promise.resolve();
      },
    });
    for (let i = 0; i < 8; i += 1) log.append(batchOf(1), CLIENT);
    await log.flush();
    await settle();
    const before = changesOf(world.disk, 0).length;
    await log.truncateTo(4);
    expect(notifications).toEqual([
      { limits: { endOffset: 4, logStartOffset: 0 }, flushed: 4, calls: before },
    ]);
  });

  test("lowers the checkpoints to the actual new end when a batch spans the target offset", async () => {
    const world = logWorld();
    const limits: unknown[] = [];
    const log = await world.open(SMALL, {
      beforeTruncation: (given) => {
        limits.push(given);
        return Promise.resolve();
      },
    });
    log.append(batchOf(1), CLIENT);
    log.append(batchOf(3), CLIENT);
    await log.flush();
    await log.truncateTo(2);
    expect(limits).toEqual([{ endOffset: 1, logStartOffset: 0 }]);
    expect(log.logEndOffset).toBe(1);
  });

  test("leaves a prefix of the log if the process is killed at any disk call", async () => {
    const { log, disk } = await filled(10);
    const bytes = (await readAll(log)).map((batch) => Buffer.from(batch));
    const image = disk.clone();
    const before = disk.calls.length;
    await log.truncateTo(4);
    const callCount = disk.calls.length - before;
    expect(callCount).toBeGreaterThan(15);
    for (let calls = 0; calls <= callCount; calls += 1) {
      const world = logWorld(image.clone());
      const one = await world.open(SMALL, { recoveryPoint: 10 });
      world.disk.killAfter(calls);
      void one.truncateTo(4);
      await settle();
      const again = await reopen(world.disk, 4);
      const left = await readAll(again);
      expect(left, `after ${calls} calls`).toEqual(bytes.slice(0, left.length));
      expect(left.length).toBeGreaterThanOrEqual(4);
    }
  });

  test("serves a concurrent read from the truncated log", async () => {
    const { log, disk } = await filled(9);
    const release = disk.hold("truncate", ".log");
    const truncating = log.truncateTo(4);
    await settle();
    const options = { offset: 0, maxBytes: 10_000, minOneBatch: true };
    const reading = log.read({ ...options, endOffset: 4 });
    await settle();
    release();
    await truncating;
    expect((await reading).nextOffset).toBe(3);
    await expect(log.read({ ...options, offset: 5, endOffset: 9 })).rejects.toMatchObject({
      errorName: "OFFSET_OUT_OF_RANGE",
    });
  });

  test.each(["truncate", "remove", "syncDir"] as const)(
    "fails the log permanently if %s fails",
    async (operation) => {
      const { log, disk } = await filled(9);
      disk.fail(operation, operation === "truncate" ? "3.log" : "", "EIO");
      await expect(log.truncateTo(4)).rejects.toMatchObject({ errorName: "KAFKA_STORAGE_ERROR" });
      expect(log.failure?.code).toBe("EIO");
      expect(() => log.append(batchOf(1), CLIENT)).toThrow(
        expect.objectContaining({ errorName: "KAFKA_STORAGE_ERROR" }),
      );
      await log.close();
    },
  );
});

describe("truncateFullyAndStartAt", () => {
  test.each([50, 3])(
    "leaves an empty log that continues at %d, even after a crash",
    async (offset) => {
      const { log, disk } = await filled(10);
      await log.truncateFullyAndStartAt(offset);
      expect([log.logStartOffset, log.logEndOffset]).toEqual([offset, offset]);
      expect(log.latestLeaderEpoch).toBe(-1);
      const empty = await reopen(disk, 0);
      expect([empty.logStartOffset, empty.logEndOffset]).toEqual([offset, offset]);
      log.append(batchOf(2), CLIENT);
      await log.flush();
      const again = await reopen(disk, offset);
      expect([again.logStartOffset, again.logEndOffset]).toEqual([offset, offset + 2]);
    },
  );

  test("creates the directory of a log that was never written to", async () => {
    const { open, disk } = logWorld();
    const log = await open();
    await log.truncateFullyAndStartAt(7);
    const again = await reopen(disk, 0);
    expect([again.logStartOffset, again.logEndOffset]).toEqual([7, 7]);
  });
});

describe("removeSegmentsBelow", () => {
  test("durably deletes whole inactive segments, oldest first", async () => {
    const { log, disk } = await filled(10);
    const before = disk.calls.length;
    expect(await log.removeSegmentsBelow(8, "test")).toBe(2);
    expect([log.logStartOffset, log.segmentBaseOffsets]).toEqual([6, [6, 9]]);
    const changes = changesOf(disk, before);
    expect(changes.slice(0, 2)).toEqual(["rename 00000000000000000000.index", "syncDir "]);
    expect(disk.names(DIRECTORY)).toContain("00000000000000000006.start");
    expect(changes.slice(2).filter((change) => /\.log$|^syncDir/.test(change))).toEqual([
      "rename 00000000000000000000.log",
      "syncDir ",
      "rename 00000000000000000003.log",
      "syncDir ",
    ]);
    expect(await log.removeSegmentsBelow(100, "test")).toBe(1);
    // The active segment is never deleted.
    expect(log.segmentBaseOffsets).toEqual([9]);
    expect(offsets(await readAll(log))).toEqual([9]);
  });

  test("removes the files after file.delete.delay.ms or at the next startup", async () => {
    const { log, disk, clock } = await filled(10, { ...SMALL, fileDeleteDelayMs: 1_000 });
    await log.removeSegmentsBelow(3, "test");
    expect(disk.exists(file(0, ".log.deleted"))).toBe(true);
    const early = disk.clone();
    await clock.jump(999);
    expect(disk.exists(file(0, ".log.deleted"))).toBe(true);
    await clock.jump(1);
    expect(disk.names(DIRECTORY).filter((name) => name.endsWith(".deleted"))).toEqual([]);
    await logWorld(early).open(SMALL, { recoveryPoint: 10 });
    expect(early.names(DIRECTORY).filter((name) => name.endsWith(".deleted"))).toEqual([]);
  });

  test("lets a read in progress finish, and fails the next one as out of range", async () => {
    const { log, disk } = await filled(10);
    const release = disk.hold("read", "0.log");
    const options = { offset: 0, endOffset: 10, maxBytes: 10_000, minOneBatch: true };
    const reading = log.read(options);
    await settle();
    const removing = log.removeSegmentsBelow(3, "test");
    await settle();
    release();
    expect((await reading).nextOffset).toBe(3);
    expect(await removing).toBe(1);
    await expect(log.read(options)).rejects.toMatchObject({ errorName: "OFFSET_OUT_OF_RANGE" });
  });

  test("makes the next segment durable before deleting the last non-empty one", async () => {
    const { log, disk } = await filled(3);
    expect(log.rollSegment()).toBe(true);
    await settle();
    const created = disk.calls.findIndex(({ path }) => path === file(3, ".log"));
    await log.removeSegmentsBelow(3, "test");
    const renamed = disk.calls.findIndex(
      ({ operation, path }) => operation === "rename" && path === file(0, ".log"),
    );
    expect(created).toBeGreaterThan(-1);
    expect(renamed).toBeGreaterThan(created);
    const between = disk.calls.slice(created, renamed);
    expect(between.some(({ operation }) => operation === "syncDir")).toBe(true);
    const again = await reopen(disk, 3);
    expect([again.logStartOffset, again.logEndOffset]).toEqual([3, 3]);
  });

  test("waits for the next segment's file, so that offsets cannot restart at 0", async () => {
    const { open, disk } = logWorld();
    const log = await open();
    log.append(batchOf(2), CLIENT);
    await settle();
    const release = disk.hold("open", file(2, ".log"));
    log.rollSegment();
    // The old segment becomes inactive before the new one has a file.
    await log.flush();
    const removing = log.removeSegmentsBelow(2, "test");
    await settle();
    expect(disk.exists(file(0, ".log"))).toBe(true);
    release();
    expect(await removing).toBe(1);
    expect(disk.exists(file(2, ".log"))).toBe(true);
  });

  test("leaves no gap and loses no retained batch if the process is killed at any disk call", async () => {
    const { log, disk } = await filled(10);
    const image = disk.clone();
    const before = disk.calls.length;
    await log.removeSegmentsBelow(9, "test");
    const callCount = disk.calls.length - before;
    for (let calls = 0; calls <= callCount; calls += 1) {
      const world = logWorld(image.clone());
      const one = await world.open(SMALL, { recoveryPoint: 10 });
      world.disk.killAfter(calls);
      void one.removeSegmentsBelow(9, "test");
      await settle();
      const again = await reopen(world.disk, 10);
      const left = offsets(await readAll(again));
      expect(left, `after ${calls} calls`).toEqual(range(again.logStartOffset, 10));
      expect([0, 3, 6, 9]).toContain(again.logStartOffset);
    }
  });
});

test("hasSegmentBoundary reports whether two offsets are in different segments", async () => {
  const { log } = await filled(7);
  expect(log.hasSegmentBoundary(3, 5)).toBe(false);
  expect(log.hasSegmentBoundary(2, 3)).toBe(true);
  expect(log.hasSegmentBoundary(0, 7)).toBe(true);
  expect(log.hasSegmentBoundary(6, 7)).toBe(false);
});

describe("advanceLogStartOffset", () => {
  test("hides earlier records at once and deletes the segments entirely below the offset", async () => {
    const { log } = await filled(10);
    const advancing = log.advanceLogStartOffset(5);
    expect(log.logStartOffset).toBe(5);
    await advancing;
    expect(log.segmentBaseOffsets).toEqual([3, 6, 9]);
    expect(offsets(await readAll(log))).toEqual(range(5, 10));
    await log.advanceLogStartOffset(2);
    expect(log.logStartOffset).toBe(5);
    await log.advanceLogStartOffset(10);
    expect([log.logStartOffset, log.logEndOffset]).toEqual([10, 10]);
    log.append(batchOf(1), CLIENT);
    await log.flush();
    expect(offsets(await readAll(log))).toEqual([10]);
  });

  test("reuses no offset when a power loss leaves the log ending below its start offset", async () => {
    const { disk } = await filled(10);
    // The deleted records up to offset 20 were never fsynced, but the log start offset was
    // checkpointed.
    const options = { recoveryPoint: 10, logStartOffset: 20 };
    const first = logWorld(disk.clone());
    const log = await first.open(SMALL, options);
    expect([log.logStartOffset, log.logEndOffset, log.flushedEndOffset]).toEqual([20, 20, 20]);
    for (let calls = 0; calls <= first.disk.calls.length; calls += 1) {
      const world = logWorld(disk.clone());
      world.disk.killAfter(calls);
      void world.open(SMALL, options);
      await settle();
      const again = await logWorld(world.disk.clone()).open(SMALL, options);
      again.append(batchOf(1), CLIENT);
      await again.flush();
      expect(offsets(await readAll(again)), `after ${calls} calls`).toEqual([20]);
    }
  });
});

describe("segments", () => {
  test("are summarized once and then served from memory", async () => {
    const world = logWorld();
    const log = await world.open(SMALL);
    for (let i = 0; i < 5; i += 1) log.append(batchOf(1, 20, { timestampMs: 1_000 + i }), CLIENT);
    await log.flush();
    const expected = [
      { baseOffset: 0, endOffset: 3, sizeBytes: 3 * SIZE, maxTimestampMs: 1_002, isActive: false },
      { baseOffset: 3, endOffset: 5, sizeBytes: 2 * SIZE, maxTimestampMs: 1_004, isActive: true },
    ];
    expect(await log.segmentSummaries()).toMatchObject(expected);
    expect(log.sizeBytes).toBe(5 * SIZE);
    await log.close();
    const again = logWorld(world.disk.clone());
    const reopened = await again.open(SMALL, { isClean: true, recoveryPoint: 5 });
    expect(reopened.sizeBytes).toBe(5 * SIZE);
    expect(await reopened.segmentSummaries()).toMatchObject(expected);
    const calls = again.disk.calls.length;
    await reopened.segmentSummaries();
    expect(again.disk.calls.length).toBe(calls);
  });

  test("roll on demand unless empty, and the rolled one is fsynced", async () => {
    const { log, disk } = await filled(2, {});
    expect(log.rollSegment()).toBe(true);
    expect(log.rollSegment()).toBe(false);
    await settle();
    expect(log.segmentBaseOffsets).toEqual([0, 2]);
    expect((await log.segmentSummaries()).map(({ isActive }) => isActive)).toEqual([false, true]);
    for (const name of [file(0, ".index"), file(0, ".timeindex"), file(2, ".snapshot")]) {
      expect(disk.count("datasync", name), name).toBe(1);
    }
    log.append(batchOf(1), CLIENT);
    await log.flush();
    expect(disk.count("open", file(2, ".log"))).toBe(1);
  });

  test("roll early by a random part of segment.jitter.ms", async () => {
    const agesAt = async (seed: number): Promise<number> => {
      const world = logWorld();
      const config = { ...CONFIG, segmentMs: 10_000, segmentJitterMs: 9_000 };
      const log = await Log.open(
        { ...world.dependencies, random: new SeededRandom(seed) },
        { directory: DIRECTORY, config },
      );
      const startMs = 1_800_000_000_000;
      for (let ageMs = 0; ageMs <= 10_100; ageMs += 100) {
        log.append(batchOf(1, 20, { timestampMs: startMs + ageMs }), CLIENT);
        if (log.segmentBaseOffsets.length > 1) return ageMs;
      }
      return Infinity;
    };
    const ages = await Promise.all([1, 2, 3, 4].map(agesAt));
    expect(new Set(ages).size).toBeGreaterThan(1);
    for (const ageMs of ages) {
      expect(ageMs).toBeGreaterThan(1_000);
      expect(ageMs).toBeLessThanOrEqual(10_100);
    }
  });

  test("of a compacted topic roll in time for max.compaction.lag.ms", async () => {
    const { open } = logWorld();
    const cleanupPolicy = { compacts: true, deletes: false };
    const log = await open({ cleanupPolicy, maxCompactionLagMs: 500 });
    for (const ageMs of [0, 500, 501]) {
      log.append(batchOf(1, 20, { timestampMs: 1_800_000_000_000 + ageMs }), CLIENT);
    }
    expect(log.segmentBaseOffsets).toEqual([0, 2]);
    await settle();
  });
});

describe("replaceSegments", () => {
  const never = {
    nextOffset: 6,
    corruptRanges: [],
    swapFiles: (): Promise<never> => Promise.reject(new Error("must not be called")),
  };

  test("blocks reads during the swap and serves the new segment afterwards", async () => {
    const { log, disk } = await filled(10);
    // Pretend that compaction removed the batch at offset 1.
    const kept = Buffer.concat([0, 2, 3, 4, 5].map((i) => batchAt(disk, i)));
    const { promise: until, resolve: release }: PromiseWithResolvers<void> =
      Promise.withResolvers();
    const swapFiles = async (): Promise<string[]> => {
      await until;
      disk.put(file(0, ".log"), kept);
      for (const suffix of [".index", ".timeindex"]) await disk.remove(file(0, suffix));
      await disk.rename(file(3, ".log"), file(3, ".log.deleted"));
      return [file(3, ".log.deleted")];
    };
    const old = log.segments.list.slice(0, 2);
    const replacing = log.rewriter.replaceSegments(old, { ...never, swapFiles });
    await settle();
    const reading = log.read({ offset: 1, endOffset: 10, maxBytes: 10_000, minOneBatch: true });
    await settle();
    release();
    expect(await replacing).toBe(true);
    expect(batchBaseOffset((await reading).records)).toBe(2);
    expect(log.segmentBaseOffsets).toEqual([0, 6, 9]);
    expect(offsets(await readAll(log))).toEqual([0, 2, 3, 4, 5, 6, 7, 8, 9]);
    expect(log.sizeBytes).toBe(9 * SIZE);
  });

  test("returns false if a segment is deleted, active or not adjacent", async () => {
    const { log } = await filled(10);
    const segments = new Map(log.segments.list.map((each) => [each.baseOffset, each]));
    await log.removeSegmentsBelow(3, "test");
    for (const bases of [[0, 3], [3, 9], [9], [6, 9]]) {
      const old = bases.map((base) => segments.get(base)!);
      expect(await log.rewriter.replaceSegments(old, never), String(bases)).toBe(false);
    }
  });

  test("returns false after a truncation, even if the base offsets still match", async () => {
    const { log } = await filled(10);
    const old = log.segments.list.slice(0, 2);
    void log.truncateTo(9);
    expect(await log.rewriter.replaceSegments(old, never)).toBe(false);
    expect(log.segmentBaseOffsets.slice(0, 2)).toEqual([0, 3]);
  });
});

describe("recover", () => {
  const options = { flushMessages: 1 } as const;

  test.each([
    ["write", "writev", ".log"],
    ["segment creation", "open", ".log"],
    ["leader epoch checkpoint write", "writev", "leader-epoch-checkpoint.tmp"],
    ["leader epoch checkpoint rename", "rename", "leader-epoch-checkpoint.tmp"],
  ] as const)(
    "resumes after a %s hits a full disk, with no false acknowledgement and no loss",
    async (_name, operation, path) => {
      const { open, disk } = logWorld();
      const log = await open(options);
      const events: string[] = [];
      log.setListener({
        onAdvance: () => undefined,
        onFailure: (error) => events.push(`failed: ${error.code}`),
        onRecovered: () => events.push("recovered"),
      });
      const isWrite = operation === "writev" && path === ".log";
      // For the write case the files already exist. Otherwise the failing batch creates them.
      if (isWrite) {
        log.append(batchOf(3), CLIENT);
        await log.flush();
      }
      const acked = log.flushedEndOffset;
      disk.fail(operation, path, "ENOSPC");
      log.append(batchOf(1), CLIENT);
      await settle();
      expect(log.failure?.code).toBe("ENOSPC");
      expect(log.flushedEndOffset).toBe(acked);
      await expect(log.flush()).rejects.toMatchObject({ errorName: "KAFKA_STORAGE_ERROR" });
      disk.allow();
      await log.recover();
      expect(log.failure).toBeNull();
      expect(events[0]).toBe("failed: ENOSPC");
      expect(events.at(-1)).toBe("recovered");
      const end = log.logEndOffset;
      expect(end).toBeGreaterThanOrEqual(acked);
      log.append(batchOf(2), CLIENT);
      await log.flush();
      expect(log.logEndOffset).toBe(end + 2);
      expect(offsets(await readAll(log))[0]).toBe(0);
      const again = await reopen(disk, log.flushedEndOffset, options);
      expect(again.logEndOffset).toBe(end + 2);
    },
  );

  test("keeps all written batches, fsynced or not", async () => {
    const { open, disk } = logWorld();
    const log = await open();
    log.append(batchOf(3), CLIENT);
    await settle();
    disk.fail("writev", ".log", "ENOSPC");
    log.append(batchOf(1), CLIENT);
    await settle();
    disk.allow();
    await log.recover();
    expect([log.logEndOffset, log.flushedEndOffset]).toEqual([3, 3]);
  });

  test("does not recover from a failed fsync or EIO", async () => {
    for (const [operation, code] of [
      ["datasync", "ENOSPC"],
      ["writev", "EIO"],
    ] as const) {
      const { open, disk } = logWorld();
      const log = await open(options);
      disk.fail(operation, ".log", code);
      log.append(batchOf(1), CLIENT);
      await settle();
      disk.allow();
      await expect(log.recover()).rejects.toMatchObject({ code });
      expect(log.failure?.code).toBe(code);
    }
  });

  test("replaces a recoverable failure with a permanent one and notifies the listener", async () => {
    const { open, disk } = logWorld();
    const log = await open(options);
    const events: string[] = [];
    log.setListener({ onAdvance: () => undefined, onFailure: ({ code }) => events.push(code) });
    disk.fail("writev", ".log", "ENOSPC");
    log.append(batchOf(1), CLIENT);
    await settle();
    log.fail(new DiskError("EIO", DIRECTORY, "datasync"));
    log.fail(new DiskError("ENOSPC", DIRECTORY, "writev"));
    expect(events).toEqual(["ENOSPC", "EIO"]);
    await expect(log.recover()).rejects.toMatchObject({ code: "EIO" });
  });

  test("treats an fsync that fails after a full-disk write error as permanent", async () => {
    const { open, disk } = logWorld();
    const log = await open(options);
    const release = disk.hold("datasync", ".log");
    log.append(batchOf(1), CLIENT);
    await settle();
    disk.fail("writev", ".log", "ENOSPC");
    log.append(batchOf(1), CLIENT);
    await settle();
    expect(log.failure?.code).toBe("ENOSPC");
    disk.fail("datasync", ".log", "EIO");
    const recovering = log.recover();
    release();
    disk.allow();
    await expect(recovering).rejects.toMatchObject({ code: "EIO" });
    expect([log.failure?.code, log.flushedEndOffset]).toEqual(["EIO", 0]);
  });

  test.each([
    ["the leader epoch checkpoint", "leader-epoch-checkpoint.tmp", 1, 2 * SIZE],
    ["a rolled segment's snapshot", ".snapshot", 0, SIZE],
  ] as const)(
    "does not lose a failed fsync when %s hits a full disk at the same time",
    async (...theCase) => {
      const [, path, leaderEpoch, segmentBytes] = theCase;
      const { open, disk } = logWorld();
      const log = await open({ segmentBytes });
      log.append(batchOf(1), CLIENT);
      await settle();
      const release = disk.hold("datasync", file(0, ".log"));
      disk.fail("open", path, "ENOSPC");
      log.append(batchOf(1), { ...CLIENT, leaderEpoch });
      // A roll starts its own flush.
      if (leaderEpoch > 0) log.flush().catch(() => undefined);
      await settle();
      disk.fail("datasync", file(0, ".log"), "EIO");
      release();
      await settle();
      disk.allow();
      await expect(log.recover()).rejects.toMatchObject({ code: "EIO" });
    },
  );

  test("does nothing on a healthy log", async () => {
    const { log, disk } = await filled(1);
    const calls = disk.calls.length;
    await log.recover();
    expect(disk.calls.length).toBe(calls);
  });
});

test("abandon rejects a pending flush", async () => {
  const { open, disk } = logWorld();
  const log = await open();
  log.append(batchOf(1), CLIENT);
  const release = disk.hold("datasync", ".log");
  const flushing = log.flush();
  flushing.catch(() => undefined);
  await settle();
  const abandoning = log.abandon();
  await expect(flushing).rejects.toMatchObject({ errorName: "NOT_LEADER_OR_FOLLOWER" });
  release();
  await abandoning;
});

function batchAt(disk: ScriptedDisk, index: number): Buffer {
  const base = index - (index % 3);
  const from = (index % 3) * SIZE;
  return disk.content(file(base, ".log")).subarray(from, from + SIZE);
}
