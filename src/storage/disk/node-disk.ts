import fs from "node:fs";
import { dirname, resolve } from "node:path";
import { type Clock, nextPoll, SystemClock } from "../../base/clock.ts";
import {
  type Disk,
  DiskError,
  type DiskFile,
  type DiskLock,
  type DiskSpace,
  isNotFound,
  type OpenOptions,
  PRIVATE_FILE_MODE,
} from "../../base/disk.ts";
import { type Random, SystemRandom } from "../../base/random.ts";
import { skipBytes } from "../../base/vectors.ts";
import { takeDirectoryLock, takeLocalLock } from "./directory-lock.ts";
import { type Callback, codeOf, DirectoryQueues, runQueued, toDiskError } from "./io-queues.ts";
import { ignoresCase, LOCK_FILES, maybeFlock } from "./lock-files.ts";
import { writeLostPages } from "./lost-pages.ts";
import { type NameCalls, POOLED_NAME_CALLS } from "./name-calls.ts";
import { SyncDescriptors } from "./sync-descriptors.ts";
import { attemptSync } from "./sync-files.ts";

/** Max number of buffers that the kernel accepts in one writev (IOV_MAX). */
const MAX_VECTORS = 1024;
/**
 * Max bytes written synchronously before yielding to the event loop. Synchronous writes are cheaper
 * than the thread pool: 5 µs against 41 µs for 16 KiB, and two thirds of the CPU time for 1 MiB.
 * Writing 2 MiB blocks the loop for about a millisecond.
 */
const SYNCHRONOUS_WRITE_BYTES = 2 * 1024 * 1024;

export interface NodeDiskDependencies {
  /** Used to detect slow synchronous writes. */
  readonly clock?: Clock;
  /** Used to generate unique socket names for the directory lock. */
  readonly random?: Random;
  /** Receives the warning that a directory's lock holds only on this machine. */
  readonly warn?: (message: string) => void;
  /** Defaults to POOLED_NAME_CALLS. */
  readonly names?: NameCalls;
}

/** The production Disk, backed by `node:fs`. Each locked directory gets its own I/O queues. */
export class NodeDisk implements Disk {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #warn: NodeDiskDependencies["warn"];
  readonly #names: NameCalls;
  readonly #queues = new Map<string, DirectoryQueues>();
  readonly #defaultQueues = this.#createQueues();
  /** Real paths of the directories that this process has locked. */
  readonly #locked = new Set<string>();
  #completedCount = 0;

  constructor({
    clock = new SystemClock(),
    random = new SystemRandom(),
    warn,
    names = POOLED_NAME_CALLS,
  }: NodeDiskDependencies = {}) {
    this.#clock = clock;
    this.#random = random;
    this.#warn = warn;
    this.#names = names;
  }

  /** The number of asynchronous system calls that have returned. It stops growing if the disk hangs. */
  get completedCount(): number {
    return this.#completedCount;
  }

  async open(path: string, options: OpenOptions = {}): Promise<DiskFile> {
    const { O_RDWR, O_CREAT, O_TRUNC } = fs.constants;
    const flags =
      O_RDWR | (options.create === true ? O_CREAT : 0) | (options.truncate === true ? O_TRUNC : 0);
    const queues = this.#queuesFor(path);
    const descriptor = await runQueued<number>(queues.operations, "open", path, (done) =>
      this.#names.open(path, flags, PRIVATE_FILE_MODE, done),
    );
    return new NodeFile(this.#clock, this.#names, queues, path, descriptor);
  }

  async rename(from: string, to: string): Promise<void> {
    await this.#run("rename", from, (done) => this.#names.rename(from, to, done));
  }

  async remove(path: string): Promise<void> {
    try {
      await this.#run("remove", path, (done) => fs.unlink(path, done));
    } catch (error) {
      // Unlinking a directory fails with EISDIR on Linux and EPERM on macOS.
      const mayBeDirectory =
        error instanceof DiskError && (error.code === "EISDIR" || error.code === "EPERM");
      if (!mayBeDirectory) throw error;
      // Remove entries one at a time, or a huge directory would fill the shared thread pool.
      for (const name of await this.list(path)) await this.remove(`${path}/${name}`);
      await this.#run("remove", path, (done) => fs.rmdir(path, done));
    }
  }

  async mkdir(path: string): Promise<void> {
    try {
      await this.#mkdirOne(path);
    } catch (error) {
      const parent = dirname(path);
      if (!isNotFound(error) || parent === path) throw error;
      // Create each parent exactly once. Node's own recursive mkdir loops forever under /proc.
      await this.mkdir(parent);
      await this.#mkdirOne(path);
    }
  }

  async #mkdirOne(path: string): Promise<void> {
    try {
      await this.#run("mkdir", path, (done) => this.#names.mkdir(path, done));
    } catch (error) {
      if (!(error instanceof DiskError) || error.code !== "EEXIST") throw error;
      // Fails with ENOTDIR if the existing path is a file.
      await this.list(path);
    }
  }

  async list(path: string): Promise<readonly string[]> {
    const names = await runQueued<string[]>(
      this.#queuesFor(path).operations,
      "list",
      path,
      (done) => fs.readdir(path, done),
    );
    return names.sort();
  }

  async syncDir(path: string): Promise<void> {
    const queues = this.#queuesFor(path);
    const { O_RDONLY, O_DIRECTORY } = fs.constants;
    const descriptor = await runQueued<number>(queues.operations, "open", path, (done) =>
      this.#names.open(path, O_RDONLY | O_DIRECTORY, 0, done),
    );
    try {
      await queues.sync("syncDir", path, (done) => fs.fsync(descriptor, (error) => done(error)));
    } finally {
      await closeDescriptor(this.#names, queues, path, descriptor);
    }
  }

  async statfs(path: string): Promise<DiskSpace> {
    const stats = await runQueued<fs.StatsFs>(
      this.#queuesFor(path).operations,
      "statfs",
      path,
      (done) => fs.statfs(path, done),
    );
    return { totalBytes: stats.blocks * stats.bsize, usableBytes: stats.bavail * stats.bsize };
  }

  async lock(directory: string): Promise<DiskLock> {
    const realPath = attemptSync("lock", directory, () => fs.realpathSync(directory));
    if (this.#locked.has(realPath)) throw new DiskError("EDEADLK", directory, "lock");
    let releaseFlock = maybeFlock(directory);
    const lock = await this.#takeLock(directory, realPath).catch((error: unknown) => {
      releaseFlock?.();
      throw error;
    });
    const root = resolve(directory);
    this.#queues.set(root, this.#createQueues());
    this.#locked.add(realPath);
    return {
      ignoresCase: lock.ignoresCase,
      release: async () => {
        this.#queues.delete(root);
        this.#locked.delete(realPath);
        releaseFlock?.();
        releaseFlock = null;
        await lock.release();
      },
    };
  }

  async #takeLock(directory: string, realPath: string): Promise<Required<DiskLock>> {
    const dependencies = { files: LOCK_FILES, random: this.#random };
    const lock = await takeDirectoryLock(dependencies, directory).catch(async (error: unknown) => {
      const rejectsSockets = error instanceof DiskError && error.code === "ENOTSUP";
      if (!rejectsSockets || process.platform !== "linux") throw error;
      const localLock = await takeLocalLock(realPath);
      this.#warn?.(
        `Directory ${directory} cannot hold a Unix socket, so its lock holds only on this machine or in this ` +
          "container. Do not use the directory from another one at the same time",
      );
      return localLock;
    });
    try {
      return { ignoresCase: ignoresCase(directory), release: () => lock.release() };
    } catch (error) {
      await lock.release();
      throw error;
    }
  }

  #createQueues(): DirectoryQueues {
    return new DirectoryQueues(() => (this.#completedCount += 1));
  }

  #queuesFor(path: string): DirectoryQueues {
    const absolute = resolve(path);
    for (const [root, queues] of this.#queues) {
      if (absolute === root || absolute.startsWith(`${root}/`)) return queues;
    }
    return this.#defaultQueues;
  }

  async #run(
    operation: string,
    path: string,
    start: (done: (error: NodeJS.ErrnoException | null) => void) => void,
  ): Promise<void> {
    await runQueued<undefined>(this.#queuesFor(path).operations, operation, path, (done) =>
      start((error) => done(error, undefined)),
    );
  }
}

class NodeFile implements DiskFile {
  readonly path: string;
  readonly #clock: Clock;
  readonly #names: NameCalls;
  readonly #queues: DirectoryQueues;
  readonly #descriptor: number;
  readonly #syncDescriptors: SyncDescriptors;
  #isClosed = false;
  /**
   * Number of operations using the descriptor. `close` waits for them, because the number could be
   * reused for another file.
   */
  #inUseCount = 0;
  #whenUnused: (() => void) | null = null;

  constructor(
    clock: Clock,
    names: NameCalls,
    queues: DirectoryQueues,
    path: string,
    descriptor: number,
  ) {
    this.path = path;
    this.#clock = clock;
    this.#names = names;
    this.#queues = queues;
    this.#descriptor = descriptor;
    this.#syncDescriptors = new SyncDescriptors(descriptor, () => this.#reopen());
  }

  async read(target: Uint8Array, position: number): Promise<number> {
    let doneBytes = 0;
    while (doneBytes < target.length) {
      const readBytes = await this.#run<number>("read", (done) =>
        fs.read(
          this.#descriptor,
          target,
          doneBytes,
          target.length - doneBytes,
          position + doneBytes,
          done,
        ),
      );
      if (readBytes === 0) break;
      doneBytes += readBytes;
    }
    return doneBytes;
  }

  async writev(buffers: readonly Uint8Array[], position: number): Promise<void> {
    this.#enter("write");
    try {
      let rest = buffers.filter((buffer) => buffer.length > 0);
      let at = position;
      while (rest.length > 0) {
        const first = this.#canWriteSynchronously()
          ? prefixWithin(rest, SYNCHRONOUS_WRITE_BYTES)
          : [];
        const writtenBytes =
          first.length > 0 ? this.#writeNow(first, at) : await this.#writeInPool(rest, at);
        // Continue after a short write. If its cause persists, the next write reports the error.
        rest = skipBytes(rest, writtenBytes);
        at += writtenBytes;
        // Yield, so that pending input is read between chunks. Using the thread pool would let even
        // more queue up.
        if (first.length > 0 && rest.length > 0) await nextPoll(this.#clock);
      }
    } finally {
      this.#leave();
    }
  }

  tryWritev(buffers: readonly Uint8Array[], position: number): boolean {
    let byteCount = 0;
    for (const buffer of buffers) byteCount += buffer.length;
    const isSmall = buffers.length <= MAX_VECTORS && byteCount <= SYNCHRONOUS_WRITE_BYTES;
    if (!isSmall || this.#isClosed || !this.#canWriteSynchronously()) return false;
    return this.#writeNow(buffers, position) === byteCount;
  }

  /** Writes a prefix of the buffers on the thread pool, and returns the number of bytes written. */
  #writeInPool(buffers: readonly Uint8Array[], position: number): Promise<number> {
    const all = buffers.slice(0, MAX_VECTORS);
    return runQueued<number>(this.#queues.operations, "write", this.path, (done) =>
      fs.writev(this.#descriptor, all, position, done),
    );
  }

  async datasync(): Promise<void> {
    this.#enter("datasync");
    const descriptor = await this.#syncDescriptors.take();
    try {
      await this.#queues.sync("datasync", this.path, (done) =>
        fs.fdatasync(descriptor, (error) => done(error)),
      );
    } finally {
      this.#syncDescriptors.giveBack(descriptor);
      this.#leave();
    }
  }

  /**
   * Opens a second descriptor for concurrent fsyncs. Returns null if that fails, as it does without
   * /proc; fsyncs of the file are then serialized.
   */
  async #reopen(): Promise<number | null> {
    // Reopen through /proc, because the original path may refer to another file by now.
    const path = `/proc/self/fd/${this.#descriptor}`;
    try {
      return await runQueued<number>(this.#queues.operations, "open", path, (done) =>
        fs.open(path, fs.constants.O_RDWR, done),
      );
    } catch (error) {
      if (error instanceof DiskError) return null;
      throw error;
    }
  }

  async truncate(length: number): Promise<void> {
    await this.#run<undefined>("truncate", (done) =>
      fs.ftruncate(this.#descriptor, length, (error) => done(error, undefined)),
    );
  }

  async size(): Promise<number> {
    const stats = await this.#run<fs.Stats>("size", (done) => fs.fstat(this.#descriptor, done));
    return stats.size;
  }

  writeLostPages(position: number, endPosition: number): Promise<void> {
    return writeLostPages(this, position, endPosition);
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    if (this.#inUseCount > 0) {
      await new Promise<void>((settle) => {
        this.#whenUnused = settle;
      });
    }
    for (const descriptor of this.#syncDescriptors.all) {
      await closeDescriptor(this.#names, this.#queues, this.path, descriptor);
    }
  }

  #canWriteSynchronously(): boolean {
    return !this.#queues.writeStalls.isBlocking(this.#clock.nowMs());
  }

  #writeNow(buffers: readonly Uint8Array[], position: number): number {
    const startMs = this.#clock.nowMs();
    try {
      return fs.writevSync(this.#descriptor, buffers, position);
    } catch (error) {
      if (codeOf(error) === "EINTR") return 0;
      throw toDiskError(error, "write", this.path);
    } finally {
      this.#queues.writeStalls.record(startMs, this.#clock.nowMs());
    }
  }

  async #run<T>(operation: string, start: (done: Callback<T>) => void): Promise<T> {
    this.#enter(operation);
    try {
      return await runQueued(this.#queues.operations, operation, this.path, start);
    } finally {
      this.#leave();
    }
  }

  #enter(operation: string): void {
    if (this.#isClosed) throw new DiskError("EBADF", this.path, operation);
    this.#inUseCount += 1;
  }

  #leave(): void {
    this.#inUseCount -= 1;
    if (this.#inUseCount === 0) this.#whenUnused?.();
  }
}

async function closeDescriptor(
  names: NameCalls,
  queues: DirectoryQueues,
  path: string,
  descriptor: number,
): Promise<void> {
  await new Promise<void>((settle, reject) => {
    queues.operations.enter(() =>
      names.close(descriptor, (error) => {
        queues.operations.leave();
        // The descriptor is closed even after EINTR. Retrying could close another file.
        if (error && error.code !== "EINTR") reject(toDiskError(error, "close", path));
        else settle();
      }),
    );
  });
}

/** Returns the longest prefix of the buffers that fits in `maxBytes`, which may be empty. */
function prefixWithin(buffers: readonly Uint8Array[], maxBytes: number): readonly Uint8Array[] {
  let bytes = 0;
  const count = buffers.findIndex((buffer, index) => {
    bytes += buffer.length;
    return index === MAX_VECTORS || bytes > maxBytes;
  });
  return count === -1 ? buffers : buffers.slice(0, count);
}
