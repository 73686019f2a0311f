import type { Disk } from "../../base/disk.ts";
import { encodeEpochCheckpoint } from "../format/checkpoint.ts";
import { EPOCH_CHECKPOINT } from "../format/file-names.ts";
import type { LeaderEpochs } from "../format/leader-epochs.ts";
import { removeFile, replaceLogFile } from "../format/log-files.ts";

/**
 * Writes a log's leader epoch cache to its `leader-epoch-checkpoint` file.
 *
 * Invariant: if the file exists, it has the epoch of every written batch, so recovery can check a
 * batch's epoch, which the CRC does not cover. As in Kafka's `LeaderEpochFileCache`,
 * a new epoch is therefore durable before its first batch is written. Other changes, such as those
 * of retention, wait for the log's next flush.
 *
 * Its operations run one at a time, because they share a temporary file. Each resolves with whether
 * it has fsynced the partition directory. They throw DiskError, and then so do all later ones (rule
 * `fsync-failure-is-final`).
 */
export class EpochCheckpoint {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #epochs: LeaderEpochs;
  /** Whether the cache is incomplete. It is not written then, because recovery would trust it. */
  readonly #mayLackEpochs: () => boolean;
  /** The latest epoch whose batches may be written, or -1. */
  #writableEpoch: number;
  #lastOperation = Promise.resolve(false);

  constructor(disk: Disk, directory: string, epochs: LeaderEpochs, mayLackEpochs: () => boolean) {
    this.#disk = disk;
    this.#directory = directory;
    this.#epochs = epochs;
    this.#mayLackEpochs = mayLackEpochs;
    // After a crash or a truncation, the file may list an epoch at offsets that new batches will
    // take, so even a batch of the latest epoch waits until the file is rewritten.
    this.#writableEpoch = epochs.isDirty ? -1 : epochs.latestEpoch;
  }

  /** Whether `sync` has changes to write. */
  get isDirty(): boolean {
    return this.#epochs.isDirty && !this.#mayLackEpochs();
  }

  /** Whether the next write of batches must wait for `prepareWrite`. */
  get blocksWrites(): boolean {
    return this.#epochs.latestEpoch > this.#writableEpoch;
  }

  /** Resolves once all earlier changes of the cache are durable, unless the cache is incomplete. */
  sync(): Promise<boolean> {
    return this.#enqueue(() => this.#write());
  }

  /**
   * Resolves once the batches appended so far may be written. If the cache is incomplete, it removes
   * the file. Recovery could not use that file, but the next one might, if only the read was faulty.
   */
  prepareWrite(): Promise<boolean> {
    return this.#enqueue(() => (this.#mayLackEpochs() ? this.#remove() : this.#write()));
  }

  #enqueue(operation: () => Promise<boolean>): Promise<boolean> {
    this.#lastOperation = this.#lastOperation.then(operation);
    return this.#lastOperation;
  }

  async #write(): Promise<boolean> {
    if (!this.isDirty) return false;
    const { entries, latestEpoch } = this.#epochs;
    const content = encodeEpochCheckpoint(entries);
    this.#epochs.markWritten();
    await replaceLogFile(this.#disk, this.#directory, EPOCH_CHECKPOINT, content);
    await this.#disk.syncDir(this.#directory);
    this.#writableEpoch = latestEpoch;
    return true;
  }

  async #remove(): Promise<boolean> {
    const { latestEpoch } = this.#epochs;
    await removeFile(this.#disk, `${this.#directory}/${EPOCH_CHECKPOINT}`);
    await this.#disk.syncDir(this.#directory);
    this.#writableEpoch = latestEpoch;
    return true;
  }
}
