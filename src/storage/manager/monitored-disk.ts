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
 * appends for up to half a second meanwhile.
 */
export const WRITE_BEHIND_BYTES = 2 * 1024 * 1024;

export interface MonitoredDiskOptions {
  /** The amount of unsynced data at which a file is fsynced in the background. Infinity disables it. */
  readonly writeBehindBytes: number;
  /** Receives each failed fsync or close, before its caller does. `directory` is as passed to `lock`. */
  readonly onFailure: (directory: string, error: DiskError) => void;
}

/**
 * The Disk through which a node accesses its log directories, which are the directories that it has
 * locked. It reports every failed fsync and close in them, and starts the background fsyncs
 * (decision 0034).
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

  async open(path: string, options?: OpenOptions): Promise<DiskFile> {
    const file = await this.#inner.open(path, options);
    const directory = this.#directoryOf(path);
    return directory === undefined ? file : new MonitoredFile(file, directory);
  }

  rename(from: string, to: string): Promise<void> {
    return this.#inner.rename(from, to);
  }

  remove(path: string): Promise<void> {
    return this.#inner.remove(path);
  }

  mkdir(path: string): Promise<void> {
    return this.#inner.mkdir(path);
  }

  list(path: string): Promise<readonly string[]> {
    return this.#inner.list(path);
  }

  syncDir(path: string): Promise<void> {
    const synced = this.#inner.syncDir(path);
    synced.catch(this.#directoryOf(path)?.report ?? ignore);
    return synced;
  }

  statfs(path: string): Promise<DiskSpace> {
    return this.#inner.statfs(path);
  }

  lock(directory: string): Promise<DiskLock> {
    const { writeBehindBytes, onFailure } = this.#options;
    const report = (error: unknown): void => {
      if (error instanceof DiskError && mayHaveLostWrites(error)) onFailure(directory, error);
    };
    this.#directories.set(directory, { writeBehindBytes, report, isWritingBehind: false });
    return this.#inner.lock(directory);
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
  /** Whether a background fsync is in flight. One at a time leaves the disk to the fsyncs that clients wait for. */
  isWritingBehind: boolean;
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
    return written;
  }

  tryWritev(buffers: readonly Uint8Array[], position: number): boolean {
    if (this.#inner.tryWritev?.(buffers, position) !== true) return false;
    this.#afterWrite(buffers);
    return true;
  }

  datasync(): Promise<void> {
    this.#unsyncedBytes = 0;
    return this.#monitor(this.#inner.datasync());
  }

  truncate(length: number): Promise<void> {
    return this.#inner.truncate(length);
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
    operation.catch(this.#directory.report);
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
