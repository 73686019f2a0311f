import { resolve } from "node:path";
import { assert } from "../../base/assert.ts";
import { type Clock, delay, type Timer } from "../../base/clock.ts";
import {
  type Disk,
  DiskError,
  type DiskFile,
  type DiskLock,
  type DiskSpace,
  type OpenOptions,
} from "../../base/disk.ts";
import type { Random } from "../../base/random.ts";
import { namesBelow } from "./name-tree.ts";
import { readPageCache, removePageCache } from "./page-cache-file.ts";
import type { SyncFiles } from "./sync-files.ts";
import { VolatileRoot } from "./volatile-root.ts";

export interface VolatileDiskDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  /** Used to shuffle the order in which pages are written back. */
  readonly random: Random;
}

export interface VolatileDiskOptions {
  /**
   * The directories whose writes stay in the emulated page cache until fsync. Other paths go
   * straight to the inner disk.
   */
  readonly directories: readonly string[];
  /** `holdfast.disk.page.cache.age.ms`: data that has been dirty for longer is written back. */
  readonly ageMs: number;
  /**
   * `holdfast.disk.page.cache.bytes`: writers block above this many dirty bytes. Writeback starts
   * at half of it.
   */
  readonly capacityBytes: number;
}

/** Retry interval for writeback while the inner disk is full. */
const DISK_FULL_RETRY_MS = 1_000;

/**
 * A Disk that emulates the page cache in process memory, so that a test can simulate a power loss.
 *
 * Unsynced writes, truncations, creations, renames and removals disappear with the process, unless
 * background writeback happened to reach the inner disk first, or `persist` was called.
 */
export class VolatileDisk implements Disk {
  readonly #inner: Disk;
  readonly #clock: Clock;
  readonly #options: VolatileDiskOptions;
  readonly #roots: readonly VolatileRoot[];
  /** Set by `persist`. */
  #syncFiles: SyncFiles | null = null;
  /**
   * The locks that protect the page cache files, by directory. They are held until `flushAll`, and
   * lent to the callers of `lock`.
   */
  readonly #locks = new Map<string, { readonly lock: DiskLock; isLent: boolean }>();
  #dirtyBytes = 0;
  #writebackTimer: Timer | null = null;
  #isWritingBack = false;
  #isClosed = false;
  readonly #waitingWriters: (() => void)[] = [];

  constructor(dependencies: VolatileDiskDependencies, options: VolatileDiskOptions) {
    this.#inner = dependencies.disk;
    this.#clock = dependencies.clock;
    this.#options = options;
    const owner = {
      dirtyBytes: () => this.#dirtyBytes,
      onDirtyBytes: (change: number) => this.#onDirtyBytes(change),
      onDirty: () => this.#armWriteback(),
      // Above half of the capacity, `#admit` must start the writeback.
      hasSpareCapacity: (bytes: number) =>
        this.#dirtyBytes + bytes <= options.capacityBytes / 2 && this.#waitingWriters.length === 0,
      admit: (write: () => void) => this.#admit(write),
    };
    this.#roots = options.directories.map(
      (path) => new VolatileRoot({ ...dependencies, owner }, resolve(path)),
    );
  }

  /** Number of dirty bytes, which a power loss would lose. */
  get dirtyBytes(): number {
    return this.#dirtyBytes;
  }

  /** The cached directories. Exposed for code that decides what survives a simulated power loss. */
  get roots(): readonly VolatileRoot[] {
    return this.#roots;
  }

  open(path: string, options: OpenOptions = {}): Promise<DiskFile> {
    const at = this.#locate(path);
    return at === null ? this.#inner.open(path, options) : at.root.open(path, at.names, options);
  }

  async rename(from: string, to: string): Promise<void> {
    const source = this.#locate(from);
    const target = this.#locate(to);
    if (source === null && target === null) return this.#inner.rename(from, to);
    if (source === null || source.root !== target?.root)
      throw new DiskError("EXDEV", from, "rename");
    return source.root.rename(from, source.names, target.names);
  }

  remove(path: string): Promise<void> {
    const at = this.#locate(path);
    return at === null || at.names.length === 0
      ? this.#inner.remove(path)
      : at.root.remove(path, at.names);
  }

  mkdir(path: string): Promise<void> {
    const at = this.#locate(path);
    return at === null || at.names.length === 0
      ? this.#inner.mkdir(path)
      : at.root.mkdir(path, at.names);
  }

  list(path: string): Promise<readonly string[]> {
    const at = this.#locate(path);
    return at === null ? this.#inner.list(path) : at.root.list(path, at.names);
  }

  syncDir(path: string): Promise<void> {
    const at = this.#locate(path);
    return at === null ? this.#inner.syncDir(path) : at.root.syncDir(path, at.names);
  }

  statfs(path: string): Promise<DiskSpace> {
    const at = this.#locate(path);
    return at === null ? this.#inner.statfs(path) : at.root.statfs();
  }

  lock(directory: string): Promise<DiskLock> {
    const root = this.#roots.find(({ path }) => path === resolve(directory));
    return root === undefined || this.#syncFiles === null
      ? this.#inner.lock(directory)
      : this.#lendLock(root, this.#syncFiles);
  }

  /**
   * Makes unsynced changes survive the process. The first `lock` of each directory then reloads the
   * page cache file that a previous process left there, and starts recording to a new one. Lock a
   * directory before any other use of it.
   */
  persist(files: SyncFiles): void {
    this.#syncFiles = files;
  }

  /**
   * Flushes all dirty state to the inner disk, removes the page cache files, and stops background
   * writeback.
   */
  async flushAll(): Promise<void> {
    this.#isClosed = true;
    this.#writebackTimer?.cancel();
    this.#writebackTimer = null;
    try {
      for (const root of this.#roots) await root.flushAll();
    } finally {
      for (const { lock } of this.#locks.values()) await lock.release();
      this.#locks.clear();
    }
  }

  async #lendLock(root: VolatileRoot, files: SyncFiles): Promise<DiskLock> {
    const held = this.#locks.get(root.path) ?? {
      lock: await this.#attach(root, files),
      isLent: false,
    };
    this.#locks.set(root.path, held);
    if (held.isLent) throw new DiskError("EDEADLK", root.path, "lock");
    held.isLent = true;
    return {
      ignoresCase: held.lock.ignoresCase === true,
      release: () => {
        held.isLent = false;
        return Promise.resolve();
      },
    };
  }

  /** Locks the directory and takes over its page cache file. */
  async #attach(root: VolatileRoot, files: SyncFiles): Promise<DiskLock> {
    const lock = await this.#inner.lock(root.path);
    try {
      const saved = readPageCache(files, root.path);
      if (saved === null) removePageCache(files, root.path);
      else await root.reload(saved);
      root.persistTo(files);
      return lock;
    } catch (error) {
      await lock.release();
      throw error;
    }
  }

  #locate(path: string): { root: VolatileRoot; names: string[] } | null {
    // Normalize the path, so that other spellings ("./data", "data") cannot bypass the cache.
    const absolute = resolve(path);
    for (const root of this.#roots) {
      const names = namesBelow(root.path, absolute);
      if (names !== null) return { root, names };
    }
    return null;
  }

  #onDirtyBytes(change: number): void {
    this.#dirtyBytes += change;
    assert(this.#dirtyBytes >= 0, "Dirty byte count is negative");
    if (change < 0) this.#wakeWriters();
  }

  /**
   * Runs `write` immediately if the cache has capacity, and otherwise queues it until writeback
   * frees some.
   */
  #admit(write: () => void): Promise<void> {
    const { capacityBytes } = this.#options;
    return new Promise((settle, reject) => {
      const attempt = (): void => {
        try {
          write();
          settle();
        } catch (error) {
          reject(error instanceof Error ? error : new Error(String(error)));
        }
      };
      if (this.#dirtyBytes < capacityBytes && this.#waitingWriters.length === 0) attempt();
      else this.#waitingWriters.push(attempt);
      if (this.#dirtyBytes > capacityBytes / 2) void this.#writeBack();
    });
  }

  #wakeWriters(): void {
    // If writeback is failing, capacity may never free up. Let the writers through; their next
    // fsync reports the error.
    while (this.#dirtyBytes < this.#options.capacityBytes || this.#isStuck()) {
      const write = this.#waitingWriters.shift();
      if (write === undefined) return;
      write();
    }
  }

  #isStuck(): boolean {
    return this.#roots.some((root) => root.hasFailed || root.isFull);
  }

  #armWriteback(): void {
    // An armed timer already covers older data, so newly dirtied data cannot be due before it.
    if (this.#isClosed || this.#isWritingBack || this.#writebackTimer !== null) return;
    const oldestMs = Math.min(...this.#roots.map((root) => root.dirtySinceMs()));
    if (oldestMs === Infinity || this.#options.ageMs === Infinity) return;
    const delayMs = Math.max(1, oldestMs + this.#options.ageMs - this.#clock.nowMs());
    this.#writebackTimer = this.#clock.after(delayMs, () => {
      this.#writebackTimer = null;
      void this.#writeBack();
    });
  }

  /**
   * Writes back data older than `ageMs`, and also newer data while more than half of the cache is
   * dirty.
   */
  async #writeBack(): Promise<void> {
    if (this.#isWritingBack) return;
    this.#isWritingBack = true;
    const { ageMs, capacityBytes } = this.#options;
    let hasMore = true;
    while (hasMore && !this.#isClosed) {
      const isUnderPressure = this.#dirtyBytes > capacityBytes / 2;
      const nowMs = this.#clock.nowMs();
      // Use the same sum as when the timer was armed, or rounding could re-arm it with no delay.
      const isOld = (sinceMs: number): boolean => isUnderPressure || sinceMs + ageMs <= nowMs;
      hasMore = false;
      for (const root of this.#roots) {
        if (await root.maybeWriteBack(isOld)) hasMore = true;
      }
      if (!this.#roots.some((root) => root.isFull)) continue;
      this.#wakeWriters();
      await delay(this.#clock, DISK_FULL_RETRY_MS);
    }
    this.#isWritingBack = false;
    this.#wakeWriters();
    this.#armWriteback();
  }
}
