import { describe, expect, test } from "vitest";
import { randomBelow, SeededRandom } from "../../../src/base/random.ts";
import { batchSizeBytes } from "../../../src/protocol/records/batch.ts";
import { buildBatch } from "../../../src/protocol/records/batch-builder.ts";
import { Log } from "../../../src/storage/log/log.ts";
import { DEFAULT_LOG_CONFIG, type LogConfig } from "../../../src/storage/segment/log-config.ts";
import { diskWorld, LOG_DIRECTORY, type SimWorld } from "../../support/sim-world.ts";

const CONFIG: LogConfig = {
  ...DEFAULT_LOG_CONFIG,
  segmentBytes: 2000,
  segmentMs: Infinity,
  indexIntervalBytes: 200,
  segmentIndexBytes: 10_000,
  maxMessageBytes: 1_000_000,
  timestampAfterMaxMs: Infinity,
};

/**
 * Runs a series of processes on the same log. Each opens it, appends to it, and is then killed or
 * loses power.
 */
async function crashes(seed: number, flushMessages: number): Promise<{ lostCount: number }> {
  const random = new SeededRandom(seed).fork("test");
  const world = diskWorld(seed, randomBelow(random, 2) === 0 ? 50 : Infinity);
  const { clock, run, steps } = world;
  /** The batches that the log is expected to hold, in offset order. */
  let batches: Buffer[] = [];
  let lostCount = 0;
  for (let restart = 0; restart < 6; restart += 1) {
    const opening = Log.open(world.startProcess(), {
      directory: `${LOG_DIRECTORY}/topic-0`,
      config: { ...CONFIG, flushMessages },
    });
    const crash = (): boolean => {
      world.kill();
      if (randomBelow(random, 3) === 0) return false;
      world.losePower();
      return true;
    };
    if (randomBelow(random, 3) === 0) {
      // Crash during recovery: the next recovery must reach the same result (invariant
      // `recovery-is-idempotent`).
      await steps(randomBelow(random, 30));
      crash();
      continue;
    }
    const log = await run(opening);
    expect(log.failure).toBeNull();
    expect(log.logEndOffset).toBeLessThanOrEqual(batches.length);
    lostCount += batches.length - log.logEndOffset;
    batches = batches.slice(0, log.logEndOffset);
    expect(log.flushedEndOffset).toBe(log.logEndOffset);
    await expectContent(log, batches, run);
    for (let count = randomBelow(random, 25); count > 0; count -= 1) {
      const batch = buildBatch({
        records: [{ key: null, value: random.bytes(randomBelow(random, 300)) }],
        timestampMs: clock.wallMs,
      });
      log.append(batch, { leaderEpoch: restart, origin: "client" });
      batches.push(batch);
      if (randomBelow(random, 3) === 0) await steps(randomBelow(random, 12));
    }
    await steps(randomBelow(random, 20));
    const { writtenEndOffset, flushedEndOffset, safeEndOffset } = log;
    if (flushMessages === 1) expect(safeEndOffset).toBe(flushedEndOffset);
    const durableEndOffset = crash() ? flushedEndOffset : writtenEndOffset;
    const after = await run(reopened(world));
    // The log must be a prefix of what was appended, with every batch that had to survive
    // (invariants `recovery-yields-prefix` and `recovery-keeps-fsynced`, rule `write-before-ack`).
    expect(after.logEndOffset).toBeGreaterThanOrEqual(durableEndOffset);
    expect(after.logEndOffset).toBeLessThanOrEqual(batches.length);
    await expectContent(after, batches.slice(0, after.logEndOffset), run);
    await run(after.close());
    lostCount += batches.length - after.logEndOffset;
    batches = batches.slice(0, after.logEndOffset);
  }
  return { lostCount };
}

function reopened(world: SimWorld): Promise<Log> {
  return Log.open(world.startProcess(), { directory: `${LOG_DIRECTORY}/topic-0`, config: CONFIG });
}

async function expectContent(
  log: Log,
  batches: readonly Buffer[],
  run: <T>(promise: Promise<T>) => Promise<T>,
): Promise<void> {
  const found: Buffer[] = [];
  let offset = 0;
  while (offset < log.logEndOffset) {
    const options = { offset, endOffset: log.logEndOffset, maxBytes: 700, minOneBatch: true };
    const { records, nextOffset } = await run(log.read(options));
    expect(nextOffset).toBeGreaterThan(offset);
    for (let at = 0; at < records.length; at += batchSizeBytes(records, at)) {
      found.push(records.subarray(at, at + batchSizeBytes(records, at)));
    }
    offset = nextOffset;
  }
  expect(found.length).toBe(batches.length);
  for (const [index, batch] of batches.entries()) expect(found[index]?.equals(batch)).toBe(true);
}

describe("a log under repeated crashes and power losses", () => {
  test.each([
    ["an fsync after every batch", 1],
    ["an fsync after every third batch", 3],
    ["no fsync", Infinity],
  ])("recovers a prefix that holds every durable batch, with %s", async (_name, flushMessages) => {
    let lostCount = 0;
    for (let seed = 0; seed < 25; seed += 1) {
      try {
        lostCount += (await crashes(seed, flushMessages)).lostCount;
      } catch (error) {
        throw new Error(`seed ${seed}`, { cause: error });
      }
    }
    // Some batches must have been lost, or the test proves nothing.
    expect(lostCount).toBeGreaterThan(0);
  });
});
