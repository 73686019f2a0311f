import { describe, expect, test } from "vitest";
import { type Disk, DiskError, type DiskFile } from "../../../../src/base/disk.ts";
import { COMPACTION_SLACK_BYTES } from "../../../../src/storage/disk/page-cache-file.ts";
import { CrashingMachine, DIRECTORY } from "../support/crashing-machine.ts";
import { textOf, tree, write } from "../support/disk-rules.ts";

const SEGMENT = `${DIRECTORY}/t-0/log`;

/** Starts a process whose segment holds "synced" durably, followed by " and not". */
async function started(device?: (machine: CrashingMachine) => Disk) {
  const machine = await CrashingMachine.create();
  const disk = await machine.restart(device?.(machine));
  await disk.mkdir(`${DIRECTORY}/t-0`);
  const file = await disk.open(SEGMENT, { create: true });
  await write(file, "synced");
  await file.datasync();
  await disk.syncDir(`${DIRECTORY}/t-0`);
  await disk.syncDir(DIRECTORY);
  await write(file, " and not", 6);
  return { machine, disk, file };
}

describe("the size of the page cache file", () => {
  const chunk = "x".repeat(COMPACTION_SLACK_BYTES / 4);
  const maxBytes = COMPACTION_SLACK_BYTES + 100_000;

  test.each(["fsync", "writeback", "removal"])("shrinks after %s", async (how) => {
    const { machine, disk, file } = await started();
    const other = await disk.open(`${DIRECTORY}/other`, { create: true });
    for (let index = 0; index < 6; index += 1) await write(other, chunk, index * chunk.length);
    expect(machine.cacheBytes).toBeGreaterThan(maxBytes);
    if (how === "fsync") await other.datasync();
    else if (how === "writeback") await disk.roots[0]!.maybeWriteBack(() => true);
    else await disk.remove(`${DIRECTORY}/other`);
    expect(machine.cacheBytes).toBeLessThan(100_000);
    await write(file, "!", 14);
    expect(await textOf(await machine.restart(), SEGMENT)).toBe("synced and not!");
  });

  test("stays bounded while the same bytes are overwritten", async () => {
    const { machine, file } = await started();
    for (let index = 0; index < 20; index += 1) await write(file, chunk);
    expect(machine.cacheBytes).toBeLessThan(maxBytes + 3 * chunk.length);
  });
});

describe("on a full disk", () => {
  test("a write fails with ENOSPC and changes nothing, and later writes survive", async () => {
    const { machine, disk, file } = await started();
    machine.capacityBytes = machine.cacheBytes + 500;
    await expect(write(file, "x".repeat(1000), 14)).rejects.toThrow("ENOSPC");
    expect(await textOf(disk, SEGMENT)).toBe("synced and not");
    await write(file, "!", 14);
    expect(await textOf(await machine.restart(), SEGMENT)).toBe("synced and not!");
  });

  test("files can still be fsynced and removed, but writes cannot use the reserve", async () => {
    const { machine, disk, file } = await started();
    machine.capacityBytes = machine.cacheBytes;
    await file.datasync();
    await expect(write(file, "!", 14)).rejects.toThrow("ENOSPC");
    await disk.remove(SEGMENT);
    await disk.syncDir(`${DIRECTORY}/t-0`);
    expect(await tree(machine.device, DIRECTORY)).toEqual({ meta: "", "t-0": {} });
  });

  test("a restart reloads the page cache", async () => {
    const { machine } = await started();
    machine.capacityBytes = 0;
    expect(await textOf(await machine.restart(), SEGMENT)).toBe("synced and not");
  });
});

test("data whose fsync failed survives a kill, and is still unsynced", async () => {
  let isFailing = false;
  const { machine, file } = await started(({ device }) => failingWrites(device, () => isFailing));
  isFailing = true;
  await expect(file.datasync()).rejects.toThrow("EIO");
  expect(await textOf(await machine.restart(), SEGMENT)).toBe("synced and not");
  machine.powerOff();
  expect(await textOf(await machine.restart(), SEGMENT)).toBe("synced");
});

test("a file knows after a restart whether a truncation is unsynced", async () => {
  const { machine } = await started();
  const reopen = async (): Promise<DiskFile> => (await machine.restart()).open(SEGMENT);
  let file = await reopen();
  expect(file.hasUnsyncedTruncation?.()).toBe(false);
  await file.truncate(3);
  await write(file, "longer than before", 3);
  file = await reopen();
  expect(file.hasUnsyncedTruncation?.()).toBe(true);
  await file.datasync();
  expect(file.hasUnsyncedTruncation?.()).toBe(false);
});

describe("while the node is down", () => {
  test("deleting a partition directory drops its unsynced changes and no others", async () => {
    const { machine, disk } = await started();
    const index = await disk.open(`${DIRECTORY}/t-0/index.tmp`, { create: true });
    await write(index, "entries");
    await index.datasync();
    await disk.rename(`${DIRECTORY}/t-0/index.tmp`, `${DIRECTORY}/t-0/index`);
    await write(await disk.open(`${DIRECTORY}/other`, { create: true }), "kept");
    await machine.device.remove(`${DIRECTORY}/t-0`);
    expect(await tree(await machine.restart(), DIRECTORY)).toEqual({ meta: "", other: "kept" });
  });

  const PARTITION = `${DIRECTORY}/t-0`;
  const OTHER = `${PARTITION}/other`;

  test.each<[change: string, path: string, make: (disk: Disk) => Promise<unknown>]>([
    ["write", SEGMENT, async (disk) => write(await disk.open(SEGMENT), "unsynced", 14)],
    ["truncation", SEGMENT, (disk) => disk.open(SEGMENT, { truncate: true })],
    ["removal", SEGMENT, (disk) => disk.remove(SEGMENT)],
    ["rename", SEGMENT, (disk) => disk.rename(SEGMENT, OTHER)],
    ["new file", PARTITION, (disk) => disk.open(OTHER, { create: true })],
    ["directory removal", PARTITION, (disk) => disk.remove(PARTITION)],
  ])("an unsynced %s never reaches a replaced partition", async (_change, path, make) => {
    const { machine, disk, file } = await started();
    await file.datasync();
    await make(disk);
    const { device } = machine;
    await device.remove(PARTITION);
    await device.mkdir(PARTITION);
    // The copy has the same content, so only its identity differs.
    await write(await device.open(SEGMENT, { create: true }), "synced and not");
    await expect(machine.restart()).rejects.toThrow(`${path}). Move their partition directories`);
    await device.rename(PARTITION, "/data/aside");
    await (await machine.restart()).flushAll();
    await device.rename("/data/aside", PARTITION);
    expect(await tree(await machine.restart(), PARTITION)).toEqual({ log: "synced and not" });
  });

  test.each([false, true])(
    "an unsynced write never reaches an overwritten file (compacted: %s)",
    async (isCompacted) => {
      const { machine, disk } = await started();
      if (isCompacted) disk.roots[0]!.compactPageCacheFile();
      await write(await machine.device.open(SEGMENT), "copied");
      await expect(machine.restart()).rejects.toThrow(`edited after the crash (${SEGMENT})`);
      machine.powerOff();
      expect(await textOf(await machine.restart(), SEGMENT)).toBe("copied");
    },
  );

  test("an unsynced rename never replaces a file that was added", async () => {
    const { machine, disk } = await started();
    await disk.rename(SEGMENT, OTHER);
    await machine.device.open(OTHER, { create: true });
    await expect(machine.restart()).rejects.toThrow(`edited after the crash (${OTHER})`);
  });

  test("a file without unsynced changes can be edited", async () => {
    const { machine, file } = await started();
    await file.datasync();
    await write(await machine.device.open(SEGMENT), "edited");
    expect(await textOf(await machine.restart(), SEGMENT)).toBe("edited and not");
  });

  test("deleting all visible files leaves an empty log directory", async () => {
    const { machine, disk } = await started();
    await disk.mkdir(`${DIRECTORY}/t-1`);
    for (const name of ["meta", "t-0"]) await machine.device.remove(`${DIRECTORY}/${name}`);
    expect(await tree(await machine.restart(), DIRECTORY)).toEqual({});
  });

  test("a reboot of the machine is a power loss", async () => {
    const { machine } = await started();
    machine.bootId = "second boot";
    expect(await textOf(await machine.restart(), SEGMENT)).toBe("synced");
    expect(machine.cacheBytes).toBe(0);
  });

  test("corruption of the page cache file is reported with the remedy", async () => {
    const { machine } = await started();
    machine.cacheFiles.get(`${DIRECTORY}/.page-cache-1`)!.bytes.fill(0, 8, 12);
    await expect(machine.restart()).rejects.toThrow(`Remove ${DIRECTORY}/.page-cache* to discard`);
  });
});

describe("the directory lock", () => {
  test("keeps a second process away from the page cache file", async () => {
    const { machine } = await started();
    const { disk } = machine.spawn();
    await machine.device.lock(DIRECTORY);
    await expect(disk.lock(DIRECTORY)).rejects.toThrow("EBUSY");
    await disk.flushAll();
    expect(await textOf(machine.device, SEGMENT)).toBe("synced");
    expect(await textOf(await machine.restart(), SEGMENT)).toBe("synced and not");
  });

  test("is held until the page cache has been written back", async () => {
    const machine = await CrashingMachine.create();
    const { disk } = machine.spawn();
    await (await disk.lock(DIRECTORY)).release();
    await expect(machine.device.lock(DIRECTORY)).rejects.toThrow("EBUSY");
    await disk.lock(DIRECTORY);
    await expect(disk.lock(DIRECTORY)).rejects.toThrow("EDEADLK");
    await disk.flushAll();
    await machine.device.lock(DIRECTORY);
  });
});

function failingWrites(device: Disk, isFailing: () => boolean): Disk {
  const open = device.open.bind(device);
  return new Proxy(device, {
    get: (_target, name) => {
      if (name !== "open") return (Reflect.get(device, name) as () => unknown).bind(device);
      return async (...args: Parameters<Disk["open"]>) => {
        const file = await open(...args);
        const writev = file.writev.bind(file);
        file.writev = (buffers, position) =>
          isFailing()
            ? Promise.reject(new DiskError("EIO", file.path, "write"))
            : writev(buffers, position);
        return file;
      };
    },
  });
}
