// The directory lock on a file system that cannot hold a Unix socket, such as a Windows drive in WSL.
import fs from "node:fs";
import { type ListenOptions, Server } from "node:net";
import { basename, dirname, join } from "node:path";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import type { DiskLock } from "../../../../src/base/disk.ts";
import { DataDirectory } from "../../../../src/kit/targets/nodes/data-directory.ts";
import { withReportDirectory } from "../../../../src/run/engine/saved/report-directory.ts";
import { NodeDisk } from "../../../../src/storage/disk/node-disk.ts";
import { asDirectoryError } from "../../../../src/storage/format/directory-error.ts";

const WARNING = "its lock holds only on this machine or in this container";

let folder = "";
let directory = "";
beforeEach(() => {
  folder = fs.mkdtempSync("/tmp/holdfast-test-");
  directory = createDirectory("data");
});
afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
  fs.rmSync(folder, { recursive: true, force: true });
});

function createDirectory(name: string): string {
  fs.mkdirSync(join(folder, name), { recursive: true });
  return join(folder, name);
}

/** Makes each listen on a socket file fail with `code`. */
function rejectSockets(code: string): void {
  const listen = Reflect.get(Server.prototype, "listen") as (...args: unknown[]) => Server;
  vi.spyOn(Server.prototype, "listen").mockImplementation(function (
    this: Server,
    ...args: unknown[]
  ) {
    if ((args[0] as ListenOptions).path?.startsWith("/") !== true) return listen.apply(this, args);
    process.nextTick(() => this.emit("error", Object.assign(new Error(code), { code })));
    return this;
  });
}

/** Locks a directory as another process would, until the test ends. */
async function lock(path: string, warn: (message: string) => void = vi.fn()): Promise<DiskLock> {
  const held = await new NodeDisk({ warn }).lock(path);
  onTestFinished(() => held.release());
  return held;
}

describe.runIf(process.platform === "linux")("if sockets fail with ENOTSUP", () => {
  beforeEach(() => rejectSockets("ENOTSUP"));

  test("the lock warns, leaves no file, and has one owner until it is released", async () => {
    const warn = vi.fn();
    const first = await lock(directory, warn);
    await expect(lock(directory, warn)).rejects.toMatchObject({ code: "EBUSY" });
    expect(warn.mock.calls).toEqual([[expect.stringContaining(WARNING)]]);
    expect(fs.readdirSync(directory)).toEqual([]);
    await lock(createDirectory("other"));
    await first.release();
    await lock(directory);
  });

  test("the lock holds with another TMPDIR, through a symbolic link and in another case", async () => {
    await lock(directory);
    vi.stubEnv("TMPDIR", createDirectory("tmp"));
    fs.symlinkSync(directory, join(folder, "link"));
    for (const path of [directory, join(folder, "link"), createDirectory("DATA")]) {
      await expect(lock(path)).rejects.toMatchObject({ code: "EBUSY" });
    }
  });

  test.each([true, false])("the lock finds that ignoresCase is %s", async (ignoresCase) => {
    const { existsSync } = fs;
    const fold = (path: string) => join(dirname(path), basename(path).toLowerCase());
    if (ignoresCase)
      vi.spyOn(fs, "existsSync").mockImplementation((path) => existsSync(fold(String(path))));
    expect(await lock(directory)).toMatchObject({ ignoresCase });
  });

  test("the lock is released if the disk is too full to find that out", async () => {
    vi.spyOn(fs, "writeFileSync").mockImplementationOnce(() => {
      throw Object.assign(new Error("full"), { code: "ENOSPC" });
    });
    await expect(lock(directory)).rejects.toMatchObject({ code: "ENOSPC" });
    await lock(directory);
  });

  test("a cluster's data directory and a report directory have one user each", async () => {
    const write = vi.spyOn(process.stderr, "write").mockReturnValue(true);
    const data = await DataDirectory.open(directory);
    await expect(DataDirectory.open(directory)).rejects.toThrow("in use by another cluster");
    await data.close();
    const nested = withReportDirectory(directory, () =>
      withReportDirectory(directory, () => Promise.resolve()),
    );
    await expect(nested).rejects.toThrow("in use by another Holdfast command");
    expect(write).toHaveBeenCalledWith(expect.stringContaining(WARNING));
  });
});

test("if sockets fail with EIO, each error suggests a named volume", async () => {
  rejectSockets("EIO");
  const remedy = /EIO.*use a named volume/;
  const error = await lock(directory).catch((cause: unknown) => asDirectoryError(directory, cause));
  expect(error).toMatchObject({
    code: "NOT_WRITABLE",
    message: expect.stringMatching(remedy) as unknown,
  });
  await expect(DataDirectory.open(directory)).rejects.toThrow(remedy);
  await expect(withReportDirectory(directory, () => Promise.resolve())).rejects.toThrow(remedy);
});
