import { describe, expect, test, vi } from "vitest";
import { DiskError } from "../../../../src/base/disk.ts";
import type { Uuid } from "../../../../src/base/ids.ts";
import { SeededRandom } from "../../../../src/base/random.ts";
import { MemoryDisk } from "../../../../src/sim/runtime/memory-disk.ts";
import { DirectorySync } from "../../../../src/storage/format/directory-sync.ts";
import type { NewFaultRule } from "../../../../src/storage/disk/fault-rules.ts";
import { FaultyDisk } from "../../../../src/storage/disk/faulty-disk.ts";
import { DirectoryError, LogManager } from "../../../../src/storage/manager/log-manager.ts";
import { batchOf, CLIENT, CONFIG, logWorld } from "../support/log-world.ts";
import { settle } from "../../../support/manual-clock.ts";

const TOPIC_ID = "AAAAAAAAAAAAAAAAAAAAAQ" as Uuid;
const OTHER_ID = "AAAAAAAAAAAAAAAAAAAAAg" as Uuid;
const NO_SPACE = { kind: "error", code: "ENOSPC" } as const;
const EIO = { kind: "error", code: "EIO" } as const;

/** Returns a fault rule that fails all writes and file creations under `path` with ENOSPC. */
function full(path: string): NewFaultRule {
  const operations = ["writev", "create", "mkdir"] as const;
  return { operations, path: `${path}/**`, times: Infinity, fault: NO_SPACE };
}

function world(memory = new MemoryDisk()) {
  const { clock, dependencies, logged } = logWorld();
  const disk = new FaultyDisk({ disk: memory, clock });
  const open = (logDirs: readonly string[] = ["/a", "/b"]): Promise<LogManager> =>
    LogManager.open(
      { ...dependencies, disk, random: new SeededRandom(7) },
      { logDirs, nodeId: 1, clusterId: null },
    );
  return { clock, memory, disk, logged, open };
}

const partition = (partitionIndex: number, topicId = TOPIC_ID) => ({
  topic: "topic",
  partitionIndex,
  topicId,
});

/** Creates a disk with an unflushed record in /a/topic-0, so that opening that log needs I/O. */
async function worldAfterCrash() {
  const { clock, disk, memory, open } = world();
  const before = await open(["/a"]);
  (await before.openLog(partition(0), CONFIG)).append(batchOf(1), CLIENT);
  await before.close(null);
  for (const name of [".kafka_cleanshutdown", "recovery-point-offset-checkpoint"]) {
    await memory.remove(`/a/${name}`);
  }
  return { clock, disk, open };
}

const FLUSHED = { ...CONFIG, flushMessages: 1 };

describe("a full log directory", () => {
  test("rejects writes, keeps its data, and resumes within two seconds once space is freed", async () => {
    const { clock, disk, open } = world();
    const manager = await open();
    const a = await manager.openLog(partition(0), FLUSHED);
    const b = await manager.openLog(partition(1), FLUSHED);
    expect([a.directory, b.directory]).toEqual(["/a/topic-0", "/b/topic-1"]);
    a.append(batchOf(2), CLIENT);
    await a.flush();
    disk.setRules([full("/a")]);
    a.append(batchOf(1), CLIENT);
    await expect(a.flush()).rejects.toMatchObject({ errorName: "KAFKA_STORAGE_ERROR" });
    b.append(batchOf(1), CLIENT);
    await b.flush();
    await clock.jump(10_000);
    expect(a.failure?.code).toBe("ENOSPC");
    expect(manager.directories.map(({ isOnline }) => isOnline)).toEqual([true, true]);
    disk.setRules([]);
    for (let seconds = 0; seconds < 2; seconds += 1) await clock.jump(1_000);
    expect(a.failure).toBeNull();
    expect(a.logEndOffset).toBe(2);
    a.append(batchOf(1), CLIENT);
    await a.flush();
    expect(a.flushedEndOffset).toBe(3);
    await manager.close(5);
    const again = await open();
    expect((await again.openLog(partition(0), FLUSHED)).logEndOffset).toBe(3);
    expect(again.previousBrokerEpoch).toBe(5);
    await again.close(null);
  });

  test("also covers running out of file descriptors", async () => {
    const { clock, disk, open } = world();
    const manager = await open(["/a"]);
    const log = await manager.openLog(partition(0), { ...FLUSHED, segmentBytes: 200 });
    log.append(batchOf(2), CLIENT);
    await log.flush();
    const fault = { kind: "error", code: "EMFILE" } as const;
    disk.setRules([{ operations: ["open", "create"], path: "/a/**", times: Infinity, fault }]);
    for (let i = 0; i < 4; i += 1) log.append(batchOf(2), CLIENT);
    await expect(log.flush()).rejects.toThrow("EMFILE");
    await clock.jump(3_000);
    expect(log.failure?.code).toBe("EMFILE");
    disk.setRules([]);
    for (let seconds = 0; seconds < 2; seconds += 1) await clock.jump(1_000);
    expect(log.failure).toBeNull();
    const { logEndOffset } = log;
    log.append(batchOf(1), CLIENT);
    await log.flush();
    expect(log.flushedEndOffset).toBe(logEndOffset + 1);
    await manager.close(null);
  });

  test("fails no log when only a checkpoint write fails, and rewrites it later", async () => {
    const { clock, disk, memory, open, logged } = world();
    const manager = await open(["/a"]);
    const log = await manager.openLog(partition(0), FLUSHED);
    log.append(batchOf(2), CLIENT);
    await log.flush();
    disk.setRules([{ ...full("/a"), path: "checkpoint.tmp" }]);
    await clock.jump(5_000);
    expect(logged.some(({ message }) => message.startsWith("Log directory is full"))).toBe(true);
    expect(log.failure).toBeNull();
    disk.setRules([]);
    await clock.jump(1_000);
    expect(String(memory.files().get("/a/recovery-point-offset-checkpoint"))).toMatch(
      /topic 0 2\s/,
    );
    await manager.close(null);
  });

  test("gets no new partitions while another directory has space", async () => {
    const { disk, open } = world();
    const manager = await open();
    await manager.openLog(partition(0), CONFIG);
    await manager.openLog(partition(1), CONFIG);
    disk.setRules([full("/a")]);
    const log = await manager.openLog(partition(2), CONFIG);
    expect(log.directory).toBe("/a/topic-2");
    log.append(batchOf(1), CLIENT);
    await expect(log.flush()).rejects.toMatchObject({ errorName: "KAFKA_STORAGE_ERROR" });
    for (const index of [3, 4]) {
      expect((await manager.openLog(partition(index), CONFIG)).directory).toBe(`/b/topic-${index}`);
    }
    await manager.close(null);
  });

  test("notifies the listener once it has recovered, so that failed opens can be retried", async () => {
    const { clock, disk, open } = await worldAfterCrash();
    const manager = await open(["/a"]);
    let recoveryCount = 0;
    manager.setRecoveryListener(() => (recoveryCount += 1));
    disk.setRules([full("/a")]);
    await expect(manager.openLog(partition(0), CONFIG)).rejects.toThrow("ENOSPC");
    await clock.jump(3_000);
    expect(recoveryCount).toBe(0);
    disk.setRules([]);
    await clock.jump(1_000);
    expect(recoveryCount).toBe(1);
    expect((await manager.openLog(partition(0), CONFIG)).logEndOffset).toBe(1);
    await clock.jump(5_000);
    expect(recoveryCount).toBe(1);
    await manager.close(null);
  });

  test("survives a failed recovery of an unopened log, and is then not marked clean", async () => {
    const { clock, disk, open } = await worldAfterCrash();
    const manager = await open(["/a"]);
    disk.setRules([full("/a")]);
    const rejections = vi.fn();
    process.once("unhandledRejection", rejections);
    manager.finishStart();
    await settle();
    process.off("unhandledRejection", rejections);
    expect(rejections).not.toHaveBeenCalled();
    disk.setRules([]);
    await clock.jump(2_000);
    await manager.close(5);
    expect((await open(["/a"])).previousBrokerEpoch).toBeNull();
  });

  test("never gives a deleted log's recovery point to a new log", async () => {
    const { clock, disk, memory, open } = world();
    const manager = await open(["/a"]);
    const log = await manager.openLog(partition(0), FLUSHED);
    for (let i = 0; i < 9; i += 1) log.append(batchOf(1), CLIENT);
    await log.flush();
    await clock.jump(5_000);
    disk.setRules([full("/a")]);
    await manager.deleteLog("topic", 0);
    expect(manager.partitionsOnDisk()).toEqual([]);
    await expect(manager.openLog(partition(0, OTHER_ID), FLUSHED)).rejects.toThrow("ENOSPC");
    disk.setRules([]);
    await clock.jump(1_000);
    const next = await manager.openLog(partition(0, OTHER_ID), FLUSHED);
    expect(next.logEndOffset).toBe(0);
    expect(String(memory.files().get("/a/recovery-point-offset-checkpoint"))).not.toContain(
      "topic 0 9",
    );
    await manager.close(null);
  });

  test("never gives a deleted log's records to a new topic when the rename fails", async () => {
    const { clock, disk, open } = world();
    const manager = await open(["/a"]);
    const log = await manager.openLog(partition(0), FLUSHED);
    log.append(batchOf(3), CLIENT);
    await log.flush();
    const rule = { operations: ["rename"], path: "/a/topic-0", times: Infinity, fault: NO_SPACE };
    disk.setRules([rule as NewFaultRule]);
    await manager.deleteLog("topic", 0);
    await expect(manager.openLog(partition(0, OTHER_ID), FLUSHED)).rejects.toThrow("ENOSPC");
    disk.setRules([]);
    await clock.jump(1_000);
    const next = await manager.openLog(partition(0, OTHER_ID), FLUSHED);
    expect(next.logEndOffset).toBe(0);
    next.append(batchOf(1), CLIENT);
    await next.flush();
    await manager.close(null);
    const again = await open(["/a"]);
    expect((await again.openLog(partition(0, OTHER_ID), FLUSHED)).logEndOffset).toBe(1);
    await again.close(null);
  });

  test("goes offline permanently when an fsync fails with ENOSPC", async () => {
    const { clock, disk, open } = world();
    const manager = await open();
    const log = await manager.openLog(partition(0), FLUSHED);
    disk.setRules([{ operations: ["datasync"], path: "/a/**", fault: NO_SPACE }]);
    log.append(batchOf(1), CLIENT);
    await expect(log.flush()).rejects.toThrow("ENOSPC");
    await clock.jump(20_000);
    expect(log.failure?.code).toBe("ENOSPC");
    expect(manager.directories.map(({ isOnline }) => isOnline)).toEqual([false, true]);
    await manager.close(null);
  });
});

test("opens a partition whose topic id was misread once at startup", async () => {
  const memory = new MemoryDisk();
  const before = await world(memory).open(["/a"]);
  (await before.openLog(partition(0), FLUSHED)).append(batchOf(3), CLIENT);
  await before.close(1);
  for (const bit of [0, 5]) {
    const { disk, open } = world(memory);
    const fault = { kind: "flipBit", position: 25, bit } as const;
    disk.setRules([{ operations: ["read"], path: "/a/topic-0/partition.metadata", fault }]);
    const manager = await open(["/a"]);
    expect(manager.partitionsOnDisk()).not.toEqual([partition(0)]);
    expect((await manager.openLog(partition(0), FLUSHED)).logEndOffset).toBe(3);
    await manager.close(2);
  }
});

test.each([
  ["datasync", "EUCLEAN"],
  ["syncDir", "EMFILE"],
  ["close", "ENOSPC"],
  ["close", "EDQUOT"],
])("a failed %s takes its directory offline, even with %s", async (operation, code) => {
  const { memory, open } = world();
  const manager = await open();
  manager.onDiskFailure("/b", new DiskError(code, "/b/file", operation));
  await manager.close(5);
  expect(manager.offlinePaths).toEqual(["/b"]);
  expect(await memory.list("/a")).toContain(".kafka_cleanshutdown");
  expect(await memory.list("/b")).not.toContain(".kafka_cleanshutdown");
});

describe("a log directory that cannot be opened at startup", () => {
  test.each<[string, NewFaultRule]>([
    ["unreadable", { operations: ["list"], path: "/b", times: Infinity, fault: EIO }],
    [
      "not writable",
      { operations: ["lock"], path: "/b", fault: { kind: "error", code: "EACCES" } },
    ],
    ["failing on meta.properties", { path: "/b/meta.properties", times: Infinity, fault: EIO }],
  ])(
    "because it is %s goes offline and is logged, while the others are served",
    async (_name, rule) => {
      const memory = new MemoryDisk();
      const before = await world(memory).open();
      for (const index of [0, 1]) {
        const log = await before.openLog(partition(index), FLUSHED);
        log.append(batchOf(3), CLIENT);
        await log.flush();
      }
      await before.close(8);
      const { disk, logged, open } = world(memory);
      disk.setRules([rule]);
      const manager = await open();
      expect(manager.directories.map(({ path, isOnline }) => [path, isOnline])).toEqual([
        ["/a", true],
        ["/b", false],
      ]);
      expect(logged.some(({ fields }) => fields["directory"] === "/b")).toBe(true);
      // The broker cannot tell whether the offline directory was shut down cleanly.
      expect(manager.previousBrokerEpoch).toBeNull();
      expect((await manager.openLog(partition(0), FLUSHED)).logEndOffset).toBe(3);
      // A log that may be in the offline directory must not be replaced by an empty one.
      await expect(manager.openLog(partition(1), FLUSHED)).rejects.toThrow("may be in /b");
      // A partition that is assigned to the online directory but missing there was never written to.
      const directoryId = manager.directories[0]!.directoryId!;
      const assigned = await manager.openLog({ ...partition(3), directoryId }, FLUSHED);
      expect(assigned.directory).toBe("/a/topic-3");
      manager.finishStart();
      expect((await manager.openLog(partition(2), FLUSHED)).directory).toBe("/a/topic-2");
      await manager.close(9);
      const after = await world(memory).open();
      expect((await after.openLog(partition(1), FLUSHED)).logEndOffset).toBe(3);
      await after.close(10);
    },
  );

  test("prevents serving a copy elsewhere of a log that may be assigned to it", async () => {
    const memory = new MemoryDisk();
    const before = await world(memory).open();
    const log = await before.openLog(partition(0), FLUSHED);
    log.append(batchOf(3), CLIENT);
    await log.flush();
    expect(log.directory).toBe("/a/topic-0");
    const directoryId = before.directories[1]!.directoryId!;
    await before.close(8);
    const { disk, open } = world(memory);
    disk.setRules([{ operations: ["list"], path: "/b", times: Infinity, fault: EIO }]);
    const manager = await open();
    const opening = manager.openLog({ ...partition(0), directoryId }, FLUSHED);
    await expect(opening).rejects.toThrow("may be in /b");
    await manager.close(9);
    const after = await world(memory).open();
    const found = await after.openLog({ ...partition(0), directoryId }, FLUSHED);
    expect([found.directory, found.logEndOffset]).toEqual(["/a/topic-0", 3]);
    await after.close(10);
  });

  /**
   * Starts a manager with two directories of one partition each. The second is too full to be
   * locked.
   */
  async function fullAtStart() {
    const memory = new MemoryDisk();
    const before = await world(memory).open();
    for (const index of [0, 1]) {
      const log = await before.openLog(partition(index), FLUSHED);
      log.append(batchOf(3), CLIENT);
      await log.flush();
    }
    await before.close(8);
    const { clock, disk, open } = world(memory);
    disk.setRules([{ operations: ["lock"], path: "/b", times: Infinity, fault: NO_SPACE }]);
    const manager = await open();
    let recoveryCount = 0;
    manager.setRecoveryListener(() => (recoveryCount += 1));
    return { clock, disk, memory, manager, recoveryCount: () => recoveryCount };
  }

  test("because it is full is opened and served once it has space", async () => {
    const { clock, disk, memory, manager, recoveryCount } = await fullAtStart();
    await expect(manager.openLog(partition(1), FLUSHED)).rejects.toThrow("may be in /b");
    manager.finishStart();
    await clock.jump(10_000);
    expect(manager.directories.map(({ isOnline }) => isOnline)).toEqual([true, false]);
    disk.setRules([]);
    for (let seconds = 0; seconds < 2; seconds += 1) await clock.jump(1_000);
    expect(recoveryCount()).toBe(1);
    expect(manager.directories.map(({ isOnline }) => isOnline)).toEqual([true, true]);
    const log = await manager.openLog(partition(1), FLUSHED);
    expect([log.directory, log.logEndOffset]).toEqual(["/b/topic-1", 3]);
    log.append(batchOf(1), CLIENT);
    await log.flush();
    // The controller learns of the directory only at the next registration.
    for (const index of [2, 3]) {
      expect((await manager.openLog(partition(index), FLUSHED)).directory).toBe(
        `/a/topic-${index}`,
      );
    }
    await manager.close(9);
    const after = await world(memory).open();
    expect(after.previousBrokerEpoch).toBe(9);
    expect((await after.openLog(partition(1), FLUSHED)).logEndOffset).toBe(4);
    await after.close(10);
  });

  test("keeps a missing partition from being recreated, even after it comes online", async () => {
    const { clock, disk, memory, manager } = await fullAtStart();
    // For example, this partition was in a third directory that has been wiped.
    const opening = (): Promise<unknown> => manager.openLog(partition(7), FLUSHED);
    await expect(opening()).rejects.toThrow("may be in /b");
    manager.finishStart();
    await expect(opening()).rejects.toThrow("may be in /b");
    disk.setRules([]);
    for (let seconds = 0; seconds < 2; seconds += 1) await clock.jump(1_000);
    await expect(opening()).rejects.toThrow("restart");
    expect(memory.directories().filter((path) => path.includes("topic-7"))).toEqual([]);
    await manager.close(9);
  });

  test("because it is full stays offline if the retry hits an I/O error", async () => {
    const { clock, disk, manager, recoveryCount } = await fullAtStart();
    let count = 0;
    disk.setRules([{ operations: ["lock"], path: "/b", times: Infinity, fault: EIO }]);
    disk.setFaultListener(() => (count += 1));
    for (let seconds = 0; seconds < 5; seconds += 1) await clock.jump(1_000);
    expect([count, recoveryCount()]).toEqual([1, 0]);
    expect(manager.directories.map(({ isOnline }) => isOnline)).toEqual([true, false]);
    await manager.close(9);
  });

  test("fails startup if it is the first directory, which holds the metadata log", async () => {
    const { disk, open } = world();
    disk.setRules([{ operations: ["mkdir"], path: "/a", fault: { kind: "error", code: "EROFS" } }]);
    await expect(open()).rejects.toThrow(DirectoryError);
    await expect((await world().open(["/a"])).close(null)).resolves.toBeUndefined();
  });
});

test("fsyncs the ancestors of a new log directory before creating files in it", async () => {
  const { disk, open } = world();
  const calls: string[] = [];
  disk.setRecorder(({ operation, path }) => calls.push(`${operation} ${path}`));
  await (await open(["/var/lib/a"])).close(null);
  const order = [
    "mkdir /var/lib/a",
    "syncDir /var/lib",
    "syncDir /var",
    "syncDir /",
    "create /var/lib/a/meta.properties.tmp",
  ];
  expect(calls.filter((call) => order.includes(call))).toEqual(order);
});

test("fsyncs a log directory created by a killed process before creating anything in it", async () => {
  const { memory } = world();
  // A previous process created the directory and crashed before fsyncing it.
  await memory.mkdir("/var/lib/a");
  const first = world(memory);
  const calls: string[] = [];
  first.disk.setRecorder(({ operation, path }) => calls.push(`${operation} ${path}`));
  await (await first.open(["/var/lib/a"])).close(null);
  expect(calls).toEqual(expect.arrayContaining(["syncDir /var/lib", "syncDir /var", "syncDir /"]));
  // Repeat with meta.properties present but without the clean shutdown marker.
  await memory.remove("/var/lib/a/.kafka_cleanshutdown");
  calls.length = 0;
  const second = world(memory);
  second.disk.setRecorder(({ operation, path }) => calls.push(`${operation} ${path}`));
  const manager = await second.open(["/var/lib/a"]);
  (await manager.openLog(partition(0), CONFIG)).append(batchOf(1), CLIENT);
  await settle();
  const made = calls.indexOf("mkdir /var/lib/a/topic-0");
  expect(made).toBeGreaterThan(0);
  expect(calls.slice(0, made)).toContain("syncDir /var/lib/a");
  await manager.close(null);
});

test("recovers a log of an unknown topic, so that the next shutdown is clean", async () => {
  const { memory, open } = world();
  const first = await open(["/a"]);
  const log = await first.openLog(partition(0), CONFIG);
  log.append(batchOf(4), CLIENT);
  await settle();
  memory.freeLocks();
  // The process was killed, and the next one does not open the topic.
  const second = await world(memory).open(["/a"]);
  second.finishStart();
  await settle();
  await second.close(7);
  const third = await world(memory).open(["/a"]);
  expect(third.previousBrokerEpoch).toBe(7);
  expect((await third.openLog(partition(0), CONFIG)).logEndOffset).toBe(4);
  await third.close(8);
});

test("finishes an interrupted deletion at the next startup", async () => {
  const { disk, memory, open } = world();
  const manager = await open(["/a"]);
  const log = await manager.openLog(partition(0), FLUSHED);
  log.append(batchOf(4), CLIENT);
  await log.flush();
  disk.setRules([{ operations: ["remove"], after: 1, fault: { kind: "error", code: "EMFILE" } }]);
  await manager.deleteLog("topic", 0);
  await settle();
  const left = (): string[] => memory.directories().filter((path) => path.includes("topic"));
  expect(left()).toHaveLength(1);
  await manager.close(null);
  const next = await world(memory).open(["/a"]);
  await settle();
  expect(left()).toEqual([]);
  await next.close(null);
});

test("creates at most 32 partition directories at once in a log directory", async () => {
  const memory = new MemoryDisk();
  const manager = await world(memory).open(["/a"]);
  const logs = await Promise.all(
    Array.from({ length: 100 }, (_, partitionIndex) =>
      manager.openLog({ topic: "t", partitionIndex, topicId: TOPIC_ID }, CONFIG),
    ),
  );
  const mkdir = vi.spyOn(memory, "mkdir").mockReturnValue(new Promise(() => undefined));
  for (const log of logs) log.append(batchOf(1), CLIENT);
  await vi.waitFor(() => expect(mkdir).toHaveBeenCalled());
  await settle();
  expect(mkdir).toHaveBeenCalledTimes(32);
});

test("DirectorySync retries after it failed to open the directory", async () => {
  const syncDir = vi.fn<() => Promise<void>>();
  syncDir.mockRejectedValueOnce(new DiskError("EMFILE", "/a", "open")).mockResolvedValue();
  const sync = new DirectorySync({ syncDir }, "/a");
  await expect(sync.sync()).rejects.toMatchObject({ code: "EMFILE" });
  await sync.sync();
  expect(syncDir).toHaveBeenCalledTimes(2);
});

test("DirectorySync still fsyncs for callers that waited during a failed open", async () => {
  const syncDir = vi.fn<() => Promise<void>>();
  syncDir.mockRejectedValueOnce(new DiskError("EMFILE", "/a", "open")).mockResolvedValue();
  const sync = new DirectorySync({ syncDir }, "/a");
  const first = sync.sync();
  const second = sync.sync();
  await expect(first).rejects.toMatchObject({ code: "EMFILE" });
  await second;
  await Promise.all([sync.sync(), sync.sync()]);
  expect(syncDir).toHaveBeenCalledTimes(4);
});

test("DirectorySync never retries a failed fsync", async () => {
  const { disk, memory } = world();
  await memory.mkdir("/a");
  let count = 0;
  disk.setRecorder(() => (count += 1));
  disk.setRules([{ operations: ["syncDir"], fault: EIO }]);
  const sync = new DirectorySync(disk, "/a");
  const callers = [sync.sync(), sync.sync(), sync.sync()];
  expect(await Promise.allSettled(callers)).toMatchObject([
    { reason: { code: "EIO" } },
    { reason: { code: "EIO" } },
    { reason: { code: "EIO" } },
  ]);
  await expect(sync.sync()).rejects.toMatchObject({ code: "EIO" });
  expect(count).toBe(1);
});
