import { expect, test } from "vitest";
import { DiskError } from "../../../../src/base/disk.ts";
import { MemoryDisk } from "../../../../src/sim/runtime/memory-disk.ts";
import type { NewFaultRule } from "../../../../src/storage/disk/fault-rules.ts";
import { FaultyDisk } from "../../../../src/storage/disk/faulty-disk.ts";
import { MonitoredDisk } from "../../../../src/storage/manager/monitored-disk.ts";
import { ManualClock, settle } from "../../../support/manual-clock.ts";

const CHUNK = Buffer.alloc(100);
const EIO = { kind: "error", code: "EIO" } as const;
const SLOW_FSYNC: NewFaultRule = { operations: ["datasync"], fault: { kind: "delay", ms: 10 } };

/** Creates the log directories /a, /a/inner and /ab, in which a file is written back after one chunk. */
async function world(rules: readonly NewFaultRule[] = []) {
  const clock = new ManualClock();
  const faulty = new FaultyDisk({ disk: new MemoryDisk(), clock }, rules);
  const fsyncs: string[] = [];
  faulty.setRecorder(({ operation, path }) => operation === "datasync" && fsyncs.push(path));
  const failures: string[] = [];
  const disk = new MonitoredDisk(faulty, {
    writeBehindBytes: CHUNK.length,
    onFailure: (directory, { message }) => failures.push(`${directory}: ${message}`),
  });
  for (const directory of ["/a", "/a/inner", "/ab"]) {
    await disk.mkdir(directory);
    await disk.lock(directory);
  }
  const write = async (path: string, chunkCount: number) => {
    const file = await disk.open(path, { create: true });
    for (let index = 0; index < chunkCount; index += 1) await file.writev([CHUNK], 0);
    return file;
  };
  return { clock, disk, fsyncs, failures, write };
}

test.each(["/a", "/a/inner", "/ab"])(
  "reports each failed fsync and close in %s, although its caller drops the error",
  async (directory) => {
    const operations = ["datasync", "syncDir", "close"] as const;
    const { disk, failures, write } = await world([{ operations, times: Infinity, fault: EIO }]);
    const file = await write(`${directory}/file`, 1);
    await Promise.allSettled([file.datasync()]);
    await Promise.allSettled([disk.syncDir(directory)]);
    await Promise.allSettled([file.close()]);
    expect(failures).toEqual([
      `${directory}: datasync ${directory}/file: EIO`,
      `${directory}: syncDir ${directory}: EIO`,
      `${directory}: close ${directory}/file: EIO`,
    ]);
  },
);

test.each([
  "mkdir",
  "create",
  "writev",
  "truncate",
  "datasync",
  "close",
  "rename",
  "syncDir",
] as const)(
  "a slow %s stays the oldest pending write of its log directory while later ones complete",
  async (operation) => {
    const { clock, disk, write } = await world([
      { operations: [operation], path: "/a/slow/**", fault: { kind: "delay", ms: 10 } },
    ]);
    const useEveryOperation = async (directory: string): Promise<void> => {
      await disk.mkdir(directory);
      const file = await write(`${directory}/old`, 1);
      await file.truncate(0);
      await file.datasync();
      await file.close();
      await disk.rename(`${directory}/old`, `${directory}/new`);
      await disk.syncDir(directory);
    };
    const slow = useEveryOperation("/a/slow");
    await settle();
    const oldest = disk.oldestPendingWrite("/a");
    expect(oldest).not.toBeNull();
    await useEveryOperation("/a/fast");
    expect(disk.oldestPendingWrite("/a/fast")).toBe(oldest);
    expect(disk.oldestPendingWrite("/ab")).toBeNull();
    await clock.jump(10);
    await slow;
    expect(disk.oldestPendingWrite("/a")).toBeNull();
  },
);

test("a failed write is no longer pending", async () => {
  const { disk, write } = await world([{ operations: ["writev"], fault: EIO }]);
  await expect(write("/a/file", 1)).rejects.toThrow("EIO");
  expect(disk.oldestPendingWrite("/a")).toBeNull();
});

test("runs one background fsync per directory at a time, for which no write waits, but close does", async () => {
  const { clock, fsyncs, write } = await world([{ ...SLOW_FSYNC, times: Infinity }]);
  const first = await write("/a/first", 5);
  const second = await write("/a/second", 5);
  await write("/ab/other", 5);
  expect(fsyncs).toEqual(["/a/first", "/ab/other"]);
  const closed = first.close().then(() => "closed");
  expect(await Promise.race([closed, settle().then(() => "waiting")])).toBe("waiting");
  await clock.jump(10);
  await closed;
  await second.writev([CHUNK], 0);
  expect(fsyncs).toEqual(["/a/first", "/ab/other", "/a/second"]);
});

test("adds no fsync for a caller that fsyncs each write", async () => {
  const { fsyncs, write } = await world();
  const file = await write("/a/file", 0);
  for (let count = 0; count < 3; count += 1) {
    await file.writev([CHUNK], 0);
    await file.datasync();
  }
  expect(fsyncs).toHaveLength(3);
});

test("reports a failed background fsync without waiting for another call", async () => {
  const { failures, write } = await world([{ operations: ["datasync"], times: 1, fault: EIO }]);
  await write("/a/file", 2);
  await settle();
  expect(failures).toEqual(["/a: datasync /a/file: EIO"]);
});

test("fails an fsync that the kernel lets succeed, and close, if an overlapping background fsync fails", async () => {
  const { clock, write } = await world([
    { ...SLOW_FSYNC, times: 1 },
    { operations: ["datasync"], times: 1, fault: EIO },
  ]);
  const file = await write("/a/file", 2);
  const outcome = file.datasync().catch((error: unknown) => error);
  await settle();
  await clock.jump(10);
  expect(await outcome).toMatchObject({ code: "EIO" });
  await expect(file.datasync()).rejects.toMatchObject({ code: "EIO" });
  await expect(file.close()).rejects.toMatchObject({ code: "EIO" });
});

test.for([true, false])(
  "with failsOnFullDisk=%s, a lack of space is reported alike by both kinds of write",
  async (failsOnFullDisk) => {
    const memory = new MemoryDisk();
    const disk = new MonitoredDisk(memory, {
      writeBehindBytes: Infinity,
      failsOnFullDisk,
      onFailure: () => undefined,
    });
    await disk.mkdir("/a");
    await disk.lock("/a");
    const inner = await memory.open("/a/file", { create: true });
    const noSpace = () => new DiskError("ENOSPC", "/a/file", "write");
    inner.writev = () => Promise.reject(noSpace());
    // The emulated page cache throws here if its own file cannot grow.
    inner.tryWritev = () => {
      throw noSpace();
    };
    memory.open = () => Promise.resolve(inner);

    const file = await disk.open("/a/file");
    const expected = { code: "ENOSPC", isFinal: failsOnFullDisk };
    await expect(file.writev([], 0)).rejects.toMatchObject(expected);
    expect(() => file.tryWritev!([], 0)).toThrow(expect.objectContaining(expected));
  },
);
