import type { Disk } from "../../base/disk.ts";
import { encodeEpochCheckpoint } from "../format/checkpoint.ts";
import { EPOCH_CHECKPOINT } from "../format/file-names.ts";
import type { LeaderEpochs } from "../format/leader-epochs.ts";
import { replaceLogFile } from "../format/log-files.ts";

/**
 * Writes a log's leader epoch cache to its `leader-epoch-checkpoint` file.
 *
 * As in Kafka's `LeaderEpochFileCache`, a new epoch is durable before its first batch is written, so
 * recovery can check a batch's epoch, which the CRC does not cover (decision 0003). Other changes,
 * such as those of retention, wait for the log's next flush.
 */
export class EpochCheckpoint {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #epochs: LeaderEpochs;
  readonly #mayLackEpochs: () => boolean;
  /** The latest epoch that the file is known to have, or -1. */
  #durableEpoch: number;
  /** The last call of `sync`. */
  #lastSync = Promise.resolve();

  /**
   * Nothing is written while `mayLackEpochs` returns true, because the next recovery would trust the
   * incomplete file.
   */
  constructor(disk: Disk, directory: string, epochs: LeaderEpochs, mayLackEpochs: () => boolean) {
    this.#disk = disk;
    this.#directory = directory;
    this.#epochs = epochs;
    this.#mayLackEpochs = mayLackEpochs;
    // After a crash or a truncation, the file may list an epoch at offsets that new batches will take.
    this.#durableEpoch = epochs.isDirty ? -1 : epochs.latestEpoch;
  }

  /** Whether the cache has changes that no `sync` has begun to write. */
  get isDirty(): boolean {
    return this.#epochs.isDirty && !this.#mayLackEpochs();
  }

  /** Whether the next batch must wait for `sync`, because its epoch may not be durable yet. */
  get lacksLatestEpoch(): boolean {
    return this.#epochs.latestEpoch > this.#durableEpoch && !this.#mayLackEpochs();
  }

  /**
   * Resolves once all earlier changes of the cache are durable. Calls run one at a time, because
   * they share a temporary file. Throws DiskError, and then so do all later calls (rule
   * `fsync-failure-is-final`).
   */
  sync(): Promise<void> {
    this.#lastSync = this.#lastSync.then(() => this.#write());
    return this.#lastSync;
  }

  async #write(): Promise<void> {
    if (!this.isDirty) return;
    const { entries, latestEpoch } = this.#epochs;
    const content = encodeEpochCheckpoint(entries);
    this.#epochs.markWritten();
    await replaceLogFile(this.#disk, this.#directory, EPOCH_CHECKPOINT, content);
    await this.#disk.syncDir(this.#directory);
    this.#durableEpoch = latestEpoch;
  }
}
