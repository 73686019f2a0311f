import type { Timer } from "../../base/clock.ts";
import {
  type Disk,
  DiskError,
  isOutOfSpace,
  isResourceExhausted,
  mayHaveLostWrites,
} from "../../base/disk.ts";
import type { Logger } from "../../base/logger.ts";
import type { TimerQueue } from "../../base/timer-queue.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import { spaceOf } from "./disk-reserve.ts";
import type { LogDirectory } from "./log-directory.ts";

/** Interval at which a full log directory is checked for free space. */
export const PROBE_INTERVAL_MS = 1_000;
/** Min free space at which recovery is attempted. With less, the next write would fail again. */
const MIN_USABLE_BYTES = 64 * 1024;
/** The error code of one corrupt file. It indicates no faulty disk, unless an fsync or close fails with it. */
const CORRUPT_FILE = "EUCLEAN";

/** The part of a log that takes part in its log directory's failure and recovery. */
export interface DirectoryLog {
  readonly failure: DiskError | null;
  fail(error: DiskError): void;
  recover(): Promise<void>;
}

export interface DirectoryHealthDependencies {
  readonly disk: Pick<Disk, "statfs">;
  readonly logger: Logger;
  readonly timers: TimerQueue;
  /** Returns all logs in the directory, in the order in which they should recover. */
  readonly logsOf: (directory: LogDirectory) => Iterable<DirectoryLog>;
  /** Rewrites the directory's checkpoint files once space is available again. Throws DiskError. */
  readonly rewrite: (directory: LogDirectory) => Promise<void>;
  readonly onRecovered: () => void;
  /** Called when a directory has gone offline, and its logs have failed. */
  readonly onOffline?: (error: DiskError) => void;
}

/**
 * Tracks the health of log directories based on disk errors.
 * - A resource shortage (no space, too many open files) marks the directory as full. It is probed
 *   every second, and its logs recover once space is available. Writes that failed are not retried.
 *   If the directory's reserve provides that space, the logs serve reads and deletions, but accept
 *   records only once the reserve has been restored.
 * - Any other error takes the directory and all its logs offline until restart, because a failed
 *   fsync may have lost data (rule `fsync-failure-is-final`).
 */
export class DirectoryHealth {
  readonly #dependencies: DirectoryHealthDependencies;
  readonly #timers = new Map<LogDirectory, Timer>();
  readonly #probes = new Set<Promise<void>>();
  #isClosed = false;

  constructor(dependencies: DirectoryHealthDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Runs an I/O task in the directory and records any DiskError. Returns null if the task failed
   * with one or the directory is already offline.
   */
  async guard<T>(directory: LogDirectory, task: () => Promise<T>): Promise<T | null> {
    if (directory.failure !== null) return null;
    try {
      return await task();
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      this.failed(directory, error);
      return null;
    }
  }

  /**
   * Records a disk error in the directory, and marks the directory as full or offline accordingly.
   */
  failed(directory: LogDirectory, error: DiskError): void {
    if (directory.failure !== null) return;
    if (isResourceExhausted(error)) this.#becomeFull(directory, error);
    else if (mayHaveLostWrites(error) || error.code !== CORRUPT_FILE) {
      this.#becomeOffline(directory, error);
    }
  }

  /**
   * Records a disk error of the directory's journal. No error is confined to one log here: without
   * checkpoints, the other logs in the journal could never be truncated, compacted or deleted.
   */
  journalFailed(directory: LogDirectory, error: DiskError): void {
    if (directory.failure !== null) return;
    if (isResourceExhausted(error)) this.#becomeFull(directory, error);
    else this.#becomeOffline(directory, error);
  }

  /** Stops probing, and resolves once no probe is running. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const timer of this.#timers.values()) timer.cancel();
    this.#timers.clear();
    await Promise.all(this.#probes);
  }

  /**
   * Releases reserved space for the directory's last checkpoint if its disk is full, and recovers the
   * partitions' logs, because a checkpoint skips those that have failed. Call it after `close`.
   *
   * If all replicas restart on full disks, no follower rejoins the ISR. Below min ISR, the high watermark
   * stays at the leader's checkpoint, and only the records below it can be deleted.
   */
  async prepareForShutdown(directory: LogDirectory): Promise<void> {
    await this.guard(directory, async () => {
      await directory.reserve.maybeRelease();
      for (const log of directory.logs.values()) await recoverFromShortage(log);
    });
  }

  #becomeOffline(directory: LogDirectory, error: DiskError): void {
    directory.failure = error;
    this.#timers.get(directory)?.cancel();
    this.#timers.delete(directory);
    this.#dependencies.logger.error(
      { directory: directory.path, error },
      "Log directory is offline after a disk error, and its partitions are unavailable on this broker. " +
        "Check the disk, then restart the broker",
    );
    for (const log of this.#dependencies.logsOf(directory)) log.fail(error);
    this.#dependencies.onOffline?.(error);
  }

  #becomeFull(directory: LogDirectory, error: DiskError): void {
    if (directory.shortage === null) {
      const [state, remedy] = isOutOfSpace(error)
        ? ["is full", "Lower the retention, delete topics or free up disk space,"]
        : ["has hit the open file limit", "Raise the limit"];
      this.#dependencies.logger.error(
        { directory: directory.path, error },
        `Log directory ${state}; rejecting writes. No acknowledged data is ` +
          `lost. ${remedy} and writes will resume automatically`,
      );
    }
    directory.shortage = error;
    this.#probeLater(directory);
  }

  #probeLater(directory: LogDirectory): void {
    if (this.#isClosed || this.#timers.has(directory)) return;
    const timer = this.#dependencies.timers.after(PROBE_INTERVAL_MS, () => {
      const probe = this.#probe(directory).finally(() => {
        this.#probes.delete(probe);
        this.#timers.delete(directory);
        const isFull = directory.shortage !== null && directory.failure === null;
        if (isFull) this.#probeLater(directory);
      });
      this.#probes.add(probe);
    });
    this.#timers.set(directory, timer);
  }

  async #probe(directory: LogDirectory): Promise<void> {
    const { disk, logger, onRecovered } = this.#dependencies;
    const { shortage, reserve } = directory;
    const isReleased = await this.guard(directory, () => reserve.maybeRelease());
    // statfs does not show quotas or the open file limit. If one of those is the cause, the next
    // write fails again.
    if (isReleased !== true && !(await hasFreeSpace(disk, directory.path))) return;
    const isRecovered = await this.guard(directory, () => this.#recoverLogs(directory));
    if ((await this.guard(directory, () => reserve.maybeRestore())) === true) {
      for (const log of directory.logs.values()) log.onDiskSpace();
    }
    if (isRecovered !== true || reserve.isInUse) return;
    // Another operation may have hit a shortage in the meantime.
    if (this.#isClosed || directory.shortage !== shortage) return;
    directory.shortage = null;
    logger.warn(
      { directory: directory.path },
      "Log directory has free space again; resuming writes",
    );
    onRecovered();
  }

  /** Recovers the failed logs and the checkpoints. Returns false if it was closed first. */
  async #recoverLogs(directory: LogDirectory): Promise<boolean> {
    const { logsOf, rewrite } = this.#dependencies;
    for (const log of logsOf(directory)) {
      if (this.#isClosed) return false;
      await recoverFromShortage(log);
    }
    await rewrite(directory);
    return true;
  }
}

/** Recovers the log if it has failed for lack of space or file descriptors. Throws DiskError. */
async function recoverFromShortage(log: DirectoryLog): Promise<void> {
  if (log.failure !== null && isResourceExhausted(log.failure)) await log.recover();
}

/** Builds the KAFKA_STORAGE_ERROR that clients receive for a full or offline log directory. */
export function storageError({ path, failure, shortage }: LogDirectory): KafkaError {
  const reason = failure?.message ?? shortage?.message ?? "a disk operation failed";
  return new KafkaError("KAFKA_STORAGE_ERROR", `log directory ${path} cannot be used: ${reason}`);
}

/** Whether the directory has enough free space to be worth a write attempt. */
export async function hasFreeSpace(disk: Pick<Disk, "statfs">, path: string): Promise<boolean> {
  const space = await spaceOf(disk, path);
  // If the free space is unknown, let the write decide.
  return space === null || space.usableBytes >= MIN_USABLE_BYTES;
}
