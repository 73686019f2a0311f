import { eventLoopTick } from "../../../src/base/clock.ts";
import type { Disk, DiskSpace } from "../../../src/base/disk.ts";
import { SILENT_LOGGER } from "../../../src/base/logger.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { TimerQueue } from "../../../src/base/timer-queue.ts";
import { must } from "../../../src/base/assert.ts";
import { RaftDriver } from "../../../src/raft/driver.ts";
import { InlineOffload } from "../../../src/server/process/offload.ts";
import { startWhenDiskHasSpace } from "../../../src/server/process/start-when-disk-has-space.ts";
import { MemoryDisk } from "../../../src/sim/runtime/memory-disk.ts";
import { type DiskCall, FaultyDisk } from "../../../src/storage/disk/faulty-disk.ts";
import { LogManager } from "../../../src/storage/manager/log-manager.ts";
import { VolatileDisk } from "../../../src/storage/disk/volatile-disk.ts";
import { ManualClock } from "../../support/manual-clock.ts";

export const DIRECTORIES = ["/a", "/b"] as const;

const CLEANER = {
  backoffMs: 1_000,
  dedupeBufferBytes: 1 << 20,
  maxBytesPerSecond: Infinity,
};

/**
 * The storage layer of one process: the log manager, and the metadata log in the first directory.
 */
export interface StorageProcess {
  readonly manager: LogManager;
  readonly raft: RaftDriver;
  readonly timers: TimerQueue;
  /** The values that the metadata log has delivered as committed. */
  readonly committed: Set<string>;
}

/**
 * Simulated time after which an operation counts as stuck. It allows for a start that waits for
 * disk space.
 */
const STUCK_AFTER_MS = 30_000;

/** An operation of the storage layer never completed. */
export class StuckError extends Error {
  override readonly name = "StuckError";
}

/** A device whose free space another process can take. */
class SharedDevice extends MemoryDisk {
  /** Whether statfs reports no free space. Writes still succeed. */
  isFull = false;

  override async statfs(): Promise<DiskSpace> {
    const space = await super.statfs();
    return this.isFull ? { ...space, usableBytes: 0 } : space;
  }
}

/**
 * A simulated machine with a durable device, a page cache on top of it, and a fault-injecting disk
 * on top of that. It outlives its processes.
 */
export class Machine {
  readonly device = new SharedDevice();
  readonly clock = new ManualClock({ startMs: 1_000 });
  /** Injects faults between the page cache and the device. */
  readonly faultyDevice = new FaultyDisk({ disk: this.device, clock: this.clock });
  /** The disk that the current process uses. */
  disk: FaultyDisk;
  /** The files as the current process sees them. Calls are neither recorded nor given faults. */
  pageCache: Disk = this.device;
  /** Called with the new disk after each power loss. */
  onBoot: (disk: FaultyDisk) => void = () => undefined;
  /** The size of each log directory's reserve from the next start on. 0 disables it. */
  reserveBytes = 0;
  #onCall: ((call: DiskCall) => void) | null = null;
  #processCount = 0;
  #bootCount = 0;

  constructor() {
    this.disk = this.#boot();
  }

  /** Reports every later disk call to `onCall`. Capturing the call sites is slow. */
  record(onCall: (call: DiskCall) => void): void {
    this.#onCall = onCall;
    this.disk.setRecorder(onCall);
  }

  /** Number of boots so far, including the first. */
  get bootCount(): number {
    return this.#bootCount;
  }

  /** Number of processes started so far. */
  get processCount(): number {
    return this.#processCount;
  }

  /**
   * Opens the log directories and the metadata log as the broker does, and fails in the same cases.
   */
  async start(): Promise<StorageProcess> {
    this.#processCount += 1;
    const { clock, disk } = this;
    const running = await this.run(
      startWhenDiskHasSpace(
        { clock, disk, logger: SILENT_LOGGER },
        { directory: DIRECTORIES[0], isWanted: () => true },
        () => this.#start(new TimerQueue(clock)),
      ),
    );
    return must(running, "the start must not be cancelled");
  }

  /** Shuts the process down cleanly. */
  async stop(running: StorageProcess): Promise<void> {
    await this.run(running.raft.close());
    await this.run(running.manager.close(1));
    running.timers.close();
  }

  /** Simulates a power loss and a reboot. Unsynced data is lost. */
  async powerOff(): Promise<void> {
    await this.ticks(20);
    // Cut the old process off from the device.
    this.disk.setRecorder(null);
    this.disk.setFaultListener(() => undefined);
    this.disk.setRules([{ times: Infinity, fault: { kind: "error", code: "ENXIO" } }]);
    this.disk = this.#boot();
    this.onBoot(this.disk);
    await this.ticks(20);
  }

  /** Advances simulated time in steps of one second. */
  async pass(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += 1_000) {
      await this.clock.jump(Math.min(1_000, ms - passed));
    }
  }

  async ticks(count: number): Promise<void> {
    for (let tick = 0; tick < count; tick += 1) await eventLoopTick();
  }

  /**
   * Awaits a promise while advancing simulated time. Rejects with StuckError if it never settles.
   */
  async run<T>(promise: Promise<T>): Promise<T> {
    const state = { isSettled: false };
    const settle = (): void => {
      state.isSettled = true;
    };
    promise.then(settle, settle);
    const startMs = this.clock.nowMs();
    while (this.clock.nowMs() - startMs < STUCK_AFTER_MS) {
      for (let tick = 0; tick < 50; tick += 1) {
        await eventLoopTick();
        if (state.isSettled) return promise;
      }
      await this.clock.jump(20);
    }
    throw new StuckError("An operation did not complete", { cause: new Error().stack });
  }

  async #start(timers: TimerQueue): Promise<StorageProcess> {
    const { clock, disk, reserveBytes } = this;
    const logger = SILENT_LOGGER;
    const random = new SeededRandom(this.#processCount);
    const offload = new InlineOffload();
    const closers: (() => Promise<void>)[] = [];
    try {
      const manager = await LogManager.open(
        { disk, clock, logger, timers, random, offload },
        { logDirs: DIRECTORIES, nodeId: 1, clusterId: null, cleaner: CLEANER, reserveBytes },
      );
      closers.push(() => manager.close(null));
      manager.setReplicaRoleSource(() => "leader");
      const raft = await RaftDriver.open(
        { disk, clock, logger, timers, random },
        {
          logDirectory: DIRECTORIES[0],
          nodeId: 1,
          directoryId: must(
            manager.directories[0]?.directoryId,
            "the first directory must be open",
          ),
          onDiskFailure: (error) => manager.onDiskFailure(DIRECTORIES[0], error),
        },
      );
      closers.push(() => raft.close());
      manager.adopt(raft.log);
      const committed = new Set<string>();
      await raft.start({
        onCommitted: (batches) => {
          for (const { records } of batches)
            for (const value of records) committed.add(String(value));
        },
        onLeaderChange: () => undefined,
        onFailure: () => undefined,
      });
      return { manager, raft, timers, committed };
    } catch (error) {
      for (const close of closers.reverse()) await close();
      timers.close();
      throw error;
    }
  }

  #boot(): FaultyDisk {
    this.#bootCount += 1;
    // A dead process's locks are released.
    this.device.freeLocks();
    const { clock } = this;
    this.pageCache = new VolatileDisk(
      { disk: this.faultyDevice, clock, random: new SeededRandom(3) },
      { directories: DIRECTORIES, ageMs: Infinity, capacityBytes: Infinity },
    );
    const disk = new FaultyDisk({ disk: this.pageCache, clock });
    disk.setRecorder(this.#onCall);
    return disk;
  }
}
