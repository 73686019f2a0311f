import { must } from "../../base/assert.ts";
import type { Disk } from "../../base/disk.ts";
import type { Logger } from "../../base/logger.ts";
import { Mailbox } from "../../base/mailbox.ts";
import { replaceFile } from "../format/atomic-file.ts";
import {
  DamagedFileError,
  decodeOffsetCheckpoint,
  encodeOffsetCheckpoint,
  type PartitionOffset,
} from "../format/checkpoint.ts";
import type { DirectorySync } from "../format/directory-sync.ts";
import { partitionDirectoryName } from "../format/file-names.ts";
import type { Log } from "../log/log.ts";
import type { TruncationLimits } from "../segment/log-config.ts";
import { readUnlessMissing } from "../format/log-files.ts";

/** Kafka's names of the offset checkpoints. */
const CHECKPOINTS = [
  "recovery-point-offset-checkpoint",
  "log-start-offset-checkpoint",
  "replication-offset-checkpoint",
  "cleaner-offset-checkpoint",
] as const;

export type CheckpointName = (typeof CHECKPOINTS)[number];

type Partition = Omit<PartitionOffset, "offset">;

/** null: nothing is to be noted of the log. */
type OffsetOf = (log: Log, partition: Partition) => number | null;

/** undefined: the log's safe end. */
type HighWatermarkOf = (topic: string, partitionIndex: number) => number | undefined;

/** The log directory that the checkpoints are of. Its maps are by the names of the partitions' directories. */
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
 * The offset checkpoints of one log directory. Writes run one after the other, are durable when they resolve, and throw
 * DiskError; a file that is as it was written last is left alone.
 */
export class DirectoryCheckpoints {
  readonly #dependencies: CheckpointsDependencies;
  readonly #directory: CheckpointedDirectory;
  /** Of partitions whose logs are open the last value that was written, of others the one found. */
  readonly #noted = new Map(CHECKPOINTS.map((name) => [name, new Map<string, PartitionOffset>()]));
  /** Partitions that are gone and still stand in a file. */
  readonly #staleKeys = new Set<string>();
  readonly #mailbox = new Mailbox();
  /** null: a write was refused, and may be there all the same. */
  readonly #written = new Map<CheckpointName, Buffer | null>();
  /** How often log starts were to be noted, and how many of those calls are met. */
  #startsAskedCount = 0;
  #startsNotedCount = 0;

  constructor(dependencies: CheckpointsDependencies, directory: CheckpointedDirectory) {
    this.#dependencies = dependencies;
    this.#directory = directory;
  }

  /** Reads the files, once the directory knows its partitions. Returns the logs that are noted with records, and are not there. */
  async load(): Promise<readonly string[]> {
    const gone: string[] = [];
    for (const name of CHECKPOINTS) {
      const bytes = await readUnlessMissing(this.#dependencies.disk, this.#pathOf(name));
      if (bytes === null) continue;
      this.#written.set(name, bytes);
      for (const entry of this.#decode(name, bytes)) {
        const key = keyOf(entry);
        if (this.#directory.partitions.has(key)) {
          this.#valuesOf(name).set(key, entry);
          continue;
        }
        this.#staleKeys.add(key);
        if (name === "recovery-point-offset-checkpoint" && entry.offset > 0) gone.push(key);
      }
    }
    return gone;
  }

  offsetOf(name: CheckpointName, partition: Partition): number | undefined {
    return this.#valuesOf(name).get(keyOf(partition))?.offset;
  }

  /** What a log is opened with. */
  forOpening(partition: Partition): {
    readonly recoveryPoint: number;
    readonly logStartOffset: number;
    readonly cleanedOffset: number;
  } {
    return {
      recoveryPoint: this.offsetOf("recovery-point-offset-checkpoint", partition) ?? 0,
      logStartOffset: this.offsetOf("log-start-offset-checkpoint", partition) ?? 0,
      cleanedOffset: this.offsetOf("cleaner-offset-checkpoint", partition) ?? 0,
    };
  }

  /** The partition's log is about to be cut: nothing that is noted of it lies beyond the limits when this resolves. */
  async lower(partition: Partition, limits: TruncationLimits): Promise<void> {
    const key = keyOf(partition);
    await this.#mailbox.run(async () => {
      for (const [name, values] of this.#noted) {
        const noted = values.get(key);
        const limit =
          name === "log-start-offset-checkpoint" ? limits.logStartOffset : limits.endOffset;
        if (noted !== undefined && noted.offset > limit) {
          values.set(key, { ...noted, offset: limit });
        } else if (this.#written.get(name) !== null) {
          continue;
        }
        await this.#write(name);
      }
    });
  }

  /** Writes one checkpoint, with the values that open logs give now. */
  async write(name: CheckpointName, offsetOf: OffsetOf): Promise<void> {
    await this.#mailbox.run(() => this.#noteOffsets(name, offsetOf));
  }

  /** Notes the offsets of a partition that is about to appear here. */
  async note(
    { topic, partitionIndex }: Partition,
    offsets: ReadonlyMap<CheckpointName, number>,
  ): Promise<void> {
    const key = partitionDirectoryName(topic, partitionIndex);
    await this.#mailbox.run(async () => {
      for (const [name, offset] of offsets) {
        const values = this.#valuesOf(name);
        if (offset > 0) values.set(key, { topic, partitionIndex, offset });
        else values.delete(key);
        await this.#write(name);
      }
    });
  }

  /** Notes that no compaction of the partition's log has been beyond the offset. */
  async forgetCleaning(partition: Partition, offset: number): Promise<void> {
    if ((this.offsetOf("cleaner-offset-checkpoint", partition) ?? 0) <= offset) return;
    await this.note(partition, new Map([["cleaner-offset-checkpoint", offset]]));
  }

  /** The partition is gone; the files say so after `dropStale`. */
  forget(key: string): void {
    for (const values of this.#noted.values()) if (values.delete(key)) this.#staleKeys.add(key);
  }

  /** Whether a file still speaks of an earlier log of that name. */
  isStale(key: string): boolean {
    return this.#staleKeys.has(key);
  }

  /**
   * Takes what is gone out of the files. Before a log is made it must have succeeded: the recovery point of an older log must
   * not be taken for one of a new log under the same name.
   */
  async dropStale(): Promise<void> {
    if (this.#staleKeys.size === 0) return;
    await this.#mailbox.run(async () => {
      if (this.#staleKeys.size === 0) return;
      for (const name of CHECKPOINTS) await this.#write(name);
      this.#staleKeys.clear();
    });
  }

  /** High watermarks and recovery points, which go together (R10). The logs forget the transactions that are committed. */
  async writeEnds(highWatermarkOf: HighWatermarkOf): Promise<void> {
    await this.write("replication-offset-checkpoint", (log, { topic, partitionIndex }) => {
      const highWatermark = highWatermarkOf(topic, partitionIndex) ?? log.safeEndOffset;
      log.forgetTransactionsBelow(highWatermark);
      return highWatermark;
    });
    await this.write("recovery-point-offset-checkpoint", (log) => log.flushedEndOffset);
  }

  /**
   * Where logs start that do not start at 0. One writing is for all who ask before it begins: a leader's retention moves the
   * starts of many logs that follow.
   */
  async writeStarts(): Promise<void> {
    this.#startsAskedCount += 1;
    const call = this.#startsAskedCount;
    await this.#mailbox.run(async () => {
      if (call <= this.#startsNotedCount) return;
      const askedCount = this.#startsAskedCount;
      await this.#noteOffsets("log-start-offset-checkpoint", (log) =>
        log.logStartOffset > 0 ? log.logStartOffset : null,
      );
      this.#startsNotedCount = askedCount;
    });
  }

  /** All that may not have fitted while there was no room. */
  async rewrite(highWatermarkOf: HighWatermarkOf): Promise<void> {
    await this.dropStale();
    await this.writeEnds(highWatermarkOf);
    await this.writeStarts();
  }

  /** Takes no more writes, and resolves when those that were begun are over. */
  close(): Promise<void> {
    return this.#mailbox.close();
  }

  #decode(name: CheckpointName, bytes: Buffer): readonly PartitionOffset[] {
    try {
      return decodeOffsetCheckpoint(bytes);
    } catch (error) {
      if (!(error instanceof DamagedFileError)) throw error;
      // Without it more is scanned; nothing else depends on it.
      this.#dependencies.logger.warn(
        { file: this.#pathOf(name), reason: error.message },
        "the checkpoint is damaged and starts anew",
      );
      return [];
    }
  }

  async #noteOffsets(name: CheckpointName, offsetOf: OffsetOf): Promise<void> {
    const values = this.#valuesOf(name);
    for (const [key, log] of this.#directory.logs) {
      const partition = this.#directory.partitions.get(key);
      // What is noted of a log that is being cut was lowered for that; whoever is asked may not know of it yet.
      if (partition === undefined || log.failure !== null || log.isCutting) continue;
      const { topic, partitionIndex } = partition;
      const offset = offsetOf(log, partition);
      if (offset === null) values.delete(key);
      else values.set(key, { topic, partitionIndex, offset });
    }
    await this.#write(name);
  }

  async #write(name: CheckpointName): Promise<void> {
    const content = encodeOffsetCheckpoint([...this.#valuesOf(name).values()]);
    if (this.#written.get(name)?.equals(content) === true) return;
    this.#written.set(name, null);
    await replaceFile(this.#dependencies.disk, this.#pathOf(name), content);
    await this.#directory.sync.sync();
    this.#written.set(name, content);
  }

  #valuesOf(name: CheckpointName): Map<string, PartitionOffset> {
    return must(this.#noted.get(name), "every checkpoint has a map");
  }

  #pathOf(name: CheckpointName): string {
    return `${this.#directory.path}/${name}`;
  }
}

function keyOf({ topic, partitionIndex }: Partition): string {
  return partitionDirectoryName(topic, partitionIndex);
}
