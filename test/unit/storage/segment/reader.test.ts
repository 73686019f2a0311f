import { describe, expect, test } from "vitest";
import { eventLoopTick } from "../../../../src/base/clock.ts";
import { SeededRandom, randomBelow } from "../../../../src/base/random.ts";
import type { Log, LogConfig } from "../../../../src/storage/log/log.ts";
import { batchOf, CLIENT, DIRECTORY, logWorld, readAll } from "../support/log-world.ts";

const PATH = `${DIRECTORY}/00000000000000000000.log`;
const COUNT = 30;

/**
 * Creates an uncached log of equal two-record batches. By default it is closed cleanly and
 * reopened.
 */
async function stored(config: Partial<LogConfig> = {}, isReopened = true) {
  const world = logWorld();
  const logConfig = { indexIntervalBytes: 500, ...config };
  const log = await world.open(logConfig);
  for (let i = 0; i < COUNT; i += 1) log.append(batchOf(2), { ...CLIENT, leaderEpoch: 3 });
  for (let i = 0; i < 20; i += 1) await eventLoopTick();
  const sizeBytes = batchOf(2).length;
  const batches = (await readAll(log)).map((batch) => Buffer.from(batch));
  let current = log;
  if (isReopened) {
    await log.close();
    current = await world.open(logConfig, { isClean: true });
  }
  const read = (offset: number, maxBytes = 10_000) =>
    current.read({ offset, endOffset: current.logEndOffset, maxBytes, minOneBatch: true });
  /** Changes one byte of the batch with the given index. */
  const corrupt = (batch: number, at: number, change: (byte: number) => number) => {
    const bytes = world.disk.content(PATH);
    bytes[batch * sizeBytes + at] = change(bytes[batch * sizeBytes + at]!) & 0xff;
    world.disk.put(PATH, bytes);
  };
  return { ...world, log: current, sizeBytes, batches, read, corrupt };
}

/** Reads each batch separately. Returns the served batches by offset, and the rejected offsets. */
async function readEverywhere(log: Log) {
  const served = new Map<number, Buffer>();
  const rejected: number[] = [];
  for (let offset = 0; offset < log.logEndOffset; offset += 2) {
    const options = { offset, endOffset: log.logEndOffset, maxBytes: 1, minOneBatch: true };
    try {
      served.set(offset, (await log.read(options)).records);
    } catch (error) {
      expect(error).toMatchObject({ errorName: "CORRUPT_MESSAGE" });
      rejected.push(offset);
    }
  }
  return { served, rejected };
}

describe("a corrupt batch", () => {
  test("is rejected with the file name, position and offset", async () => {
    const { read, corrupt, sizeBytes } = await stored();
    corrupt(10, 70, (byte) => byte ^ 1);
    const rejection = await read(20).catch((error: unknown) => error);
    expect(rejection).toMatchObject({ errorName: "CORRUPT_MESSAGE" });
    expect(String(rejection)).toContain(PATH);
    expect(String(rejection)).toContain(`position ${10 * sizeBytes}`);
    expect(String(rejection)).toContain("offset 20");
  });

  test("ends a read early, so that the valid batches before it are returned", async () => {
    const { read, corrupt, batches } = await stored();
    corrupt(10, 70, (byte) => byte ^ 1);
    const { records, nextOffset } = await read(14);
    expect(nextOffset).toBe(20);
    expect(records.equals(Buffer.concat(batches.slice(7, 10)))).toBe(true);
  });

  test.each([1, COUNT - 1])(
    "is not skipped because of a lowered last offset (batch %i)",
    async (batch) => {
      const { read, corrupt } = await stored();
      corrupt(batch, 26, () => 0);
      await expect(read(2 * batch + 1)).rejects.toMatchObject({ errorName: "CORRUPT_MESSAGE" });
    },
  );

  test("does not hide the next batch behind a doubled length", async () => {
    const { read, disk, sizeBytes, batches } = await stored();
    const bytes = disk.content(PATH);
    bytes.writeInt32BE(bytes.readInt32BE(8) + sizeBytes, 8);
    disk.put(PATH, bytes);
    expect((await read(2, 1)).records).toEqual(batches[1]);
  });

  test("at the start of a segment is not skipped by a read from the gap before it", async () => {
    const { open, disk } = logWorld();
    const sizeBytes = batchOf(2).length;
    const config = { segmentBytes: 2 * sizeBytes };
    const written = await open(config);
    for (let i = 0; i < 6; i += 1) written.append(batchOf(2), CLIENT);
    await written.close();
    // Compaction has removed offsets 2 and 3.
    disk.put(PATH, disk.content(PATH).subarray(0, sizeBytes));
    const nextPath = `${DIRECTORY}/00000000000000000004.log`;
    disk.put(nextPath, disk.content(nextPath).fill(0, 0, sizeBytes));

    const { rejected } = await readEverywhere(await open(config, { isClean: true }));
    expect(rejected).toEqual([2, 4]);
  });

  test("triggers only one scan of the segment, not one per read", async () => {
    const { read, corrupt, disk } = await stored();
    corrupt(10, 70, (byte) => byte ^ 1);
    await expect(read(20)).rejects.toThrow();
    const readsBefore = disk.count("read", ".log");
    for (let i = 0; i < 5; i += 1) {
      await expect(read(20)).rejects.toMatchObject({ errorName: "CORRUPT_MESSAGE" });
    }
    expect(disk.count("read", ".log")).toBe(readsBefore);
  });
});

describe("validation of fields outside the CRC", () => {
  const BASE_OFFSET_AT = 7;
  const LEADER_EPOCH_AT = 15;

  test.each([
    ["a raised base offset", BASE_OFFSET_AT, (byte: number) => byte + 1],
    ["a lowered base offset", BASE_OFFSET_AT, (byte: number) => byte - 1],
    ["a changed leader epoch", LEADER_EPOCH_AT, (byte: number) => byte ^ 2],
    ["a flipped high bit in the base offset", 2, (byte: number) => byte ^ 4],
    ["a much larger length", 8, (byte: number) => byte ^ 0x40],
    ["a slightly larger length", 11, (byte: number) => byte + 1],
    ["a wrong magic", 16, (byte: number) => byte ^ 1],
  ])("never serves a batch with %s", async (_name, at, change) => {
    for (const batch of [0, 1, 10, COUNT - 1]) {
      const { log, corrupt, batches } = await stored({}, false);
      corrupt(batch, at, change);
      const { served, rejected } = await readEverywhere(log);
      for (const [offset, records] of served) {
        expect(records.equals(batches[offset / 2]!), `batch ${batch}, offset ${offset}`).toBe(true);
      }
      expect(rejected.length).toBeGreaterThan(0);
    }
  });

  test("never serves altered data after a random bit flip, and keeps earlier batches readable", async () => {
    const random = new SeededRandom(20261123);
    for (let round = 0; round < 60; round += 1) {
      const { log, corrupt, batches } = await stored({}, false);
      const batch = randomBelow(random, COUNT);
      const bit = 1 << randomBelow(random, 8);
      corrupt(batch, randomBelow(random, batches[0]!.length), (byte) => byte ^ bit);
      const { served } = await readEverywhere(log);
      for (const [offset, records] of served) {
        expect(records.equals(batches[offset / 2]!), `round ${round}`).toBe(true);
      }
      for (let i = 0; i < batch; i += 1) expect(served.has(2 * i)).toBe(true);
    }
  });
});

test("rebuilds a wrong offset index and serves every batch", async () => {
  const world = await stored();
  await world.log.close();
  const path = `${DIRECTORY}/00000000000000000000.index`;
  const index = world.disk.content(path);
  index.writeInt32BE(index.readInt32BE(12) + 5, 12);
  world.disk.put(path, index);
  const log = await world.open({ indexIntervalBytes: 500 }, { isClean: true });
  const { served, rejected } = await readEverywhere(log);
  expect(rejected).toEqual([]);
  expect([...served.values()].map(String)).toEqual(world.batches.map(String));
});

test("rejects a batch whose base offset is past the log end instead of returning nothing", async () => {
  const { read, corrupt } = await stored({}, false);
  corrupt(0, 7, () => 200);
  await expect(read(0)).rejects.toMatchObject({ errorName: "CORRUPT_MESSAGE" });
});

test("reuses read buffers once they are released", async () => {
  const { log } = await stored({}, false);
  for (let i = 0; i < 20; i += 1) log.append(batchOf(2, 10_000), { ...CLIENT, leaderEpoch: 3 });
  for (let i = 0; i < 20; i += 1) await eventLoopTick();
  const buffers = new Set<ArrayBufferLike>();
  for (let i = 0; i < 20; i += 1) {
    const options = { offset: 0, endOffset: 100, maxBytes: 50_000, minOneBatch: true };
    const { records, release } = await log.read(options);
    expect(records.length).toBeGreaterThan(20_000);
    buffers.add(records.buffer);
    release!();
  }
  expect(buffers.size).toBe(1);
});
