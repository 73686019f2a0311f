import { fc } from "../../../support/fast-check.ts";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import type { DiskError } from "../../../../src/base/disk.ts";
import type { Offload } from "../../../../src/base/offload.ts";
import { InlineOffload } from "../../../../src/server/process/offload.ts";
import {
  batchBaseOffset,
  batchLeaderEpoch,
  batchMaxTimestamp,
  batchNextOffset,
  batchTimestampType,
  isBatchCrcValid,
} from "../../../../src/protocol/records/batch.ts";
import { encodeBatch } from "../../../../src/protocol/records/batch-builder.ts";
import type { Log } from "../../../../src/storage/log/log.ts";
import {
  batchOf,
  checkpointText,
  CLIENT,
  CONFIG,
  DIRECTORY,
  logWorld,
  readAll,
  split,
} from "../support/log-world.ts";
import { settle } from "../../../support/manual-clock.ts";

const offload = new InlineOffload();
const T0 = 1_800_000_000_000;

function listen(log: Log): { advanced: number; failures: DiskError[] } {
  const events = { advanced: 0, failures: [] as DiskError[] };
  log.setListener({
    onAdvance: () => {
      events.advanced += 1;
    },
    onFailure: (error) => events.failures.push(error),
  });
  return events;
}

describe("append", () => {
  test("assigns offsets synchronously and stamps them into the batch, keeping the CRC valid", async () => {
    const { open } = logWorld();
    const log = await open();
    const batches = [batchOf(3), batchOf(1), batchOf(2)];
    const results = batches.map((batch) => log.append(batch, { leaderEpoch: 4, origin: "client" }));
    expect(results.map(({ baseOffset, lastOffset }) => [baseOffset, lastOffset])).toEqual([
      [0, 2],
      [3, 3],
      [4, 5],
    ]);
    expect(log.logEndOffset).toBe(6);
    expect(log.writtenEndOffset).toBe(0);
    for (const batch of batches) expect(isBatchCrcValid(batch)).toBe(true);
    expect(batches.map((batch) => batchLeaderEpoch(batch))).toEqual([4, 4, 4]);
    await settle();
    expect(log.writtenEndOffset).toBe(6);
    expect(await readAll(log)).toEqual(batches);
  });

  test.each([
    { flushMessages: Infinity, writeCount: 2 },
    { flushMessages: 1, writeCount: 1 },
  ])(
    "writes a large batch at once unless fsyncs are being grouped: flush.messages=$flushMessages",
    async ({ flushMessages, writeCount }) => {
      const { open, disk } = logWorld();
      const log = await open();
      log.updateConfig({ ...CONFIG, flushMessages });
      log.append(batchOf(1), CLIENT);
      await log.flush();
      await settle();
      for (const large of [batchOf(1_000), batchOf(1_000)]) {
        log.append(large, CLIENT);
        // Run the pending microtasks without ending the event loop tick.
        for (let count = 0; count < 100; count += 1) await Promise.resolve();
      }
      await log.flush();
      expect(disk.count("writev", ".log")).toBe(1 + writeCount);
    },
  );

  test("writes the batches of one tick unchanged, in a single writev", async () => {
    const { open, disk } = logWorld();
    const log = await open();
    const chunk = Buffer.concat([batchOf(1), batchOf(2), batchOf(3)]);
    for (const batch of split(chunk)) log.append(batch, CLIENT);
    await settle();
    expect(disk.count("writev", ".log")).toBe(1);
    expect(disk.content(`${DIRECTORY}/00000000000000000000.log`)).toEqual(chunk);
  });

  test("rejects a batch larger than segment.bytes", async () => {
    const { open } = logWorld();
    const log = await open({ segmentBytes: 100 });
    expect(() => log.append(batchOf(1, 100), CLIENT)).toThrow(
      expect.objectContaining({ errorName: "RECORD_LIST_TOO_LARGE" }),
    );
    expect(log.logEndOffset).toBe(0);
  });

  test("returns the original offsets for a retry and writes nothing", async () => {
    const { open, disk } = logWorld();
    const log = await open();
    const producer = { producerId: 5, producerEpoch: 0 };
    log.append(batchOf(2), CLIENT);
    log.append(batchOf(3, 20, { ...producer, baseSequence: 0 }), CLIENT);
    await log.flush();
    const writes = disk.count("writev");
    const retry = log.append(batchOf(3, 20, { ...producer, baseSequence: 0 }), CLIENT);
    expect(retry).toMatchObject({ kind: "duplicate", baseOffset: 2, lastOffset: 4 });
    expect(log.logEndOffset).toBe(5);
    await settle();
    expect(disk.count("writev")).toBe(writes);
  });

  test("detects a retry of a batch that is not written yet", async () => {
    const { open } = logWorld();
    const log = await open();
    const batch = (): Buffer =>
      batchOf(1, 20, { producerId: 5, producerEpoch: 0, baseSequence: 0 });
    log.append(batch(), CLIENT);
    expect(log.append(batch(), CLIENT).kind).toBe("duplicate");
  });

  test("validates timestamps only for client batches", async () => {
    const { open, clock } = logWorld();
    const log = await open({ timestampBeforeMaxMs: 1_000, timestampAfterMaxMs: 500 });
    const at = (delta: number): Buffer => batchOf(1, 20, { timestampMs: clock.wallMs() + delta });
    for (const good of [-1_000, 0, 500]) log.append(at(good), CLIENT);
    for (const bad of [-1_001, 501]) {
      expect(() => log.append(at(bad), CLIENT)).toThrow(
        expect.objectContaining({ errorName: "INVALID_TIMESTAMP" }),
      );
    }
    log.append(at(99_999), { leaderEpoch: 0, origin: "coordinator" });
    expect(log.logEndOffset).toBe(4);
  });

  test("sets the broker's timestamp and updates the CRC with LogAppendTime", async () => {
    const { open, clock } = logWorld();
    const log = await open({ timestampType: "LogAppendTime", timestampAfterMaxMs: 0 });
    const batch = batchOf(2, 20, { timestampMs: 5 });
    expect(log.append(batch, CLIENT).logAppendTimeMs).toBe(clock.wallMs());
    expect(batchTimestampType(batch)).toBe("LogAppendTime");
    expect(batchMaxTimestamp(batch)).toBe(clock.wallMs());
    expect(isBatchCrcValid(batch)).toBe(true);
    const own = batchOf(1, 20, { timestampMs: 5 });
    expect(log.append(own, { leaderEpoch: 0, origin: "coordinator" }).logAppendTimeMs).toBe(-1);
    expect(batchMaxTimestamp(own)).toBe(5);
  });
});

describe("segment roll", () => {
  const names = (disk: { names: (directory: string) => string[] }): string[] =>
    disk.names(DIRECTORY).filter((name) => name.endsWith(".log"));

  test("happens before a batch that would exceed segment.bytes", async () => {
    const { open, disk } = logWorld();
    const size = batchOf(1).length;
    const log = await open({ segmentBytes: 3 * size });
    for (let i = 0; i < 7; i += 1) log.append(batchOf(1), CLIENT);
    await log.flush();
    expect(names(disk)).toEqual([0, 3, 6].map((base) => `${String(base).padStart(20, "0")}.log`));
    expect(disk.content(`${DIRECTORY}/00000000000000000003.log`).length).toBe(3 * size);
    expect((await readAll(log)).length).toBe(7);
  });

  test("happens when batch timestamps span more than segment.ms", async () => {
    const { open } = logWorld();
    const log = await open({ segmentMs: 1_000 });
    for (const timestampMs of [T0, T0 + 1_000, T0 + 1_001, T0 + 1_002]) {
      log.append(batchOf(1, 20, { timestampMs }), CLIENT);
    }
    await log.flush();
    expect(log.segmentBaseOffsets).toEqual([0, 2]);
  });

  test("happens when an index is full", async () => {
    const { open } = logWorld();
    // The limit fits four time index entries, of which the last is reserved for the roll.
    const log = await open({ indexIntervalBytes: 1, segmentIndexBytes: 4 * 12 });
    for (let i = 0; i < 10; i += 1) {
      log.append(batchOf(1, 20, { timestampMs: T0 + i }), CLIENT);
    }
    await log.flush();
    expect(log.segmentBaseOffsets).toEqual([0, 4, 8]);
  });

  test("happens when a relative offset would overflow an int32", async () => {
    const { open } = logWorld();
    const log = await open();
    const wide = (lastOffsetDelta: number): Buffer => {
      const batch = batchOf(1);
      batch.writeInt32BE(lastOffsetDelta, 23);
      return batch;
    };
    const ours = { leaderEpoch: 0, origin: "coordinator" } as const;
    log.append(wide(2 ** 31 - 3), ours);
    log.append(wide(0), ours);
    log.append(wide(0), ours);
    log.append(wide(0), ours);
    await settle();
    expect(log.segmentBaseOffsets).toEqual([0, 2 ** 31]);
  });

  test("creates the new file only after the previous segment's directory entry is durable", async () => {
    const { open, disk } = logWorld();
    const log = await open({ segmentBytes: batchOf(1).length, flushMessages: Infinity });
    for (let i = 0; i < 2; i += 1) log.append(batchOf(1), CLIENT);
    await settle();
    const names = disk.calls
      .filter(({ operation, path }) => operation === "syncDir" || path.endsWith(".log"))
      .filter(({ operation }) => operation === "syncDir" || operation === "open")
      .map(({ operation, path }) => `${operation} ${path.slice(path.lastIndexOf("/") + 1)}`);
    const second = names.indexOf("open 00000000000000000001.log");
    expect(names.slice(names.indexOf("open 00000000000000000000.log"), second)).toContain(
      `syncDir ${DIRECTORY.slice(DIRECTORY.lastIndexOf("/") + 1)}`,
    );
  });

  test("counts nothing in the new segment as flushed until its directory entry is durable", async () => {
    const { open, disk } = logWorld();
    const size = batchOf(1).length;
    const log = await open({ segmentBytes: size, flushMessages: 1 });
    log.append(batchOf(1), CLIENT);
    await settle();
    expect(log.flushedEndOffset).toBe(1);
    const release = disk.hold("syncDir", DIRECTORY);
    log.append(batchOf(1), CLIENT);
    await settle();
    expect(log.writtenEndOffset).toBe(2);
    expect(disk.count("datasync", "00000000000000000001.log")).toBe(0);
    expect(log.flushedEndOffset).toBe(1);
    release();
    await settle();
    expect(log.flushedEndOffset).toBe(2);
  });

  test("fsyncs the rolled segment with its indexes and a producer snapshot", async () => {
    const { open, disk } = logWorld();
    const size = batchOf(1).length;
    const log = await open({ segmentBytes: 4 * size, indexIntervalBytes: 1 });
    for (let i = 0; i < 5; i += 1) log.append(batchOf(1), CLIENT);
    await log.flush();
    for (const name of [
      "00000000000000000000.log",
      "00000000000000000000.index",
      "00000000000000000000.timeindex",
      "00000000000000000004.snapshot",
    ]) {
      expect(disk.count("datasync", name), name).toBeGreaterThan(0);
    }
    // The index has one entry for each batch but the first, and is trimmed to size.
    expect(disk.content(`${DIRECTORY}/00000000000000000000.index`).length).toBe(3 * 8);
  });
});

describe("flush", () => {
  test("makes partition.metadata durable before writing the first batch", async () => {
    const { open, disk } = logWorld();
    const log = await open({}, { topicId: "AAAAAAAAAAAAAAAAAAAAAQ" as never });
    const release = disk.hold("syncDir", "/data");
    log.append(batchOf(1), CLIENT);
    await settle();
    const kinds = ["writev", "datasync", "syncDir"];
    const calls = disk.calls.filter(({ operation }) => kinds.includes(operation));
    expect(calls.map(({ operation, path }) => `${operation} ${path}`)).toEqual([
      `writev ${DIRECTORY}/partition.metadata`,
      `datasync ${DIRECTORY}/partition.metadata`,
      `syncDir ${DIRECTORY}`,
      "syncDir /data",
    ]);
    expect(log.writtenEndOffset).toBe(0);
    release();
    await settle();
    expect(log.writtenEndOffset).toBe(1);
  });

  test("makes the first segment's directory entry and the leader epochs durable with the first batch", async () => {
    const { open, disk } = logWorld();
    const log = await open({ flushMessages: 1 }, { topicId: "AAAAAAAAAAAAAAAAAAAAAQ" as never });
    log.append(batchOf(1), CLIENT);
    let release = disk.hold("syncDir", DIRECTORY);
    await settle();
    // The first fsync of the directory is for partition.metadata, the second for both other files.
    release();
    release = disk.hold("syncDir", DIRECTORY);
    await settle();
    expect(disk.names(DIRECTORY)).toEqual(
      expect.arrayContaining(["00000000000000000000.log", "leader-epoch-checkpoint"]),
    );
    expect(log.writtenEndOffset).toBe(0);
    release();
    await settle();
    expect(log.safeEndOffset).toBe(1);
    for (const name of [".log", "leader-epoch-checkpoint.tmp"]) {
      expect(disk.count("datasync", name), name).toBe(1);
    }
    log.append(batchOf(1), CLIENT);
    await settle();
    expect(disk.count("syncDir", DIRECTORY)).toBe(2);
    expect(disk.count("syncDir", "/data")).toBe(1);
  });

  test.each([
    { starter: "the write", flushes: false },
    { starter: "a flush", flushes: true },
  ])(
    "writes the first batch of an epoch after the checkpoint that $starter has started",
    async ({ flushes }) => {
      const { open, disk } = logWorld();
      const log = await open();
      log.append(batchOf(1), CLIENT);
      await settle();
      disk.calls.length = 0;
      const release = disk.hold("syncDir", DIRECTORY);
      log.append(batchOf(1), { ...CLIENT, leaderEpoch: 1 });
      const flushed = flushes ? log.flush() : null;
      await settle();
      expect(log.writtenEndOffset).toBe(1);
      release();
      await settle();
      await flushed;
      expect([log.writtenEndOffset, log.flushedEndOffset]).toEqual([2, flushes ? 2 : 0]);
      expect(disk.count("rename", "leader-epoch-checkpoint.tmp")).toBe(1);
    },
  );

  test("does not write the first batch of an epoch whose checkpoint fails", async () => {
    const { open, disk } = logWorld();
    const log = await open();
    disk.fail("datasync", "leader-epoch-checkpoint.tmp", "EIO");
    log.append(batchOf(1), CLIENT);
    await settle();
    expect([log.failure?.code, disk.count("writev", ".log")]).toEqual(["EIO", 0]);
  });

  test("covers all batches written during earlier fsyncs with a single fsync", async () => {
    const { open, disk } = logWorld();
    const log = await open({ flushMessages: 1 });
    const events = listen(log);
    log.append(batchOf(1), CLIENT);
    await settle();
    const before = disk.count("datasync", ".log");
    const release = disk.hold("datasync", ".log");
    for (let i = 0; i < 11; i += 1) {
      log.append(batchOf(1), CLIENT);
      await settle();
    }
    // Writes continue while two fsyncs are in flight, but do not count as flushed yet.
    expect(disk.count("datasync", ".log") - before).toBe(2);
    expect(log.writtenEndOffset).toBe(12);
    expect(log.flushedEndOffset).toBe(1);
    expect(log.safeEndOffset).toBe(1);
    const advanced = events.advanced;
    release();
    await settle();
    expect(log.safeEndOffset).toBe(12);
    expect(disk.count("datasync", ".log") - before).toBe(3);
    expect(events.advanced - advanced).toBe(3);
  });

  test("counts an fsync only once all earlier ones have succeeded", async () => {
    const { open, disk } = logWorld();
    const log = await open({ flushMessages: 1 });
    listen(log);
    log.append(batchOf(1), CLIENT);
    await settle();
    const releaseFirst = disk.hold("datasync", ".log");
    log.append(batchOf(1), CLIENT);
    await settle();
    disk.allow();
    log.append(batchOf(1), CLIENT);
    await settle();
    // The second fsync covered both batches, but the first could still fail, and then both would be
    // lost.
    expect(log.flushedEndOffset).toBe(1);
    releaseFirst();
    await settle();
    expect(log.flushedEndOffset).toBe(3);
  });

  test.each(["first", "second"])(
    "counts neither of two overlapping fsyncs if the %s fails",
    async (which) => {
      const { open, disk } = logWorld();
      const log = await open({ flushMessages: 1 });
      const events = listen(log);
      log.append(batchOf(1), CLIENT);
      await settle();
      const releaseFirst = disk.hold("datasync", ".log");
      if (which === "first") disk.fail("datasync", ".log", "EIO");
      log.append(batchOf(1), CLIENT);
      await settle();
      disk.allow();
      if (which === "second") disk.fail("datasync", ".log", "EIO");
      log.append(batchOf(1), CLIENT);
      await settle();
      releaseFirst();
      await settle();
      expect(log.flushedEndOffset).toBe(1);
      expect(events.failures.map((error) => error.code)).toEqual(["EIO"]);
    },
  );

  test("fsyncs flush.ms after the first unsynced write", async () => {
    const { open, clock, disk } = logWorld();
    const log = await open({ flushMs: 100 });
    log.append(batchOf(1), CLIENT);
    await settle();
    await clock.jump(60);
    log.append(batchOf(1), CLIENT);
    await settle();
    expect(log.safeEndOffset).toBe(2);
    await clock.jump(39);
    expect(disk.count("datasync", ".log")).toBe(0);
    await clock.jump(1);
    expect(disk.count("datasync", ".log")).toBe(1);
    expect(log.flushedEndOffset).toBe(2);
  });

  test("stops counting data as safe when its fsync is overdue", async () => {
    const { open, clock, disk } = logWorld();
    const log = await open({ flushMs: 100 });
    disk.hold("datasync", ".log");
    log.append(batchOf(1), CLIENT);
    await settle();
    await clock.jump(200);
    expect(log.safeEndOffset).toBe(1);
    await clock.jump(1);
    expect(log.safeEndOffset).toBe(0);
  });

  test("fsyncs records only on request when there is no flush policy", async () => {
    const { open, clock, disk } = logWorld();
    const log = await open();
    log.append(batchOf(1), CLIENT);
    await clock.jump(1e9);
    expect(log.safeEndOffset).toBe(1);
    expect(disk.count("datasync", ".log")).toBe(0);
    await log.flush();
    expect(log.flushedEndOffset).toBe(1);
  });

  test("does not fsync for a config update that leaves the policy unchanged", async () => {
    const { open, disk } = logWorld();
    const log = await open();
    log.append(batchOf(1), CLIENT);
    await settle();
    // Every ISR change causes such an update.
    log.updateConfig({ ...CONFIG });
    await settle();
    expect(disk.count("datasync", ".log")).toBe(0);
  });

  test("applies a stricter policy at once", async () => {
    const { open } = logWorld();
    const log = await open();
    log.append(batchOf(1), CLIENT);
    await settle();
    log.updateConfig({ ...CONFIG, flushMessages: 1 });
    expect(log.safeEndOffset).toBe(0);
    await settle();
    expect(log.safeEndOffset).toBe(1);
  });
});

describe("a disk error fails the log", () => {
  test.each([
    ["write", "writev", "EIO"],
    ["write to a full disk", "writev", "ENOSPC"],
    ["sync", "datasync", "EIO"],
    ["segment creation", "open", "EIO"],
  ] as const)("%s", async (_name, operation, code) => {
    const { open, disk } = logWorld();
    const failed: DiskError[] = [];
    const log = await open({ flushMessages: 1 }, { onFailure: (error) => failed.push(error) });
    const events = listen(log);
    disk.fail(operation, ".log", code);
    log.append(batchOf(1), CLIENT);
    const flushed = log.flush();
    await expect(flushed).rejects.toMatchObject({ errorName: "KAFKA_STORAGE_ERROR" });
    expect(log.failure?.code).toBe(code);
    expect(events.failures).toEqual(failed);
    expect(failed.length).toBe(1);
    expect(log.safeEndOffset).toBe(0);
    expect(() => log.append(batchOf(1), CLIENT)).toThrow(
      expect.objectContaining({ errorName: "KAFKA_STORAGE_ERROR" }),
    );
    // Let the concurrent I/O finish.
    await settle();
    const calls = disk.calls.length;
    await settle();
    expect(disk.calls.length, "no I/O is retried").toBe(calls);
    await log.close();
  });

  test("an fsync that succeeds after a failure does not advance the flushed offset", async () => {
    const { open, disk } = logWorld();
    const log = await open({ flushMessages: 1 });
    log.append(batchOf(1), CLIENT);
    await settle();
    const release = disk.hold("datasync", ".log");
    log.append(batchOf(1), CLIENT);
    await settle();
    disk.fail("writev", ".log", "EIO");
    log.append(batchOf(1), CLIENT);
    await settle();
    release();
    await settle();
    expect(log.failure?.code).toBe("EIO");
    expect(log.flushedEndOffset).toBe(1);
  });
});

describe("an unexpected error in the writer becomes an unhandled rejection", () => {
  const unhandled: unknown[] = [];
  const note = (error: unknown): void => void unhandled.push(error);
  let before: ((reason: unknown, promise: Promise<unknown>) => void)[] = [];
  beforeEach(() => {
    // Vitest's own listeners would fail the run on the rejection that this test expects.
    before = process.listeners("unhandledRejection");
    process.removeAllListeners("unhandledRejection");
    process.on("unhandledRejection", note);
    unhandled.length = 0;
  });
  afterEach(() => {
    process.removeAllListeners("unhandledRejection");
    for (const listener of before) process.on("unhandledRejection", listener);
  });

  test.each(["writev", "datasync"] as const)("when thrown by %s", async (operation) => {
    const { open, disk } = logWorld();
    const log = await open({ flushMessages: 1 });
    const bug = new RangeError("a bug");
    disk.throwFrom(operation, ".log", bug);
    log.append(batchOf(1), CLIENT);
    await expect(log.flush()).rejects.toBe(bug);
    await settle();
    expect(unhandled).toEqual([bug]);
    expect(() => log.append(batchOf(1), CLIENT)).toThrow("must not be given batches");
    await expect(log.flush()).rejects.toThrow("must not flush");
    await expect(log.close(), "close does not report a clean shutdown").rejects.toBe(bug);
    expect(disk.names(DIRECTORY).filter((name) => name.endsWith(".snapshot"))).toEqual([]);
  });

  test("when thrown by the listener", async () => {
    const { open } = logWorld();
    const log = await open();
    const bug = new RangeError("a bug");
    log.setListener({
      onAdvance: () => {
        throw bug;
      },
      onFailure: () => undefined,
    });
    log.append(batchOf(1), CLIENT);
    await settle();
    expect(unhandled).toEqual([bug]);
    await expect(log.close()).rejects.toBe(bug);
  });
});

describe("read", () => {
  test("returns the whole batch that contains the offset", async () => {
    const { open } = logWorld();
    const log = await open();
    log.append(batchOf(5), CLIENT);
    log.append(batchOf(5), CLIENT);
    await settle();
    const options = { offset: 7, endOffset: 10, maxBytes: 1000, minOneBatch: true };
    const { records, nextOffset } = await log.read(options);
    expect(split(records).map((batch) => batchBaseOffset(batch))).toEqual([5]);
    expect(nextOffset).toBe(10);
  });

  test("never reads past the end offset or the written offset", async () => {
    const { open, disk } = logWorld();
    const log = await open();
    for (let i = 0; i < 4; i += 1) log.append(batchOf(1), CLIENT);
    await settle();
    disk.hold("writev", ".log");
    log.append(batchOf(1), CLIENT);
    await settle();
    const at = async (offset: number, endOffset: number): Promise<number> =>
      (await log.read({ offset, endOffset, maxBytes: 9999, minOneBatch: true })).nextOffset;
    expect(await at(0, 2)).toBe(2);
    expect(await at(2, 2)).toBe(2);
    expect(await at(0, 5)).toBe(4);
    expect(await at(4, 5)).toBe(4);
    for (const offset of [-1, 6]) {
      await expect(at(offset, 5)).rejects.toMatchObject({ errorName: "OFFSET_OUT_OF_RANGE" });
    }
  });

  test("respects maxBytes, except for the first batch with minOneBatch", async () => {
    const { open } = logWorld();
    const log = await open();
    const size = batchOf(1, 50).length;
    for (let i = 0; i < 3; i += 1) log.append(batchOf(1, 50), CLIENT);
    await settle();
    const bytes = async (maxBytes: number, minOneBatch: boolean): Promise<number> =>
      (await log.read({ offset: 0, endOffset: 3, maxBytes, minOneBatch })).records.length;
    expect(await bytes(2 * size, false)).toBe(2 * size);
    expect(await bytes(2 * size - 1, false)).toBe(size);
    expect(await bytes(size - 1, false)).toBe(0);
    expect(await bytes(size - 1, true)).toBe(size);
    expect(await bytes(0, true)).toBe(size);
    expect(await bytes(0, false)).toBe(0);
  });

  test("needs one disk read per sequential fetch", async () => {
    const { open, disk } = logWorld();
    const log = await open();
    for (let i = 0; i < 100; i += 1) log.append(batchOf(1, 3_000), CLIENT);
    await settle();
    await log.read({ offset: 0, endOffset: 100, maxBytes: 30_000, minOneBatch: true });
    const before = disk.count("read");
    let offset = 9;
    let readCount = 0;
    while (offset < 100) {
      const options = { offset, endOffset: 100, maxBytes: 30_000, minOneBatch: true };
      offset = (await log.read(options)).nextOffset;
      readCount += 1;
    }
    expect(disk.count("read") - before).toBe(readCount);
  });

  test("returns the right batches for any offset and limit", async () => {
    const batch = fc.record({
      count: fc.integer({ min: 1, max: 6 }),
      bytes: fc.integer({ min: 0, max: 400 }),
    });
    await fc.assert(
      fc.property(
        fc.array(batch, { minLength: 1, maxLength: 40 }),
        fc.array(
          fc.record({
            at: fc.nat(1000),
            end: fc.nat(1000),
            maxBytes: fc.nat(3000),
            minOneBatch: fc.boolean(),
          }),
          {
            maxLength: 20,
          },
        ),
        fc.integer({ min: 500, max: 5_000 }),
        fc.integer({ min: 0, max: 600 }),
        async (batches, reads, segmentBytes, indexIntervalBytes) => {
          const { open } = logWorld();
          const log = await open({
            segmentBytes: Math.max(segmentBytes, 2_700),
            indexIntervalBytes,
          });
          const model: Buffer[] = [];
          for (const [index, { count, bytes }] of batches.entries()) {
            const appended = batchOf(count, bytes);
            log.append(appended, CLIENT);
            model.push(appended);
            if (index % 7 === 0) await log.flush();
          }
          await settle();
          const end = log.logEndOffset;
          for (const { at, end: endShare, maxBytes, minOneBatch } of reads) {
            const offset = Math.floor((at / 1001) * end);
            const endOffset = Math.floor((endShare / 1001) * (end + 1));
            const result = await log.read({ offset, endOffset, maxBytes, minOneBatch });
            const found = split(result.records);
            const first = model.findIndex((one) => batchNextOffset(one) > offset);
            expect(found).toEqual(model.slice(first, first + found.length));
            for (const one of found) expect(batchNextOffset(one)).toBeLessThanOrEqual(endOffset);
            if (found.length > 1 || !minOneBatch) {
              expect(result.records.length).toBeLessThanOrEqual(maxBytes);
            }
            expect(result.nextOffset).toBe(
              found.length === 0 ? offset : batchNextOffset(found.at(-1)!),
            );
            const fits = batchNextOffset(model[first]!) <= endOffset;
            if (fits && (minOneBatch || model[first]!.length <= maxBytes)) {
              expect(found.length).toBeGreaterThan(0);
            }
          }
        },
      ),
      { numRuns: 60 },
    );
  });

  test("detects a wrong index entry and rebuilds the index", async () => {
    const { open, disk } = logWorld();
    const size = batchOf(1).length;
    let log = await open({ segmentBytes: 10 * size, indexIntervalBytes: 1 });
    for (let i = 0; i < 25; i += 1) log.append(batchOf(1), CLIENT);
    await log.close();
    const path = `${DIRECTORY}/00000000000000000000.index`;
    const good = disk.content(path);
    const bad = Buffer.from(good);
    // The entries still increase, but this one points into the middle of a batch.
    bad.writeInt32BE(bad.readInt32BE(4 * 8 + 4) + 1, 4 * 8 + 4);
    disk.put(path, bad);
    log = await open({ segmentBytes: 10 * size, indexIntervalBytes: 1 }, { isClean: true });
    const { nextOffset } = await log.read({
      offset: 5,
      endOffset: 25,
      maxBytes: size,
      minOneBatch: true,
    });
    expect(nextOffset).toBe(6);
    expect(disk.content(path)).toEqual(good);
  });

  test("fails with CORRUPT_MESSAGE on bytes that are not a batch", async () => {
    const { open, disk } = logWorld();
    const log = await open();
    for (let i = 0; i < 3; i += 1) log.append(batchOf(1), CLIENT);
    await settle();
    const path = `${DIRECTORY}/00000000000000000000.log`;
    const bytes = disk.content(path);
    bytes.fill(0, batchOf(1).length);
    disk.put(path, bytes);
    const at = (offset: number): Promise<unknown> =>
      log.read({ offset, endOffset: 3, maxBytes: 1, minOneBatch: true });
    await expect(at(0)).resolves.toMatchObject({ nextOffset: 1 });
    await expect(at(1)).rejects.toMatchObject({ errorName: "CORRUPT_MESSAGE" });
  });
});

describe("timestamps", () => {
  async function filled(segmentBytes: number) {
    const world = logWorld();
    const log = await world.open({ segmentBytes, indexIntervalBytes: 100 });
    // Batches of three records, with timestamps that fluctuate but trend upward.
    const times: number[] = [];
    for (let i = 0; i < 60; i += 1) {
      const own = [0, 1, 2].map((n) => T0 + i * 10 + ((i * 7 + n * 5) % 23));
      times.push(...own);
      log.append(
        batchOf(3, 0, {
          records: own.map((timestamp) => ({ key: null, value: Buffer.alloc(20), timestamp })),
        }),
        { leaderEpoch: i < 30 ? 1 : 2, origin: "client" },
      );
    }
    await settle();
    return { ...world, log, times };
  }

  test.each([600, 100_000])(
    "finds the first record at or after a timestamp (segment.bytes=%i)",
    async (segmentBytes) => {
      const { log, times } = await filled(segmentBytes);
      for (let target = T0 - 5; target < T0 + 640; target += 3) {
        for (const endOffset of [180, 100, 1]) {
          const offset = times.findIndex((time, index) => time >= target && index < endOffset);
          const expected =
            offset === -1
              ? null
              : { offset, timestampMs: times[offset], leaderEpoch: offset < 90 ? 1 : 2 };
          expect(await log.findByTimestamp(BigInt(target), endOffset, offload)).toEqual(expected);
        }
      }
    },
  );

  test.each([600, 100_000])(
    "finds the first record with the max timestamp (segment.bytes=%i)",
    async (segmentBytes) => {
      const { log, times } = await filled(segmentBytes);
      for (const endOffset of [3, 9, 33, 90, 177, 180]) {
        const max = Math.max(...times.slice(0, endOffset));
        const offset = times.indexOf(max);
        const leaderEpoch = offset < 90 ? 1 : 2;
        expect(await log.findMaxTimestamp(endOffset, offload)).toEqual({
          offset,
          timestampMs: max,
          leaderEpoch,
        });
      }
    },
  );

  test.each([1, 3])(
    "ignores deleted records when finding the max timestamp (%i records per batch)",
    async (batchSize) => {
      const { open } = logWorld();
      const log = await open({ segmentBytes: 600, indexIntervalBytes: 100 });
      // The first timestamp is far in the future. The others fluctuate but trend downward.
      const times = Array.from({ length: 60 }, (_, i) => T0 - i * 5 + ((i * 7) % 23));
      times[0] = T0 + 1_000_000;
      for (let i = 0; i < times.length; i += batchSize) {
        const records = times
          .slice(i, i + batchSize)
          .map((timestamp) => ({ key: null, value: Buffer.alloc(20), timestamp }));
        log.append(batchOf(batchSize, 0, { records }), CLIENT);
      }
      await settle();
      for (const [startOffset] of times.entries()) {
        await log.advanceLogStartOffset(startOffset);
        const timestampMs = Math.max(...times.slice(startOffset));
        const offset = times.indexOf(timestampMs, startOffset);
        const found = await log.findMaxTimestamp(times.length, offload);
        expect(found).toEqual({ offset, timestampMs, leaderEpoch: 0 });
      }
    },
  );

  test("ignores a batch emptied by compaction when finding the max timestamp", async () => {
    const { open } = logWorld();
    const log = await open();
    log.append(batchOf(1, 20, { timestampMs: T0 }), CLIENT);
    const header = { baseOffset: 0, leaderEpoch: 0, attributes: 0, lastOffsetDelta: 0 };
    const times = { baseTimestamp: -1, maxTimestamp: T0 + 9 };
    const producer = { producerId: -1, producerEpoch: -1, baseSequence: -1 };
    const empty = encodeBatch(
      { ...header, ...times, ...producer, recordCount: 0 },
      Buffer.alloc(0),
    );
    log.append(empty, { leaderEpoch: 0, origin: "coordinator" });
    await settle();
    const found = await log.findMaxTimestamp(2, offload);
    expect(found).toMatchObject({ offset: 0, timestampMs: T0 });
  });

  test("falls back to the first offset of a batch that is too large to decompress", async () => {
    const { open } = logWorld();
    const log = await open();
    log.append(batchOf(1, 20, { timestampMs: T0 }), CLIENT);
    const records = [T0 + 1, T0 + 9].map((timestamp) => {
      return { key: null, value: Buffer.alloc(500), timestamp };
    });
    log.append(batchOf(2, 0, { records, compression: "gzip" }), CLIENT);
    await settle();
    const bounded: Offload = {
      decompress: (type, bytes) => offload.decompress(type, bytes, 1_000),
      compress: () => Promise.reject(new Error("unexpected compression")),
    };
    const found = { offset: 1, timestampMs: T0 + 9, leaderEpoch: 0 };
    expect(await log.findByTimestamp(BigInt(T0 + 5), 3, bounded)).toEqual(found);
    expect(await log.findMaxTimestamp(3, bounded)).toEqual(found);
    await log.advanceLogStartOffset(2);
    expect(await log.findMaxTimestamp(3, bounded)).toEqual({ ...found, offset: 2 });
  });

  test("returns null for an empty log or a timestamp past the max", async () => {
    const { open } = logWorld();
    const log = await open();
    expect(await log.findMaxTimestamp(10, offload)).toBeNull();
    expect(await log.findByTimestamp(0n, 10, offload)).toBeNull();
    log.append(batchOf(1), CLIENT);
    await settle();
    expect(await log.findByTimestamp(2n ** 63n - 1n, 10, offload)).toBeNull();
  });

  test("rebuilds a time index that contradicts the batches", async () => {
    const { log, disk, open, times } = await filled(100_000);
    await log.close();
    const path = `${DIRECTORY}/00000000000000000000.timeindex`;
    const bad = disk.content(path);
    // The entry claims a lower timestamp than its batch has, so a search would start past the right
    // record.
    const at = 12 * 20;
    bad.writeBigInt64BE(bad.readBigInt64BE(at - 12) + 1n, at);
    disk.put(path, bad);
    const again = await open({ segmentBytes: 100_000, indexIntervalBytes: 100 }, { isClean: true });
    const target = Number(bad.readBigInt64BE(at)) + 1;
    const found = await again.findByTimestamp(BigInt(target), 180, offload);
    expect(found?.offset).toBe(times.findIndex((time) => time >= target));
  });
});

describe("leader epochs", () => {
  test("track the batches and are checkpointed on flush", async () => {
    const { open, disk } = logWorld();
    const log = await open();
    for (const leaderEpoch of [3, 3, 5]) log.append(batchOf(2), { leaderEpoch, origin: "client" });
    expect(log.latestLeaderEpoch).toBe(5);
    expect(log.endOffsetForEpoch(3)).toEqual({ leaderEpoch: 3, endOffset: 4 });
    expect(log.endOffsetForEpoch(5)).toEqual({ leaderEpoch: 5, endOffset: 6 });
    expect([log.leaderEpochAt(3), log.leaderEpochAt(4)]).toEqual([3, 5]);
    await log.flush();
    expect(checkpointText(disk.content(`${DIRECTORY}/leader-epoch-checkpoint`))).toBe(
      "0\n2\n3 0\n5 4\n",
    );
  });
});

describe("close", () => {
  test("flushes queued batches and rejects later operations", async () => {
    const { open, disk } = logWorld();
    const log = await open();
    for (let i = 0; i < 3; i += 1) log.append(batchOf(1), CLIENT);
    const closing = log.close();
    expect(() => log.append(batchOf(1), CLIENT)).toThrow(
      expect.objectContaining({ errorName: "NOT_LEADER_OR_FOLLOWER" }),
    );
    await closing;
    await log.close();
    expect(log.flushedEndOffset).toBe(3);
    expect(disk.names(DIRECTORY)).toContain("00000000000000000003.snapshot");
    const reading = log.read({ offset: 0, endOffset: 3, maxBytes: 1, minOneBatch: true });
    await expect(reading).rejects.toMatchObject({ errorName: "NOT_LEADER_OR_FOLLOWER" });
  });

  test("lets a read in progress finish", async () => {
    const { open, disk } = logWorld();
    const log = await open();
    log.append(batchOf(1), CLIENT);
    await settle();
    const release = disk.hold("read", ".log");
    const reading = log.read({ offset: 0, endOffset: 1, maxBytes: 1, minOneBatch: true });
    const closing = log.close();
    await settle();
    release();
    await expect(reading).resolves.toMatchObject({ nextOffset: 1 });
    await closing;
  });

  test.each([
    ["a segment creation", "open", "/00000000000000000000.log"],
    ["a write", "writev", ".log"],
    ["an fsync", "datasync", ".log"],
    ["a leader epoch checkpoint rename", "rename", "leader-epoch-checkpoint.tmp"],
  ] as const)("abandon waits for %s in progress", async (_name, operation, path) => {
    const { open, disk } = logWorld();
    const log = await open({ flushMessages: 1 });
    const release = disk.hold(operation, path);
    log.append(batchOf(1), CLIENT);
    await settle();
    let isAbandoned = false;
    const abandoning = log.abandon().then(() => {
      isAbandoned = true;
    });
    await settle();
    expect(isAbandoned).toBe(false);
    release();
    await abandoning;
    const calls = disk.calls.length;
    await settle();
    expect(disk.calls.length, "no I/O happens after abandon").toBe(calls);
    expect(log.failure).toBeNull();
    if (operation === "open") expect(disk.count("writev", ".log")).toBe(0);
  });

  test.each([
    ["the leader epoch checkpoint", "rename", "leader-epoch-checkpoint.tmp", 1, 1000],
    ["a rolled segment's snapshot", "open", ".snapshot", 0, 120],
  ] as const)("abandon waits for %s after a failed fsync", async (...theCase) => {
    const [, operation, path, leaderEpoch, segmentBytes] = theCase;
    const { open, disk } = logWorld();
    const log = await open({ segmentBytes });
    log.append(batchOf(1), CLIENT);
    await settle();
    const release = disk.hold(operation, path);
    disk.fail("datasync", "/00000000000000000000.log", "EIO");
    log.append(batchOf(1), { ...CLIENT, leaderEpoch });
    await settle();
    await expect(log.flush(), "the failure is reported at once").rejects.toThrow("EIO");
    let isAbandoned = false;
    const abandoning = log.abandon().then(() => {
      isAbandoned = true;
    });
    await settle();
    expect(isAbandoned).toBe(false);
    release();
    await abandoning;
    const calls = disk.calls.length;
    await settle();
    expect(disk.calls.length).toBe(calls);
  });
});
