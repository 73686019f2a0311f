import { describe, expect, test } from "vitest";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import { TimerQueue } from "../../../../src/base/timer-queue.ts";
import { DurablePoint } from "../../../../src/raft/log/durable-point.ts";
import { ManualClock, settle } from "../../storage/support/manual-clock.ts";
import { ScriptedDisk } from "../../storage/support/scripted-disk.ts";

const DIRECTORY = "/data";
const TEMPORARY = "recovery-point-offset-checkpoint.tmp";
/** The file is written so long after an advance. */
const LAG_MS = 1_000;

async function world() {
  const disk = new ScriptedDisk();
  await disk.mkdir(DIRECTORY);
  const clock = new ManualClock();
  const failures: unknown[] = [];
  const dependencies = {
    ...{ disk, timers: new TimerQueue(clock), logger: SILENT_LOGGER },
    onDiskFailure: (error: unknown) => void failures.push(error),
  };
  const open = () => DurablePoint.open(dependencies, DIRECTORY);
  return { disk, clock, failures, open, point: await open() };
}

describe("the metadata log's durable point", () => {
  test("a sync that takes longer than the next two advances is no failure of the disk", async () => {
    const { disk, clock, failures, open, point } = await world();
    const release = disk.hold("datasync", TEMPORARY);
    for (const offset of [1, 2, 3]) {
      point.advance(offset);
      await clock.advance(LAG_MS);
    }
    release();
    await settle();
    expect(failures).toEqual([]);
    expect((await open()).offset).toBe(3);
  });

  test("what it was refused half way is taken back before the log is cut", async () => {
    const { disk, clock, open, point } = await world();
    disk.fail("syncDir", DIRECTORY, "ENOSPC");
    point.advance(100);
    await clock.advance(LAG_MS);
    expect((await open()).offset).toBe(100);
    disk.allow();
    await point.lowerTo(60);
    expect((await open()).offset).toBe(60);
  });

  test("what it was refused before anything was there is noted by the next stop in order", async () => {
    const { disk, clock, open, point } = await world();
    disk.fail("open", TEMPORARY, "ENOSPC");
    point.advance(100);
    await clock.advance(LAG_MS);
    disk.allow();
    await point.write();
    expect((await open()).offset).toBe(100);
  });

  test("when it has stopped, nothing is written any more, be the disk ever so slow", async () => {
    const { disk, clock, point } = await world();
    const release = disk.hold("datasync", TEMPORARY);
    for (const offset of [1, 2]) {
      point.advance(offset);
      await clock.advance(LAG_MS);
    }
    const stopped = point.stop().then(() => disk.calls.length);
    release();
    const callCount = await stopped;
    await settle();
    expect(disk.calls.length).toBe(callCount);
  });
});
