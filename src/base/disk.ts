/**
 * A failed file system call. `code` is the errno name (ENOENT, EIO, ENOSPC, …) and `path` is the
 * affected file. It is the only error type that a Disk throws.
 */
export class DiskError extends Error {
  override readonly name = "DiskError";
  readonly code: string;
  readonly path: string;
  /** The name of the Disk or DiskFile operation that failed. */
  readonly operation: string;
  /** Whether the error counts as a failed disk even if its code is that of a temporary shortage. `MonitoredDisk` sets it. */
  isFinal = false;

  constructor(code: string, path: string, operation: string, options?: ErrorOptions) {
    super(`${operation} ${path}: ${code}`, options);
    this.code = code;
    this.path = path;
    this.operation = operation;
  }
}

/** The error codes of a full disk. */
export const NO_SPACE: readonly string[] = ["ENOSPC", "EDQUOT", "EFBIG"];

/**
 * Whether `error` is an out-of-space error that clears once space is freed. A failed fsync never
 * qualifies, whatever its code, because the data may already be lost (rule
 * `fsync-failure-is-final`).
 */
export function isOutOfSpace(error: DiskError): boolean {
  return isResourceExhausted(error) && NO_SPACE.includes(error.code);
}

/**
 * Whether the error is a temporary lack of disk space or file descriptors. A failed fsync or close
 * never qualifies, and neither does an error that `isFinal`.
 */
export function isResourceExhausted(error: DiskError): boolean {
  if (error.isFinal || mayHaveLostWrites(error)) return false;
  return [...NO_SPACE, "EMFILE", "ENFILE"].includes(error.code);
}

/**
 * Whether the error is that of an fsync or close. Those report the failed writeback of earlier
 * writes, whatever the code, and do so only once (rule `fsync-failure-is-final`).
 */
export function mayHaveLostWrites({ operation }: DiskError): boolean {
  return operation === "datasync" || operation === "syncDir" || operation === "close";
}

/** Whether `error` is a DiskError for a missing file or directory. */
export function isNotFound(error: unknown): boolean {
  return error instanceof DiskError && error.code === "ENOENT";
}

export interface OpenOptions {
  /** Create the file if it is missing. The new directory entry is durable only after `syncDir`. */
  readonly create?: boolean;
  /** Truncate an existing file to zero bytes. */
  readonly truncate?: boolean;
}

export interface DiskSpace {
  readonly totalBytes: number;
  readonly usableBytes: number;
}

/**
 * An exclusive lock on a directory. It is released automatically when the process exits or is
 * killed.
 */
export interface DiskLock {
  /** Whether names that differ only in case are the same file in the locked directory. */
  readonly ignoresCase?: boolean;
  release(): Promise<void>;
}

/**
 * The mode of the files that a broker creates. The metadata log and its snapshots hold credentials,
 * and so may any file that stages their writes.
 */
export const PRIVATE_FILE_MODE = 0o600;
export const PRIVATE_DIRECTORY_MODE = 0o700;

/**
 * The file system interface, injected so that tests and the simulator can emulate crashes and
 * faults (docs/internals/architecture.md).
 *
 * Paths use `/` and are absolute or relative to the working directory. Nothing is durable until it
 * is fsynced: file contents and length by `DiskFile.datasync`, directory entries by `syncDir`. All
 * methods throw DiskError.
 */
export interface Disk {
  /**
   * Opens a file for reading and writing. A missing file fails with ENOENT unless `create` is set.
   */
  open(path: string, options?: OpenOptions): Promise<DiskFile>;
  /** Atomically renames a file or directory, replacing any file at the destination. */
  rename(from: string, to: string): Promise<void>;
  /** Removes a file, or a directory recursively. Fails with ENOENT if it is missing. */
  remove(path: string): Promise<void>;
  /** Creates the directory and any missing parents. Succeeds if it already exists. */
  mkdir(path: string): Promise<void>;
  /** Returns the sorted names of the directory's entries. */
  list(path: string): Promise<readonly string[]>;
  /** Fsyncs the directory, making earlier creations, renames and removals in it durable. */
  syncDir(path: string): Promise<void>;
  statfs(path: string): Promise<DiskSpace>;
  /**
   * Locks the directory. Fails with EBUSY if another live process holds the lock, and with EDEADLK
   * if this process does, possibly through another path.
   */
  lock(directory: string): Promise<DiskLock>;
}

/** An open file. The caller must serialize operations on overlapping byte ranges. */
export interface DiskFile {
  readonly path: string;
  /**
   * Reads into `target` from `position`. Returns the number of bytes read, which is short only at
   * end of file.
   */
  read(target: Uint8Array, position: number): Promise<number>;
  /**
   * Writes the buffers consecutively at `position`. Resolves once all bytes are in the page cache.
   */
  writev(buffers: readonly Uint8Array[], position: number): Promise<void>;
  /**
   * A synchronous `writev`, which saves the promise. Returns false if the write would take long or
   * was short. The caller must then repeat all of it with `writev`, as on a disk without this method.
   */
  tryWritev?(buffers: readonly Uint8Array[], position: number): boolean;
  /**
   * Fsyncs the file. Once it resolves, all writes and truncations that completed before the call
   * survive a power loss.
   */
  datasync(): Promise<void>;
  truncate(length: number): Promise<void>;
  size(): Promise<number>;
  /**
   * Whether a power loss could bring back bytes that were truncated, also by an earlier process. It
   * is undefined if that is unknown: only an emulated page cache can tell.
   */
  readonly hasUnsyncedTruncation?: () => boolean | undefined;
  /**
   * Writes the pages between two positions that a failed fsync, also of an earlier process, has left
   * only in the kernel's page cache. Until then, writing them again and fsyncing may succeed without
   * persisting them (rule `fsync-failure-is-final`). The end is rounded up to a multiple of 2 MiB,
   * and may lie beyond the file. Only a file on a real disk needs this.
   */
  writeLostPages?(position: number, endPosition: number): Promise<void> | undefined;
  close(): Promise<void>;
}
