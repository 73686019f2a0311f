import type { Timer } from "../../base/clock.ts";
import { type Disk, DiskError, isResourceExhausted } from "../../base/disk.ts";
import type { TimerQueue } from "../../base/timer-queue.ts";
import { replaceFile } from "../../storage/format/atomic-file.ts";
import {
  CorruptFileError,
  decodeOffsetCheckpoint,
  encodeOffsetCheckpoint,
} from "../../storage/format/checkpoint.ts";
import { readUnlessMissing } from "../../storage/format/log-files.ts";

/**
 * The checkpoint uses Kafka's file name and format. Kafka keeps none for the metadata log, and
 * ignores this one.
 */
export const CHECKPOINT_FILE = "recovery-point-offset-checkpoint";
const PARTITION = { topic: "__cluster_metadata", partitionIndex: 0 } as const;

/**
 * Max time that the checkpoint may lag behind the log's fsyncs. Writing it costs three fsyncs
 * itself.
 */
const LAG_MS = 1_000;

export interface DurablePointDependencies {
  readonly disk: Disk;
  readonly timers: TimerQueue;
  /**
   * Reports a failed disk operation. The owner of the log directory decides whether it goes offline
   * (rule `fsync-failure-is-final`).
   */
  readonly onDiskFailure: (error: DiskError) => void;
}

/**
 * The recovery point of the metadata log: the offset below which it is known to be fsynced,
 * checkpointed in the log's directory.
 *
 * Fsynced records may have counted towards a commit. So corruption below this offset is not a torn
 * tail that can be truncated, and the node must not start with it (rules `repair-from-replica` and
 * `metadata-always-fsynced`). Only in the last second of appends before a crash are the two
 * indistinguishable.
 */
export class DurablePoint {
  /** Whether the file was missing or corrupt at startup. */
  readonly wasLost: boolean;
  readonly #dependencies: DurablePointDependencies;
  readonly #directory: string;
  /**
   * The offset in the file, or null if it is unknown because a write is in progress or has failed.
   */
  #writtenOffset: number | null;
  /** A lower bound of the offset in the file, which holds during a write too. */
  #coveredOffset: number;
  #offset: number;
  #timer: Timer | null = null;
  /** Resolves once all requested writes have finished. */
  #writing = Promise.resolve();
  /**
   * Set after a disk failure, because a failed fsync is never retried (rule
   * `fsync-failure-is-final`).
   */
  #hasFailed = false;

  private constructor(
    dependencies: DurablePointDependencies,
    directory: string,
    offset: number | null,
  ) {
    this.wasLost = offset === null;
    this.#dependencies = dependencies;
    this.#directory = directory;
    this.#offset = offset ?? 0;
    this.#writtenOffset = this.#offset;
    this.#coveredOffset = this.#offset;
  }

  /** Loads the checkpoint. If the file is missing or corrupt, the offset starts at 0. */
  static async open(
    dependencies: DurablePointDependencies,
    directory: string,
  ): Promise<DurablePoint> {
    const offset = await readCheckpoint(dependencies.disk, directory);
    return new DurablePoint(dependencies, directory, offset);
  }

  get offset(): number {
    return this.#offset;
  }

  /** Whether the file is known to hold at least `offset`. */
  covers(offset: number): boolean {
    return this.#coveredOffset >= offset;
  }

  /** Records that the log is fsynced up to `offset`. The file is updated within `LAG_MS`. */
  advance(offset: number): void {
    if (offset <= this.#offset) return;
    this.#offset = offset;
    if (this.#hasFailed) return;
    this.#timer ??= this.#dependencies.timers.after(LAG_MS, () => {
      this.#timer = null;
      void this.write();
    });
  }

  /** Writes the current offset to the file now. */
  write(): Promise<void> {
    // Serialize the writes, however slow the disk is: concurrent ones would share one temporary
    // file.
    this.#writing = this.#writing.then(() => this.#writeIfChanged());
    return this.#writing;
  }

  /**
   * Durably lowers the checkpoint before the log is truncated to `offset`. Otherwise, after a
   * crash, the truncation would look like data loss.
   *
   * Nothing more is written until the next `advance`, because the recovery that follows a
   * truncation deletes temporary files. Throws DiskError.
   */
  async lowerTo(offset: number): Promise<void> {
    await this.stop();
    this.#offset = Math.min(this.#offset, offset);
    if (this.#writtenOffset === null || this.#writtenOffset > offset)
      await this.#replace(this.#offset);
  }

  /**
   * Cancels the scheduled write and waits for any write in flight. An explicit `write` still works.
   */
  async stop(): Promise<void> {
    this.#timer?.cancel();
    this.#timer = null;
    await this.#writing;
  }

  async #writeIfChanged(): Promise<void> {
    if (this.#offset === this.#writtenOffset || this.#hasFailed) return;
    try {
      await this.#replace(this.#offset);
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      this.#hasFailed = !isResourceExhausted(error);
      this.#dependencies.onDiskFailure(error);
    }
  }

  async #replace(offset: number): Promise<void> {
    this.#writtenOffset = null;
    this.#coveredOffset = Math.min(this.#coveredOffset, offset);
    await writeCheckpoint(this.#dependencies.disk, this.#directory, offset);
    this.#writtenOffset = offset;
    this.#coveredOffset = offset;
  }
}

/** Reads the checkpoint. Returns null if it is missing or corrupt. Throws DiskError. */
export async function readCheckpoint(disk: Disk, directory: string): Promise<number | null> {
  const bytes = await readUnlessMissing(disk, `${directory}/${CHECKPOINT_FILE}`);
  if (bytes === null) return null;
  try {
    return decodeOffsetCheckpoint(bytes)[0]?.offset ?? null;
  } catch (error) {
    if (error instanceof CorruptFileError) return null;
    throw error;
  }
}

/** Atomically and durably replaces the checkpoint. Throws DiskError. */
export async function writeCheckpoint(
  disk: Disk,
  directory: string,
  offset: number,
): Promise<void> {
  const content = encodeOffsetCheckpoint([{ ...PARTITION, offset }]);
  await replaceFile(disk, `${directory}/${CHECKPOINT_FILE}`, content);
  await disk.syncDir(directory);
}
