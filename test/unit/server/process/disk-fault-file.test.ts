import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import { MemoryDisk } from "../../../../src/sim/runtime/memory-disk.ts";
import { DiskFaultFile } from "../../../../src/server/process/disk-fault-file.ts";
import { VolatileDisk } from "../../../../src/storage/disk/volatile-disk.ts";
import { SeededRandom } from "../../../../src/base/random.ts";
import { ManualClock } from "../../../support/manual-clock.ts";

let folder = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "holdfast-faults-"));
});
afterEach(() => {
  rmSync(folder, { recursive: true, force: true });
});

function world() {
  const path = join(folder, "faults.json");
  const logged: { fields: object; message: string }[] = [];
  const log = (fields: object, message: string): void => void logged.push({ fields, message });
  const logger = { ...SILENT_LOGGER, warn: log, error: log };
  const clock = new ManualClock({ startMs: 1_000 });
  const write = (content: unknown): void => {
    writeFileSync(path, typeof content === "string" ? content : JSON.stringify(content));
  };
  const load = (isPageCacheEmulated = false): DiskFaultFile =>
    DiskFaultFile.load({ clock, logger }, { path, isPageCacheEmulated });
  return { path, logged, clock, write, load };
}

const EIO_SYNC = { operation: "datasync", path: ".log", fault: { kind: "error", code: "EIO" } };

test("applies and logs the file's rules, and replaces them on reload", async () => {
  const { path, logged, write, load } = world();
  write([EIO_SYNC]);
  const faultFile = load();
  const { faults } = faultFile;
  const memory = new MemoryDisk();
  const disk = faults.over(memory, "call");
  const file = await disk.open("/0.log", { create: true });
  await expect(file.datasync()).rejects.toMatchObject({ code: "EIO" });
  expect(logged).toMatchObject([
    { fields: { file: path, rules: ["EIO once: datasync on .log"] } },
    {
      fields: { rule: "EIO", operation: "datasync", path: "/0.log" },
      message: "Injected a disk fault",
    },
  ]);
  write([]);
  faultFile.reload();
  expect(logged.at(-1)?.message).toBe("No disk faults are active");
  await file.datasync();
});

test("keeps the current rules and logs an error if the reloaded file is invalid", async () => {
  const { path, logged, write, load } = world();
  write([{ ...EIO_SYNC, sticky: true }]);
  const faultFile = load();
  const { faults } = faultFile;
  const file = await faults.over(new MemoryDisk(), "call").open("/0.log", { create: true });
  write("[{}]");
  faultFile.reload();
  expect(logged.at(-1)?.message).toBe(
    `Keeping the current disk faults, because the file is invalid: holdfast.disk.faults=${path}: rule 1: fault must be an object`,
  );
  await expect(file.datasync()).rejects.toMatchObject({ code: "EIO" });
});

test("injects and logs a fault without a stack trace, which would load the source map", async () => {
  const { logged, write, load } = world();
  write([EIO_SYNC]);
  const file = await load().faults.over(new MemoryDisk(), "call").open("/0.log", { create: true });
  using formatStack = vi.spyOn(Error, "prepareStackTrace");
  await file.datasync().catch(() => undefined);
  expect(formatStack).not.toHaveBeenCalled();
  expect(logged.at(-1)?.message).toBe("Injected a disk fault");
});

test("names a missing file in the error", () => {
  const { path, load } = world();
  expect(load).toThrow(`holdfast.disk.faults=${path}: cannot read the file (ENOENT`);
});

test("rejects a rule below the page cache unless the cache is emulated", () => {
  const { write, load } = world();
  write([{ ...EIO_SYNC, at: "device" }]);
  expect(() => load(false)).toThrow(/rule 1: .* requires holdfast.disk.page.cache=file or process/);
  load(true);
});

test("reports a writeback error on fsync, and on every later fsync", async () => {
  const { clock, write, load } = world();
  write([{ operation: "writev", at: "device", fault: { kind: "error", code: "EIO" } }]);
  const { faults } = load(true);
  const memory = new MemoryDisk();
  await memory.mkdir("/data");
  const cache = new VolatileDisk(
    { disk: faults.over(memory, "device"), clock, random: new SeededRandom(1) },
    { directories: ["/data"], ageMs: Infinity, capacityBytes: 1_000_000 },
  );
  const file = await faults.over(cache, "call").open("/data/0.log", { create: true });
  await file.writev([Buffer.from("x")], 0);
  await expect(file.datasync()).rejects.toMatchObject({ code: "EIO" });
  await expect(file.datasync()).rejects.toMatchObject({ code: "EIO" });
});
