import { describe, expect, test } from "vitest";
import { encodeEpochCheckpoint } from "../../../../src/storage/format/checkpoint.ts";
import { offsetFileName } from "../../../../src/storage/format/file-names.ts";
import type { Log, LogOptions } from "../../../../src/storage/log/log.ts";
import { checkpointSegments } from "../../../../src/storage/log/missing-segments.ts";
import {
  batchOf,
  checkpointText,
  CLIENT,
  DIRECTORY,
  logWorld,
  readAll,
} from "../support/log-world.ts";

const COMPACTED = { cleanupPolicy: { compacts: true, deletes: false } };
const CLEAN: Partial<LogOptions> = { replicaRole: "follower", isClean: true, recoveryPoint: 16 };

/** Writes segments at 0, 4, 8 and 12, closes the log, and removes all files of the given ones. */
async function logWithout(...baseOffsets: readonly number[]) {
  const world = logWorld();
  const log = await world.open();
  for (let index = 0; index < 4; index += 1) {
    log.rollSegment();
    log.append(batchOf(2), CLIENT);
    log.append(batchOf(2), CLIENT);
  }
  await log.close();
  const prefixes = baseOffsets.map((offset) => offsetFileName(offset, ".log").slice(0, -3));
  for (const name of await world.disk.list(DIRECTORY)) {
    if (prefixes.some((prefix) => name.startsWith(prefix)))
      await world.disk.remove(`${DIRECTORY}/${name}`);
  }
  return world;
}

const holesOf = (log: Log) => log.corruptRanges.map(({ offset, endOffset }) => [offset, endOffset]);

describe.each([
  ["a log", {}],
  ["a compacted log", COMPACTED],
])("%s that lacks segments", (_name, config) => {
  test.each([
    { removed: [0], holes: [[0, 4]] },
    { removed: [4, 8], holes: [[4, 12]] },
    {
      removed: [0, 8],
      holes: [
        [0, 4],
        [8, 12],
      ],
    },
  ])("reports $removed on every start and serves the rest", async ({ removed, holes }) => {
    const { open, logged } = await logWithout(...removed);
    for (const isClean of [true, false, true]) {
      const log = await open(config, { ...CLEAN, isClean });
      expect([log.logStartOffset, log.logEndOffset, holesOf(log)]).toEqual([0, 16, holes]);
      await expect(readAll(log)).rejects.toMatchObject({ errorName: "CORRUPT_MESSAGE" });
      expect(await readAll(log, 12)).toHaveLength(2);
      expect(logged.splice(0)[0]?.message).toMatch(/^Log segments are missing/);
      await log.close();
    }
  });

  test("keeps the later segments if no recovery point was checkpointed", async () => {
    const { open } = await logWithout(0);
    for (let start = 0; start < 2; start += 1) {
      const log = await open(config, { replicaRole: "leader" });
      expect([log.logEndOffset, holesOf(log)]).toEqual([16, [[0, 4]]]);
      await log.abandon();
    }
  });

  test("remembers the hole after a truncation above it", async () => {
    const log = await (await logWithout(4)).open(config, CLEAN);
    await log.truncateTo(14);
    expect(holesOf(log)).toEqual([[4, 8]]);
  });
});

test("the only replica of a partition does not skip a missing segment either", async () => {
  const log = await (await logWithout(4)).open({}, { ...CLEAN, replicaRole: "sole" });
  expect(holesOf(log)).toEqual([[4, 8]]);
});

test("a placeholder is fsynced before it gets the segment's name", async () => {
  const { open, disk } = await logWithout(4);
  const callCount = disk.calls.length;
  await open({}, CLEAN);
  const calls = disk.calls.slice(callCount).filter(({ path }) => path.endsWith("4.log.tmp"));
  expect(calls.map(({ operation }) => operation).join()).toMatch(/datasync.*rename/);
});

test("segments below the checkpointed log start offset are not missing", async () => {
  const { open, logged } = await logWithout(0, 4);
  const log = await open({}, { ...CLEAN, logStartOffset: 8 });
  expect([holesOf(log), logged]).toEqual([[], []]);
});

describe("an offset gap in a compacted log", () => {
  const COMPACTED_TO_12 = { ...CLEAN, cleanedOffset: 12 };

  test("is not a hole if compaction merged the segment into its predecessor", async () => {
    const { open, disk } = await logWithout(4);
    await checkpointSegments(disk, DIRECTORY, [0, 8, 12]);
    expect(holesOf(await open(COMPACTED, COMPACTED_TO_12))).toEqual([]);
  });

  test("is a hole if the segment existed after the last compaction", async () => {
    const { open, disk } = await logWithout(4);
    await checkpointSegments(disk, DIRECTORY, [0, 4, 8, 12]);
    expect(holesOf(await open(COMPACTED, COMPACTED_TO_12))).toEqual([[4, 8]]);
  });

  test("is not a hole if the log was compacted without a segment checkpoint", async () => {
    const { open } = await logWithout(4);
    expect(holesOf(await open(COMPACTED, COMPACTED_TO_12))).toEqual([]);
  });

  test("is not a hole on any start if the log was copied from Kafka", async () => {
    const { open, disk } = await logWithout(4);
    const epochs = checkpointText(encodeEpochCheckpoint([{ epoch: 0, startOffset: 0 }]));
    disk.put(`${DIRECTORY}/leader-epoch-checkpoint`, Buffer.from(epochs));
    for (let start = 0; start < 2; start += 1) {
      const log = await open(COMPACTED, CLEAN);
      expect(holesOf(log)).toEqual([]);
      await log.close();
    }
  });
});
