import { describe, expect, onTestFinished, test, vi } from "vitest";
import { must } from "../../../../src/base/assert.ts";
import { DiskError } from "../../../../src/base/disk.ts";
import type { Uuid } from "../../../../src/base/ids.ts";
import { SeededRandom } from "../../../../src/base/random.ts";
import { encodePartitionMetadata } from "../../../../src/storage/format/partition-metadata.ts";
import { isJournalFileName } from "../../../../src/storage/journal/format.ts";
import {
  BYTES_PER_FSYNC,
  Journal,
  MAX_FILE_BYTES,
  MIN_CHECKPOINT_BYTES,
} from "../../../../src/storage/journal/journal.ts";
import type { Log, LogConfig } from "../../../../src/storage/log/log.ts";
import { MAX_FLUSHES } from "../../../../src/storage/manager/log-directory.ts";
import { LogManager } from "../../../../src/storage/manager/log-manager.ts";
import { settle } from "../../../support/manual-clock.ts";
import { batchOf, CLIENT, CONFIG, logWorld } from "../support/log-world.ts";
import { ScriptedDisk } from "../support/scripted-disk.ts";

const TOPIC_ID = "AAAAAAAAAAAAAAAAAAAAAQ" as Uuid;
const SEGMENT = "/data/topic-0/00000000000000000000.log";
const METADATA = "/data/topic-0/partition.metadata";
const LARGE_BYTES = BYTES_PER_FSYNC - 1024;

async function open(disk: ScriptedDisk, count = 2, config: Partial<LogConfig> = {}) {
  const { clock, dependencies } = logWorld(disk);
  const manager = await LogManager.open(
    { ...dependencies, random: new SeededRandom(7) },
    { logDirs: ["/data"], nodeId: 1, clusterId: null },
  );
  const logConfig = { ...CONFIG, segmentBytes: 2 ** 30, flushMessages: 1, ...config };
  const logs = await Promise.all(
    Array.from({ length: count }, (_, partitionIndex) =>
      manager.openLog({ topic: "topic", partitionIndex, topicId: TOPIC_ID }, logConfig),
    ),
  );
  return { disk, clock, manager, logs, first: must(logs[0], "there must be a log") };
}

/** Opens logs that have two records each, after which their writes can use the journal. */
async function started(count = 2, config: Partial<LogConfig> = {}) {
  const world = await open(new ScriptedDisk(), count, config);
  await appendToEach(world.logs);
  await appendToEach(world.logs);
  world.disk.calls.length = 0;
  return world;
}

async function appendToEach(logs: readonly Log[], valueBytes = 20): Promise<void> {
  for (const log of logs) log.append(batchOf(1, valueBytes), CLIENT);
  await settle();
}

const journalsOf = (disk: ScriptedDisk) => disk.names("/data").filter(isJournalFileName);
const safeEndsOf = (logs: readonly Log[]) => logs.map((log) => log.safeEndOffset);

describe("a commit", () => {
  test("makes a write to each of 100 partitions durable with one fsync", async () => {
    const { disk, logs } = await started(100);
    const release = disk.hold("datasync", ".journal");
    await appendToEach(logs);
    expect(new Set(safeEndsOf(logs))).toEqual(new Set([2]));
    release();
    await settle();
    expect(new Set(logs.map((log) => log.flushedEndOffset))).toEqual(new Set([3]));
    expect([disk.count("writev", ".journal"), disk.count("datasync")]).toEqual([1, 1]);
  });

  test.each([
    { name: "a single active partition", count: 1, config: {}, valueBytes: 20 },
    { name: "large writes", count: 2, config: {}, valueBytes: BYTES_PER_FSYNC },
    {
      name: "topics without a flush policy",
      count: 2,
      config: { flushMessages: Infinity },
      valueBytes: 20,
    },
    {
      name: "a flush that covers earlier writes",
      count: 2,
      config: { flushMessages: 2 },
      valueBytes: 20,
    },
  ])("is not used for $name", async ({ count, config, valueBytes }) => {
    const { disk, logs, first } = await started(count, config);
    for (let round = 0; round < 4; round += 1) await appendToEach(logs, valueBytes);
    expect(disk.count("writev", ".journal")).toBe(0);
    expect(first.safeEndOffset).toBe(6);
  });

  test("does not queue behind the fsyncs of all partitions with a new leader epoch", async () => {
    const { disk, manager, logs } = await started(100);
    const unchanged = logs.slice(0, 2);
    const elected = logs.slice(2);
    const release = disk.hold("datasync", "leader-epoch-checkpoint.tmp");
    for (const log of elected) log.append(batchOf(1), { ...CLIENT, leaderEpoch: 1 });
    await appendToEach(unchanged);
    expect(safeEndsOf(unchanged)).toEqual([3, 3]);
    expect(disk.count("datasync", "leader-epoch-checkpoint.tmp")).toBe(MAX_FLUSHES);
    const closed = manager.close(null);
    release();
    await closed;
    expect(new Set(safeEndsOf(logs))).toEqual(new Set([3]));
  });

  test("does not queue behind the fsyncs of all partitions with a new segment", async () => {
    const { disk, manager, logs } = await started(100);
    const unchanged = logs.slice(0, 2);
    const rolled = logs.slice(2);
    const release = disk.hold("datasync", "00000000000000000000.log");
    for (const log of rolled) log.rollSegment();
    await appendToEach(unchanged);
    expect(safeEndsOf(unchanged)).toEqual([3, 3]);
    expect(disk.count("datasync", "00000000000000000000.log")).toBe(MAX_FLUSHES);
    const closed = manager.close(null);
    release();
    await closed;
  });

  test("lets a log be abandoned while its new leader epoch waits behind other partitions", async () => {
    const { disk, logs } = await started(MAX_FLUSHES + 1);
    const release = disk.hold("datasync", "leader-epoch-checkpoint.tmp");
    for (const log of logs) log.append(batchOf(1), { ...CLIENT, leaderEpoch: 1 });
    await settle();
    await must(logs.at(-1), "there must be a log").abandon();
    release();
    await settle();
    expect(disk.count("datasync", "leader-epoch-checkpoint.tmp")).toBe(MAX_FLUSHES);
  });

  test("counts only after the log's own earlier fsync", async () => {
    const { disk, logs } = await started();
    const release = disk.hold("datasync", SEGMENT);
    await appendToEach(logs, BYTES_PER_FSYNC);
    await appendToEach(logs);
    expect(safeEndsOf(logs)).toEqual([2, 4]);
    release();
    await settle();
    expect(safeEndsOf(logs)).toEqual([4, 4]);
  });

  test("counts only after the commits of the previous file", async () => {
    const { disk, clock, logs } = await started();
    const release = disk.hold("datasync", must(journalsOf(disk)[0], "there must be a journal"));
    await appendToEach(logs);
    await clock.jump(60_000);
    await appendToEach(logs);
    expect(journalsOf(disk)).toHaveLength(2);
    expect(safeEndsOf(logs)).toEqual([2, 2]);
    release();
    await settle();
    expect(safeEndsOf(logs)).toEqual([4, 4]);
  });

  test("takes the directory offline and acknowledges nothing if its fsync fails", async () => {
    const { disk, manager, logs } = await started();
    disk.fail("datasync", ".journal", "EIO");
    await appendToEach(logs);
    expect(safeEndsOf(logs)).toEqual([2, 2]);
    expect(manager.directories).toMatchObject([{ isOnline: false }]);
    await manager.close(null);
    expect([journalsOf(disk).length, disk.openFiles.size]).toEqual([1, 0]);
  });
});

describe("a checkpoint", () => {
  test("keeps the journal small, and a clean shutdown leaves none", async () => {
    const { disk, manager, logs } = await started();
    const [oldest] = journalsOf(disk);
    for (let bytes = 0; bytes < 1.5 * MIN_CHECKPOINT_BYTES; bytes += 2 * LARGE_BYTES) {
      await appendToEach(logs, LARGE_BYTES);
    }
    expect(journalsOf(disk)).toHaveLength(1);
    expect(journalsOf(disk)).not.toContain(oldest);
    expect(disk.count("datasync", ".log")).toBe(2);
    await manager.close(null);
    expect(journalsOf(disk)).toEqual([]);
  });

  test("that stalls lets the journal grow no further than the replay can read", async () => {
    const { disk, logs, first } = await started(10);
    const before = disk.content(SEGMENT);
    disk.hold("datasync", ".log");
    while (first.safeEndOffset === first.logEndOffset) await appendToEach(logs, LARGE_BYTES);
    const sizes = journalsOf(disk).map((name) => disk.content(`/data/${name}`).length);
    expect(Math.max(...sizes)).toBeGreaterThan(MAX_FILE_BYTES - BYTES_PER_FSYNC);
    const crashed = disk.clone();
    crashed.put(SEGMENT, before);
    expect((await open(crashed, 1)).first.logEndOffset).toBe(first.safeEndOffset);
  });

  test("is shared by the truncations of many logs, which a replay does not undo", async () => {
    const { disk, logs } = await started(10);
    await appendToEach(logs);
    await Promise.all(logs.map((log) => log.truncateTo(2)));
    expect(disk.count("remove", ".journal")).toBe(1);
    expect(new Set(safeEndsOf((await open(disk.clone(), 10)).logs))).toEqual(new Set([2]));
  });
});

describe("an assertion fails", () => {
  const NOT_EVICTED = "a segment must be evicted from the journal";
  const ID = { topic: "topic", partitionIndex: 0, topicId: TOPIC_ID };

  /** Opens logs with entries in the journal, and turns the given method of Journal into a no-op. */
  async function startedWithout(method: "evict" | "checkpoint") {
    const world = await started();
    await appendToEach(world.logs);
    const skipped = vi.spyOn(Journal.prototype, method).mockResolvedValue();
    onTestFinished(() => skipped.mockRestore());
    return world;
  }

  test("before a segment is truncated without an eviction", async () => {
    const { disk, first } = await startedWithout("evict");
    const before = disk.content(SEGMENT);
    await expect(first.truncateTo(2)).rejects.toThrow(NOT_EVICTED);
    expect(disk.content(SEGMENT)).toEqual(before);
  });

  test("before a segment is replaced without an eviction", async () => {
    const { first } = await startedWithout("evict");
    const old = first.segments.active;
    first.rollSegment();
    await first.flush();
    await settle();
    const swapFiles = vi.fn<() => Promise<string[]>>();
    const replacement = { nextOffset: first.logEndOffset, corruptRanges: [], swapFiles };
    await expect(first.rewriter.replaceSegments([old], replacement)).rejects.toThrow(NOT_EVICTED);
    expect(swapFiles).not.toHaveBeenCalled();
  });

  test("before a log recovers from a full disk without an eviction", async () => {
    const { first } = await startedWithout("evict");
    first.fail(new DiskError("ENOSPC", SEGMENT, "write"));
    await expect(first.recover()).rejects.toThrow(NOT_EVICTED);
  });

  test("before the name of a deleted log is reused without an eviction", async () => {
    const { manager } = await startedWithout("evict");
    await manager.deleteLog(ID.topic, ID.partitionIndex);
    await expect(manager.openLog(ID, CONFIG)).rejects.toThrow(NOT_EVICTED);
  });

  test("before a shutdown is marked as clean without a checkpoint", async () => {
    const { manager } = await startedWithout("checkpoint");
    await expect(manager.close(null)).rejects.toThrow("the journal must be empty");
  });
});

describe("the replay", () => {
  /** Returns a disk on which only the journal has the last record of partition 0. */
  async function afterPowerLoss() {
    const { disk, logs } = await started();
    const synced = disk.content(SEGMENT);
    await appendToEach(logs);
    const crashed = disk.clone();
    crashed.put(SEGMENT, synced);
    return { crashed, synced, complete: disk.content(SEGMENT) };
  }

  test("completes the segments and deletes the journal", async () => {
    const { crashed, complete } = await afterPowerLoss();
    await open(crashed);
    expect(crashed.content(SEGMENT)).toEqual(complete);
    expect(journalsOf(crashed)).toEqual([]);
  });

  test.each([0, 8, 11, 12, 40])(
    "continues after a commit that is corrupt at byte %i",
    async (at) => {
      const { crashed, complete } = await afterPowerLoss();
      const path = `/data/${journalsOf(crashed).join()}`;
      const bytes = crashed.content(path);
      bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at);
      crashed.put(path, bytes);
      await open(crashed);
      expect(crashed.content(SEGMENT)).toEqual(complete);
    },
  );

  /** Expects a start that changes nothing and names partition 0, and that the remedy works. */
  async function expectConflict(crashed: ScriptedDisk): Promise<void> {
    const before = crashed.content(SEGMENT);
    await expect(open(crashed)).rejects.toThrow("(/data/topic-0): move them out");
    expect(crashed.count("writev", ".log")).toBe(0);
    expect(crashed.content(SEGMENT)).toEqual(before);
    expect(journalsOf(crashed)).toHaveLength(1);
    await crashed.remove("/data/topic-0");
    expect((await open(crashed)).logs[1]?.logEndOffset).toBe(3);
  }

  /** Returns the segment of another log, with one batch for each value size. */
  async function segmentWith(valueSizes: readonly number[]): Promise<Buffer> {
    const { disk, logs } = await open(new ScriptedDisk(), 1);
    for (const valueBytes of valueSizes) await appendToEach(logs, valueBytes);
    return disk.content(SEGMENT);
  }

  test.each([
    { name: "other batches at the same position", valueSizes: [20, 20, 21] },
    { name: "other batches at other positions", valueSizes: [20, 500] },
    { name: "other batches that end before the entries", valueSizes: [19] },
  ])("does not write to a segment with $name", async ({ valueSizes }) => {
    const { crashed } = await afterPowerLoss();
    crashed.put(SEGMENT, await segmentWith(valueSizes));
    await expectConflict(crashed);
  });

  test("does not write to another log's segment whose first batch is corrupt", async () => {
    const { crashed } = await afterPowerLoss();
    crashed.put(SEGMENT, (await segmentWith([21, 21, 21])).fill(0xff, 70, 80));
    await expectConflict(crashed);
  });

  test("does not put a deleted topic's records into an empty topic of the same name", async () => {
    const { crashed } = await afterPowerLoss();
    crashed.put(SEGMENT, Buffer.alloc(0));
    crashed.put(METADATA, encodePartitionMetadata("c3VjY2Vzc29yLXRvcGljIQ" as Uuid));
    await expectConflict(crashed);
  });

  test("does not overwrite a batch that another broker has stored in a later epoch", async () => {
    const other = await started(1);
    other.first.append(batchOf(1), { ...CLIENT, leaderEpoch: CLIENT.leaderEpoch + 1 });
    await settle();
    const { crashed } = await afterPowerLoss();
    for (const path of [SEGMENT, "/data/topic-0/leader-epoch-checkpoint"])
      crashed.put(path, other.disk.content(path));
    await expectConflict(crashed);
  });

  test.each(["a clean shutdown", "a crash"])(
    "recognizes a segment that was reopened after %s",
    async (ending) => {
      const { disk, manager } = await started();
      if (ending === "a clean shutdown") await manager.close(null);
      const reopened = await open(disk.clone());
      for (let round = 0; round < 2; round += 1) await appendToEach(reopened.logs);
      const crashed = reopened.disk.clone();
      crashed.put(SEGMENT, await segmentWith([19]));
      await expect(open(crashed)).rejects.toThrow("(/data/topic-0): move them out");
    },
  );

  test("does not mistake a corrupt or torn first batch for another log", async () => {
    const { crashed, complete } = await afterPowerLoss();
    // The length, the CRC field's ends, the attributes, the record count and the records.
    for (const at of [11, 17, 20, 22, 60, 70]) {
      for (const corrupt of [
        Buffer.from(complete).fill(complete.readUInt8(at) ^ 0xa5, at, at + 1),
        Buffer.from(complete).fill(0, at),
        Buffer.from(complete).fill(0xa5, at),
        complete.subarray(0, at),
      ]) {
        const disk = crashed.clone();
        disk.put(SEGMENT, corrupt);
        await open(disk);
        expect(journalsOf(disk)).toEqual([]);
      }
    }
  });

  test("does not mistake a flipped bit in partition.metadata for another topic", async () => {
    const { crashed, complete } = await afterPowerLoss();
    crashed.put(METADATA, encodePartitionMetadata(`C${TOPIC_ID.slice(1)}` as Uuid));
    await open(crashed);
    expect(crashed.content(SEGMENT)).toEqual(complete);
  });

  test("repairs any corrupt byte of a journaled batch, also outside its CRC", async () => {
    const { crashed, synced, complete } = await afterPowerLoss();
    for (let at = synced.length; at < complete.length; at += 1) {
      const disk = crashed.clone();
      const corrupt = Buffer.from(complete);
      corrupt.writeUInt8(corrupt.readUInt8(at) ^ 0x40, at);
      disk.put(SEGMENT, corrupt);
      await open(disk);
      expect(disk.content(SEGMENT)).toEqual(complete);
    }
  });

  test("completes a segment that it cannot read, and leaves the error to log recovery", async () => {
    const { crashed, complete } = await afterPowerLoss();
    crashed.fail("read", SEGMENT, "EIO");
    await expect(open(crashed)).rejects.toThrow(`read ${SEGMENT}: EIO`);
    expect(crashed.content(SEGMENT)).toEqual(complete);
  });

  test("ignores a journal that another program's clean shutdown has left", async () => {
    const { crashed, synced } = await afterPowerLoss();
    crashed.put("/data/.kafka_cleanshutdown", Buffer.alloc(0));
    await open(crashed);
    expect(crashed.content(SEGMENT)).toEqual(synced);
    expect(journalsOf(crashed)).toEqual([]);
  });
});
