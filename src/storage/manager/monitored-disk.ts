import {
  type Disk,
  DiskError,
  type DiskFile,
  type DiskLock,
  type DiskSpace,
  mayHaveLostWrites,
  type OpenOptions,
} from "../../base/disk.ts";
import { ignore } from "../../base/ignore.ts";

/**
 * The amount of unsynced data at which a file is written back in the background, like RocksDB's
 * `bytes_per_sync`. Left alone, the kernel writes back hundreds of megabytes at once, and blocks
 * appends for up to half a second meanwhile. RocksDB and PostgreSQL (`backend_flush_after`) use
 * `sync_file_range`, which Node lacks, so this is an fsync.
 *
 * No acknowledgement waits for it, and the log does not learn of it. Injected disk faults apply to it. A
 * burst that would fit into the page cache competes with its own writeback. It is off with an emulated
 * page cache, so it makes a real power loss take less data, but not an emulated one.
 */
export const WRITE_BEHIND_BYTES = 2 * 1024 * 1024;

export interface MonitoredDiskOptions {
  /** The amount of unsynced data at which a file is fsynced in the background. Infinity disables it. */
  readonly writeBehindBytes: number;
  /** Whether failed writes are `DiskError.isFinal`, so that all callers handle ENOSPC like EIO, as Kafka does. */
  readonly failsOnFullDisk?: boolean;
  /** Receives each failed fsync or close, before its caller does. `directory` is as passed to `lock`. */
  readonly onFailure: (directory: string, error: DiskError) => void;
}

/**
 * The Disk through which a node accesses its log directories, which are the directories that it has
 * locked. It reports every failed fsync and close in them, tracks the writes in flight, and starts
 * the background fsyncs.
 *
 * Linux reports a writeback error only once, possibly to a caller that no longer needs the result,
 * such as a log that is being deleted. Reporting it here means that no caller can drop it (rule
 * `fsync-failure-is-final`).
 */
export class MonitoredDisk implements Disk {
  readonly #inner: Disk;
  readonly #options: MonitoredDiskOptions;
  readonly #directories = new Map<string, MonitoredDirectory>();

  constructor(inner: Disk, options: MonitoredDiskOptions) {
    this.#inner = inner;
    this.#options = options;
  }

  /**
   * Returns an id for the oldest write in flight in the log directory that contains `path`, or null
   * if there is none. Fsyncs count as writes, and so do the calls that create or replace a file.
   * Removals do not, because one call may remove a whole partition.
   *
   * The id keeps changing while the disk works through a backlog of any length. A write that hangs
   * soon becomes the oldest and stays so, even if later ones complete.
   */
  oldestPendingWrite(path: string): number | null {
    return this.#directoryOf(path)?.writes.oldestId ?? null;
  }

  async open(path: string, options?: OpenOptions): Promise<DiskFile> {
    const file = await this.#track(path, this.#inner.open(path, options));
    const directory = this.#directoryOf(path);
    return directory === undefined ? file : new MonitoredFile(file, directory);
  }

  rename(from: string, to: string): Promise<void> {
    return this.#track(from, this.#inner.rename(from, to));
  }

  remove(path: string): Promise<void> {
    return this.#inner.remove(path);
  }

  mkdir(path: string): Promise<void> {
    return this.#track(path, this.#inner.mkdir(path));
  }

  list(path: string): Promise<readonly string[]> {
    return this.#inner.list(path);
  }

  syncDir(path: string): Promise<void> {
    const synced = this.#inner.syncDir(path);
    synced.catch(this.#directoryOf(path)?.report ?? ignore);
    return this.#track(path, synced);
  }

  statfs(path: string): Promise<DiskSpace> {
    return this.#inner.statfs(path);
  }

  lock(directory: string): Promise<DiskLock> {
    const { writeBehindBytes, failsOnFullDisk, onFailure } = this.#options;
    const report = (error: unknown): void => {
      if (error instanceof DiskError && mayHaveLostWrites(error)) onFailure(directory, error);
    };
    const writes = new PendingWrites((error) => {
      if (failsOnFullDisk === true && error instanceof DiskError) error.isFinal = true;
    });
    this.#directories.set(directory, { writeBehindBytes, report, writes, isWritingBehind: false });
    return writes.track(this.#inner.lock(directory));
  }

  #track<T>(path: string, write: Promise<T>): Promise<T> {
    return this.#directoryOf(path)?.writes.track(write) ?? write;
  }

  /** Returns the innermost log directory that is or contains `path`. */
  #directoryOf(path: string): MonitoredDirectory | undefined {
    for (let end = path.length; end > 0; end = path.lastIndexOf("/", end - 1)) {
      const directory = this.#directories.get(path.slice(0, end));
      if (directory !== undefined) return directory;
    }
    return undefined;
  }
}

interface MonitoredDirectory {
  readonly writeBehindBytes: number;
  readonly report: (error: unknown) => void;
  readonly writes: PendingWrites;
  /** Whether a background fsync is in flight. One at a time leaves the disk to the fsyncs that clients wait for. */
  isWritingBehind: boolean;
}

/** The writes in flight in one log directory, numbered in the order in which they began. */
class PendingWrites {
  /** Receives the error of each failed write, before its caller does. */
  readonly onError: (error: unknown) => void;
  readonly #ids = new Set<number>();
  #lastId = 0;

  constructor(onError: (error: unknown) => void) {
    this.onError = onError;
  }

  get oldestId(): number | null {
    const [oldestId = null] = this.#ids;
    return oldestId;
  }

  /** Counts `write` as pending until it succeeds or fails, and returns it. */
  track<T>(write: Promise<T>): Promise<T> {
    this.#lastId += 1;
    const id = this.#lastId;
    this.#ids.add(id);
    const remove = (): boolean => this.#ids.delete(id);
    write.then(remove, (error: unknown) => {
      remove();
      this.onError(error);
    });
    return write;
  }
}

class MonitoredFile implements DiskFile {
  readonly path: string;
  readonly #inner: DiskFile;
  readonly #directory: MonitoredDirectory;
  #isClosed = false;
  /** Bytes written since the last fsync began. */
  #unsyncedBytes = 0;
  /**
   * The background fsync that is in flight or has failed. The kernel may report lost pages to it
   * alone, so every later `datasync` and `close` waits for it and fails with it.
   */
  #backgroundSync: Promise<void> | null = null;

  constructor(inner: DiskFile, directory: MonitoredDirectory) {
    this.path = inner.path;
    this.#inner = inner;
    this.#directory = directory;
  }

  read(target: Uint8Array, position: number): Promise<number> {
    return this.#inner.read(target, position);
  }

  writev(buffers: readonly Uint8Array[], position: number): Promise<void> {
    const written = this.#inner.writev(buffers, position);
    written.then(() => this.#afterWrite(buffers), ignore);
    return this.#directory.writes.track(written);
  }

  tryWritev(buffers: readonly Uint8Array[], position: number): boolean {
    try {
      if (this.#inner.tryWritev?.(buffers, position) !== true) return false;
    } catch (error) {
      this.#directory.writes.onError(error);
      throw error;
    }
    this.#afterWrite(buffers);
    return true;
  }

  datasync(): Promise<void> {
    this.#unsyncedBytes = 0;
    return this.#monitor(this.#inner.datasync());
  }

  truncate(length: number): Promise<void> {
    return this.#directory.writes.track(this.#inner.truncate(length));
  }

  size(): Promise<number> {
    return this.#inner.size();
  }

  hasUnsyncedTruncation(): boolean | undefined {
    return this.#inner.hasUnsyncedTruncation?.();
  }

  writeLostPages(position: number, endPosition: number): Promise<void> | undefined {
    return this.#inner.writeLostPages?.(position, endPosition);
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.#monitor(this.#inner.close());
  }

  /** Reports the failure of an fsync or close, and joins its result with that of the background fsync. */
  #monitor(operation: Promise<void>): Promise<void> {
    this.#directory.writes.track(operation).catch(this.#directory.report);
    const background = this.#backgroundSync;
    return background === null ? operation : operation.then(() => background);
  }

  /**
   * Counts a write, and starts a background fsync if the earlier ones add up. The write itself does
   * not count yet, because its caller may be about to fsync it.
   */
  #afterWrite(buffers: readonly Uint8Array[]): void {
    const { writeBehindBytes, isWritingBehind } = this.#directory;
    const isDue = this.#unsyncedBytes >= writeBehindBytes && !isWritingBehind;
    if (isDue && !this.#isClosed && this.#backgroundSync === null) this.#writeBehind();
    for (const buffer of buffers) this.#unsyncedBytes += buffer.length;
  }

  #writeBehind(): void {
    const directory = this.#directory;
    directory.isWritingBehind = true;
    this.#backgroundSync = this.datasync();
    this.#backgroundSync.then(
      () => {
        directory.isWritingBehind = false;
        this.#backgroundSync = null;
      },
      () => {
        directory.isWritingBehind = false;
      },
    );
  }
}
