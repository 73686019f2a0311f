import { describe, expect, test, vi } from "vitest";
import { DiskError } from "../../../../src/base/disk.ts";
import type { Uuid } from "../../../../src/base/ids.ts";
import { randomBelow, SeededRandom } from "../../../../src/base/random.ts";
import { KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import { FaultyDisk } from "../../../../src/storage/disk/faulty-disk.ts";
import { CopyAbortedError } from "../../../../src/storage/manager/log-copy.ts";
import { LogManager, type PartitionId } from "../../../../src/storage/manager/log-manager.ts";
import type { Log } from "../../../../src/storage/log/log.ts";
import { diskWorld, LOG_DIRECTORY, type SimWorld } from "../../../support/sim-world.ts";
import { batchOf, CLIENT, CONFIG, readAll } from "../support/log-world.ts";

const PATHS = [`${LOG_DIRECTORY}/a`, `${LOG_DIRECTORY}/b`] as const;
const ID: PartitionId = {
  topic: "t",
  partitionIndex: 0,
  topicId: "AAAAAAAAAAAAAAAAAAAAAQ" as Uuid,
};
/** A few batches per segment. */
const LOG_CONFIG = { ...CONFIG, segmentBytes: 4 * batchOf(1, 60).length, fileDeleteDelayMs: 3 };

const SEEDS = 12;

/** Starts a process with two log directories on the simulated disk. */
async function start(world: SimWorld, seed = 1) {
  const process = world.startProcess();
  const faulty = new FaultyDisk(process);
  const logs = await world.run(
    LogManager.open(
      { ...process, disk: faulty, random: new SeededRandom(seed) },
      { logDirs: PATHS, nodeId: 1, clusterId: null },
    ),
  );
  const die = (): void => world.losePower();
  const idOf = (path: string): Uuid =>
    logs.directories.find((each) => each.path === path)!.directoryId!;
  return { logs, die, idOf, disk: faulty };
}

async function append(log: Log, { run }: Pick<SimWorld, "run">, count: number): Promise<void> {
  for (let i = 0; i < count; i += 1) log.append(batchOf(1, 60), CLIENT);
  await run(log.flush());
}

const otherThan = (path: string | undefined): string => PATHS.find((each) => each !== path)!;
const hex = (batches: readonly Buffer[]) => batches.map((batch) => batch.toString("hex"));

test("corruption that a move has copied is reported once the new log is in service", async () => {
  const world = diskWorld(1);
  const { run } = world;
  const { logs, disk } = await start(world);
  const log = await run(logs.openLog(ID, LOG_CONFIG));
  await append(log, world, 10);
  const file = await run(disk.open(log.segments.active.path(".log")));
  await run(file.writev([Buffer.alloc(20)], 0));
  await run(file.close());
  const reported: (Log | undefined)[] = [];
  logs.setCorruptionListener(() => reported.push(logs.log("t", 0)));

  const move = await run(logs.beginMove(ID, otherThan(logs.pathOf("t", 0))));
  await run(move.copy());
  const moved = await run(
    move.complete({ highWatermark: () => 10, assign: () => Promise.resolve() }),
  );

  expect(moved.corruptRanges).toMatchObject([{ offset: 8 }]);
  expect(reported.includes(moved)).toBe(true);
});

describe("a log that has lost segments before its move", () => {
  /** Checks that the move fails, and starts reopening the source. */
  async function moveWithout(firstLostIndex: number) {
    const world = diskWorld(1);
    const { run } = world;
    const { logs, disk } = await start(world);
    const onLoss = vi.fn(() => Promise.resolve());
    logs.setLossListener(onLoss);
    logs.setReplicaRoleSource(() => "follower");
    const log = await run(logs.openLog(ID, LOG_CONFIG));
    await append(log, world, 10);
    const move = await run(logs.beginMove(ID, otherThan(logs.pathOf("t", 0))));
    for (const lost of log.segments.list.slice(firstLostIndex))
      await run(disk.remove(lost.path(".log")));
    await run(move.copy());
    const served = { highWatermark: () => 10, assign: () => Promise.resolve() };
    await expect(run(move.complete(served).then(() => "moved"))).rejects.toThrow("lacks offsets");
    await run(move.abort());
    return { onLoss, reopening: run(logs.openLog(ID, LOG_CONFIG)) };
  }

  test("stays in its directory, keeps its offsets and is reported", async () => {
    const { onLoss, reopening } = await moveWithout(2);
    expect((await reopening).corruptRanges).toMatchObject([{ offset: 8, endOffset: 10 }]);
    expect(onLoss).toHaveBeenCalledOnce();
  });

  test("is reported and stays closed if no segment is left", async () => {
    const { onLoss, reopening } = await moveWithout(0);
    await expect(reopening).rejects.toThrow("restart the broker");
    expect(onLoss).toHaveBeenCalledOnce();
  });
});

describe("moving a log between directories", () => {
  test("produces an identical log in the destination and removes the source", async () => {
    const world = diskWorld(1);
    const { run } = world;
    const { logs, idOf, disk } = await start(world);
    const log = await run(logs.openLog(ID, LOG_CONFIG));
    await append(log, world, 23);
    await run(log.advanceLogStartOffset(6));
    const before = hex(await run(readAll(log)));
    const from = logs.pathOf("t", 0)!;
    const to = otherThan(from);
    const move = await run(logs.beginMove(ID, to));
    await run(move.copy());
    const assigned: Uuid[] = [];
    const moved = await run(
      move.complete({
        highWatermark: () => 21,
        assign: (directoryId) => {
          assigned.push(directoryId);
          return Promise.resolve();
        },
      }),
    );
    expect(assigned).toEqual([idOf(to)]);
    expect(moved.directory).toBe(`${to}/t-0`);
    expect(logs.pathOf("t", 0)).toBe(to);
    expect(logs.log("t", 0)).toBe(moved);
    expect(hex(await run(readAll(moved)))).toEqual(before);
    expect(moved).toMatchObject({ logStartOffset: 6, logEndOffset: 23, flushedEndOffset: 23 });
    expect(logs.checkpointedHighWatermark("t", 0)).toBe(21);
    expect(await run(disk.list(to))).toContain("t-0");
    const left = (await run(disk.list(from))).filter((name) => /^t-0(?!.*-delete$)/.test(name));
    expect(left).toEqual([]);
    await append(moved, world, 3);
    expect(moved.logEndOffset).toBe(26);
    await run(logs.close(null));
  });

  test("reports the copy as a future log with its offset lag", async () => {
    const world = diskWorld(2);
    const { run } = world;
    const { logs } = await start(world);
    const log = await run(logs.openLog(ID, LOG_CONFIG));
    await append(log, world, 12);
    const to = otherThan(logs.pathOf("t", 0));
    const move = await run(logs.beginMove(ID, to));
    expect(logs.storedLogs(to)).toMatchObject([{ offsetLag: 12, sizeBytes: 0, isFuture: true }]);
    await run(move.copy());
    const [stored] = logs.storedLogs(to);
    expect(stored!.sizeBytes).toBeGreaterThan(0);
    expect(stored!.offsetLag).toBeLessThan(12);
    move.stop();
    await run(move.abort());
    expect(logs.storedLogs(to)).toEqual([]);
    await run(logs.close(null));
  });

  test("reports exactly one current log at all times", async () => {
    const world = diskWorld(4);
    const { run, steps } = world;
    const { logs } = await start(world);
    const log = await run(logs.openLog(ID, LOG_CONFIG));
    await append(log, world, 12);
    const from = logs.pathOf("t", 0)!;
    const to = otherThan(from);
    const move = await run(logs.beginMove(ID, to));
    await run(move.copy());
    const state = { isOver: false };
    const served = { highWatermark: () => 12, assign: () => Promise.resolve() };
    const completing = move.complete(served).finally(() => (state.isOver = true));
    const servedFrom = new Set<string>();
    while (!state.isOver) {
      const here = PATHS.filter((path) =>
        logs.storedLogs(path).some(({ isFuture, offsetLag }) => !isFuture && offsetLag === 0),
      );
      servedFrom.add(here.join());
      await steps(1);
    }
    await completing;
    expect([...servedFrom]).toEqual([from, to]);
    await run(logs.close(null));
  });

  test("keeps the log in the source if the controller rejects the assignment", async () => {
    const world = diskWorld(3);
    const { run } = world;
    const { logs } = await start(world);
    const log = await run(logs.openLog(ID, LOG_CONFIG));
    await append(log, world, 9);
    const before = hex(await run(readAll(log)));
    const from = logs.pathOf("t", 0)!;
    const move = await run(logs.beginMove(ID, otherThan(from)));
    await run(move.copy());
    const rejection = new KafkaError("NOT_CONTROLLER");
    const completing = move.complete({
      highWatermark: () => 9,
      assign: () => Promise.reject(rejection),
    });
    await expect(run(completing)).rejects.toBe(rejection);
    await run(move.abort());
    const again = await run(logs.openLog(ID, LOG_CONFIG));
    expect(again.directory).toBe(`${from}/t-0`);
    expect(hex(await run(readAll(again)))).toEqual(before);
    await append(again, world, 2);
    // The move can be retried.
    const second = await run(logs.beginMove(ID, otherThan(from)));
    await run(second.copy());
    const moved = await run(
      second.complete({ highWatermark: () => 11, assign: () => Promise.resolve() }),
    );
    expect(moved.logEndOffset).toBe(11);
    await run(logs.close(null));
  });

  test("keeps the log in the source if the destination fails before the source is deleted", async () => {
    const world = diskWorld(3);
    const { run } = world;
    const { logs } = await start(world);
    const log = await run(logs.openLog(ID, LOG_CONFIG));
    await append(log, world, 9);
    const from = logs.pathOf("t", 0)!;
    const to = otherThan(from);
    const move = await run(logs.beginMove(ID, to));
    await run(move.copy());
    const completing = move.complete({
      highWatermark: () => 9,
      assign: () => {
        logs.onDiskFailure(to, new DiskError("EIO", `${to}/other-0`, "datasync"));
        return Promise.resolve();
      },
    });
    await expect(run(completing)).rejects.toMatchObject({ errorName: "KAFKA_STORAGE_ERROR" });
    await run(move.abort());
    const again = await run(logs.openLog(ID, LOG_CONFIG));
    expect([again.directory, again.logEndOffset]).toEqual([`${from}/t-0`, 9]);
    await run(logs.close(null));
  });

  test("serves the destination even if a full disk keeps the source from being deleted, and can move back", async () => {
    const world = diskWorld(3);
    const { run } = world;
    const { logs, disk } = await start(world);
    await append(await run(logs.openLog(ID, LOG_CONFIG)), world, 9);
    const from = logs.pathOf("t", 0)!;
    const move = async (to: string): Promise<Log> => {
      const begun = await run(logs.beginMove(ID, to));
      await run(begun.copy());
      const served = { highWatermark: () => 9, assign: () => Promise.resolve() };
      return await run(begun.complete(served));
    };
    const fault = { kind: "error", code: "ENOSPC" } as const;
    disk.setRules([{ operations: ["rename"], path: `${from}/t-0`, times: Infinity, fault }]);
    const moved = await move(otherThan(from));
    expect(logs.log("t", 0)).toBe(moved);
    await append(moved, world, 5);
    await expect(run(logs.beginMove(ID, from))).rejects.toThrow("ENOSPC");
    disk.setRules([]);
    const back = await move(from);
    expect([back.directory, back.logEndOffset]).toEqual([`${from}/t-0`, 14]);
    await run(logs.close(null));
  });

  test("does not count unsynced data as flushed after a full disk prevented a clean close", async () => {
    for (let seed = 0; seed < 4; seed += 1) {
      const world = diskWorld(seed);
      const { run, steps } = world;
      const first = await start(world);
      await append(await run(first.logs.openLog(ID, CONFIG)), world, 5);
      await run(first.logs.close(null));
      const { logs, disk, die } = await start(world);
      const log = await run(logs.openLog(ID, CONFIG));
      const move = await run(logs.beginMove(ID, otherThan(logs.pathOf("t", 0))));
      await run(move.copy());
      const writes: string[] = [];
      disk.setRecorder(({ operation, path }) => operation === "writev" && writes.push(path));
      log.append(batchOf(1, 60), CLIENT);
      while (writes.length === 0) await steps(1);
      // The first batch is written, the second fails, and neither is fsynced.
      const fault = { kind: "error", code: "ENOSPC" } as const;
      disk.setRules([{ operations: ["writev"], path: "*.log", fault }]);
      log.append(batchOf(1, 60), CLIENT);
      const served = { highWatermark: () => 5, assign: () => Promise.resolve() };
      await expect(run(move.complete(served))).rejects.toMatchObject({ code: "ENOSPC" });
      await run(move.abort());
      const { flushedEndOffset } = await run(logs.openLog(ID, CONFIG));
      die();
      const next = await start(world, 2);
      const { logEndOffset } = await run(next.logs.openLog(ID, CONFIG));
      expect(logEndOffset, `seed ${seed}`).toBeGreaterThanOrEqual(flushedEndOffset);
      next.die();
    }
  });

  test("copies the current content of a log that is truncated and grows again during the move", async () => {
    const world = diskWorld(6);
    const { run } = world;
    const { logs } = await start(world);
    const log = await run(logs.openLog(ID, LOG_CONFIG));
    await append(log, world, 12);
    const move = await run(logs.beginMove(ID, otherThan(logs.pathOf("t", 0))));
    await run(move.copy());
    await run(log.truncateTo(2));
    // Grow back to the same size, so that file sizes do not reveal the change.
    while (log.logEndOffset < 12) log.append(batchOf(1, 60), { ...CLIENT, leaderEpoch: 1 });
    await run(log.flush());
    const before = hex(await run(readAll(log)));
    const moved = await run(
      move.complete({ highWatermark: () => 2, assign: () => Promise.resolve() }),
    );
    expect(hex(await run(readAll(moved)))).toEqual(before);
    await run(logs.close(null));
  });

  test("aborts and removes the copy if the topic is deleted meanwhile", async () => {
    const world = diskWorld(4);
    const { run, steps } = world;
    const { logs, disk } = await start(world);
    const log = await run(logs.openLog(ID, LOG_CONFIG));
    await append(log, world, 9);
    const to = otherThan(logs.pathOf("t", 0));
    const move = await run(logs.beginMove(ID, to));
    const copying = move.copy().catch(() => undefined);
    await steps(2);
    await run(logs.deleteLog("t", 0));
    await run(copying);
    const completing = move.complete({ highWatermark: () => 9, assign: () => Promise.resolve() });
    await expect(run(completing)).rejects.toBeInstanceOf(CopyAbortedError);
    await run(move.abort());
    expect((await run(disk.list(to))).filter((name) => name.startsWith("t-0"))).toEqual([]);
    await run(logs.close(null));
  });

  test("reports an interrupted move after a restart", async () => {
    const world = diskWorld(5);
    const { run } = world;
    const first = await start(world);
    const log = await run(first.logs.openLog(ID, LOG_CONFIG));
    await append(log, world, 9);
    const to = otherThan(first.logs.pathOf("t", 0));
    const move = await run(first.logs.beginMove(ID, to));
    await run(move.copy());
    first.die();
    const second = await start(world, 2);
    expect(second.logs.interruptedMoves).toEqual([{ ...ID, path: to }]);
    second.die();
  });
});

test("a power loss at any point of a move leaves a complete log in the assigned directory", async () => {
  let interruptedCount = 0;
  let movedCount = 0;
  for (let seed = 0; seed < SEEDS; seed += 1) {
    const random = new SeededRandom(seed).fork("moves");
    const below = (limit: number): number => randomBelow(random, limit);
    const world = diskWorld(seed, below(2) === 0 ? 40 : Infinity);
    const { run, steps } = world;
    /** The directory assignment committed in the metadata log. */
    let directoryId: Uuid | undefined;
    let mustEnd = 0;
    let mustStart = 0;
    for (let life = 0; life < 5; life += 1) {
      const { logs, die, idOf } = await start(world, seed * 10 + life);
      const id = directoryId === undefined ? ID : { ...ID, directoryId };
      let log = await run(logs.openLog(id, LOG_CONFIG));
      const where = `seed ${seed}, life ${life}`;
      expect(log.logEndOffset, where).toBeGreaterThanOrEqual(mustEnd);
      expect(log.logStartOffset, where).toBeGreaterThanOrEqual(mustStart);
      expect(hex(await run(readAll(log))).length, where).toBe(
        log.logEndOffset - log.logStartOffset,
      );
      directoryId = idOf(logs.pathOf("t", 0)!);
      await append(log, world, 1 + below(12));
      if (below(3) === 0) {
        await run(log.advanceLogStartOffset(log.logStartOffset + below(4)));
        await run(logs.checkpointLogStart(log));
        mustStart = log.logStartOffset;
      }
      mustEnd = log.flushedEndOffset;
      const moving = (async () => {
        const move = await logs.beginMove(id, otherThan(logs.pathOf("t", 0)));
        await move.copy();
        const taken = log;
        return await move.complete({
          highWatermark: () => taken.logEndOffset,
          assign: async (assigned) => {
            await Promise.resolve();
            directoryId = assigned;
          },
        });
      })();
      moving.catch(() => undefined);
      if (below(3) > 0) {
        await steps(below(160));
        interruptedCount += 1;
      } else {
        log = await run(moving);
        movedCount += 1;
        await append(log, world, 1 + below(6));
        mustEnd = log.flushedEndOffset;
        await steps(below(30));
      }
      die();
    }
  }
  expect(interruptedCount).toBeGreaterThan(2 * SEEDS);
  expect(movedCount).toBeGreaterThan(SEEDS);
});
