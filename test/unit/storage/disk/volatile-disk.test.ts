import { fc } from "../../../support/fast-check.ts";
import { describe, expect, test } from "vitest";
import { type Disk, DiskError, isOutOfSpace } from "../../../../src/base/disk.ts";
import { SeededRandom } from "../../../../src/base/random.ts";
import { ManualClock } from "../../../support/manual-clock.ts";
import { MemoryDisk } from "../../../../src/sim/runtime/memory-disk.ts";
import type { NewFaultRule } from "../../../../src/storage/disk/fault-rules.ts";
import { FaultyDisk } from "../../../../src/storage/disk/faulty-disk.ts";
import {
  VolatileDisk,
  type VolatileDiskOptions,
} from "../../../../src/storage/disk/volatile-disk.ts";
import {
  directory,
  type Rules,
  runStep,
  step,
  textOf,
  tree,
  view,
  write,
} from "../support/disk-rules.ts";

const OFF = { ageMs: Infinity, capacityBytes: Infinity };

async function mounted(
  inner: Disk = new MemoryDisk(),
  options: Omit<VolatileDiskOptions, "directories"> = OFF,
) {
  await inner.mkdir("/data/logs");
  const clock = new ManualClock();
  const volatile = (): VolatileDisk =>
    new VolatileDisk(
      { disk: inner, clock, random: new SeededRandom(1) },
      { directories: ["/data/logs/"], ...options },
    );
  return { inner, clock, volatile };
}

describe("VolatileDisk", () => {
  test("reads back unsynced bytes, and loses them when the process dies", async () => {
    const { volatile } = await mounted();
    const disk = volatile();
    const file = await disk.open("/data/logs/a", { create: true });
    await disk.syncDir("/data/logs");
    await write(file, "durable");
    await file.datasync();
    await write(file, " not", 7);
    expect(await textOf(disk, "/data/logs/a")).toBe("durable not");
    expect(await textOf(volatile(), "/data/logs/a")).toBe("durable");
  });

  test("writes synchronously unless the write needs writeback or a free space check", async () => {
    const MIB = 1024 * 1024;
    for (const [capacityBytes, usableBytes] of [
      [MIB, 100 * MIB],
      [Infinity, 3 * MIB],
    ] as const) {
      const inner = new MemoryDisk();
      inner.statfs = () => Promise.resolve({ totalBytes: 100 * MIB, usableBytes });
      const { volatile } = await mounted(inner, { ...OFF, capacityBytes });
      const disk = volatile();
      const file = await disk.open("/data/logs/a", { create: true });
      await disk.syncDir("/data/logs");
      await write(file, "one");
      expect(file.tryWritev?.([Buffer.from(" two")], 3)).toBe(true);
      expect(file.tryWritev?.([Buffer.alloc(MIB)], 7)).toBe(false);
      expect(await textOf(disk, "/data/logs/a")).toBe("one two");
      expect(await textOf(volatile(), "/data/logs/a")).toBe("");
    }
  });

  test("opens the new file if a rename replaces the old one during the call", async () => {
    const { inner, volatile } = await mounted();
    await write(await inner.open("/data/logs/a", { create: true }), "old");
    const disk = volatile();
    await write(await disk.open("/data/logs/b", { create: true }), "new");
    const open = inner.open.bind(inner);
    inner.open = async (...args) => {
      inner.open = open;
      await disk.rename("/data/logs/b", "/data/logs/a");
      return await open(...args);
    };
    expect(await textOf(disk, "/data/logs/a")).toBe("new");
  });

  test("reports a full disk at the write, not at the fsync (fsync-failure-is-final)", async () => {
    const inner = new MemoryDisk();
    const MIB = 1024 * 1024;
    let usableBytes = 6 * MIB;
    inner.statfs = () => Promise.resolve({ totalBytes: 100 * MIB, usableBytes });
    const { volatile, clock } = await mounted(inner);
    const disk = volatile();
    const file = await disk.open("/data/logs/a", { create: true });
    await file.writev([Buffer.alloc(MIB)], 0);
    const second = () => file.writev([Buffer.alloc(MIB)], MIB);
    await expect(second()).rejects.toMatchObject({ code: "ENOSPC", operation: "write" });
    expect(await disk.statfs("/data/logs")).toMatchObject({ usableBytes: 0 });
    await file.datasync();
    await second();
    await file.datasync();
    // Other processes have used up the space. The first write after that triggers a new check.
    usableBytes = 0;
    await clock.advance(2_000);
    await write(file, "x");
    await expect(write(file, "y")).rejects.toMatchObject({ code: "ENOSPC" });
  });

  describe("when the disk fills up between a write and its writeback", () => {
    const fault = { kind: "error", code: "ENOSPC" } as const;
    const operations = ["writev", "create", "mkdir"] as const;
    const full: NewFaultRule[] = [{ operations, times: Infinity, fault }];
    const device = () => new FaultyDisk({ disk: new MemoryDisk(), clock: new ManualClock() });

    test("fails the fsync with a recoverable error, and the next fsync persists everything", async () => {
      const inner = device();
      const { volatile } = await mounted(inner);
      const disk = volatile();
      const file = await disk.open("/data/logs/a", { create: true });
      await write(file, "durable");
      await file.datasync();
      await disk.syncDir("/data/logs");
      await file.truncate(3);
      await write(file, "ation", 3);
      await disk.mkdir("/data/logs/t-0");
      inner.setRules(full);
      for (const sync of [() => file.datasync(), () => disk.syncDir("/data/logs")]) {
        const error: unknown = await sync().catch((each: unknown) => each);
        expect(error instanceof DiskError && isOutOfSpace(error)).toBe(true);
      }
      expect(await textOf(disk, "/data/logs/a")).toBe("duration");
      inner.setRules([]);
      await file.datasync();
      await disk.syncDir("/data/logs");
      expect(await tree(volatile(), "/data/logs")).toEqual({ a: "duration", "t-0": {} });
    });

    test("unblocks writers that wait for writeback, and reports the error at their fsync", async () => {
      const inner = device();
      const { volatile, clock } = await mounted(inner, { ...OFF, capacityBytes: 8 });
      const disk = volatile();
      const file = await disk.open("/data/logs/a", { create: true });
      // Unlike ENOSPC, this error cannot be detected at the time of the write.
      const code = "EMFILE";
      inner.setRules([{ operations: ["create"], times: Infinity, fault: { kind: "error", code } }]);
      await write(file, "too much");
      const waiting = write(file, "more", 8);
      await clock.advance(1_000);
      await waiting;
      await expect(file.datasync()).rejects.toMatchObject({ code });
      await expect(disk.flushAll()).rejects.toMatchObject({ code });
      await clock.advance(2_000);
      expect(clock.pendingCount).toBe(0);
    });

    test("frees the space of a removed file while a new directory is waiting for space", async () => {
      const inner = device();
      const { volatile, clock } = await mounted(inner, { ...OFF, ageMs: 30_000 });
      await inner.mkdir("/data/logs/old-0");
      await write(await inner.open("/data/logs/old-0/segment", { create: true }), "expired");
      const disk = volatile();
      await disk.mkdir("/data/logs/new-0");
      await disk.remove("/data/logs/old-0/segment");
      inner.setRules(full);
      await clock.advance(30_000);
      expect(await tree(inner, "/data/logs")).toEqual({ "old-0": {} });
    });

    test("retries writeback every second", async () => {
      const inner = device();
      const { volatile, clock } = await mounted(inner, { ...OFF, ageMs: 30_000 });
      const disk = volatile();
      const file = await disk.open("/data/logs/a", { create: true });
      await write(file, "kept");
      inner.setRules(full);
      let callCount = 0;
      inner.setFaultListener(() => (callCount += 1));
      await clock.advance(40_000);
      expect(callCount).toBe(11);
      inner.setRules([]);
      await clock.advance(1_000);
      expect(await textOf(volatile(), "/data/logs/a")).toBe("kept");
      expect(clock.pendingCount).toBe(0);
    });
  });

  test("accepts writes on a file system that does not report its size", async () => {
    const inner = new MemoryDisk();
    inner.statfs = () => Promise.resolve({ totalBytes: 0, usableBytes: 0 });
    const { volatile } = await mounted(inner);
    const disk = volatile();
    const file = await disk.open("/data/logs/a", { create: true });
    await write(file, "x");
    await write(file, "y");
    expect(await textOf(disk, "/data/logs/a")).toBe("y");
  });

  test("caches a path however it is spelled", async () => {
    const { volatile, inner } = await mounted();
    const disk = volatile();
    const file = await disk.open("/data//logs/./x/../a", { create: true });
    await write(file, "cached");
    expect(await textOf(disk, "/data/logs/a")).toBe("cached");
    expect(await inner.list("/data/logs")).toEqual([]);
  });

  test("keeps an fsynced file only if its directory was fsynced too", async () => {
    const { volatile, inner } = await mounted();
    const disk = volatile();
    const file = await disk.open("/data/logs/a", { create: true });
    await write(file, "x");
    await file.datasync();
    const afterKill = volatile();
    expect(await afterKill.list("/data/logs")).toEqual([]);
    // The next process has also removed the orphaned data from the inner disk.
    expect(await inner.list("/data/logs")).toEqual([]);
    const again = volatile();
    const second = await again.open("/data/logs/a", { create: true });
    await write(second, "y");
    await second.datasync();
    await again.syncDir("/data/logs");
    expect(await tree(volatile(), "/data/logs")).toEqual({ a: "y" });
  });

  test("keeps the old content if a rename over a file was not fsynced", async () => {
    const { volatile } = await mounted();
    const disk = volatile();
    for (const [name, text] of [
      ["checkpoint", "old"],
      ["checkpoint.tmp", "new"],
    ] as const) {
      const file = await disk.open(`/data/logs/${name}`, { create: true });
      await write(file, text);
      await file.datasync();
      await disk.syncDir("/data/logs");
    }
    await disk.rename("/data/logs/checkpoint.tmp", "/data/logs/checkpoint");
    expect(await tree(disk, "/data/logs")).toEqual({ checkpoint: "new" });
    expect(await tree(volatile(), "/data/logs")).toEqual({
      checkpoint: "old",
      "checkpoint.tmp": "new",
    });
  });

  test("leaves an empty file if the rename was fsynced but the data was not", async () => {
    const { volatile } = await mounted();
    const disk = volatile();
    const file = await disk.open("/data/logs/tmp", { create: true });
    await write(file, "never synced");
    await disk.rename("/data/logs/tmp", "/data/logs/checkpoint");
    await disk.syncDir("/data/logs");
    expect(await tree(volatile(), "/data/logs")).toEqual({ checkpoint: "" });
  });

  test("reverts an unsynced truncation or removal", async () => {
    const { volatile } = await mounted();
    const disk = volatile();
    const file = await disk.open("/data/logs/a", { create: true });
    await write(file, "0123456789");
    await file.datasync();
    await disk.syncDir("/data/logs");
    await file.truncate(3);
    await write(file, "xyz", 5);
    expect(await textOf(disk, "/data/logs/a")).toBe("012\0\0xyz");
    expect(await textOf(volatile(), "/data/logs/a")).toBe("0123456789");
    await file.datasync();
    expect(await textOf(volatile(), "/data/logs/a")).toBe("012\0\0xyz");
    await disk.remove("/data/logs/a");
    expect(await disk.list("/data/logs")).toEqual([]);
    expect(await textOf(volatile(), "/data/logs/a")).toBe("012\0\0xyz");
    await disk.syncDir("/data/logs");
    expect(await volatile().list("/data/logs")).toEqual([]);
  });

  test("persists exactly the writes that preceded the fsync", async () => {
    const { volatile } = await mounted();
    const disk = volatile();
    const file = await disk.open("/data/logs/a", { create: true });
    await disk.syncDir("/data/logs");
    await write(file, "one");
    const sync = file.datasync();
    await write(file, "two", 3);
    await sync;
    expect(await textOf(disk, "/data/logs/a")).toBe("onetwo");
    expect(await textOf(volatile(), "/data/logs/a")).toBe("one");
  });

  test("persists everything on flushAll", async () => {
    const { volatile, clock } = await mounted(new MemoryDisk(), { ...OFF, ageMs: 1000 });
    const disk = volatile();
    await disk.mkdir("/data/logs/t-0");
    const file = await disk.open("/data/logs/t-0/a", { create: true });
    await write(file, "kept");
    await disk.flushAll();
    expect(disk.dirtyBytes).toBe(0);
    expect(clock.pendingCount).toBe(0);
    expect(await tree(volatile(), "/data/logs")).toEqual({ "t-0": { a: "kept" } });
  });

  test("writes back old data and directory entries without an fsync", async () => {
    const { volatile, clock } = await mounted(new MemoryDisk(), { ...OFF, ageMs: 30_000 });
    const disk = volatile();
    const file = await disk.open("/data/logs/a", { create: true });
    await write(file, "x".repeat(20_000));
    await clock.advance(29_999);
    expect(await volatile().list("/data/logs")).toEqual([]);
    await clock.advance(1);
    expect((await textOf(volatile(), "/data/logs/a"))?.length).toBe(20_000);
    expect(disk.dirtyBytes).toBe(0);
    expect(clock.pendingCount).toBe(0);
  });

  test("blocks writers while the cache is full, and loses none of their data", async () => {
    const { volatile } = await mounted(new MemoryDisk(), { ...OFF, capacityBytes: 10_000 });
    const disk = volatile();
    const file = await disk.open("/data/logs/a", { create: true });
    let maxBytes = 0;
    await Promise.all(
      Array.from({ length: 50 }, async (_, index) => {
        await file.writev([Buffer.alloc(1000, index)], index * 1000);
        maxBytes = Math.max(maxBytes, disk.dirtyBytes);
      }),
    );
    expect(maxBytes).toBeLessThanOrEqual(11_000);
    await disk.flushAll();
    const text = await textOf(volatile(), "/data/logs/a");
    expect(text).toBe(
      Array.from({ length: 50 }, (_, i) => String.fromCharCode(i).repeat(1000)).join(""),
    );
  });

  test("keeps failing a file's fsyncs after one has failed (fsync-failure-is-final)", async () => {
    const memory = new MemoryDisk();
    let fails = true;
    const failing: Disk = Object.assign(Object.create(memory) as Disk, {
      open: async (path: string, options?: object) => {
        const file = await memory.open(path, options);
        file.datasync = () =>
          fails ? Promise.reject(new DiskError("EIO", path, "datasync")) : Promise.resolve();
        return file;
      },
      rename: (from: string, to: string) => memory.rename(from, to),
      remove: (path: string) => memory.remove(path),
      mkdir: (path: string) => memory.mkdir(path),
      list: (path: string) => memory.list(path),
      syncDir: (path: string) => memory.syncDir(path),
    });
    const { volatile } = await mounted(failing);
    const file = await volatile().open("/data/logs/a", { create: true });
    await write(file, "x");
    await expect(file.datasync()).rejects.toThrow("EIO");
    fails = false;
    await expect(file.datasync()).rejects.toThrow("EIO");
  });
});

describe("VolatileDisk against a model of the Disk contract", () => {
  test("shows the process all its changes, and keeps exactly the fsynced ones after a kill", async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), async (steps) => {
        const { volatile } = await mounted();
        const disk = volatile();
        const rules: Rules = { root: directory() };
        for (const one of steps) await runStep(disk, rules, one);
        expect(await tree(disk, "/data/logs")).toEqual(view(rules.root, false));
        expect(await tree(volatile(), "/data/logs")).toEqual(view(rules.root, true));
      }),
      { numRuns: 400 },
    );
  });

  test("keeps everything after flushAll and a kill", async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), async (steps) => {
        const { volatile } = await mounted();
        const disk = volatile();
        const rules: Rules = { root: directory() };
        for (const one of steps) await runStep(disk, rules, one);
        await disk.flushAll();
        expect(disk.dirtyBytes).toBe(0);
        expect(await tree(volatile(), "/data/logs")).toEqual(view(rules.root, false));
      }),
      { numRuns: 150 },
    );
  });
});
