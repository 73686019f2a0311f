import { describe, expect, test } from "vitest";
import { batchNextOffset, stampBatch } from "../../../../src/protocol/records/batch.ts";
import { FaultyDisk } from "../../../../src/storage/disk/faulty-disk.ts";
import { Log, type LogConfig, type LogOptions } from "../../../../src/storage/log/log.ts";
import {
  batchOf,
  checkpointText,
  CLIENT,
  CONFIG,
  DIRECTORY,
  logWorld,
  readAll,
} from "../support/log-world.ts";
import { settle } from "../../../support/manual-clock.ts";
import type { ScriptedDisk } from "../support/scripted-disk.ts";

const SIZE = batchOf(1).length;
const SMALL: Partial<LogConfig> = { segmentBytes: 5 * SIZE, indexIntervalBytes: 1 };

const file = (base: number, suffix: string): string =>
  `${DIRECTORY}/${String(base).padStart(20, "0")}${suffix}`;

/**
 * Returns the disk left by a process that was killed after writing `batchCount` single-record
 * batches.
 */
async function killed(batchCount: number, config: Partial<LogConfig> = {}): Promise<ScriptedDisk> {
  const { disk, open } = logWorld();
  const log = await open(config);
  for (let i = 0; i < batchCount; i += 1) {
    log.append(
      batchOf(1, 20, {
        timestampMs: 1_800_000_000_000 + i,
        producerId: 10 + (i % 3),
        producerEpoch: 0,
        baseSequence: Math.floor(i / 3),
      }),
      { leaderEpoch: Math.floor(i / 8), origin: "client" },
    );
  }
  await settle();
  return disk.clone();
}

/** Returns the disk left by a clean shutdown after writing `batchCount` single-record batches. */
async function closed(batchCount: number, config: Partial<LogConfig> = {}): Promise<ScriptedDisk> {
  const { disk, open } = logWorld(await killed(batchCount, config));
  await (await open(config)).close();
  return disk.clone();
}

/** Opens the log on a copy of the disk. */
async function recovered(
  disk: ScriptedDisk,
  config: Partial<LogConfig> = {},
  options: Partial<Omit<LogOptions, "config">> = {},
) {
  const world = logWorld(disk.clone());
  const log = await world.open(config, options);
  return { ...world, log };
}

describe("a torn tail", () => {
  test("is truncated to a batch boundary wherever the last batch was torn", async () => {
    const whole = await killed(3);
    const bytes = whole.content(file(0, ".log"));
    for (let length = 2 * SIZE; length <= 3 * SIZE; length += 1) {
      const torn = whole.clone();
      torn.put(file(0, ".log"), bytes.subarray(0, length));
      const { log, disk } = await recovered(torn);
      const expected = length === 3 * SIZE ? 3 : 2;
      expect(log.logEndOffset, `torn at ${length}`).toBe(expected);
      expect(disk.content(file(0, ".log")).length).toBe(expected * SIZE);
      expect(log.flushedEndOffset).toBe(expected);
    }
  });

  test("is truncated when the last batch turns to zeros at any byte", async () => {
    const whole = await killed(3);
    const bytes = whole.content(file(0, ".log"));
    for (let from = 2 * SIZE; from < 3 * SIZE; from += 1) {
      const torn = whole.clone();
      // Add 4 KiB of zeros: the file had grown for batches that never reached the disk.
      torn.put(file(0, ".log"), Buffer.concat([bytes.subarray(0, from), Buffer.alloc(4096)]));
      const { log } = await recovered(torn);
      // The batch may legitimately end in zeros.
      const isWhole = bytes.subarray(from).every((byte) => byte === 0);
      expect(log.logEndOffset, `zeros from ${from}`).toBe(isWhole ? 3 : 2);
    }
  });

  test("is truncated when any single bit of the last batch is flipped", async () => {
    const whole = await killed(3);
    const bytes = whole.content(file(0, ".log"));
    for (let bit = 2 * SIZE * 8; bit < 3 * SIZE * 8; bit += 1) {
      const corrupted = Buffer.from(bytes);
      corrupted[bit >> 3]! ^= 1 << (bit & 7);
      const torn = whole.clone();
      torn.put(file(0, ".log"), corrupted);
      const { log } = await recovered(torn);
      // The CRC does not cover the leader epoch, so a higher epoch looks like a new leader's.
      const at = (bit >> 3) - 2 * SIZE;
      const isHigherEpoch = at >= 12 && at < 16 && bit !== (2 * SIZE + 12) * 8 + 7;
      expect(log.logEndOffset, `bit ${bit}`).toBe(isHigherEpoch ? 3 : 2);
      await log.close();
    }
  });

  test("is overwritten by the next append", async () => {
    const torn = await killed(3);
    torn.put(file(0, ".log"), torn.content(file(0, ".log")).subarray(0, 3 * SIZE - 1));
    const { log, open, disk } = await recovered(torn);
    const next = batchOf(4);
    expect(log.append(next, CLIENT)).toMatchObject({ baseOffset: 2, lastOffset: 5 });
    await log.close();
    const again = await open({}, { isClean: true });
    expect((await readAll(again)).map((batch) => batchNextOffset(batch))).toEqual([1, 2, 6]);
    expect(disk.content(file(0, ".log")).length).toBe(2 * SIZE + next.length);
  });

  test("is truncated durably before the first append", async () => {
    const torn = await killed(3);
    torn.put(file(0, ".log"), torn.content(file(0, ".log")).subarray(0, 3 * SIZE - 1));
    const { disk } = await recovered(torn);
    const calls = disk.calls.map(({ operation }) => operation);
    expect(calls.indexOf("datasync")).toBeGreaterThan(calls.indexOf("truncate"));
    expect(calls.indexOf("truncate")).toBeGreaterThan(-1);
  });
});

describe("zeros at the end of a segment", () => {
  /** Returns a killed process's disk with three batches followed by 64 KiB of zeros. */
  async function withZeroTail(change: (batches: Buffer) => void = () => undefined) {
    const disk = await killed(3);
    const batches = disk.content(file(0, ".log"));
    change(batches);
    disk.put(file(0, ".log"), Buffer.concat([batches, Buffer.alloc(64 * 1024)]));
    return { disk, batches };
  }

  test.each([0, 3])(
    "are truncated without a warning (recovery point %i)",
    async (recoveryPoint) => {
      const { disk, batches } = await withZeroTail();
      const { log, logged, disk: after } = await recovered(disk, {}, { recoveryPoint });
      expect(Buffer.concat(await readAll(log))).toEqual(batches);
      expect(after.content(file(0, ".log"))).toEqual(batches);
      expect(logged).toEqual([]);
      expect(log.append(batchOf(1), CLIENT).baseOffset).toBe(3);
    },
  );

  test("are reported as a torn write if part of a batch precedes them", async () => {
    const { disk } = await withZeroTail((batches) => batches.fill(0, 2 * SIZE + 30));
    const { log, logged } = await recovered(disk);
    expect(log.logEndOffset).toBe(2);
    expect(logged.map(({ message }) => message)).toEqual([
      "Recovery truncated a torn write at the end of the log",
    ]);
  });

  test("are corruption where they replace a durable batch", async () => {
    const { disk } = await withZeroTail((batches) => batches.fill(0, 2 * SIZE));
    const { log, logged } = await recovered(disk, {}, { recoveryPoint: 3 });
    expect(logged).toMatchObject([{ level: "error", fields: { corruptRangeCount: 1 } }]);
    const lost = { offset: 2, endOffset: 3, maxBytes: 1_000, minOneBatch: true };
    await expect(log.read(lost)).rejects.toMatchObject({ errorName: "CORRUPT_MESSAGE" });
    expect((await log.read({ ...lost, offset: 0, endOffset: 2 })).nextOffset).toBe(2);
    expect(log.append(batchOf(1), CLIENT).baseOffset).toBe(3);
  });

  test("do not hide a valid batch between them and earlier corruption", async () => {
    const { disk, batches } = await withZeroTail((bytes) => {
      bytes[SIZE + 70]! ^= 1;
    });
    const { log } = await recovered(disk, {}, { recoveryPoint: 2 });
    expect(log.logEndOffset).toBe(3);
    expect(await readAll(log, 2)).toEqual([batches.subarray(2 * SIZE)]);
  });

  test("do not vouch for a last batch with a corrupt base offset", async () => {
    const { disk } = await withZeroTail((batches) => batches.writeUInt8(1, 2 * SIZE + 6));
    const { log } = await recovered(disk, {}, { recoveryPoint: 2 });
    expect(log.logEndOffset).toBe(2);
  });
});

describe("a transient bit flip during a read", () => {
  test.each([
    ["in a base offset", 6],
    ["in a length", 10],
    ["in a checksum", 18],
    ["in a producer id", 50],
    ["in a record", SIZE - 2],
  ])("%s causes no truncation and loses no producer state", async (_where, at) => {
    const disk = await killed(8, SMALL);
    const { log: whole } = await recovered(disk, SMALL);
    const { dependencies, clock } = logWorld(disk);
    const fault = { kind: "flipBit", position: 2 * SIZE + at, bit: 3 } as const;
    const rule = { operations: ["read"], path: "/**/*.log", times: 1, fault } as const;
    const faulty = new FaultyDisk({ disk, clock }, [rule]);
    const options = { directory: DIRECTORY, config: { ...CONFIG, ...SMALL } };
    const log = await Log.open({ ...dependencies, disk: faulty }, options);
    expect(log.logEndOffset).toBe(8);
    expect(log.corruptRanges).toEqual([]);
    expect(log.producerEntries()).toEqual(whole.producerEntries());
  });

  test("of a corrupt log's epoch checkpoint does not cost the next epoch its first batch", async () => {
    const disk = await killed(4);
    const bytes = disk.content(file(0, ".log"));
    bytes.writeUInt8(bytes.readUInt8(SIZE + 70) ^ 1, SIZE + 70);
    disk.put(file(0, ".log"), bytes);
    const { dependencies, clock } = logWorld(disk);
    const fault = { kind: "flipBit", position: 0, bit: 3 } as const;
    const rule = { operations: ["read"], path: "/**/leader-epoch-checkpoint", fault } as const;
    const faulty = new FaultyDisk({ disk, clock }, [rule]);
    const options = { recoveryPoint: 4, replicaRole: "follower" } as const;
    const log = await Log.open(
      { ...dependencies, disk: faulty },
      { directory: DIRECTORY, config: CONFIG, ...options },
    );
    await log.flush();
    expect((await recovered(disk, {}, options)).log.mayLackEpochs, "before a write").toBe(false);
    const release = disk.hold("syncDir", DIRECTORY);
    log.append(batchOf(1), { ...CLIENT, leaderEpoch: 1 });
    await settle();
    expect(log.writtenEndOffset, "while a power loss could bring the checkpoint back").toBe(4);
    release();
    await settle();
    expect([log.mayLackEpochs, log.writtenEndOffset]).toEqual([true, 5]);
    expect((await recovered(disk, {}, options)).log.logEndOffset).toBe(5);
  });

  test("is never written back to the disk, whichever read it hits", async () => {
    const flushed = { ...CONFIG, flushMessages: 1 };
    const disk = await killed(8, flushed);
    for (let after = 0; after < 4; after += 1) {
      const copy = disk.clone();
      const { dependencies, clock } = logWorld(copy);
      const fault = { kind: "flipBit", position: 2 * SIZE + 70, bit: 3 } as const;
      const rule = { operations: ["read"], path: "/**/*.log", after, fault } as const;
      const faulty = new FaultyDisk({ disk: copy, clock }, [rule]);
      const options = { directory: DIRECTORY, config: flushed };
      await Log.open({ ...dependencies, disk: faulty }, options);
      expect(copy.content(file(0, ".log")), `read ${after}`).toEqual(disk.content(file(0, ".log")));
    }
  });
});

describe("corruption above the recovery point", () => {
  test("in a rolled segment deletes all later segments, newest first, and logs a warning", async () => {
    const disk = await killed(17, SMALL);
    const bytes = disk.content(file(5, ".log"));
    bytes.writeUInt8(bytes.readUInt8(2 * SIZE + 70) ^ 1, 2 * SIZE + 70);
    disk.put(file(5, ".log"), bytes);
    const { log, logged, disk: after } = await recovered(disk, SMALL, { recoveryPoint: 6 });
    expect(log.logEndOffset).toBe(7);
    expect(log.segmentBaseOffsets).toEqual([0, 5]);
    const removed = after.calls.filter(
      ({ operation, path }) => operation === "remove" && path.endsWith(".log"),
    );
    expect(removed.map(({ path }) => path)).toEqual([file(15, ".log"), file(10, ".log")]);
    expect(logged).toContainEqual(
      expect.objectContaining({
        level: "warn",
        fields: expect.objectContaining({
          logEndOffset: 7,
          truncatedBytes: 3 * SIZE,
          removedSegments: [10, 15],
          isFollowedByValidBatch: true,
        }) as unknown,
      }),
    );
  });

  test("leaves no gap when a segment lost whole batches at its end", async () => {
    const disk = await killed(12, SMALL);
    disk.put(file(5, ".log"), disk.content(file(5, ".log")).subarray(0, 3 * SIZE));
    const { log } = await recovered(disk, SMALL);
    expect(log.logEndOffset).toBe(8);
    expect(log.segmentBaseOffsets).toEqual([0, 5]);
  });

  test("removes the snapshots and leader epochs after the truncation point", async () => {
    const disk = await killed(17, SMALL);
    disk.put(file(5, ".log"), disk.content(file(5, ".log")).subarray(0, 2 * SIZE));
    const { log, disk: after } = await recovered(disk, SMALL);
    expect(log.latestLeaderEpoch).toBe(0);
    expect(checkpointText(after.content(`${DIRECTORY}/leader-epoch-checkpoint`))).toBe(
      "0\n1\n0 0\n",
    );
    const snapshots = after.names(DIRECTORY).filter((name) => name.endsWith(".snapshot"));
    expect(snapshots).toEqual(["00000000000000000005.snapshot"]);
  });
});

test("fsyncs the indexes of a last segment that it closes because of corruption", async () => {
  const { disk, open } = logWorld(await killed(3, SMALL));
  await open(SMALL, { recoveryPoint: 4 });
  expect(disk.count("datasync", file(0, ".index"))).toBe(1);
});

describe("an invalid tail in a rolled segment", () => {
  const GARBAGE = Buffer.alloc(43, 0xa5);
  const COMPACTED = { ...SMALL, cleanupPolicy: { compacts: true, deletes: false } };
  const tails: [string, Buffer][] = [
    ["garbage shorter than a batch header", GARBAGE],
    ["garbage longer than a batch header", Buffer.alloc(200, 0xa5)],
    ["zeros", Buffer.alloc(4096)],
    ["a torn batch", batchOf(1).subarray(0, SIZE - 1)],
  ];

  /** Returns a copy of the disk in which `tail` follows the first `batchCount` batches of a segment. */
  function withTail(whole: ScriptedDisk, base: number, tail: Buffer, batchCount = 5): ScriptedDisk {
    const disk = whole.clone();
    const batches = disk.content(file(base, ".log")).subarray(0, batchCount * SIZE);
    disk.put(file(base, ".log"), Buffer.concat([batches, tail]));
    return disk;
  }

  test.each(tails)(
    "of %s is removed if the next segment continues the log",
    async (_name, tail) => {
      const whole = await killed(17, SMALL);
      for (const config of [SMALL, COMPACTED, { ...SMALL, flushMessages: 1 }]) {
        const expected = await recovered(whole, config, { recoveryPoint: 3 });
        const torn = withTail(withTail(whole, 0, tail), 10, tail);
        const { log, disk } = await recovered(torn, config, { recoveryPoint: 3 });
        expect([log.logEndOffset, log.corruptRanges]).toEqual([17, []]);
        expect(await readAll(log)).toEqual(await readAll(expected.log));
        expect(log.producerEntries()).toEqual(expected.log.producerEntries());
        expect([7, 8, 16].map((offset) => log.leaderEpochAt(offset))).toEqual([0, 1, 2]);
        for (const name of expected.disk.names(DIRECTORY)) {
          const path = `${DIRECTORY}/${name}`;
          expect(disk.content(path), name).toEqual(expected.disk.content(path));
        }
      }
    },
  );

  test("is removed durably and with a warning", async () => {
    const { disk, logged } = await recovered(withTail(await killed(17, SMALL), 5, GARBAGE), SMALL);
    const calls = disk.calls.filter(({ path }) => path === file(5, ".log"));
    const operations = calls.map(({ operation }) => operation);
    expect(operations.slice(operations.indexOf("truncate"))).toContain("datasync");
    expect(logged).toMatchObject([
      { level: "warn", fields: { file: file(5, ".log"), truncatedBytes: 43 } },
    ]);
  });

  test("costs no records if recovery is interrupted at any disk call", async () => {
    const torn = withTail(await killed(17, SMALL), 5, GARBAGE);
    const once = await recovered(torn, SMALL);
    for (let after = 0; after < once.disk.calls.length; after += 1) {
      const disk = torn.clone();
      disk.killAfter(after);
      await Promise.race([logWorld(disk).open(SMALL), settle()]);
      const { log } = await recovered(disk, SMALL);
      expect((await readAll(log)).length, `after ${after} calls`).toBe(17);
      await log.close();
    }
  });

  test.each(tails)("of %s ends the log if offsets are missing after it", async (_name, tail) => {
    const torn = withTail(withTail(await killed(17, SMALL), 0, tail), 5, tail, 4);
    for (const config of [SMALL, COMPACTED]) {
      const { log, disk } = await recovered(torn, config, { cleanedOffset: 5 });
      expect([log.segmentBaseOffsets, log.logEndOffset]).toEqual([[0, 5], 9]);
      expect([0, 5].map((base) => disk.content(file(base, ".log")).length / SIZE)).toEqual([5, 4]);
    }
  });

  test.each(tails)("of %s is corruption if it precedes a compaction gap", async (_name, tail) => {
    const torn = withTail(await killed(17, SMALL), 5, tail, 3);
    const { log, disk } = await recovered(torn, COMPACTED, { cleanedOffset: 10 });
    expect(log.logEndOffset).toBe(17);
    expect(log.corruptRanges).toMatchObject([{ offset: 8, endOffset: 10 }]);
    expect(disk.content(file(5, ".log"))).toEqual(torn.content(file(5, ".log")));
    expect((await readAll(log, 10)).length).toBe(7);
  });

  test("is not taken for a compaction gap once the compacted part has been truncated", async () => {
    const { log, disk } = await recovered(await killed(17, SMALL), SMALL, { cleanedOffset: 10 });
    await log.truncateTo(3);
    disk.fail("writev", ".log", "ENOSPC");
    log.append(batchOf(1), { ...CLIENT, leaderEpoch: 3 });
    await settle();
    disk.allow();
    disk.put(file(0, ".log"), Buffer.concat([disk.content(file(0, ".log")), GARBAGE]));
    disk.put(file(5, ".log"), Buffer.alloc(0));
    await log.recover();
    expect([log.logEndOffset, log.corruptRanges]).toEqual([3, []]);
  });
});

test.each([1, Infinity])(
  "rewrites data that a failed fsync lost before counting it as durable (flush.messages=%d)",
  async (flushMessages) => {
    const flushed = { flushMessages };
    // Linux keeps the batches that it failed to write in the page cache, but never writes them again.
    const cache = await killed(9, flushed);
    const durable = cache.clone();
    durable.put(file(0, ".log"), cache.content(file(0, ".log")).subarray(0, 6 * SIZE));
    cache.onWrite = (path, buffers, position) => {
      durable.memory.openNow(path, { create: true }).writeNow(buffers, position);
    };
    const log = await logWorld(cache).open(flushed, { recoveryPoint: 5 });
    const { flushedEndOffset } = log;
    expect(flushedEndOffset).toBe(9);
    // Simulate a power loss.
    const { log: left } = await recovered(durable, flushed, { recoveryPoint: flushedEndOffset });
    expect([left.logEndOffset, left.corruptRanges]).toEqual([9, []]);
  },
);

test("recovery looks for lost pages once, in windows that precede its rewrite", async () => {
  const MIB = 1024 * 1024;
  const config = { segmentBytes: 64 * MIB };
  const crashed = logWorld();
  const log = await crashed.open(config);
  for (let count = 0; count < 20; count += 1) log.append(batchOf(1, 900_000), CLIENT);
  await settle();

  const disk = crashed.disk.clone();
  const open = disk.open.bind(disk);
  const windows: { position: number; endPosition: number; rewrittenBytes: number }[] = [];
  let rewrittenBytes = 0;
  disk.onWrite = (path, buffers) => {
    if (path === file(0, ".log")) rewrittenBytes += Buffer.concat(buffers).length;
  };
  disk.open = async (path, options) =>
    Object.assign(await open(path, options), {
      writeLostPages: (position: number, endPosition: number) =>
        void windows.push({ position, endPosition, rewrittenBytes }),
    });
  await logWorld(disk).open(config);

  expect(windows).toMatchObject([
    { position: 0, endPosition: 16 * MIB, rewrittenBytes: 0 },
    { position: 16 * MIB, endPosition: 32 * MIB },
  ]);
  expect(windows[1]?.rewrittenBytes).toBeGreaterThan(0);
  expect(windows[1]?.rewrittenBytes).toBeLessThanOrEqual(16 * MIB);
});

test("recovery writes a producer snapshot at each segment boundary, as a roll does", async () => {
  const whole = await closed(17, SMALL);
  const boundaries = [5, 10, 15].map((offset) => file(offset, ".snapshot"));
  const disk = whole.clone();
  for (const path of boundaries) await disk.memory.remove(path);
  const { disk: after } = await recovered(disk, SMALL);
  for (const path of boundaries) expect(after.content(path), path).toEqual(whole.content(path));
});

test("recovery finishes a rolled segment that ends exactly at the recovery point", async () => {
  const whole = await killed(7, SMALL);
  const lost = [file(0, ".index"), file(0, ".timeindex"), file(5, ".snapshot")];
  const crashed = whole.clone();
  for (const path of lost) await crashed.remove(path);
  const { disk } = await recovered(crashed, SMALL, { recoveryPoint: 5 });
  for (const path of lost) expect(disk.content(path)).toEqual(whole.content(path));
});

describe("corruption below the recovery point", () => {
  test.each<[string, (disk: ScriptedDisk) => void]>([
    [
      "a flipped bit",
      (disk) => {
        const bytes = disk.content(file(5, ".log"));
        bytes.writeUInt8(bytes.readUInt8(SIZE + 70) ^ 1, SIZE + 70);
        disk.put(file(5, ".log"), bytes);
      },
    ],
    [
      "a file that is too short",
      (disk) => disk.put(file(5, ".log"), disk.content(file(5, ".log")).subarray(0, 2 * SIZE)),
    ],
    ["an empty last segment", (disk) => disk.put(file(5, ".log"), Buffer.alloc(0))],
  ])(
    "%s is left in place, and the log continues at or after the recovery point",
    async (_name, corrupt) => {
      const disk = await killed(9, SMALL);
      corrupt(disk);
      const { log, logged, disk: after } = await recovered(disk, SMALL, { recoveryPoint: 8 });
      expect(log.failure).toBeNull();
      // Only the bit flip leaves the batch above the recovery point readable.
      expect(log.logEndOffset).toBeGreaterThanOrEqual(8);
      expect(after.content(file(0, ".log"))).toEqual(disk.content(file(0, ".log")));
      expect(after.content(file(5, ".log"))).toEqual(disk.content(file(5, ".log")));
      expect(logged.filter(({ level }) => level === "error")).toMatchObject([
        { fields: { recoveryPoint: 8, corruptRangeCount: 1 } },
      ]);
      const before = { offset: 0, endOffset: 5, maxBytes: 10_000, minOneBatch: true };
      expect((await log.read(before)).nextOffset).toBe(5);
      const { baseOffset } = log.append(batchOf(1), { leaderEpoch: 1, origin: "client" });
      expect(baseOffset).toBe(log.logEndOffset - 1);
      await log.close();
      // The next recovery does not truncate durable data either.
      const again = await recovered(after, SMALL, { recoveryPoint: baseOffset + 1 });
      expect(again.log.logEndOffset).toBe(baseOffset + 1);
      await again.log.close();
    },
  );

  test("in a length that points exactly at a later batch spares the batches in between", async () => {
    const disk = await killed(9);
    const bytes = disk.content(file(0, ".log"));
    const lengthAt = 2 * SIZE + 8;
    bytes.writeInt32BE(bytes.readInt32BE(lengthAt) + 3 * SIZE, lengthAt);
    disk.put(file(0, ".log"), bytes);
    const { log } = await recovered(disk, {}, { recoveryPoint: 8 });
    expect(log.corruptRanges).toMatchObject([{ offset: 2, endOffset: 3 }]);
    await log.close();
  });

  test("at the end of the log does not prevent deleting the segments before it", async () => {
    const disk = await killed(9, SMALL);
    disk.put(file(5, ".log"), disk.content(file(5, ".log")).subarray(0, 2 * SIZE));
    const { log, disk: after } = await recovered(disk, SMALL, { recoveryPoint: 8 });
    await log.advanceLogStartOffset(log.logEndOffset);
    await log.close();
    const segments = after.names(DIRECTORY).filter((name) => name.endsWith(".log"));
    expect(segments).toEqual(["00000000000000000008.log"]);
  });

  test("is not searched for in fully flushed segments, which are validated on read", async () => {
    const disk = await killed(12, SMALL);
    const { disk: after } = await recovered(disk, SMALL, { recoveryPoint: 11 });
    expect(after.count("read", file(0, ".log"))).toBe(0);
    expect(after.count("read", file(5, ".log"))).toBe(0);
  });
});

describe("a log that a power loss leaves below its log start offset", () => {
  const DELETED = { logStartOffset: 5, recoveryPoint: 1 };

  /** Returns a disk whose snapshot at offset 1 has an open transaction. Its marker was lost. */
  async function withOpenTransaction(): Promise<ScriptedDisk> {
    const { disk, open } = logWorld();
    const log = await open();
    const producer = { producerId: 7, producerEpoch: 0, baseSequence: 0, isTransactional: true };
    log.append(batchOf(1, 20, producer), CLIENT);
    await log.close();
    return disk;
  }

  test("restarts there without its outdated producer state and leader epochs", async () => {
    const { log } = await recovered(await withOpenTransaction(), {}, DELETED);
    expect(log.producerEntries()).toEqual([]);
    expect([log.logStartOffset, log.logEndOffset, log.latestLeaderEpoch]).toEqual([5, 5, -1]);
  });

  test("ignores an outdated snapshot that a second power loss brings back", async () => {
    const before = await withOpenTransaction();
    const { disk } = await recovered(before, {}, DELETED);
    disk.put(file(1, ".snapshot"), before.content(file(1, ".snapshot")));
    const { log } = await recovered(disk, {}, DELETED);
    expect(log.producerEntries()).toEqual([]);
  });
});

describe("recovery rebuilds invalid indexes, snapshots and checkpoints", () => {
  const everySuffix = [".index", ".timeindex", ".snapshot"] as const;
  const corruptions: [string, (content: Buffer) => Buffer | null][] = [
    ["missing", () => null],
    ["empty", () => Buffer.alloc(0)],
    ["zeros", (content) => Buffer.alloc(content.length)],
    ["truncated", (content) => content.subarray(0, content.length - 5)],
    ["noise", (content) => Buffer.from(content.map((byte, i) => byte ^ ((i * 37 + 11) & 0xff)))],
  ];

  const cases = everySuffix.flatMap((suffix) =>
    corruptions.map(([name, corrupt]) => ({ suffix, name, corrupt })),
  );

  test.each(cases)(
    "$suffix files that are $name, after a clean shutdown and after a kill",
    async ({ suffix, corrupt }) => {
      const good = await closed(17, SMALL);
      for (const isClean of [true, false]) {
        const disk = good.clone();
        for (const name of disk.names(DIRECTORY).filter((one) => one.endsWith(suffix))) {
          const content = corrupt(disk.content(`${DIRECTORY}/${name}`));
          if (content === null) await disk.memory.remove(`${DIRECTORY}/${name}`);
          else disk.put(`${DIRECTORY}/${name}`, content);
        }
        const { log, disk: after } = await recovered(disk, SMALL, { isClean, recoveryPoint: 17 });
        expect(log.failure).toBeNull();
        expect((await readAll(log, 0, SIZE)).length).toBe(17);
        // A retry of each producer's last batch is still detected.
        for (const index of [14, 15, 16]) {
          const producer = { producerId: 10 + (index % 3), producerEpoch: 0 };
          const retry = batchOf(1, 20, { ...producer, baseSequence: Math.floor(index / 3) });
          expect(log.append(retry, { leaderEpoch: 2, origin: "client" })).toMatchObject({
            kind: "duplicate",
            baseOffset: index,
          });
        }
        await log.close();
        if (suffix === ".snapshot") continue;
        for (const name of good.names(DIRECTORY).filter((one) => one.endsWith(suffix))) {
          expect(after.content(`${DIRECTORY}/${name}`), name).toEqual(
            good.content(`${DIRECTORY}/${name}`),
          );
        }
      }
    },
  );

  test.each([
    ["missing", null],
    ["zeros", Buffer.alloc(12)],
    ["wrong about one epoch", Buffer.from("0\n2\n0 0\n9 8\n")],
    ["ahead of the batches", Buffer.from("0\n1\n7 0\n")],
  ])("a leader epoch checkpoint that is %s", async (_name, content) => {
    const good = await closed(17, SMALL);
    for (const isClean of [true, false]) {
      const disk = good.clone();
      const path = `${DIRECTORY}/leader-epoch-checkpoint`;
      if (content === null) await disk.memory.remove(path);
      else disk.put(path, content);
      const { log, disk: after } = await recovered(disk, SMALL, { isClean, recoveryPoint: 17 });
      expect(log.failure).toBeNull();
      expect(log.logEndOffset).toBe(17);
      expect([0, 7, 8, 16].map((offset) => log.leaderEpochAt(offset))).toEqual([0, 0, 1, 2]);
      log.append(batchOf(1), { leaderEpoch: 2, origin: "client" });
      await log.close();
      expect(checkpointText(after.content(path))).toBe("0\n3\n0 0\n1 8\n2 16\n");
    }
  });

  test("and deletes temporary files and orphaned indexes", async () => {
    const disk = await closed(3);
    disk.put(`${DIRECTORY}/leader-epoch-checkpoint.tmp`, Buffer.from("0\n"));
    disk.put(file(99, ".index"), Buffer.alloc(8));
    const { disk: after } = await recovered(disk);
    expect(after.names(DIRECTORY).some((name) => name.endsWith(".tmp"))).toBe(false);
    expect(after.exists(file(99, ".index"))).toBe(false);
  });
});

describe("opening after a clean shutdown", () => {
  test("reads only the last segment and restores the same state", async () => {
    const disk = await closed(17, SMALL);
    const { log, disk: after } = await recovered(disk, SMALL, { isClean: true, recoveryPoint: 17 });
    expect(log.logEndOffset).toBe(17);
    expect(log.flushedEndOffset).toBe(17);
    expect(log.latestLeaderEpoch).toBe(2);
    const opened = after.calls.filter(
      ({ operation, path }) => operation === "read" && path.endsWith(".log"),
    );
    expect(new Set(opened.map(({ path }) => path))).toEqual(new Set([file(15, ".log")]));
    expect(after.count("writev") + after.count("datasync")).toBe(0);
  });

  test("reads only the last segment even if Kafka checkpointed an epoch without batches", async () => {
    const disk = await closed(17, SMALL);
    const epochs = "0\n4\n0 0\n1 8\n2 16\n3 17\n";
    disk.put(`${DIRECTORY}/leader-epoch-checkpoint`, Buffer.from(epochs));
    const { log, disk: after } = await recovered(disk, SMALL, { isClean: true, recoveryPoint: 17 });
    expect([log.logEndOffset, log.latestLeaderEpoch]).toEqual([17, 2]);
    expect(after.count("read", file(0, ".log"))).toBe(0);
  });

  test("does not truncate at a compaction gap between segments when there is no checkpoint", async () => {
    const disk = await closed(17, SMALL);
    for (const suffix of [".log", ".index", ".timeindex"])
      await disk.memory.remove(file(5, suffix));
    // Force a full scan.
    await disk.memory.remove(`${DIRECTORY}/leader-epoch-checkpoint`);
    const compacted = { ...SMALL, cleanupPolicy: { compacts: true, deletes: false } };
    const { log } = await recovered(disk, compacted, { isClean: true });
    expect([log.segmentBaseOffsets, log.logEndOffset]).toEqual([[0, 10, 15], 17]);
    expect(log.corruptRanges).toEqual([]);
  });

  test("does not truncate at a gap replicated from a compacted leader", async () => {
    const compacted = { cleanupPolicy: { compacts: true, deletes: false } };
    const world = logWorld();
    const log = await world.open(compacted);
    for (const offset of [0, 1, 7]) {
      const batch = batchOf(1);
      stampBatch(batch, 0, offset, 0);
      log.appendReplicated(batch);
    }
    await log.close();
    const { log: again } = await recovered(world.disk, compacted, { isClean: true });
    expect([again.logEndOffset, again.corruptRanges]).toEqual([8, []]);
  });

  test("needs no fsync if the last segment is empty", async () => {
    const { open, disk } = logWorld();
    const log = await open();
    log.append(batchOf(1), CLIENT);
    log.rollSegment();
    await log.close();
    const after = await recovered(disk, {}, { isClean: true, recoveryPoint: 1 });
    expect(after.log.segmentBaseOffsets).toEqual([0, 1]);
    expect([after.disk.count("datasync"), after.logged]).toEqual([0, []]);
  });

  test("continues the indexes as if there had been no restart", async () => {
    const config = { indexIntervalBytes: 3 * SIZE };
    const unbroken = logWorld();
    const log = await unbroken.open(config);
    for (let i = 0; i < 40; i += 1) log.append(batchOf(1), CLIENT);
    await log.close();
    const broken = logWorld();
    for (let i = 0; i < 40; i += 1) {
      const part = await broken.open(config, { isClean: i > 0 });
      part.append(batchOf(1), CLIENT);
      await part.close();
    }
    for (const suffix of [".log", ".index", ".timeindex"]) {
      expect(broken.disk.content(file(0, suffix))).toEqual(unbroken.disk.content(file(0, suffix)));
    }
  });

  test("creates no files for an empty log", async () => {
    const { open, disk } = logWorld();
    await (await open()).close();
    expect(disk.names(DIRECTORY)).toEqual([]);
    const log = await open({}, { isClean: true });
    expect(log.logEndOffset).toBe(0);
  });
});

test("recovery is idempotent, even if it is interrupted at any disk call", async () => {
  const torn = await killed(17, SMALL);
  torn.put(file(10, ".log"), torn.content(file(10, ".log")).subarray(0, 4 * SIZE + 30));
  const once = await recovered(torn, SMALL, { recoveryPoint: 6 });
  const expected = await readAll(once.log, 0, SIZE);
  expect(expected.length).toBe(14);
  const callCount = once.disk.calls.length;
  for (let after = 0; after < callCount; after += 1) {
    const disk = torn.clone();
    disk.killAfter(after);
    await Promise.race([logWorld(disk).open(SMALL, { recoveryPoint: 6 }), settle()]);
    const { log } = await recovered(disk, SMALL, { recoveryPoint: 6 });
    expect(await readAll(log, 0, SIZE)).toEqual(expected);
    await log.close();
  }
});

test.each([true, false])(
  "a failed open leaks no file, whichever disk call fails (clean shutdown: %s)",
  async (isClean) => {
    const disk = await (isClean ? closed(17, SMALL) : killed(17, SMALL));
    const options = { isClean, recoveryPoint: isClean ? 17 : 6 };
    const { disk: whole } = await recovered(disk, SMALL, options);
    for (let callCount = 0; callCount < whole.calls.length; callCount += 1) {
      const failing = disk.clone();
      failing.failAfter(callCount, "ENOSPC");
      const log = await logWorld(failing)
        .open(SMALL, options)
        .catch(() => null);
      await log?.close();
      const left = [...failing.openFiles].map(({ path }) => path);
      expect(left, `after ${callCount} calls`).toEqual([]);
    }
  },
);

test("recovery yields to the event loop after every 5 ms of work", async () => {
  const disk = await killed(600);
  const { clock, dependencies } = logWorld(disk);
  let yields = 0;
  const busy = {
    ...dependencies,
    clock: {
      wallMs: () => clock.wallMs(),
      after: clock.after.bind(clock),
      // Each clock read advances the time by 3 ms.
      nowMs: () => {
        void clock.jump(3);
        return clock.nowMs();
      },
      afterPoll: (callback: () => void) => {
        yields += 1;
        clock.afterPoll(callback);
      },
    },
  };

  const log = await Log.open(busy, { directory: DIRECTORY, config: CONFIG });
  expect(log.logEndOffset).toBe(600);
  expect(yields).toBeGreaterThanOrEqual(4);
});
