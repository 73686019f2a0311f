import { describe, expect, test } from "vitest";
import { readMissing } from "../../../../src/replica/missing-batches.ts";
import { InlineOffload } from "../../../../src/server/process/offload.ts";
import { repairLog } from "../../../../src/storage/cleaner/log-repair.ts";
import type { FetchMissing } from "../../../../src/storage/cleaner/segment-repair.ts";
import { encodeEpochCheckpoint } from "../../../../src/storage/format/checkpoint.ts";
import { offsetFileName, offsetOfFileName } from "../../../../src/storage/format/file-names.ts";
import type { Log, LogOptions } from "../../../../src/storage/log/log.ts";
import { addCompactionGaps } from "../../../../src/storage/log/compaction-gaps.ts";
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

const EPOCHS = `${DIRECTORY}/leader-epoch-checkpoint`;
const segmentAt = (offset: number): string => `${DIRECTORY}/${offsetFileName(offset, ".log")}`;

/** Returns a function that fetches from another replica, which lacks the given segments. */
async function replicaWithout(...baseOffsets: readonly number[]): Promise<FetchMissing> {
  const log = await (await logWithout(...baseOffsets)).open(COMPACTED, { isClean: true });
  return (range, offset) =>
    readMissing(log, { topicId: "" as never, partitionIndex: 0, range, offset });
}

function flipBit({ disk }: ReturnType<typeof logWorld>, path: string): void {
  const bytes = disk.content(path);
  bytes[70]! ^= 1;
  disk.put(path, bytes);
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

  test.each([0, 4])(
    "finds segment %i missing without the leader epoch checkpoint",
    async (base) => {
      const { open, disk } = await logWithout(base);
      await disk.remove(EPOCHS);
      const log = await open(config, CLEAN);
      expect([log.logStartOffset, holesOf(log)]).toEqual([0, [[base, base + 4]]]);
    },
  );

  test("keeps the later segments after a crash if all checkpoints are lost", async () => {
    const { open, disk } = await logWithout(4);
    await disk.remove(EPOCHS);
    const log = await open(config, { replicaRole: "follower", isRecoveryPointLost: true });
    expect([log.logEndOffset, holesOf(log)]).toEqual([16, [[4, 8]]]);
  });

  test("keeps the later segments if the recovery point is inside the hole", async () => {
    const { open } = await logWithout(4);
    const log = await open(config, { replicaRole: "follower", recoveryPoint: 6 });
    expect([log.logEndOffset, holesOf(log)]).toEqual([16, [[4, 8]]]);
  });

  test("finds the hole after a segment with a corrupt batch", async () => {
    const world = await logWithout(4);
    flipBit(world, segmentAt(0));
    expect(holesOf(await world.open(config, CLEAN))).toContainEqual([4, 8]);
  });

  test("is repaired if the log start offset is inside a missing batch", async () => {
    const { open, dependencies } = await logWithout(0);
    const log = await open(config, { ...CLEAN, logStartOffset: 1 });
    await repairLog(dependencies, log, await replicaWithout());
    expect([log.logStartOffset, holesOf(log)]).toEqual([1, []]);
    expect(await readAll(log)).toHaveLength(8);
  });

  test("fails a lookup by timestamp that would skip the hole", async () => {
    const log = await (await logWithout(0)).open(config, CLEAN);
    const lookup = log.findByTimestamp(0n, 16, new InlineOffload());
    await expect(lookup).rejects.toMatchObject({ errorName: "CORRUPT_MESSAGE" });
  });

  test.each(["a read", "a periodic check"])(
    "notices a removal while it is open, by %s",
    async (by) => {
      const { open, disk, dependencies } = await logWithout();
      const log = await open(config, CLEAN);
      await disk.remove(segmentAt(4));
      if (by === "a periodic check") await log.markRemovedSegments();
      else await expect(readAll(log)).rejects.toMatchObject({ errorName: "CORRUPT_MESSAGE" });
      expect(holesOf(log)).toEqual([[4, 8]]);
      await repairLog(dependencies, log, await replicaWithout());
      expect(await readAll(log)).toHaveLength(8);
    },
  );

  test("remembers a missing tail after appends and a truncation above it", async () => {
    const log = await (await logWithout(12)).open(config, CLEAN);
    for (let index = 0; index < 2; index += 1) log.append(batchOf(2), CLIENT);
    await log.truncateTo(18);
    expect([log.logEndOffset, holesOf(log)]).toEqual([18, [[12, 16]]]);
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

describe("a log that deletes segments without a checkpoint of its start offset", () => {
  /** Deletes the segments below each offset while no file can be created or written, and crashes. */
  async function deletedOnFullDisk(...offsets: readonly number[]) {
    const world = await logWithout();
    const log = await world.open({}, CLEAN);
    for (const operation of ["open", "writev"] as const) world.disk.fail(operation, "", "ENOSPC");
    for (const offset of offsets) await log.removeSegmentsBelow(offset, "retention");
    await log.abandon();
    world.disk.allow();
    return world;
  }

  const markersOf = async ({ disk }: ReturnType<typeof logWorld>) =>
    (await disk.list(DIRECTORY)).flatMap((name) => offsetOfFileName(name, ".start") ?? []);

  test.each([[[8]], [[4, 8]]])("does not take those below %j for missing", async (offsets) => {
    const world = await deletedOnFullDisk(...offsets);
    const log = await world.open({}, { ...CLEAN, isClean: false });
    expect([log.logStartOffset, holesOf(log), await markersOf(world)]).toEqual([8, [], [8]]);
  });

  test("finds the next segment missing, and only that one", async () => {
    const { open, disk } = await deletedOnFullDisk(4);
    await disk.remove(segmentAt(4));
    for (let start = 0; start < 2; start += 1) {
      const log = await open({}, CLEAN);
      expect([log.logStartOffset, holesOf(log)]).toEqual([4, [[4, 8]]]);
      await log.close();
    }
  });

  test("can give up a missing first segment, which has no index", async () => {
    const { open } = await logWithout(0);
    const log = await open({}, CLEAN);
    await log.advanceLogStartOffset(4);
    await log.abandon();
    expect(holesOf(await open({}, CLEAN))).toEqual([]);
  });

  test("finds a segment missing that it wrote after a restart at a lower offset", async () => {
    const { open, disk } = await deletedOnFullDisk(12);
    const log = await open({}, CLEAN);
    await log.truncateFullyAndStartAt(4);
    for (let index = 0; index < 3; index += 1) {
      log.rollSegment();
      log.append(batchOf(4), CLIENT);
    }
    await log.close();
    await disk.remove(segmentAt(4));
    expect(holesOf(await open({}, CLEAN))).toEqual([[4, 8]]);
  });
});

test("the segments that a restart at a later offset has deleted are not missing", async () => {
  const { open } = await logWithout();
  const log = await open({}, CLEAN);
  await log.truncateFullyAndStartAt(20);
  await log.abandon();
  expect(holesOf(await open({}, { replicaRole: "follower" }))).toEqual([]);
});

test("a missing tail stays known when only a corrupt batch before it is repaired", async () => {
  const world = await logWithout(12);
  flipBit(world, segmentAt(8));
  const log = await world.open({}, CLEAN);
  await expect(readAll(log)).rejects.toMatchObject({ errorName: "CORRUPT_MESSAGE" });
  await repairLog(world.dependencies, log, await replicaWithout(12));
  expect(holesOf(log)).toEqual([[12, 16]]);
  await log.close();
  expect(holesOf(await world.open({}, CLEAN))).toEqual([[12, 16]]);
});

describe("an offset gap in a compacted log", () => {
  /** Returns a log in which compaction has removed offsets 4 to 7. */
  async function compacted() {
    const world = await logWithout(4);
    await addCompactionGaps(world.disk, DIRECTORY, [{ offset: 4, endOffset: 8 }]);
    return world;
  }

  test("is a hole unless compaction is known to have left it", async () => {
    const { open } = await logWithout(4);
    expect(holesOf(await open(COMPACTED, { ...CLEAN, cleanedOffset: 12 }))).toEqual([[4, 8]]);
  });

  test("is not a hole if a repair copied it from another replica", async () => {
    const { open, dependencies } = await logWithout(4);
    const log = await open(COMPACTED, CLEAN);
    await repairLog(dependencies, log, await replicaWithout(4));
    await log.close();
    expect(holesOf(await open(COMPACTED, CLEAN))).toEqual([]);
  });

  test("is copied by a repair after compaction was turned off", async () => {
    const { open, dependencies } = await logWithout(4, 8);
    const log = await open({}, CLEAN);
    await repairLog(dependencies, log, await replicaWithout(4));
    expect(holesOf(log)).toEqual([]);
  });

  test("is not a hole after compaction was turned off", async () => {
    const { open } = await compacted();
    expect(holesOf(await open({}, { ...CLEAN, isClean: false, scanOffset: 0 }))).toEqual([]);
  });

  test("does not end the log after a crash without a recovery point", async () => {
    const log = await (await compacted()).open(COMPACTED, { replicaRole: "follower" });
    expect([log.logEndOffset, holesOf(log)]).toEqual([16, []]);
  });

  test("is a hole if its offsets were written again after a truncation", async () => {
    const { open, disk } = await compacted();
    const log = await open(COMPACTED, CLEAN);
    await log.truncateTo(4);
    for (let index = 0; index < 3; index += 1) {
      log.rollSegment();
      log.append(batchOf(4), CLIENT);
    }
    await log.close();
    await disk.remove(segmentAt(4));
    expect(holesOf(await open(COMPACTED, CLEAN))).toEqual([[4, 8]]);
  });

  test("is not a hole on any start if the log was copied from Kafka", async () => {
    const { open, disk } = await logWithout(4);
    const epochs = checkpointText(encodeEpochCheckpoint([{ epoch: 0, startOffset: 0 }]));
    disk.put(EPOCHS, Buffer.from(epochs));
    for (let start = 0; start < 2; start += 1) {
      const log = await open(COMPACTED, CLEAN);
      expect(holesOf(log)).toEqual([]);
      await log.close();
    }
  });
});

test("a compacted log keeps its start offset if the first missing batch was above it", async () => {
  const { open, disk } = await logWithout(0);
  disk.put(EPOCHS, encodeEpochCheckpoint([{ epoch: CLIENT.leaderEpoch, startOffset: 2 }]));
  const log = await open(COMPACTED, CLEAN);
  expect([log.logStartOffset, holesOf(log)]).toEqual([0, [[0, 4]]]);
});
