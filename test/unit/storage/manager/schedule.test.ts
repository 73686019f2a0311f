// When the log manager's background tasks run with Kafka's default intervals. The expected times are
// those of Kafka's LogManager and LogCleaner.
import { describe, expect, test } from "vitest";
import { buildBatch } from "../../../../src/protocol/records/batch-builder.ts";
import type { Log, LogConfig } from "../../../../src/storage/log/log.ts";
import type { LogManagerOptions } from "../../../../src/storage/manager/log-manager.ts";
import { CLEANER, COMPACTED, CompactionWorld } from "../support/compaction-world.ts";

const DELETE = { cleanupPolicy: { compacts: false, deletes: true }, retentionMs: 1_000 };
const COMPACT_DELETE = { ...DELETE, cleanupPolicy: { compacts: true, deletes: true } };
/** Covers the disk I/O of the start and of one task. */
const SLACK_MS = 900;

async function start(config: Partial<LogConfig>, options: Partial<LogManagerOptions> = {}) {
  const world = new CompactionWorld(1, {
    cleaner: { ...CLEANER, backoffMs: 15_000 },
    checkpointIntervalMs: 60_000,
    highWatermarkCheckpointIntervalMs: 5_000,
    ...options,
  });
  await world.start();
  const log = await world.open("topic", { ...COMPACTED, flushMessages: Infinity, ...config });
  /** Checks that the condition becomes true at `atMs` after the start. */
  const expectAt = async (atMs: number, condition: () => boolean | Promise<boolean>) => {
    await world.advanceTo(atMs - 1);
    expect(await condition()).toBe(false);
    await world.advanceTo(atMs + SLACK_MS);
    expect(await condition()).toBe(true);
  };
  return { world, log, expectAt };
}

function appendExpired(log: Log): void {
  const records = [{ key: Buffer.from("key"), value: Buffer.from("value") }];
  log.append(buildBatch({ records, timestampMs: 1 }), { leaderEpoch: 0, origin: "client" });
}

const isEmpty = (log: Log) => () => log.logStartOffset === log.logEndOffset;
const isFlushed = (log: Log) => () => log.flushedEndOffset === log.logEndOffset;

describe("retention", () => {
  test.each([
    ["delete", DELETE, {}, [30_000, 330_000]],
    ["compact,delete", COMPACT_DELETE, {}, [15_000, 30_000, 45_000]],
    [
      "compact,delete and a short check interval",
      COMPACT_DELETE,
      { retentionCheckIntervalMs: 1_000, initialTaskDelayMs: 0 },
      [15_000],
    ],
  ])("with %s, an expired record goes at the next run", async (_name, config, options, runsMs) => {
    const { log, expectAt } = await start(config, options);
    for (const atMs of runsMs) {
      appendExpired(log);
      await expectAt(atMs, isEmpty(log));
    }
  });

  test("of a compact,delete log falls to the periodic check if there is no cleaner", async () => {
    const { log, expectAt } = await start(COMPACT_DELETE, { cleaner: undefined! });
    appendExpired(log);
    await expectAt(30_000, isEmpty(log));
  });
});

describe("the log cleaner", () => {
  test("first compacts after its backoff, whatever log.initial.task.delay.ms is", async () => {
    const { world, log, expectAt } = await start({});
    for (let count = 0; count < 20; count += 1) appendExpired(log);
    await expectAt(15_000, async () => (await world.cleanedOffset("topic")) > 0);
  });

  test("starts a round when its backoff changes, but not for another config", async () => {
    const cleaner = { ...CLEANER, backoffMs: 15_000 };
    const { world, log } = await start(COMPACT_DELETE, { cleaner });
    appendExpired(log);
    await world.advanceTo(1_000);
    world.manager.onConfigChanged();
    await world.advanceTo(2_000);
    expect(log.logStartOffset).toBe(0);
    cleaner.backoffMs = 14_000;
    world.manager.onConfigChanged();
    await world.advanceTo(3_000);
    expect(log.logStartOffset).toBe(1);
  });
});

describe("the flush scheduler", () => {
  const EVERY_2_S = { flushSchedulerIntervalMs: 2_000 };

  test("first runs after log.initial.task.delay.ms, and counts flush.ms from the last fsync", async () => {
    const { world, log, expectAt } = await start({ scheduledFlushMs: 3_000 }, EVERY_2_S);
    appendExpired(log);
    await expectAt(30_000, isFlushed(log));
    appendExpired(log);
    await expectAt(34_000, isFlushed(log));
    await world.advanceTo(41_000);
    appendExpired(log);
    await expectAt(42_000, isFlushed(log));
  });

  test.each([null, 0])("does not run with an interval of %s", async (flushSchedulerIntervalMs) => {
    const config = { scheduledFlushMs: 1 };
    const { world, log } = await start(config, { flushSchedulerIntervalMs });
    appendExpired(log);
    await world.advanceTo(59_000);
    expect(log.flushedEndOffset).toBe(0);
  });
});
