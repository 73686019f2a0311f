import fs from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { DiskFile } from "../../../../src/base/disk.ts";
import { NodeDisk, WRITE_BEHIND_BYTES } from "../../../../src/storage/disk/node-disk.ts";

const CHUNK = Buffer.alloc(WRITE_BEHIND_BYTES);
const EIO = Object.assign(new Error("I/O error"), { code: "EIO" });

let folder: string;
let file: DiskFile;
/** The callbacks of the fsyncs so far. Each stays in flight until the test calls it. */
let fsyncs: fs.NoParamCallback[];

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), "holdfast-"));
  file = await new NodeDisk().open(join(folder, "file"), { create: true });
  fsyncs = [];
  vi.spyOn(fs, "fdatasync").mockImplementation((_, callback) => void fsyncs.push(callback));
});

afterEach(async () => {
  vi.restoreAllMocks();
  await rm(folder, { recursive: true });
});

async function write(count: number): Promise<void> {
  for (let index = 0; index < count; index += 1) await file.writev([CHUNK], 0);
}

async function finishFsync(index: number, error: Error | null = null): Promise<void> {
  await vi.waitUntil(() => fsyncs.length > index, { timeout: 60_000 });
  fsyncs[index]!(error);
}

test("runs one background fsync at a time, for which no write waits, but close does", async () => {
  await write(5);
  const closed = file.close();
  await finishFsync(0);
  await closed;
  expect(fsyncs).toHaveLength(1);
});

test("adds no fsync for a caller that fsyncs each write", async () => {
  for (const index of [0, 1, 2]) {
    await write(1);
    await Promise.all([file.datasync(), finishFsync(index)]);
  }
  await file.close();
  expect(fsyncs).toHaveLength(3);
});

test("reports a failed background fsync to a waiting fsync that the kernel lets succeed, and to close", async () => {
  await write(2);
  const synced = file.datasync();
  await finishFsync(0, EIO);
  await finishFsync(1);
  await expect(synced).rejects.toMatchObject({ code: "EIO" });
  await expect(file.close()).rejects.toMatchObject({ code: "EIO" });
});
