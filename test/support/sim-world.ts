import type { Disk } from "../../src/base/disk.ts";
import { SILENT_LOGGER } from "../../src/base/logger.ts";
import { type Random, SeededRandom } from "../../src/base/random.ts";
import { TimerQueue } from "../../src/base/timer-queue.ts";
import { ProcessClock, SimClock } from "../../src/sim/runtime/clock.ts";
import { type ProcessDisk, SimDisk } from "../../src/sim/runtime/disk.ts";
import { FaultyDisk } from "../../src/storage/disk/faulty-disk.ts";
import type { NewFaultRule } from "../../src/storage/disk/fault-rules.ts";
import { drained, ManualClock } from "./manual-clock.ts";

export const LOG_DIRECTORY = "/data";

/** Fault rule for a full disk: writes and file creations fail with ENOSPC. */
export const DISK_FULL: NewFaultRule = {
  operations: ["create", "writev"],
  times: Infinity,
  fault: { kind: "error", code: "ENOSPC" },
};

/** Fault rule for a dying device: file fsyncs fail with EIO. */
export const FSYNC_FAILS: NewFaultRule = {
  operations: ["datasync"],
  times: Infinity,
  fault: { kind: "error", code: "EIO" },
};

/** Max events that `SimLoop.run` waits for one promise, so that a livelock fails instead of hanging. */
const MAX_EVENTS_PER_RUN = 100_000;

/** The ports of one simulated process. */
export interface SimProcess {
  readonly disk: ProcessDisk;
  readonly clock: ProcessClock;
  readonly timers: TimerQueue;
  readonly random: Random;
  readonly logger: typeof SILENT_LOGGER;
}

/** A simulated machine with one disk, which runs one process at a time. */
export class SimHost {
  readonly disk: SimDisk;
  readonly #clock: SimClock;
  #process: SimProcess | null = null;

  /** The kernel writes dirty pages back once they are `writebackAgeMs` old. */
  constructor(clock: SimClock, diskRandom: Random, writebackAgeMs = 1_000) {
    this.#clock = clock;
    this.disk = new SimDisk(
      { clock, random: diskRandom },
      { directories: [LOG_DIRECTORY], writebackAgeMs },
    );
  }

  /** Starts a new process. The caller must have killed the previous one if it uses the disk. */
  startProcess(random: Random): SimProcess {
    const clock = new ProcessClock(this.#clock);
    const timers = new TimerQueue(clock);
    this.#process = { disk: this.disk.process(), clock, timers, random, logger: SILENT_LOGGER };
    return this.#process;
  }

  /** Kills the process as with kill -9. The page cache survives. */
  kill(): void {
    this.#process?.disk.kill();
    this.#process?.clock.kill();
    this.#process = null;
  }

  /** Kills the process and loses the page cache. */
  losePower(): void {
    this.kill();
    this.disk.powerOff();
  }
}

/** An event loop in virtual time, which a test drives one event at a time. */
export class SimLoop {
  readonly clock = new SimClock();

  /** Runs events until the promise settles, and returns its result. */
  readonly run = async <T>(promise: Promise<T>): Promise<T> => {
    const state = { isSettled: false };
    const onSettled = () => (state.isSettled = true);
    promise.then(onSettled, onSettled);
    await drained();
    for (let count = 0; !state.isSettled; count += 1) {
      if (count === MAX_EVENTS_PER_RUN) throw new Error("The promise did not settle");
      await this.step();
    }
    return promise;
  };

  /** Runs the next event. Throws if there is none, since the test would then wait forever. */
  async step(): Promise<void> {
    if ((await this.steps(1)) === 0) throw new Error("The simulation has no events left");
  }

  /** Runs up to `maxCount` events with their promise callbacks, and returns how many ran. */
  readonly steps = async (maxCount: number): Promise<number> => {
    for (let count = 0; count < maxCount; count += 1) {
      const event = this.clock.next();
      if (event === null) return count;
      event();
      await drained();
    }
    return maxCount;
  };
}

/** A simulation with a single machine. */
export class SimWorld extends SimLoop {
  readonly random: Random;
  readonly #host: SimHost;
  #startCount = 0;

  constructor(
    seed: number,
    disk: { readonly random?: Random; readonly writebackAgeMs?: number } = {},
  ) {
    super();
    this.random = new SeededRandom(seed);
    this.#host = new SimHost(
      this.clock,
      disk.random ?? this.random.fork("disk"),
      disk.writebackAgeMs,
    );
  }

  get disk(): SimDisk {
    return this.#host.disk;
  }

  startProcess(): SimProcess {
    this.#startCount += 1;
    return this.#host.startProcess(this.random.fork(`process-${this.#startCount}`));
  }

  kill(): void {
    this.#host.kill();
  }

  losePower(): void {
    this.#host.losePower();
  }
}

/** Creates a machine for storage tests. By default, only fsync makes its data durable. */
export function diskWorld(seed: number, writebackAgeMs = Infinity): SimWorld {
  return new SimWorld(seed, { random: new SeededRandom(seed), writebackAgeMs });
}

/** Wraps a disk so that its file fsyncs fail once `breakSyncs` is called. */
export function breakable(inner: Disk): { readonly disk: Disk; readonly breakSyncs: () => void } {
  const disk = new FaultyDisk({ disk: inner, clock: new ManualClock() });
  return { disk, breakSyncs: () => disk.setRules([FSYNC_FAILS]) };
}

/** Wraps a disk so that a test can make it full, and free it again. */
export function fillable(inner: Disk): { readonly disk: Disk; setFull(isFull: boolean): void } {
  const disk = new FaultyDisk({ disk: inner, clock: new ManualClock() });
  return { disk, setFull: (isFull) => disk.setRules(isFull ? [DISK_FULL] : []) };
}
