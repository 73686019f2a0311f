import { describe, expect, test, vi } from "vitest";
import type { Log, LogOptions } from "../../../../src/storage/log/log.ts";
import { settle } from "../../../support/manual-clock.ts";
import { batchOf, CLIENT, DIRECTORY, logWorld, readAll } from "../support/log-world.ts";

// Rule `local-loss-stays-local`: an open log loses records, and is then reopened.

const SIZE = batchOf(1).length;

const segment = (baseOffset: number): string =>
  `${DIRECTORY}/${String(baseOffset).padStart(20, "0")}.log`;

const rangesOf = (log: Log) => log.corruptRanges.map((each) => [each.offset, each.endOffset]);

/** Opens a log with offsets 0 to 10, in segments that start at 0, 4 and 8. */
async function filled(options: Partial<LogOptions> = {}) {
  const world = logWorld();
  const reports: ((isReported: boolean) => void)[] = [];
  const reportShortfall = () => new Promise<boolean>((resolve) => reports.push(resolve));
  const config = { segmentBytes: 4 * SIZE };
  const log = await world.open(config, { replicaRole: "follower", reportShortfall, ...options });
  for (let i = 0; i < 11; i += 1) log.append(batchOf(1), CLIENT);
  await log.flush();
  await settle();
  return { ...world, log, reports };
}

type World = Awaited<ReturnType<typeof filled>>;

async function fillDiskAndRecover({ disk, log }: World): Promise<void> {
  disk.fail("writev", ".log", "ENOSPC");
  log.append(batchOf(1), CLIENT);
  await settle();
  expect(log.failure?.code).toBe("ENOSPC");
  disk.allow();
  await log.recover();
}

describe.each([
  ["a truncation", 10, ({ log }: World) => log.truncateTo(10)],
  ["a truncation in an inactive segment", 6, ({ log }: World) => log.truncateTo(6)],
  ["the recovery from a full disk", 11, fillDiskAndRecover],
])("%s", (_name, endOffset, reopen) => {
  test.each([
    { removed: [0], hole: [0, 4] },
    { removed: [4], hole: [4, Math.min(8, endOffset)] },
    { removed: [4, 8], hole: [4, endOffset] },
    { removed: [0, 4, 8], hole: [0, endOffset] },
  ])("keeps and reports the offsets of the segments $removed", async ({ removed, hole }) => {
    // The partition may have had a single replica when its log was opened.
    const world = await filled({ replicaRole: "sole" });
    const { log, disk, reports } = world;
    for (const baseOffset of removed) await disk.remove(segment(baseOffset));
    await disk.remove(`${DIRECTORY}/leader-epoch-checkpoint`);
    await reopen(world);
    expect([log.logStartOffset, log.logEndOffset, rangesOf(log)]).toEqual([0, endOffset, [hole]]);
    expect([log.latestLeaderEpoch, log.hasUnreportedLoss]).toEqual([0, true]);
    reports[0]!(true);
    await log.truncateTo(endOffset - 1);
    expect([reports.length, log.hasUnreportedLoss]).toEqual([1, false]);
  });

  test("fails if the partition directory is gone", async () => {
    const world = await filled();
    for (const name of world.disk.names(DIRECTORY)) await world.disk.remove(`${DIRECTORY}/${name}`);
    await world.disk.remove(DIRECTORY);
    await expect(reopen(world)).rejects.toThrow("ENODATA");
    expect(world.log.failure).not.toBeNull();
  });

  test("remembers the corruption that a read has found, and reports no loss", async () => {
    const onCorruption = vi.fn();
    const world = await filled({ onCorruption });
    world.disk.put(segment(0), world.disk.content(segment(0)).fill(7, SIZE - 5, SIZE));
    await expect(readAll(world.log)).rejects.toMatchObject({ errorName: "CORRUPT_MESSAGE" });
    onCorruption.mockClear();
    await reopen(world);
    expect([rangesOf(world.log), world.reports]).toEqual([[[0, 1]], []]);
    expect(onCorruption).toHaveBeenCalled();
  });
});

test("a truncation inside a corrupt range keeps and reports the offsets below its target", async () => {
  const { log, disk, reports } = await filled();
  disk.put(segment(8), disk.content(segment(8)).fill(0, SIZE));
  await log.truncateTo(10);
  expect([log.logEndOffset, rangesOf(log), reports.length]).toEqual([10, [[9, 10]], 1]);
});

test("a truncation keeps a log start offset that advances meanwhile", async () => {
  const { log, disk } = await filled();
  const release = disk.hold("truncate", ".log");
  const truncation = log.truncateTo(10);
  await settle();
  const deletion = log.advanceLogStartOffset(2);
  release();
  await Promise.all([truncation, deletion]);
  expect(log.logStartOffset).toBe(2);
});

test("a truncation keeps a flush policy that changes just before it ends", async () => {
  const { log, disk } = await filled();
  const releaseRecovery = disk.hold("syncDir", DIRECTORY);
  const truncation = log.truncateTo(10);
  await settle();
  const release = disk.hold("open", segment(0));
  releaseRecovery();
  await settle();
  expect(log.isTruncating).toBe(true);
  log.updateConfig({ ...log.config, flushMessages: 1 });
  release();
  await truncation;
  log.append(batchOf(1), CLIENT);
  await settle();
  expect(log.flushedEndOffset).toBe(11);
});

test("a sole replica that has lost acknowledged, unsynced records stays failed", async () => {
  const world = await filled({ replicaRole: "sole" });
  world.log.rollSegment();
  await settle();
  world.log.append(batchOf(1), CLIENT);
  await settle();
  await world.disk.remove(segment(11));
  await expect(fillDiskAndRecover(world)).rejects.toThrow("ENODATA");
});
