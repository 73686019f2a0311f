import { describe, expect, test } from "vitest";
import { buildBatch } from "../../../../src/protocol/records/batch-builder.ts";
import type { Log, LogConfig } from "../../../../src/storage/log/log.ts";
import { repairLog } from "../../../../src/storage/cleaner/log-repair.ts";
import { COMPACTED, CompactionWorld } from "../support/compaction-world.ts";

/** Appends `count` batches, each with two recurring keys and one unique key. */
function append(log: Log, count: number, timestampMs = 1_000_000): void {
  for (let n = 0; n < count; n += 1) {
    const at = log.logEndOffset;
    const record = (key: string, offset: number) => ({
      key: Buffer.from(key),
      value: Buffer.from(`${offset}`.padEnd(40)),
    });
    const records = [record("a", at), record("b", at + 1), record(`key-${at}`, at + 2)];
    log.append(buildBatch({ records, timestampMs }), { leaderEpoch: 0, origin: "client" });
  }
}

async function offsetsOf(world: CompactionWorld, log: Log): Promise<number[]> {
  return (await world.read(log)).records.map(({ offset }) => offset);
}

/** Advances time until the cleaner checkpoint has reached `offset`. */
async function cleanBeyond(world: CompactionWorld, topic: string, offset: number): Promise<void> {
  for (let attempt = 0; (await world.cleanedOffset(topic)) < offset; attempt += 1) {
    expect(attempt).toBeLessThan(200);
    await world.advance(20);
  }
}

async function worldWith(
  options: ConstructorParameters<typeof CompactionWorld>[1] = {},
  config: Partial<LogConfig> = {},
) {
  const world = new CompactionWorld(7, options);
  await world.start();
  const log = await world.open("topic", { ...COMPACTED, ...config });
  return { world, log };
}

/** Number of events between the interruption points that are tested. */
const STRIDE = 11;

describe("during compaction", () => {
  /** Counts the simulated events that one compaction takes. */
  async function countEvents(): Promise<number> {
    const { world, log } = await worldWith();
    append(log, 8);
    for (let count = 0; ; count += 1) {
      await world.steps(1);
      if (count % 20 === 0 && (await world.cleanedOffset("topic")) > 0) return count;
    }
  }

  test(
    "deleting the log at any point does not affect other logs in its directory",
    { timeout: 120_000 },
    async () => {
      const eventCount = await countEvents();
      for (let count = 0; count < eventCount; count += STRIDE) {
        const { world, log } = await worldWith();
        append(log, 8);
        await world.steps(count);
        await world.run(world.manager.deleteLog("topic", 0));
        expect(world.manager.directories.every(({ isOnline }) => isOnline)).toBe(true);
        const other = await world.open("other", COMPACTED);
        append(other, 8);
        await cleanBeyond(world, "other", 12);
        expect(other.failure).toBeNull();
      }
    },
  );

  test(
    "truncating the log at any point does not mark later records as already compacted",
    { timeout: 120_000 },
    async () => {
      const eventCount = await countEvents();
      for (let count = 0; count < eventCount; count += STRIDE) {
        const { world, log } = await worldWith();
        append(log, 8);
        await world.steps(count);
        await world.run(log.truncateTo(9));
        expect(await world.cleanedOffset("topic")).toBeLessThanOrEqual(log.logEndOffset);
        append(log, 8);
        await cleanBeyond(world, "topic", 20);
        const found = await world.read(log);
        const below = found.records.filter(({ offset }) => offset < 20).map(({ key }) => key);
        expect(below.toSorted()).toEqual([...new Set(below)].toSorted());
        expect(log.failure).toBeNull();
      }
    },
  );

  test("a power loss after a truncation leaves no cleaner checkpoint above the log end offset", async () => {
    const { world, log } = await worldWith();
    append(log, 20);
    await cleanBeyond(world, "topic", 40);
    await world.run(log.truncateTo(9));
    await world.end("power");
    await world.start();
    const again = await world.open("topic", COMPACTED);
    expect(await world.cleanedOffset("topic")).toBeLessThanOrEqual(again.logEndOffset);
  });

  test("retention can delete segments at any point (cleanup.policy=compact,delete)", async () => {
    const { world, log } = await worldWith(
      { retentionCheckIntervalMs: 3, initialTaskDelayMs: 1 },
      { cleanupPolicy: { compacts: true, deletes: true }, retentionBytes: 3000 },
    );
    for (let attempt = 0; attempt < 40; attempt += 1) {
      append(log, 5);
      await world.advance(15);
      expect(world.manager.directories.every(({ isOnline }) => isOnline)).toBe(true);
    }
    // Both retention and compaction have removed records.
    await cleanBeyond(world, "topic", log.segments.active.baseOffset);
    expect(log.logStartOffset).toBeGreaterThan(0);
    const found = await offsetsOf(world, log);
    expect(found.length).toBeLessThan((log.logEndOffset - log.logStartOffset) * 0.7);
  });
});

test("merges many small segments even if the process is killed repeatedly", async () => {
  /** Events per process lifetime: less than half of what one pass over all segments takes. */
  const LIFE_EVENTS = 8_000;
  const SEGMENTS = 256;
  const world = new CompactionWorld(8);
  await world.start();
  const config = { ...COMPACTED, segmentBytes: 1_000_000 };
  const uncompacted = { compacts: false, deletes: false };
  let log = await world.open("topic", { ...config, cleanupPolicy: uncompacted });
  for (let count = 1; count < SEGMENTS; count += 1) {
    append(log, 1);
    log.rollSegment();
  }
  await world.run(log.flush());
  for (let life = 0; log.segmentBaseOffsets.length > SEGMENTS / 10; life += 1) {
    expect(life).toBeLessThan(20);
    await world.end("kill");
    await world.start();
    log = await world.open("topic", config);
    await world.steps(LIFE_EVENTS);
  }
  expect((await offsetsOf(world, log)).length).toBeGreaterThanOrEqual(SEGMENTS - 1);
});

describe("max.compaction.lag.ms", () => {
  const LAGGING = { maxCompactionLagMs: 500, minCleanableDirtyRatio: 1, segmentBytes: 1_000_000 };

  test("compacts old records even without further appends", async () => {
    const { world, log } = await worldWith({}, LAGGING);
    append(log, 10, world.wallMs);
    await world.advance(400);
    expect(log.segmentBaseOffsets).toEqual([0]);
    await world.advance(300);
    await cleanBeyond(world, "topic", 30);
    // The latest records of the two recurring keys remain, plus all unique keys.
    expect(await offsetsOf(world, log)).toEqual([2, 5, 8, 11, 14, 17, 20, 23, 26, 27, 28, 29]);
  });

  test("rolls a segment whose first batch is older than the lag, regardless of segment.ms", async () => {
    const { world, log } = await worldWith({}, LAGGING);
    append(log, 1, 1_000_000);
    append(log, 1, 1_000_500);
    expect(log.segmentBaseOffsets).toEqual([0]);
    append(log, 1, 1_000_501);
    expect(log.segmentBaseOffsets).toEqual([0, 6]);
    await world.run(log.flush());
  });

  test("leaves a log below the dirty ratio alone when unset", async () => {
    const { world, log } = await worldWith({}, { minCleanableDirtyRatio: 1 });
    append(log, 20, world.wallMs);
    await world.advance(2000);
    expect(await world.cleanedOffset("topic")).toBe(0);
    expect((await offsetsOf(world, log)).length).toBe(60);
  });
});

test("records corruption that the cleaner finds, and compacts the log once it is repaired", async () => {
  const { world, log } = await worldWith({}, { minCleanableDirtyRatio: 2 });
  append(log, 8);
  await world.run(log.flush());
  const options = { offset: 0, endOffset: 3, maxBytes: 1, minOneBatch: true };
  const { records, nextOffset } = await world.run(log.read(options));
  const healthy = { records: Buffer.from(records), nextOffset };
  const file = await world.run(world.ports.disk.open(log.segments.list[0]!.path(".log")));
  await world.run(file.writev([Buffer.from([records[70]! ^ 1])], 70));
  log.updateConfig(COMPACTED);
  for (let attempt = 0; attempt < 200 && log.corruptRanges.length === 0; attempt += 1)
    await world.advance(20);
  expect(log.corruptRanges).toMatchObject([{ offset: 0, endOffset: 3 }]);
  expect(await world.cleanedOffset("topic")).toBe(0);
  await world.run(repairLog(world.ports, log, () => Promise.resolve(healthy)));
  expect(log.corruptRanges).toEqual([]);
  await cleanBeyond(world, "topic", 12);
});

test("swaps in a batch that lost a record but kept the same size", async () => {
  // Each segment is cleaned separately.
  const { world, log } = await worldWith({}, { segmentBytes: 100 });
  const appendAll = (records: readonly { key: string; value: string | null }[]): void => {
    const encoded = records.map(({ key, value }) => ({
      key: Buffer.from(key),
      value: value === null ? null : Buffer.from(value),
    }));
    const batch = buildBatch({ records: encoded, timestampMs: 1_000_000 });
    log.append(batch, { leaderEpoch: 0, origin: "client" });
    log.rollSegment();
  };
  // The delete horizon grows the two tombstones by 10 bytes, exactly what dropping "a" saves.
  appendAll([
    { key: "a", value: "12" },
    { key: "b", value: null },
    { key: "c", value: null },
  ]);
  appendAll([{ key: "a", value: "new" }]);
  const { sizeBytes } = log.segments.list[0]!;
  await cleanBeyond(world, "topic", 4);
  expect(log.segments.list[0]!.sizeBytes).toBe(sizeBytes);
  expect(await offsetsOf(world, log)).toEqual([1, 2, 3]);
});

test("leaves a log with a read error unchanged and compacts the others", async () => {
  const { world, log } = await worldWith();
  append(log, 8);
  const fault = { kind: "error", code: "EIO" } as const;
  const path = "topic-0/00000000000000000000.log";
  world.faults.setRules([{ operations: ["read"], path, times: Infinity, fault }]);
  const other = await world.open("other", COMPACTED);
  append(other, 8);
  await cleanBeyond(world, "other", 12);
  await world.advance(200);
  expect(log.failure).toBeNull();
  expect(await world.cleanedOffset("topic")).toBe(0);
});

test("removes .cleaned files after running out of disk space and moves on to other logs", async () => {
  const { world, log } = await worldWith();
  append(log, 20);
  const fault = { kind: "shortWrite", bytes: 100, code: "ENOSPC" } as const;
  const path = "topic-0/*.cleaned";
  world.faults.setRules([{ operations: ["writev"], path, times: Infinity, fault }]);
  const other = await world.open("other", COMPACTED);
  append(other, 8);
  await cleanBeyond(world, "other", 12);
  await world.advance(200);
  const names = await world.run(world.ports.disk.list(log.directory));
  expect(names.filter((name) => name.endsWith(".cleaned"))).toEqual([]);
  world.faults.setRules([]);
  await cleanBeyond(world, "topic", 40);
});
