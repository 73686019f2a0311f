import { must } from "../../base/assert.ts";
import type { Disk } from "../../base/disk.ts";
import type { Logger } from "../../base/logger.ts";
import { Mailbox } from "../../base/mailbox.ts";
import { replaceFile } from "../format/atomic-file.ts";
import {
  CorruptFileError,
  decodeOffsetCheckpoint,
  encodeOffsetCheckpoint,
  type PartitionOffset,
} from "../format/checkpoint.ts";
import type { DirectorySync } from "../format/directory-sync.ts";
import { partitionDirectoryName } from "../format/file-names.ts";
import type { Log } from "../log/log.ts";
import type { TruncationLimits } from "../log/types.ts";
import { readUnlessMissing } from "../format/log-files.ts";

/** File names of Kafka's offset checkpoints. */
const CHECKPOINTS = [
  "recovery-point-offset-checkpoint",
  "log-start-offset-checkpoint",
  "replication-offset-checkpoint",
  "cleaner-offset-checkpoint",
] as const;

/**
 * The checkpoints that a log directory has from its creation. Without them, a log may have lost
 * records unnoticed, or serve deleted ones. The others are lower bounds, for which 0 can stand in.
 */
const REQUIRED = ["recovery-point-offset-checkpoint", "log-start-offset-checkpoint"] as const;

export type CheckpointName = (typeof CHECKPOINTS)[number];

type Partition = Omit<PartitionOffset, "offset">;

/** Returns the offset to checkpoint for a log, or null to omit the log from the file. */
type OffsetOf = (log: Log, partition: Partition) => number | null;

/** Returns a partition's high watermark, or undefined to use the log's safe end offset. */
export type HighWatermarkOf = (topic: string, partitionIndex: number) => number | undefined;

/**
 * The view of a log directory that its checkpoints need. The maps are keyed by partition directory
 * name.
 */
export interface CheckpointedDirectory {
  readonly path: string;
  readonly sync: DirectorySync;
  readonly partitions: ReadonlyMap<string, Partition>;
  readonly logs: ReadonlyMap<string, Log>;
}

export interface CheckpointsDependencies {
  readonly disk: Disk;
  readonly logger: Logger;
}

/**
 * The offset checkpoint files of one log directory. Writes are serialized, are durable when they
 * resolve, and throw DiskError. A file whose content has not changed is not rewritten.
 *
 * Kafka's format lists partitions by name, but an entry belongs to one log: the one whose directory
 * had that name when the entry was written. A later log of that name, whether of a new topic or a
 * new replica of the same topic, is used only once no file lists the earlier one (see `claim`).
 */
export class DirectoryCheckpoints {
  readonly #dependencies: CheckpointsDependencies;
  readonly #directory: CheckpointedDirectory;
  /**
   * The entries of each checkpoint: the last value written for open logs, and the value loaded at
   * startup for the others.
   */
  readonly #entries = new Map(
    CHECKPOINTS.map((name) => [name, new Map<string, PartitionOffset>()]),
  );
  /**
   * The partitions that each file may list after a crash. An entry that is listed here but is not in
   * `#entries` is stale.
   */
  readonly #listed = new Map<CheckpointName, ReadonlySet<string>>();
  /**
   * Partitions that have checkpointed records but no directory. Their entries are the only evidence
   * of the loss, so they stay in the files until `forgetMissing`.
   */
  readonly #missing = new Map<string, Partition>();
  /**
   * The required checkpoints that were missing or corrupt at startup. That is the only evidence of
   * the loss, so they are not written during the startup.
   */
  #lost: readonly CheckpointName[] = [];
  /** `#lost` for each partition that was not open at `resumeWrites`, until its next checkpoint. */
  readonly #lostByPartition = new Map<string, readonly CheckpointName[]>();
  /** Whether `lowerHighWatermark` has changed an entry that is not written yet. */
  #hasLoweredHighWatermarks = false;
  readonly #mailbox = new Mailbox();
  /**
   * The last content written to each file. Null after a failed write, when the content on disk is
   * unknown.
   */
  readonly #written = new Map<CheckpointName, Buffer | null>();
  /**
   * Number of calls to `writeStartOffsets`. The next field counts those that a completed write has
   * covered.
   */
  #startWritesRequested = 0;
  #startWritesCompleted = 0;

  constructor(dependencies: CheckpointsDependencies, directory: CheckpointedDirectory) {
    this.#dependencies = dependencies;
    this.#directory = directory;
  }

  /** Durably writes the required checkpoints of a new log directory. */
  async create(): Promise<void> {
    for (const name of REQUIRED) await this.#write(name);
  }

  /** Loads the checkpoint files. Call it after the directory's partitions have been listed. */
  async load(): Promise<void> {
    const absent = new Map<string, Partition>();
    for (const name of CHECKPOINTS) {
      const entries = await this.#read(name);
      if (entries === null && REQUIRED.some((each) => each === name))
        this.#lost = [...this.#lost, name];
      this.#listed.set(name, new Set(entries?.map(keyOf)));
      for (const entry of entries ?? []) {
        const key = keyOf(entry);
        this.#valuesOf(name).set(key, entry);
        if (!this.#directory.partitions.has(key)) absent.set(key, entry);
      }
    }
    for (const [key, { topic, partitionIndex }] of absent) {
      const partition = { topic, partitionIndex };
      if (this.endOffsetOf(partition) > 0) this.#missing.set(key, partition);
      else this.remove(key);
    }
  }

  /** The partitions that had records at their last checkpoint but no directory at startup. */
  get missing(): readonly Partition[] {
    return [...this.#missing.values()];
  }

  /** Whether a log has lost a required checkpoint, and the files no longer show that. */
  get hasUnrecordedLoss(): boolean {
    return this.#lostByPartition.size > 0;
  }

  /** Returns the required checkpoints that the partition's log has lost. */
  lostBy(partition: Partition): readonly CheckpointName[] {
    return this.#lostByPartition.get(keyOf(partition)) ?? this.#lost;
  }

  /** Lets the lost checkpoints be written again. Unopened logs still count as affected. */
  resumeWrites(): void {
    if (this.#lost.length === 0) return;
    const { partitions, logs } = this.#directory;
    for (const key of partitions.keys())
      if (!logs.has(key)) this.#lostByPartition.set(key, this.#lost);
    this.#lost = [];
  }

  /** Discards the evidence of lost files, once the controller knows of the loss. */
  forgetMissing(): void {
    for (const key of this.#missing.keys()) this.remove(key);
    this.#lost = [];
  }

  /** Returns the highest offset that the partition's log is known to have reached. */
  endOffsetOf(partition: Partition): number {
    return Math.max(
      this.offsetOf("recovery-point-offset-checkpoint", partition) ?? 0,
      this.offsetOf("replication-offset-checkpoint", partition) ?? 0,
    );
  }

  offsetOf(name: CheckpointName, partition: Partition): number | undefined {
    return this.#valuesOf(name).get(keyOf(partition))?.offset;
  }

  /** Returns the checkpointed offsets with which to open the partition's log. */
  forOpening(partition: Partition): {
    readonly recoveryPoint: number;
    readonly isRecoveryPointLost: boolean;
    readonly logStartOffset: number;
    readonly cleanedOffset: number;
  } {
    return {
      recoveryPoint: this.offsetOf("recovery-point-offset-checkpoint", partition) ?? 0,
      isRecoveryPointLost: this.lostBy(partition).includes("recovery-point-offset-checkpoint"),
      logStartOffset: this.offsetOf("log-start-offset-checkpoint", partition) ?? 0,
      cleanedOffset: this.offsetOf("cleaner-offset-checkpoint", partition) ?? 0,
    };
  }

  /**
   * Durably lowers a partition's checkpointed offsets to `limits.endOffset`, before its log is
   * truncated. The log start offset is set to `limits.logStartOffset`, even if that raises it. A crash
   * during the truncation may leave no segment, and with a stale start offset, the records that
   * retention has deleted would then count as lost.
   */
  async lower(partition: Partition, limits: TruncationLimits): Promise<void> {
    const { topic, partitionIndex } = partition;
    await this.#mailbox.run(async () => {
      for (const [name, values] of this.#entries) {
        const current = this.offsetOf(name, partition) ?? 0;
        const offset =
          name === "log-start-offset-checkpoint"
            ? limits.logStartOffset
            : Math.min(current, limits.endOffset);
        if (offset !== current) values.set(keyOf(partition), { topic, partitionIndex, offset });
        else if (this.#written.get(name) !== null) continue;
        await this.#write(name);
      }
    });
  }

  /**
   * Durably lowers the partition's high watermark. Concurrent calls share one write, because a power
   * loss can shorten many logs at once.
   */
  async lowerHighWatermark({ topic, partitionIndex }: Partition, offset: number): Promise<void> {
    const name = "replication-offset-checkpoint";
    const entry = { topic, partitionIndex, offset };
    this.#valuesOf(name).set(keyOf(entry), entry);
    this.#hasLoweredHighWatermarks = true;
    await this.#mailbox.run(async () => {
      if (!this.#hasLoweredHighWatermarks && this.#written.get(name) !== null) return;
      this.#hasLoweredHighWatermarks = false;
      await this.#write(name);
    });
  }

  /** Writes one checkpoint file with the current offsets of the open logs. */
  async write(name: CheckpointName, offsetOf: OffsetOf): Promise<void> {
    await this.#mailbox.run(() => this.#updateOffsets(name, offsetOf));
  }

  /**
   * Durably sets the given checkpointed offsets of one partition, for example before it is moved
   * into this directory.
   */
  async setOffsets(
    { topic, partitionIndex }: Partition,
    offsets: ReadonlyMap<CheckpointName, number>,
  ): Promise<void> {
    const key = partitionDirectoryName(topic, partitionIndex);
    this.#missing.delete(key);
    await this.#mailbox.run(async () => {
      for (const [name, offset] of offsets) {
        const values = this.#valuesOf(name);
        if (offset > 0) values.set(key, { topic, partitionIndex, offset });
        else values.delete(key);
        await this.#write(name);
      }
    });
  }

  /** Durably lowers the partition's cleaner checkpoint to `offset`, if it is higher. */
  async lowerCleanerCheckpoint(partition: Partition, offset: number): Promise<void> {
    const name = "cleaner-offset-checkpoint";
    await this.#mailbox.run(async () => {
      const entry = this.#valuesOf(name).get(keyOf(partition));
      if (entry === undefined) return;
      if (entry.offset > offset) this.#valuesOf(name).set(keyOf(entry), { ...entry, offset });
      await this.#write(name);
    });
  }

  /** Removes a partition's entries from memory. They are stale until each file is next written. */
  remove(key: string): void {
    this.#lostByPartition.delete(key);
    this.#missing.delete(key);
    for (const values of this.#entries.values()) values.delete(key);
  }

  /** Whether there was, or may have been, an earlier log with this directory name. */
  mayList(key: string): boolean {
    return this.#lost.length > 0 || [...this.#listed.values()].some((keys) => keys.has(key));
  }

  /**
   * Resolves once no file has a stale entry with this directory name. It must succeed before a log is
   * used, or a crash would give it the offsets of an earlier log and hide or truncate its records.
   */
  async claim(key: string): Promise<void> {
    if (CHECKPOINTS.some((name) => this.#isStale(name, key))) await this.dropStale();
  }

  /** Rewrites the files that have entries of removed partitions. */
  async dropStale(): Promise<void> {
    await this.#mailbox.run(async () => {
      for (const [name, keys] of this.#listed) {
        if ([...keys].some((key) => this.#isStale(name, key))) await this.#write(name);
      }
    });
  }

  /**
   * Checkpoints the high watermarks and recovery points. Also prunes each log's completed
   * transactions below its high watermark.
   */
  async writeEndOffsets(highWatermarkOf: HighWatermarkOf): Promise<void> {
    const name = "replication-offset-checkpoint";
    await this.write(name, (log, partition) => {
      // Keep the checkpointed value until the controller knows of the loss. If the broker stops first,
      // the next startup reports a log that ends below it (rule `local-loss-stays-local`).
      if (log.hasUnreportedLoss) return this.offsetOf(name, partition) ?? null;
      const { topic, partitionIndex } = partition;
      const highWatermark = highWatermarkOf(topic, partitionIndex) ?? log.safeEndOffset;
      log.pruneCompletedTransactions(highWatermark);
      // A follower's high watermark can cover batches that it has not stored yet. After a crash, that
      // would look like a loss of committed records.
      return Math.min(highWatermark, log.safeEndOffset);
    });
    await this.write("recovery-point-offset-checkpoint", (log) => log.flushedEndOffset);
  }

  /**
   * Checkpoints the nonzero log start offsets. Concurrent calls share one write, because retention
   * on a leader advances the start offsets of many follower logs at once.
   */
  async writeStartOffsets(): Promise<void> {
    this.#startWritesRequested += 1;
    const call = this.#startWritesRequested;
    await this.#mailbox.run(async () => {
      if (call <= this.#startWritesCompleted) return;
      const requestedCount = this.#startWritesRequested;
      await this.#updateOffsets("log-start-offset-checkpoint", (log) =>
        log.logStartOffset > 0 ? log.logStartOffset : null,
      );
      this.#startWritesCompleted = requestedCount;
    });
  }

  /** Rewrites the checkpoints that may have failed to be written while the disk was full. */
  async rewrite(highWatermarkOf: HighWatermarkOf): Promise<void> {
    await this.dropStale();
    await this.writeEndOffsets(highWatermarkOf);
    await this.writeStartOffsets();
  }

  /** Rejects further writes, and resolves when those already started have finished. */
  close(): Promise<void> {
    return this.#mailbox.close();
  }

  /** Returns the entries of a checkpoint file, or null if it is missing or corrupt. */
  async #read(name: CheckpointName): Promise<readonly PartitionOffset[] | null> {
    const { disk, logger } = this.#dependencies;
    const bytes = await readUnlessMissing(disk, this.#pathOf(name));
    if (bytes === null) return null;
    this.#written.set(name, bytes);
    try {
      return decodeOffsetCheckpoint(bytes);
    } catch (error) {
      if (!(error instanceof CorruptFileError)) throw error;
      logger.warn(
        { file: this.#pathOf(name), reason: error.message },
        "Checkpoint file is corrupt; ignoring it",
      );
      return null;
    }
  }

  async #updateOffsets(name: CheckpointName, offsetOf: OffsetOf): Promise<void> {
    const values = this.#valuesOf(name);
    for (const [key, log] of this.#directory.logs) {
      const partition = this.#directory.partitions.get(key);
      // Skip a log that is being truncated. Its entries were just lowered, and `offsetOf` may still
      // return the old value.
      if (partition === undefined || log.failure !== null || log.isTruncating) continue;
      const { topic, partitionIndex } = partition;
      if (name === "recovery-point-offset-checkpoint") this.#lostByPartition.delete(key);
      const offset = offsetOf(log, partition);
      if (offset === null) values.delete(key);
      else values.set(key, { topic, partitionIndex, offset });
    }
    await this.#write(name);
  }

  async #write(name: CheckpointName): Promise<void> {
    if (this.#lost.includes(name)) return;
    const content = encodeOffsetCheckpoint([...this.#valuesOf(name).values()]);
    if (this.#written.get(name)?.equals(content) === true) return;
    const keys = new Set(this.#valuesOf(name).keys());
    this.#listed.set(name, new Set([...(this.#listed.get(name) ?? []), ...keys]));
    this.#written.set(name, null);
    await replaceFile(this.#dependencies.disk, this.#pathOf(name), content);
    await this.#directory.sync.sync();
    this.#written.set(name, content);
    this.#listed.set(name, keys);
  }

  #isStale(name: CheckpointName, key: string): boolean {
    return this.#listed.get(name)?.has(key) === true && !this.#valuesOf(name).has(key);
  }

  #valuesOf(name: CheckpointName): Map<string, PartitionOffset> {
    return must(this.#entries.get(name), "every checkpoint must have an entry map");
  }

  #pathOf(name: CheckpointName): string {
    return `${this.#directory.path}/${name}`;
  }
}

function keyOf({ topic, partitionIndex }: Partition): string {
  return partitionDirectoryName(topic, partitionIndex);
}
