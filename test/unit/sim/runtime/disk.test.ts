import { fc } from "../../../support/fast-check.ts";
import { describe, expect, test } from "vitest";
import type { Disk, DiskFile } from "../../../../src/base/disk.ts";
import { eventLoopTick } from "../../../../src/base/clock.ts";
import { SURVIVALS } from "../../../../src/sim/runtime/power-loss.ts";
import { diskWorld, LOG_DIRECTORY } from "../../../support/sim-world.ts";

async function contentOf(disk: Disk, name: string): Promise<string | null> {
  const names = await disk.list(LOG_DIRECTORY);
  if (!names.includes(name)) return null;
  const file = await disk.open(`${LOG_DIRECTORY}/${name}`);
  const target = Buffer.alloc(await file.size());
  await file.read(target, 0);
  return target.toString("latin1");
}

async function durableFile(disk: Disk, name: string, text: string): Promise<DiskFile> {
  const file = await disk.open(`${LOG_DIRECTORY}/${name}`, { create: true });
  await file.writev([Buffer.from(text)], 0);
  await file.datasync();
  await disk.syncDir(LOG_DIRECTORY);
  return file;
}

describe("SimDisk", () => {
  test("fills a truncated file with zeros, not its old bytes, when it grows", () => {
    const { durable } = diskWorld(0).disk;
    durable.openNow("/a", { create: true }).writeNow([Buffer.from("old")], 0);
    durable.openNow("/a", { truncate: true }).truncateNow(3);
    expect(durable.contentOf("/a")).toEqual(Buffer.alloc(3));
  });

  test("rejects size() on a closed file with EBADF", async () => {
    const { disk, run } = diskWorld(0);
    const file = await run(disk.process().open(`${LOG_DIRECTORY}/a`, { create: true }));
    await run(file.close());
    const outcome = await run(file.size().catch((error: unknown) => error));
    expect(outcome).toMatchObject({ code: "EBADF" });
  });

  test("keeps completed writes after kill -9, and a prefix of a write in flight", async () => {
    const seen = new Set<string>();
    for (let seed = 0; seed < 30; seed += 1) {
      const { disk, run } = diskWorld(seed);
      const process = disk.process();
      const file = await run(process.open(`${LOG_DIRECTORY}/a`, { create: true }));
      await run(file.writev([Buffer.from("written")], 0));
      let isSettled = false;
      void file.writev([Buffer.from("XXX")], 7).then(() => (isSettled = true));
      process.kill();
      const content = await run(contentOf(disk.process(), "a"));
      expect(["written", "writtenX", "writtenXX", "writtenXXX"]).toContain(content);
      expect(isSettled).toBe(false);
      seen.add(String(content));
    }
    expect(seen.size).toBeGreaterThan(2);
  });

  test("keeps fsynced bytes after a power loss, and produces every outcome for the rest", async () => {
    const survivals = new Set<string>();
    const contents = new Set<string>();
    for (let seed = 0; seed < 80; seed += 1) {
      const { disk, run } = diskWorld(seed);
      const process = disk.process();
      const file = await run(durableFile(process, "a", "0".repeat(5000)));
      await run(file.writev([Buffer.alloc(20_000, "1")], 5000));
      process.kill();
      for (const outcome of disk.powerOff()) survivals.add(outcome.survival);
      const content = await run(contentOf(disk.process(), "a"));
      expect(content?.slice(0, 5000)).toBe("0".repeat(5000));
      contents.add(String(content));
    }
    expect([...survivals].sort()).toEqual([...SURVIVALS].sort());
    expect(contents.size).toBeGreaterThan(20);
  });

  test("makes a directory entry durable only after syncDir", async () => {
    const outcomes = new Set<string>();
    for (let seed = 0; seed < 40; seed += 1) {
      const { disk, run } = diskWorld(seed);
      const process = disk.process();
      await run(durableFile(process, "old", "old"));
      const file = await run(process.open(`${LOG_DIRECTORY}/new`, { create: true }));
      await run(file.writev([Buffer.from("new")], 0));
      await run(file.datasync());
      await run(process.rename(`${LOG_DIRECTORY}/new`, `${LOG_DIRECTORY}/old`));
      process.kill();
      disk.powerOff();
      const after = disk.process();
      const names = await run(after.list(LOG_DIRECTORY));
      const content = await run(contentOf(after, "old"));
      // Whichever entries survive, every file has all of its fsynced content.
      outcomes.add(`${names.join("+")}:${String(content)}`);
    }
    expect([...outcomes].sort()).toEqual(["new+old:old", "old:new", "old:old"]);
  });

  test("keeps fsynced bytes when power is lost at any point of a later fsync", async () => {
    await fc.assert(
      fc.property(fc.nat(10_000), fc.nat(12), async (seed, count) => {
        const { disk, run, steps } = diskWorld(seed);
        const process = disk.process();
        const file = await run(durableFile(process, "a", "durable"));
        await run(file.writev([Buffer.from("-more")], 7));
        await run(process.mkdir(`${LOG_DIRECTORY}/t`));
        void file.datasync();
        void process.syncDir(LOG_DIRECTORY);
        await steps(count);
        process.kill();
        disk.powerOff();
        expect((await run(contentOf(disk.process(), "a")))?.slice(0, 7)).toBe("durable");
      }),
      { numRuns: 100 },
    );
  });

  test("grants a lock to one process and releases it when the process dies", async () => {
    const { disk, run } = diskWorld(1);
    const first = disk.process();
    await run(first.lock(LOG_DIRECTORY));
    await expect(run(disk.process().lock(LOG_DIRECTORY))).rejects.toThrow("EBUSY");
    first.kill();
    const lock = await run(disk.process().lock(LOG_DIRECTORY));
    await run(lock.release());
    await run(disk.process().lock(LOG_DIRECTORY));
  });

  test("writes old dirty pages back without an fsync", async () => {
    const { disk, run, clock } = diskWorld(3, 100);
    const process = disk.process();
    const file = await run(process.open(`${LOG_DIRECTORY}/a`, { create: true }));
    await run(file.writev([Buffer.alloc(10_000, "x")], 0));
    expect(disk.dirtyBytes).toBe(10_000);
    while (clock.nowMs < 1000) {
      const event = clock.next();
      if (event === null) break;
      event();
      await eventLoopTick();
    }
    expect(disk.dirtyBytes).toBe(0);
    process.kill();
    disk.powerOff();
    expect(await run(contentOf(disk.process(), "a"))).toBe("x".repeat(10_000));
  });
});
