import { describe, expect, test } from "vitest";
import type { DiskError } from "../../../src/base/disk.ts";
import { type Uuid } from "../../../src/base/ids.ts";
import { randomBelow, SeededRandom } from "../../../src/base/random.ts";
import { RaftDriver } from "../../../src/raft/driver.ts";
import {
  formatQuorumState,
  parseQuorumState,
  QuorumStateError,
  readQuorumState,
} from "../../../src/raft/log/quorum-state.ts";
import type { LeaderAndEpoch, RaftListener } from "../../../src/raft/raft-client.ts";
import type { CommittedBatch } from "../../../src/raft/log/committed-batches.ts";
import { KafkaError } from "../../../src/protocol/errors/kafka-error.ts";
import { MemoryDisk } from "../../../src/sim/runtime/memory-disk.ts";
import { FaultyDisk } from "../../../src/storage/disk/faulty-disk.ts";
import { logWorld } from "../storage/support/log-world.ts";
import { settle } from "../../support/manual-clock.ts";
import { breakable, fillable, LOG_DIRECTORY, SimWorld } from "../../support/sim-world.ts";

const DIRECTORY = `${LOG_DIRECTORY}/__cluster_metadata-0`;
const OPTIONS = {
  logDirectory: LOG_DIRECTORY,
  nodeId: 1,
  directoryId: "rVOkE_ZvVwdXAkHJFrWK8g" as Uuid,
};

/** A RaftListener that records all its calls. */
class Recorder implements RaftListener {
  readonly values: string[] = [];
  readonly batches: CommittedBatch[] = [];
  readonly leaders: LeaderAndEpoch[] = [];
  readonly failures: Error[] = [];

  onCommitted(batches: readonly CommittedBatch[]): void {
    for (const batch of batches) {
      this.batches.push(batch);
      this.values.push(...batch.records.map(String));
    }
  }

  onLeaderChange(leader: LeaderAndEpoch): void {
    this.leaders.push(leader);
  }

  onFailure(error: Error): void {
    this.failures.push(error);
  }
}

async function start(world: SimWorld, options = OPTIONS) {
  const process = world.startProcess();
  const driver = await world.run(RaftDriver.open(process, options));
  const recorder = new Recorder();
  await world.run(driver.start(recorder));
  return { driver, recorder, process };
}

const values = (...texts: string[]) => texts.map((text) => Buffer.from(text));

describe("RaftDriver in a single-node cluster", () => {
  test("leads epoch 1 on a fresh disk and delivers commits in order", async () => {
    const world = new SimWorld(1);
    const { driver, recorder } = await start(world);
    expect(driver.leader).toEqual({ leaderId: 1, leaderEpoch: 1 });
    const first = driver.append(1, values("a", "b"));
    const second = driver.append(1, values("c"));
    expect(second.baseOffset).toBe(first.lastOffset + 1);
    await world.run(second.committed);
    expect(recorder.values).toEqual(["a", "b", "c"]);
    expect(driver.highWatermark).toBe(second.lastOffset + 1);
  });

  test("reports a lost recovery point only if it was removed, not after an early crash", async () => {
    const world = new SimWorld(1);
    const warnings: string[] = [];
    const warn = (_fields: object, message: string) => void warnings.push(message);
    const restart = async () => {
      world.losePower();
      const process = world.startProcess();
      const logger = { ...process.logger, warn };
      await world.run(RaftDriver.open({ ...process, logger }, OPTIONS));
      return process;
    };
    await start(world);
    const { disk } = await restart();
    expect(warnings).toEqual([]);

    await world.run(disk.remove(`${DIRECTORY}/recovery-point-offset-checkpoint`));
    await world.run(disk.syncDir(DIRECTORY));
    await restart();
    await restart();
    expect(warnings).toEqual([expect.stringContaining("recovery point checkpoint")]);
  });

  test("persists a new epoch at every start (epoch-monotonic)", async () => {
    const world = new SimWorld(2);
    for (let epoch = 1; epoch <= 4; epoch += 1) {
      const { driver, process } = await start(world);
      expect(driver.leader.leaderEpoch).toBe(epoch);
      const state = await world.run(readQuorumState(process.disk, DIRECTORY));
      expect(state).toEqual({ leaderEpoch: epoch, leaderId: 1, voted: null, hasOthers: false });
      world.losePower();
    }
  });

  test("never reuses an epoch, wherever a power loss interrupts startup (epoch-monotonic)", async () => {
    for (let seed = 0; seed < 60; seed += 1) {
      const world = new SimWorld(seed);
      let ledEpoch = 0;
      for (let round = 0; round < 4; round += 1) {
        const opening = RaftDriver.open(world.startProcess(), OPTIONS);
        const led: number[] = [];
        void opening.then((driver) => led.push(driver.leader.leaderEpoch));
        await world.steps(randomBelow(world.random, 60));
        for (const leaderEpoch of led) {
          expect(leaderEpoch).toBeGreaterThan(ledEpoch);
          ledEpoch = leaderEpoch;
        }
        world.losePower();
      }
      const state = await world.run(readQuorumState(world.startProcess().disk, DIRECTORY));
      world.kill();
      const { driver, recorder } = await start(world);
      expect(driver.leader.leaderEpoch).toBeGreaterThan(ledEpoch);
      // The epoch is durable before its first append, not just before `open` resolves.
      const earlier = recorder.batches.slice(0, -1).map(({ leaderEpoch }) => leaderEpoch);
      expect(state?.leaderEpoch ?? 0).toBeGreaterThanOrEqual(earlier.at(-1) ?? 0);
      // Epochs also never decrease within the log.
      const epochs = recorder.batches.map(({ leaderEpoch }) => leaderEpoch);
      expect(epochs).toEqual([...epochs].sort((a, b) => a - b));
    }
  });

  test("keeps all committed records and a prefix of the rest after a power loss (metadata-always-fsynced)", async () => {
    for (let seed = 0; seed < 60; seed += 1) {
      const world = new SimWorld(seed);
      const sent: string[] = [];
      let committedCount = 0;
      for (let round = 0; round < 3; round += 1) {
        const { driver, recorder } = await start(world);
        expect(recorder.values).toEqual(sent.slice(0, recorder.values.length));
        expect(recorder.values.length).toBeGreaterThanOrEqual(committedCount);
        sent.length = recorder.values.length;
        for (let index = 0; index < 5; index += 1) {
          const pair = [`${round}-${index}-x`, `${round}-${index}-y`];
          sent.push(...pair);
          const { committed } = driver.append(driver.leader.leaderEpoch, values(...pair));
          const count = sent.length;
          committed.then(
            () => (committedCount = count),
            () => undefined,
          );
          await world.steps(randomBelow(world.random, 4));
        }
        await world.steps(randomBelow(world.random, 12));
        world.losePower();
      }
      const { recorder } = await start(world);
      expect(recorder.values).toEqual(sent.slice(0, recorder.values.length));
      expect(recorder.values.length).toBeGreaterThanOrEqual(committedCount);
      // A batch survives completely or not at all.
      expect(recorder.values.length % 2).toBe(0);
      expect(committedCount).toBeGreaterThan(0);
    }
  });

  test("shares fsyncs among concurrent appends", async () => {
    const world = new SimWorld(3);
    const process = world.startProcess();
    let syncCount = 0;
    const disk = new Proxy(process.disk, {
      get: (target, key: keyof typeof process.disk) =>
        key === "open"
          ? async (...args: Parameters<typeof target.open>) => {
              const file = await target.open(...args);
              return { ...file, datasync: () => ((syncCount += 1), file.datasync()) };
            }
          : target[key].bind(target),
    });
    const driver = await world.run(RaftDriver.open({ ...process, disk }, OPTIONS));
    await world.run(driver.start(new Recorder()));
    syncCount = 0;
    const appends = Array.from({ length: 200 }, (_, index) => driver.append(1, values(`${index}`)));
    await world.run(Promise.all(appends.map(({ committed }) => committed)));
    expect(syncCount).toBeGreaterThan(0);
    expect(syncCount).toBeLessThan(10);
  });

  test("rejects appends in another epoch and after close", async () => {
    const world = new SimWorld(4);
    const { driver } = await start(world);
    expect(() => driver.append(2, values("x"))).toThrow(
      expect.objectContaining({ errorName: "NOT_CONTROLLER" }),
    );
    const last = driver.append(1, values("kept"));
    await world.run(driver.close());
    await world.run(last.committed);
    expect(() => driver.append(1, values("x"))).toThrow();
    expect((await start(world)).recorder.values).toEqual(["kept"]);
  });

  test("does not start with a corrupt quorum-state, and continues from the log's epoch once it is removed", async () => {
    const world = new SimWorld(5);
    await start(world);
    await start((world.kill(), world));
    world.kill();
    const { disk } = world.startProcess();
    const path = `${DIRECTORY}/quorum-state`;
    const file = await world.run(disk.open(path));
    await world.run(file.writev([Buffer.from('{"leaderId":')], 0));
    await world.run(file.truncate(12));
    const opening = world.run(RaftDriver.open(world.startProcess(), OPTIONS));
    await expect(opening).rejects.toThrow(QuorumStateError);
    await expect(opening).rejects.toThrow(path);
    await world.run(disk.remove(path));
    expect((await start(world)).driver.leader.leaderEpoch).toBe(3);
  });

  test("detects every bit flip that would change quorum-state (no-vote-without-state)", () => {
    const state = { leaderEpoch: 7, leaderId: 1, voted: null, hasOthers: true };
    const whole = Buffer.from(formatQuorumState(state));
    expect(parseQuorumState(whole.toString(), "quorum-state")).toEqual(state);
    let foundCount = 0;
    for (let bit = 0; bit < 8 * whole.length; bit += 1) {
      const bytes = Buffer.from(whole);
      bytes.writeUInt8(bytes.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3);
      try {
        expect(parseQuorumState(bytes.toString(), "quorum-state"), `bit ${bit}`).toEqual(state);
      } catch (error) {
        if (!(error instanceof QuorumStateError)) throw error;
        foundCount += 1;
      }
    }
    // Only flips in the name of the checksum field may go undetected.
    expect(foundCount).toBeGreaterThanOrEqual(8 * (whole.length - "crc32c".length));
  });

  test("does not start, and truncates nothing, if the log is corrupt below the recovery point", async () => {
    const world = new SimWorld(8);
    const { driver } = await start(world);
    await world.run(driver.append(1, values("a", "b")).committed);
    await world.run(driver.append(1, values("c")).committed);
    await world.run(driver.close());
    world.kill();
    const path = `${DIRECTORY}/00000000000000000000.log`;
    const { disk } = world.startProcess();
    const file = await world.run(disk.open(path));
    const sizeBytes = await world.run(file.size());
    const last = Buffer.alloc(1);
    await world.run(file.read(last, sizeBytes - 1));
    await world.run(file.writev([Buffer.from([last.readUInt8(0) ^ 4])], sizeBytes - 1));
    world.kill();
    const opening = world.run(RaftDriver.open(world.startProcess(), OPTIONS));
    await expect(opening).rejects.toMatchObject({ code: "CORRUPT_METADATA" });
    await expect(opening).rejects.toThrow(/batch checksum mismatch/);
    world.kill();
    const after = await world.run(world.startProcess().disk.open(path));
    expect(await world.run(after.size())).toBe(sizeBytes);
    // Once the byte is restored, the node starts with all its records.
    await world.run(after.writev([last], sizeBytes - 1));
    world.kill();
    expect((await start(world)).recorder.values).toEqual(["a", "b", "c"]);
  });

  test("detects a lost tail that was fsynced more than a second before the crash", async () => {
    const world = new SimWorld(9);
    const { driver } = await start(world);
    await world.run(driver.append(1, values("a")).committed);
    for (const startMs = world.clock.nowMs; world.clock.nowMs < startMs + 1_100;) {
      if ((await world.steps(1)) === 0) break;
    }
    world.kill();
    const { disk } = world.startProcess();
    const file = await world.run(disk.open(`${DIRECTORY}/00000000000000000000.log`));
    await world.run(file.truncate((await world.run(file.size())) - 1));
    world.kill();
    const opening = world.run(RaftDriver.open(world.startProcess(), OPTIONS));
    await expect(opening).rejects.toMatchObject({ code: "CORRUPT_METADATA" });
  });

  test("fails pending appends on a full disk, and leads a new epoch once space is freed", async () => {
    const world = new SimWorld(10);
    const process = world.startProcess();
    const full = fillable(process.disk);
    const failures: string[] = [];
    const driver = await world.run(
      RaftDriver.open(
        { ...process, disk: full.disk },
        { ...OPTIONS, onDiskFailure: ({ code }) => failures.push(code) },
      ),
    );
    const recorder = new Recorder();
    await world.run(driver.start(recorder));
    await world.run(driver.append(1, values("before")).committed);
    full.setFull(true);
    const rejected = driver.append(1, values("rejected"));
    await expect(world.run(rejected.committed)).rejects.toMatchObject({
      errorName: "KAFKA_STORAGE_ERROR",
    });
    expect(() => driver.append(1, values("x"))).toThrow(
      expect.objectContaining({ errorName: "KAFKA_STORAGE_ERROR" }),
    );
    expect(failures).toEqual(["ENOSPC"]);
    expect(recorder.leaders).toHaveLength(1);
    full.setFull(false);
    await world.run(driver.log.recover());
    while (recorder.leaders.length === 1 && (await world.steps(1)) > 0);
    expect(recorder.leaders).toHaveLength(2);
    // An observer may have read the rejected append, so its offsets must not be reused in the same
    // epoch.
    expect(recorder.leaders.at(-1)).toEqual({ leaderId: 1, leaderEpoch: 2 });
    expect(() => driver.append(1, values("x"))).toThrow(KafkaError);
    const { committed } = driver.append(2, values("after"));
    await world.run(committed);
    expect(recorder.failures).toHaveLength(1);
    expect(recorder.values.filter((value) => value !== "rejected")).toEqual(["before", "after"]);
    const delivered = [...recorder.values];
    await world.run(driver.close());
    world.kill();
    expect((await start(world)).recorder.values).toEqual(delivered);
  });

  test("removes a snapshot that does not fit on the disk and keeps the log usable", async () => {
    const world = new SimWorld(11);
    const process = world.startProcess();
    const disk = new FaultyDisk({ disk: process.disk, clock: process.clock });
    const failures: string[] = [];
    const onDiskFailure = ({ code }: DiskError) => failures.push(code);
    const options = { ...OPTIONS, onDiskFailure };
    const driver = await world.run(RaftDriver.open({ ...process, disk }, options));
    await world.run(driver.start(new Recorder()));
    await world.run(driver.append(1, values("a")).committed);
    const take = () => world.run(driver.createSnapshot(driver.highWatermark, 1, values("a")));
    const isOfSnapshot = (name: string) => /^\d+-\d+\.checkpoint/.test(name);
    const fault = { kind: "error", code: "ENOSPC" } as const;
    disk.setRules([{ operations: ["writev"], path: "*.checkpoint.part", fault }]);
    expect(await take()).toBe(false);
    expect((await world.run(disk.list(DIRECTORY))).filter(isOfSnapshot)).toEqual([]);
    await world.run(driver.append(1, values("b")).committed);
    expect(await take()).toBe(true);
    expect((await world.run(disk.list(DIRECTORY))).filter(isOfSnapshot)).toHaveLength(1);
    expect(failures).toEqual([]);
  });

  test("recovers from a full disk while the recovery point checkpoint is being written", async () => {
    const { clock, dependencies } = logWorld();
    const memory = new MemoryDisk();
    await memory.mkdir("/data");
    const disk = new FaultyDisk({ disk: memory, clock });
    const failures: string[] = [];
    const driver = await RaftDriver.open(
      { ...dependencies, disk, random: new SeededRandom(1) },
      { ...OPTIONS, logDirectory: "/data", onDiskFailure: ({ code }) => failures.push(code) },
    );
    await driver.start(new Recorder());
    const late = { kind: "delay", ms: 1_000 } as const;
    disk.setRules([
      { operations: ["datasync"], path: "*checkpoint.tmp", fault: late },
      { operations: ["writev"], path: "*.log", fault: { kind: "error", code: "ENOSPC" } },
    ]);
    // The checkpoint write starts now, and its fsync is slow.
    await clock.jump(1_000);
    await expect(driver.append(1, values("rejected")).committed).rejects.toThrow(KafkaError);
    const recovering = driver.log.recover();
    await settle();
    for (let seconds = 0; seconds < 3; seconds += 1) await clock.jump(1_000);
    await recovering;
    expect(failures).toEqual(["ENOSPC"]);
    await driver.append(2, values("after")).committed;
    await driver.close();
  });

  test("rejects another node's directory", async () => {
    const world = new SimWorld(6);
    await start(world);
    world.kill();
    const opening = world.run(RaftDriver.open(world.startProcess(), { ...OPTIONS, nodeId: 2 }));
    await expect(opening).rejects.toThrow(/belongs to node 1, but this is node 2/);
  });

  test("commits nothing after a failed fsync and reports it once (fsync-failure-is-final)", async () => {
    const world = new SimWorld(7);
    const process = world.startProcess();
    const { disk, breakSyncs } = breakable(process.disk);
    const driver = await world.run(RaftDriver.open({ ...process, disk }, OPTIONS));
    const recorder = new Recorder();
    await world.run(driver.start(recorder));
    breakSyncs();
    const { committed } = driver.append(1, values("lost"));
    await expect(world.run(committed)).rejects.toMatchObject({ errorName: "KAFKA_STORAGE_ERROR" });
    expect(recorder.failures).toHaveLength(1);
    expect(recorder.values).toEqual([]);
    expect(() => driver.append(1, values("more"))).toThrow();
  });
});
