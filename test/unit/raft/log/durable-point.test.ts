import { describe, expect, test } from "vitest";
import { TimerQueue } from "../../../../src/base/timer-queue.ts";
import { DurablePoint } from "../../../../src/raft/log/durable-point.ts";
import { ManualClock, settle } from "../../../support/manual-clock.ts";
import { ScriptedDisk } from "../../storage/support/scripted-disk.ts";

const DIRECTORY = "/data";
const TEMPORARY = "recovery-point-offset-checkpoint.tmp";
/** Delay between an advance and the write of the checkpoint. */
const LAG_MS = 1_000;

async function world() {
  const disk = new ScriptedDisk();
  await disk.mkdir(DIRECTORY);
  const clock = new ManualClock();
  const failures: unknown[] = [];
  const dependencies = {
    disk,
    timers: new TimerQueue(clock),
    onDiskFailure: (error: unknown) => void failures.push(error),
  };
  const open = () => DurablePoint.open(dependencies, DIRECTORY);
  return { disk, clock, failures, open, point: await open() };
}

describe("DurablePoint", () => {
  test("does not overlap writes when an fsync outlasts the next two advances", async () => {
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

  test("lowers the checkpoint before a truncation even if the last write failed halfway", async () => {
    const { disk, clock, open, point } = await world();
    disk.fail("syncDir", DIRECTORY, "ENOSPC");
    point.advance(100);
    await clock.advance(LAG_MS);
    expect((await open()).offset).toBe(100);
    disk.allow();
    await point.lowerTo(60);
    expect((await open()).offset).toBe(60);
  });

  test("writes the offset at shutdown after an earlier write ran out of space", async () => {
    const { disk, clock, open, point } = await world();
    disk.fail("open", TEMPORARY, "ENOSPC");
    point.advance(100);
    await clock.advance(LAG_MS);
    disk.allow();
    await point.write();
    expect((await open()).offset).toBe(100);
  });

  test("writes nothing after stop resolves, however slow the disk is", async () => {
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
