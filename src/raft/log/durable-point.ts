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
const HIGH_WATERMARK = { topic: "high-watermark", partitionIndex: 0 } as const;

/** The content of the checkpoint file: the recovery point and the high watermark. */
export interface Checkpoint {
  readonly offset: number;
  readonly committedOffset: number;
}

export const EMPTY_CHECKPOINT: Checkpoint = { offset: 0, committedOffset: 0 };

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
  /** The content of the file, or null if it is unknown because a write is in progress or has failed. */
  #written: Checkpoint | null;
  /** A lower bound of the offset in the file, which holds during a write too. -1 without a file. */
  #coveredOffset: number;
  #current: Checkpoint;
  #timer: Timer | null = null;
  /** Resolves once all requested writes have finished. */
  #writing = Promise.resolve<DiskError | null>(null);
  /**
   * Set after a disk failure, because a failed fsync is never retried (rule
   * `fsync-failure-is-final`).
   */
  #hasFailed = false;

  private constructor(
    dependencies: DurablePointDependencies,
    directory: string,
    stored: Checkpoint | null,
  ) {
    this.wasLost = stored === null;
    this.#dependencies = dependencies;
    this.#directory = directory;
    this.#current = stored ?? EMPTY_CHECKPOINT;
    this.#written = this.#current;
    this.#coveredOffset = stored?.offset ?? -1;
  }

  /** Loads the checkpoint. If the file is missing or corrupt, the offset starts at 0. */
  static async open(
    dependencies: DurablePointDependencies,
    directory: string,
  ): Promise<DurablePoint> {
    const stored = await readCheckpoint(dependencies.disk, directory);
    return new DurablePoint(dependencies, directory, stored);
  }

  get offset(): number {
    return this.#current.offset;
  }

  /** The offset below which this node, in this or an earlier run, has seen the log committed. */
  get committedOffset(): number {
    return this.#current.committedOffset;
  }

  /** Whether the file is known to hold at least `offset`. */
  covers(offset: number): boolean {
    return this.#coveredOffset >= offset;
  }

  /** Records that the log is fsynced up to `offset`. The file is updated within `LAG_MS`. */
  advance(offset: number): void {
    if (offset > this.offset) this.#update({ ...this.#current, offset });
  }

  /** Records the high watermark. The file is updated within `LAG_MS`. */
  commit(committedOffset: number): void {
    if (committedOffset > this.committedOffset) this.#update({ ...this.#current, committedOffset });
  }

  #update(checkpoint: Checkpoint): void {
    this.#current = checkpoint;
    if (this.#hasFailed) return;
    this.#timer ??= this.#dependencies.timers.after(LAG_MS, () => {
      this.#timer = null;
      void this.write();
    });
  }

  /** Writes the current offset to the file now. Resolves with the error of this write, or null. */
  write(): Promise<DiskError | null> {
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
    if (offset < this.offset) this.#current = { ...this.#current, offset };
    await this.flush();
  }

  /** Like `advance`, but writes the file now, and creates it even for offset 0. Throws DiskError. */
  async raiseTo(offset: number): Promise<void> {
    this.advance(offset);
    await this.stop();
    await this.#replace();
  }

  /** Brings the file up to date, and leaves no write scheduled. Throws DiskError. */
  async flush(): Promise<void> {
    await this.stop();
    if (this.#written !== this.#current) await this.#replace();
  }

  /**
   * Cancels the scheduled write and waits for any write in flight. An explicit `write` still works.
   */
  async stop(): Promise<void> {
    this.#timer?.cancel();
    this.#timer = null;
    await this.#writing;
  }

  async #writeIfChanged(): Promise<DiskError | null> {
    if (this.#current === this.#written || this.#hasFailed) return null;
    try {
      await this.#replace();
      return null;
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      this.#hasFailed = !isResourceExhausted(error);
      this.#dependencies.onDiskFailure(error);
      return error;
    }
  }

  async #replace(): Promise<void> {
    const checkpoint = this.#current;
    this.#written = null;
    this.#coveredOffset = Math.min(this.#coveredOffset, checkpoint.offset);
    await writeCheckpoint(this.#dependencies.disk, this.#directory, checkpoint);
    this.#written = checkpoint;
    this.#coveredOffset = checkpoint.offset;
  }
}

/** Reads the checkpoint. Returns null if it is missing or corrupt. Throws DiskError. */
export async function readCheckpoint(disk: Disk, directory: string): Promise<Checkpoint | null> {
  const bytes = await readUnlessMissing(disk, `${directory}/${CHECKPOINT_FILE}`);
  if (bytes === null) return null;
  try {
    const [durable, committed] = decodeOffsetCheckpoint(bytes);
    return durable ? { offset: durable.offset, committedOffset: committed?.offset ?? 0 } : null;
  } catch (error) {
    if (error instanceof CorruptFileError) return null;
    throw error;
  }
}

/** Atomically and durably replaces the checkpoint. Throws DiskError. */
export async function writeCheckpoint(
  disk: Disk,
  directory: string,
  { offset, committedOffset }: Checkpoint,
): Promise<void> {
  const content = encodeOffsetCheckpoint([
    { ...PARTITION, offset },
    { ...HIGH_WATERMARK, offset: committedOffset },
  ]);
  await replaceFile(disk, `${directory}/${CHECKPOINT_FILE}`, content);
  await disk.syncDir(directory);
}
