import { must } from "../../base/assert.ts";
import {
  type Disk,
  DiskError,
  type DiskFile,
  type DiskLock,
  type DiskSpace,
  type OpenOptions,
} from "../../base/disk.ts";
import { randomBelow, type Random } from "../../base/random.ts";
import { directoriesOf } from "../../storage/disk/name-tree.ts";
import { VolatileDisk } from "../../storage/disk/volatile-disk.ts";
import type { VolatileRoot } from "../../storage/disk/volatile-root.ts";
import { MemoryDisk } from "./memory-disk.ts";
import { type Survival, surviveBytes, survivingNames } from "./power-loss.ts";
import { ProcessClock, type SimClock } from "./clock.ts";

export interface SimDiskOptions {
  readonly directories: readonly string[];
  /** Age at which the simulated kernel writes dirty pages back without an fsync. */
  readonly writebackAgeMs: number;
}

/**
 * Max latency in milliseconds, as [usual, rare]. One operation in a hundred uses the second bound.
 */
const DELAYS = {
  call: [0.05, 5],
  device: [0.4, 60],
} as const;

/**
 * The disk of a simulated machine, in three layers: durable storage (MemoryDisk), the kernel's page
 * cache (VolatileDisk, which real processes also use), and one view per process (`process`). Every
 * call has a seeded random latency, so calls complete in random order.
 */
export class SimDisk {
  readonly durable = new MemoryDisk();
  readonly #clock: SimClock;
  readonly #random: Random;
  readonly #options: SimDiskOptions;
  readonly #locks = new Map<string, ProcessDisk>();
  #forkCount = 0;
  #kernel: {
    readonly clock: ProcessClock;
    readonly device: ProcessDisk;
    readonly cache: VolatileDisk;
  };

  constructor(
    dependencies: { readonly clock: SimClock; readonly random: Random },
    options: SimDiskOptions,
  ) {
    this.#clock = dependencies.clock;
    this.#random = dependencies.random;
    this.#options = options;
    for (const directory of options.directories) void this.durable.mkdir(directory);
    this.#kernel = this.#bootKernel();
  }

  /** Unsynced bytes in the page cache, which a power loss could destroy. */
  get dirtyBytes(): number {
    return this.#kernel.cache.dirtyBytes;
  }

  /** Creates the view of the disk for a new process. */
  process(): ProcessDisk {
    return new ProcessDisk(this.#kernel.cache, {
      delay: this.#delays("call"),
      random: this.#fork("process"),
      locks: this.#locks,
    });
  }

  /**
   * Simulates a power loss and reboot: a random part of the unsynced changes survives. The caller
   * must kill the machine's processes first. Returns the outcome for each dirty file.
   */
  powerOff(): { readonly path: string; readonly survival: Survival }[] {
    const { device, clock, cache } = this.#kernel;
    device.kill();
    clock.kill();
    const outcomes = cache.roots.flatMap((root) => this.#survive(root));
    this.#kernel = this.#bootKernel();
    return outcomes;
  }

  #survive(root: VolatileRoot): { path: string; survival: Survival }[] {
    const { tree } = root;
    for (const change of survivingNames(tree.journal, this.#random)) {
      // A directory whose contents were fsynced before its own entry goes to a temporary location,
      // which the next start cleans up.
      for (const directory of directoriesOf(change)) {
        if (directory.location !== null) continue;
        const location = tree.temporaryLocation();
        void this.durable.mkdir(
          must(tree.locationPath(location), "the root directory must have a location"),
        );
        directory.location = location;
      }
      const step = tree.stepFor(change);
      switch (step.kind) {
        case "create-file":
          this.durable.openNow(step.path, { create: true });
          break;
        case "create-directory":
          void this.durable.mkdir(step.path);
          break;
        case "rename":
          void this.durable.rename(step.from, step.to);
          break;
        case "remove":
          void this.durable.remove(step.path);
          break;
      }
      tree.settle(change);
    }
    return [...root.cachedFiles()].flatMap(({ path, layers }) => {
      const survival = surviveBytes(layers, this.durable.openNow(path), this.#random);
      return survival === null ? [] : [{ path, survival }];
    });
  }

  #bootKernel() {
    const clock = new ProcessClock(this.#clock);
    const device = new ProcessDisk(this.durable, {
      delay: this.#delays("device"),
      random: this.#fork("device"),
      locks: new Map(),
    });
    const cache = new VolatileDisk(
      { disk: device, clock, random: this.#fork("writeback") },
      {
        directories: this.#options.directories,
        ageMs: this.#options.writebackAgeMs,
        capacityBytes: Infinity,
      },
    );
    return { clock, device, cache };
  }

  /** Creates an independent random source, so that each process and each boot has its own. */
  #fork(name: string): Random {
    this.#forkCount += 1;
    return this.#random.fork(`${name}-${this.#forkCount}`);
  }

  #delays(kind: keyof typeof DELAYS): (run: () => void) => void {
    const [usualMs, rareMs] = DELAYS[kind];
    const random = this.#fork(kind);
    return (run) => {
      const isRare = randomBelow(random, 100) === 0;
      const fraction = random.uint32() / 2 ** 32;
      this.#clock.schedule("io", (isRare ? rareMs : usualMs) * fraction + 0.001, run);
    };
  }
}

interface ProcessDiskOptions {
  readonly delay: (run: () => void) => void;
  readonly random: Random;
  readonly locks: Map<string, ProcessDisk>;
}

/**
 * One process's view of a disk, on which every asynchronous call takes effect after a delay. After
 * `kill`, no call settles, each write in flight is applied fully, partly or not at all, and files
 * and locks are released.
 */
export class ProcessDisk implements Disk {
  readonly #inner: Disk;
  readonly #options: ProcessDiskOptions;
  readonly #openFiles = new Set<DiskFile>();
  readonly #writesInFlight = new Set<{
    readonly file: DiskFile;
    readonly buffers: readonly Uint8Array[];
    readonly position: number;
  }>();
  #isDead = false;

  constructor(inner: Disk, options: ProcessDiskOptions) {
    this.#inner = inner;
    this.#options = options;
  }

  async open(path: string, options?: OpenOptions): Promise<DiskFile> {
    const inner = await this.#later(() => this.#inner.open(path, options));
    this.#openFiles.add(inner);
    return this.#file(inner);
  }

  rename(from: string, to: string): Promise<void> {
    return this.#later(() => this.#inner.rename(from, to));
  }

  remove(path: string): Promise<void> {
    return this.#later(() => this.#inner.remove(path));
  }

  mkdir(path: string): Promise<void> {
    return this.#later(() => this.#inner.mkdir(path));
  }

  list(path: string): Promise<readonly string[]> {
    return this.#later(() => this.#inner.list(path));
  }

  syncDir(path: string): Promise<void> {
    return this.#later(() => this.#inner.syncDir(path));
  }

  statfs(path: string): Promise<DiskSpace> {
    return this.#later(() => this.#inner.statfs(path));
  }

  lock(directory: string): Promise<DiskLock> {
    const { locks } = this.#options;
    return this.#later(() => {
      if (locks.has(directory)) return Promise.reject(new DiskError("EBUSY", directory, "lock"));
      locks.set(directory, this);
      return {
        release: () =>
          this.#later(() => {
            if (locks.get(directory) === this) locks.delete(directory);
          }),
      };
    });
  }

  kill(): void {
    this.#isDead = true;
    const { random, locks } = this.#options;
    for (const { file, buffers, position } of this.#writesInFlight) {
      const bytes = Buffer.concat(buffers);
      const doneBytes = [0, randomBelow(random, bytes.length + 1), bytes.length];
      const writtenBytes = must(doneBytes[randomBelow(random, 3)], "the index must be in range");
      if (writtenBytes > 0) void file.writev([bytes.subarray(0, writtenBytes)], position);
    }
    for (const file of this.#openFiles) void file.close();
    for (const [directory, owner] of locks) if (owner === this) locks.delete(directory);
  }

  #file(inner: DiskFile): DiskFile {
    return {
      path: inner.path,
      read: (target, position) => this.#later(() => inner.read(target, position)),
      writev: (buffers, position) => {
        const write = { file: inner, buffers, position };
        this.#writesInFlight.add(write);
        return this.#later(() => {
          this.#writesInFlight.delete(write);
          return inner.writev(buffers, position);
        });
      },
      // NodeDisk writes most batches synchronously, and the others on the thread pool.
      tryWritev: (buffers, position) =>
        !this.#isDead &&
        randomBelow(this.#options.random, 3) > 0 &&
        inner.tryWritev?.(buffers, position) === true,
      // The fsync starts immediately, so that it covers no later write. Only its completion is
      // delayed.
      datasync: () => this.#alive(inner.datasync()).then((value) => this.#later(() => value)),
      truncate: (length) => this.#later(() => inner.truncate(length)),
      size: () => this.#later(() => inner.size()),
      close: () =>
        this.#later(() => {
          this.#openFiles.delete(inner);
          return inner.close();
        }),
    };
  }

  #later<T>(call: () => T | Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#options.delay(() => {
        if (!this.#isDead) this.#settle(Promise.resolve(call()), resolve, reject);
      });
    });
  }

  #alive<T>(promise: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => this.#settle(promise, resolve, reject));
  }

  /** Forwards the outcome of a call, unless the process has been killed. */
  #settle<T>(
    outcome: Promise<T>,
    resolve: (value: T) => void,
    reject: (error: unknown) => void,
  ): void {
    outcome.then(
      (value) => {
        if (!this.#isDead) resolve(value);
      },
      (error: unknown) => {
        if (!this.#isDead) reject(error);
      },
    );
  }
}
