import { existsSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fc } from "../../../support/fast-check.ts";
import { ManualClock } from "../../../support/manual-clock.ts";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { DiskError } from "../../../../src/base/disk.ts";
import { blockingNameCalls } from "../../../../src/storage/disk/name-calls.ts";
import { NodeDisk } from "../../../../src/storage/disk/node-disk.ts";

let directory = "";
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "holdfast-disk-"));
});
afterEach(() => {
  rmSync(directory, { recursive: true, force: true });
});

async function codeOf(promise: Promise<unknown>): Promise<string> {
  const error: unknown = await promise.then(
    () => null,
    (reason: unknown) => reason,
  );
  expect(error).toBeInstanceOf(DiskError);
  return (error as DiskError).code;
}

describe("NodeDisk", () => {
  test("keeps writing synchronously after one slow write, but not while writes keep blocking", async () => {
    const clock = new ManualClock();
    const file = await new NodeDisk({ clock }).open(join(directory, "file"), { create: true });
    const tryWrite = () => file.tryWritev?.([Buffer.from("record")], 0);
    clock.tickMs = 30;
    expect(Array.from({ length: 5 }, tryWrite)).toEqual([true, true, true, true, false]);
    await clock.jump(500);
    expect(tryWrite()).toBe(true);
    expect(await file.size()).toBe(6);
    await file.close();
    expect(tryWrite()).toBe(false);
  });

  test("counts the operations that have completed, but not those in flight", async () => {
    const disk = new NodeDisk();
    const file = await disk.open(join(directory, "file"), { create: true });
    const synced = file.datasync();
    expect(disk.completedCount).toBe(1);
    await synced;
    expect(disk.completedCount).toBe(2);
    await file.close();
    expect(disk.completedCount).toBe(3);
  });

  test("runs each blocking name call in its own event loop tick, and reports its error", async () => {
    const due: (() => void)[] = [];
    const disk = new NodeDisk({
      names: blockingNameCalls({ afterPoll: (call) => void due.push(call) }),
    });
    const inOneTick = <T>(operation: Promise<T>): Promise<T> => {
      expect(due).toHaveLength(1);
      due.pop()?.();
      return operation;
    };
    const path = join(directory, "a/file");
    expect(await codeOf(inOneTick(disk.open(path)))).toBe("ENOENT");
    await inOneTick(disk.mkdir(join(directory, "a")));
    const file = await inOneTick(disk.open(path, { create: true }));
    await inOneTick(file.close());
    await inOneTick(disk.rename(path, join(directory, "a/renamed")));
    expect(await disk.list(join(directory, "a"))).toEqual(["renamed"]);
  });

  test("mkdir creates missing parents, accepts an existing directory and never hangs", async () => {
    const disk = new NodeDisk();
    await disk.mkdir(join(directory, "a/b/c"));
    await disk.mkdir(join(directory, "a/b/c"));
    expect(await disk.list(join(directory, "a/b"))).toEqual(["c"]);
    writeFileSync(join(directory, "file"), "");
    expect(await codeOf(disk.mkdir(join(directory, "file")))).toBe("ENOTDIR");
    expect(await codeOf(disk.mkdir(join(directory, "file/x")))).toBe("ENOTDIR");
  });

  test.runIf(existsSync("/proc/self"))("mkdir does not loop forever under /proc", async () => {
    expect(await codeOf(new NodeDisk().mkdir("/proc/holdfast/x"))).toBe("ENOENT");
  });

  test("remove deletes a directory recursively", async () => {
    const disk = new NodeDisk();
    await disk.mkdir(join(directory, "a/b"));
    for (let i = 0; i < 50; i += 1) writeFileSync(join(directory, `a/b/${i}`), "x");
    await disk.remove(join(directory, "a"));
    expect(await disk.list(directory)).toEqual([]);
    expect(await codeOf(disk.remove(join(directory, "a")))).toBe("ENOENT");
  });

  test("locks a directory only once, even through a symlink", async () => {
    const disk = new NodeDisk();
    await disk.mkdir(join(directory, "a"));
    symlinkSync(join(directory, "a"), join(directory, "b"));
    const lock = await disk.lock(join(directory, "a"));
    expect(await codeOf(disk.lock(join(directory, "b")))).toBe("EDEADLK");
    expect(await codeOf(new NodeDisk().lock(join(directory, "b")))).toBe("EBUSY");
    await lock.release();
    await (await disk.lock(join(directory, "b"))).release();
  });

  test("reads back what was written, however it was split into buffers", async () => {
    const disk = new NodeDisk();
    await fc.assert(
      fc.property(
        fc.array(fc.uint8Array({ maxLength: 50 }), { maxLength: 20 }),
        fc.nat(100),
        async (buffers, position) => {
          const file = await disk.open(join(directory, "f"), { create: true, truncate: true });
          await file.writev(buffers, position);
          const bytes = Buffer.concat(buffers);
          const target = Buffer.alloc(bytes.length + 10);
          expect(await file.read(target, position)).toBe(bytes.length);
          expect(target.subarray(0, bytes.length).equals(bytes)).toBe(true);
          expect(await file.size()).toBe(bytes.length === 0 ? 0 : position + bytes.length);
          await file.close();
        },
      ),
      { numRuns: 50 },
    );
  });

  test("writes more buffers than one system call accepts", async () => {
    const file = await new NodeDisk().open(join(directory, "f"), { create: true });
    const buffers = Array.from({ length: 2500 }, (_, i) => Buffer.from([i & 0xff, i >> 8]));
    await file.writev(buffers, 0);
    const target = Buffer.alloc(5000);
    expect(await file.read(target, 0)).toBe(5000);
    expect(target.equals(Buffer.concat(buffers))).toBe(true);
    await file.close();
  });

  test("puts concurrent small and large writes at their positions", async () => {
    const disk = new NodeDisk();
    const file = await disk.open(join(directory, "f"), { create: true });
    const blocks = Array.from({ length: 40 }, (_, i) =>
      Buffer.alloc(i % 2 === 0 ? 1000 : 200_000, i),
    );
    let position = 0;
    const writes = blocks.map((block) => {
      const write = file.writev([block], position);
      position += block.length;
      return Promise.all([write, file.datasync()]);
    });
    await Promise.all(writes);
    const target = Buffer.alloc(position);
    expect(await file.read(target, 0)).toBe(position);
    expect(target.equals(Buffer.concat(blocks))).toBe(true);
    await file.close();
  });

  test("yields to the event loop during a large write, and close waits for it", async () => {
    const disk = new NodeDisk();
    const file = await disk.open(join(directory, "f"), { create: true });
    const megabyte = 1024 * 1024;
    const buffers = [1, 1, 1, 5, 1, 1].map((size, i) => Buffer.alloc(size * megabyte, i + 1));
    const order: string[] = [];
    setImmediate(() => order.push("event loop tick"));
    const write = file.writev(buffers, 0).then(() => order.push("written"));
    const closed = file.close().then(() => order.push("closed"));
    await Promise.all([write, closed]);
    expect(order).toEqual(["event loop tick", "written", "closed"]);
    const again = await disk.open(join(directory, "f"));
    const target = Buffer.alloc(11 * megabyte);
    expect(await again.read(target, 0)).toBe(10 * megabyte);
    expect(target.subarray(0, 10 * megabyte).equals(Buffer.concat(buffers))).toBe(true);
    await again.close();
  });

  test("fails with the operating system's error code", async () => {
    const disk = new NodeDisk();
    const missing = join(directory, "missing");
    expect(await codeOf(disk.open(missing))).toBe("ENOENT");
    expect(await codeOf(disk.remove(missing))).toBe("ENOENT");
    expect(await codeOf(disk.list(missing))).toBe("ENOENT");
    expect(await codeOf(disk.syncDir(missing))).toBe("ENOENT");
    expect(await codeOf(disk.rename(missing, join(directory, "x")))).toBe("ENOENT");
    writeFileSync(join(directory, "file"), "x");
    expect(await codeOf(disk.list(join(directory, "file")))).toBe("ENOTDIR");
    expect(await codeOf(disk.open(directory))).toBe("EISDIR");
  });

  test("waits for operations in flight on close, and fails later ones with EBADF", async () => {
    const file = await new NodeDisk().open(join(directory, "f"), { create: true });
    const write = file.writev([Buffer.alloc(1_000_000, 7)], 0);
    const sync = file.datasync();
    await file.close();
    await Promise.all([write, sync]);
    await file.close();
    expect(await codeOf(file.datasync())).toBe("EBADF");
    expect(await codeOf(file.size())).toBe("EBADF");
  });

  test("supports nested mkdir, sorted listing, rename over a file and recursive removal", async () => {
    const disk = new NodeDisk();
    const deep = join(directory, "a", "b");
    await disk.mkdir(deep);
    await disk.mkdir(deep);
    for (const name of ["z", "y", "x"]) {
      const file = await disk.open(join(deep, name), { create: true });
      await file.writev([Buffer.from(name)], 0);
      await file.close();
    }
    expect(await disk.list(deep)).toEqual(["x", "y", "z"]);
    await disk.rename(join(deep, "x"), join(deep, "y"));
    await disk.syncDir(deep);
    expect(await disk.list(deep)).toEqual(["y", "z"]);
    const file = await disk.open(join(deep, "y"));
    const target = Buffer.alloc(1);
    await file.read(target, 0);
    expect(target.toString()).toBe("x");
    await file.truncate(0);
    expect(await file.size()).toBe(0);
    await file.close();
    await disk.remove(join(directory, "a"));
    expect(await disk.list(directory)).toEqual([]);
    expect((await disk.statfs(directory)).totalBytes).toBeGreaterThan(0);
  });
});
