import { must } from "../base/assert.ts";
import { type Disk, DiskError, type DiskLock } from "../base/disk.ts";
import type { Uuid } from "../base/ids.ts";
import type { Logger } from "../base/logger.ts";
import { Mailbox } from "../base/mailbox.ts";
import { type Random, randomUuid } from "../base/random.ts";
import { replaceFile } from "./atomic-file.ts";
import {
  DamagedFileError,
  decodeOffsetCheckpoint,
  encodeOffsetCheckpoint,
  type PartitionOffset,
} from "./checkpoint.ts";
import { type CleanShutdown, putCleanShutdown, takeCleanShutdown } from "./clean-shutdown.ts";
import { asDirectoryError, DirectoryError } from "./directory-error.ts";
import { removeDirectory, sizeOf, syncParents } from "./directory-files.ts";
import { DirectorySync } from "./directory-sync.ts";
import {
  isMarkedForDeletion,
  isSetAside,
  parseFutureDirectoryName,
  parsePartitionDirectoryName,
  PARTITION_METADATA,
  partitionDirectoryName,
} from "./file-names.ts";
import type { Limiter } from "./limiter.ts";
import type { Log } from "./log.ts";
import type { TruncationLimits } from "./log-config.ts";
import { listUnlessMissing, readUnlessMissing } from "./log-files.ts";
import {
  decodeMetaProperties,
  encodeMetaProperties,
  META_PROPERTIES,
  type MetaProperties,
} from "./meta-properties.ts";
import { decodePartitionMetadata } from "./partition-metadata.ts";

/** Kafka's names of the offset checkpoints. */
export type CheckpointName =
  | "recovery-point-offset-checkpoint"
  | "log-start-offset-checkpoint"
  | "replication-offset-checkpoint"
  | "cleaner-offset-checkpoint";

const CHECKPOINTS: readonly CheckpointName[] = [
  "recovery-point-offset-checkpoint",
  "log-start-offset-checkpoint",
  "replication-offset-checkpoint",
  "cleaner-offset-checkpoint",
];

/** Logs that one line names. */
const MAX_NAMED = 20;

/** The metadata log's directory: the raft driver opens it. */
const METADATA_LOG = "__cluster_metadata";

export interface LogDirectoryDependencies {
  readonly disk: Disk;
  readonly random: Random;
  readonly logger: Logger;
}

/** A partition's directory; without an id its partition.metadata is missing or damaged. */
export interface StoredPartition {
  readonly topic: string;
  readonly partitionIndex: number;
  readonly topicId: Uuid | null;
}

/** null: nothing is to be noted of the log. */
type OffsetOf = (log: Log, topic: string, partitionIndex: number) => number | null;

/** One of log.dirs: its lock, its identity, its checkpoints and the partitions in it. */
export class LogDirectory {
  readonly path: string;
  readonly sync: DirectorySync;
  /** By directory name. */
  readonly partitions = new Map<string, StoredPartition>();
  readonly logs = new Map<string, Log>();
  /** Logs that were on their way here when the last run ended: they are to begin anew. */
  readonly futures: StoredPartition[] = [];
  /** Of partitions whose logs were closed in this run: whether in order. */
  readonly closedInOrder = new Map<string, boolean>();
  /** Of partitions whose logs are open the last value that was written, of others the one found. */
  readonly checkpoints = new Map<CheckpointName, Map<string, PartitionOffset>>();
  /** Set for ever when a write or sync in it has failed (R9). */
  failure: DiskError | null = null;
  /** Set while there is no room in it. */
  fullness: DiskError | null = null;
  /** Partitions that are gone and still stand in a checkpoint, which is written anew before the next log is opened. */
  readonly staleKeys = new Set<string>();

  readonly #dependencies: LogDirectoryDependencies;
  readonly #lock: DiskLock;
  readonly #mailbox = new Mailbox();
  /** null: a write was refused, and may be there all the same. */
  readonly #written = new Map<CheckpointName, Buffer | null>();
  /** How often log starts were to be noted, and how many of those calls are met. */
  #startsAskedCount = 0;
  #startsNotedCount = 0;
  #meta: MetaProperties | null;
  #cleanShutdown: CleanShutdown | null = null;
  readonly #wasEmpty: boolean;
  #namesToRemove: readonly string[] = [];
  #namesSetAside: readonly string[] = [];
  /** Logs that are noted with records, and are not there. After an orderly stop somebody has taken them away. */
  readonly #gone: string[] = [];

  private constructor(
    dependencies: LogDirectoryDependencies,
    path: string,
    lock: DiskLock,
    meta: MetaProperties | null,
  ) {
    this.#dependencies = dependencies;
    this.path = path;
    this.sync = new DirectorySync(dependencies.disk, path);
    this.#lock = lock;
    this.#meta = meta;
    this.#wasEmpty = meta === null;
    for (const name of CHECKPOINTS) this.checkpoints.set(name, new Map());
  }

  /**
   * Makes the directory if need be, locks it and reads whose it is. `isFirst`: the metadata log lies in it, and in no
   * other. Throws DirectoryError.
   */
  static async open(
    dependencies: LogDirectoryDependencies,
    path: string,
    isFirst: boolean,
  ): Promise<LogDirectory> {
    const { disk } = dependencies;
    let lock: DiskLock | null = null;
    try {
      await disk.mkdir(path);
      lock = await disk.lock(path);
      const bytes = await readUnlessMissing(disk, `${path}/${META_PROPERTIES}`);
      const meta = bytes === null ? null : decodeMetaProperties(bytes);
      if (meta === null) await refuseUnlessEmpty(disk, path);
      else if (!isFirst) await refuseMetadataLog(disk, path);
      return new LogDirectory(dependencies, path, lock, meta);
    } catch (error) {
      await lock?.release();
      if (!(error instanceof DamagedFileError)) throw asDirectoryError(path, error);
      throw new DirectoryError(
        "DAMAGED_META",
        `${path}/${META_PROPERTIES} cannot be read (${error.message}): restore it, or give ` +
          "log.dirs another directory",
        { cause: error },
      );
    }
  }

  get directoryId(): Uuid {
    return must(this.#meta, "the directory is formatted").directoryId;
  }

  /** null: the directory is new. */
  get clusterId(): string | null {
    return this.#meta?.clusterId ?? null;
  }

  /** Whether nothing in it needs recovery: it was left by an orderly stop, or is new. */
  get isClean(): boolean {
    return this.#cleanShutdown !== null || this.#wasEmpty;
  }

  /** Whether the partition's log, which is closed, needs no recovery. */
  isInOrder(key: string): boolean {
    return this.closedInOrder.get(key) ?? this.isClean;
  }

  get cleanShutdown(): CleanShutdown | null {
    return this.#cleanShutdown;
  }

  /** Throws DirectoryError when the directory belongs to somebody else. */
  checkOwner(nodeId: number, clusterId: string | null): void {
    if (this.#meta === null) return;
    if (this.#meta.nodeId !== nodeId) {
      throw new DirectoryError(
        "OTHER_NODE",
        `log directory ${this.path} belongs to node ${this.#meta.nodeId}, but node.id is ` +
          `${nodeId}: set node.id=${this.#meta.nodeId}, or give log.dirs another directory`,
      );
    }
    if (clusterId !== null && this.#meta.clusterId !== clusterId) {
      throw new DirectoryError(
        "OTHER_CLUSTER",
        `log directory ${this.path} belongs to cluster ${this.#meta.clusterId}, not to ` +
          `${clusterId}: set that cluster id, or give log.dirs another directory`,
      );
    }
  }

  /** Makes a new directory this node's; `load` makes that durable. Throws DiskError. */
  async format(nodeId: number, clusterId: string): Promise<void> {
    if (this.#meta !== null) return;
    const { disk, random, logger } = this.#dependencies;
    const meta = { nodeId, clusterId, directoryId: randomUuid(random) };
    // Whoever made the directory, or one that it lies in, may have died before the name was durable;
    // once meta.properties is there, nobody looks again.
    await syncParents(disk, this.path);
    await replaceFile(disk, `${this.path}/${META_PROPERTIES}`, encodeMetaProperties(meta));
    this.#meta = meta;
    logger.info({ directory: this.path, clusterId }, "formatted a new log directory");
  }

  /** Reads what is there, and takes the clean-shutdown mark away for good (R5). Throws DiskError. */
  async load(limiter: Limiter): Promise<void> {
    const { disk } = this.#dependencies;
    this.#cleanShutdown = await takeCleanShutdown(disk, this.path);
    // That mark's removal, and the name of meta.properties: who made it may have died before it was
    // durable, and a power cut must not leave logs without it.
    await this.sync.sync();
    const names = await disk.list(this.path);
    this.#namesSetAside = names.filter(isSetAside);
    const toRemove = names.filter(isMarkedForDeletion);
    for (const name of names) {
      const id = parseFutureDirectoryName(name);
      if (id === null) continue;
      this.futures.push({ ...id, topicId: await this.#readTopicId(name) });
      toRemove.push(name);
    }
    this.#namesToRemove = toRemove;
    await Promise.all(
      names.map(async (name) => {
        const id = parsePartitionDirectoryName(name);
        if (id === null || id.topic === METADATA_LOG) return;
        const topicId = await limiter.run(() => this.#readTopicId(name));
        this.partitions.set(name, { ...id, topicId });
      }),
    );
    for (const name of CHECKPOINTS) await this.#loadCheckpoint(name);
    if (this.#cleanShutdown === null || this.#gone.length === 0) return;
    // What is there is in order, but the node has less than its cluster believes (R5).
    this.#cleanShutdown = { brokerEpoch: null };
    this.#dependencies.logger.warn(
      { directory: this.path, count: this.#gone.length, logs: this.#gone.slice(0, MAX_NAMED) },
      "logs that were here at the last stop are gone: this node is in no ISR until it has caught up",
    );
  }

  checkpointOf(name: CheckpointName, topic: string, partitionIndex: number): number | undefined {
    const key = partitionDirectoryName(topic, partitionIndex);
    return this.checkpoints.get(name)?.get(key)?.offset;
  }

  /** What a log is opened with. */
  checkpointsOf({ topic, partitionIndex }: StoredPartition): {
    readonly recoveryPoint: number;
    readonly logStartOffset: number;
    readonly cleanedOffset: number;
  } {
    const key = partitionDirectoryName(topic, partitionIndex);
    const offsetOf = (name: CheckpointName): number =>
      this.checkpoints.get(name)?.get(key)?.offset ?? 0;
    return {
      recoveryPoint: offsetOf("recovery-point-offset-checkpoint"),
      logStartOffset: offsetOf("log-start-offset-checkpoint"),
      cleanedOffset: offsetOf("cleaner-offset-checkpoint"),
    };
  }

  /**
   * The partition's log is about to be cut: nothing that is noted of it lies beyond the limits when
   * this resolves. Throws DiskError.
   */
  async lowerCheckpoints(
    { topic, partitionIndex }: StoredPartition,
    { endOffset, logStartOffset }: TruncationLimits,
  ): Promise<void> {
    const key = partitionDirectoryName(topic, partitionIndex);
    await this.#mailbox.run(async () => {
      for (const [name, values] of this.checkpoints) {
        const noted = values.get(key);
        const limit = name === "log-start-offset-checkpoint" ? logStartOffset : endOffset;
        if (noted !== undefined && noted.offset > limit) {
          values.set(key, { ...noted, offset: limit });
        } else if (this.#written.get(name) !== null) {
          continue;
        }
        await this.#write(name, encodeOffsetCheckpoint([...values.values()]));
      }
    });
  }

  /**
   * Writes the checkpoint unless it is as it was written last, with the values that open logs give
   * now. Calls run one after the other. Throws DiskError.
   */
  async writeCheckpoint(name: CheckpointName, offsetOf: OffsetOf): Promise<void> {
    await this.#mailbox.run(() => this.#noteOffsets(name, offsetOf));
  }

  /** Notes the offsets of a partition that is about to appear here, durably. Throws DiskError. */
  async noteCheckpoints(
    { topic, partitionIndex }: Omit<StoredPartition, "topicId">,
    offsets: ReadonlyMap<CheckpointName, number>,
  ): Promise<void> {
    const key = partitionDirectoryName(topic, partitionIndex);
    await this.#mailbox.run(async () => {
      for (const [name, offset] of offsets) {
        const values = must(this.checkpoints.get(name), "every checkpoint has a map");
        if (offset > 0) values.set(key, { topic, partitionIndex, offset });
        else values.delete(key);
        await this.#write(name, encodeOffsetCheckpoint([...values.values()]));
      }
    });
  }

  /** Notes, durably, that no compaction of the partition's log has been beyond the offset. Throws DiskError. */
  async forgetCleaning(partition: Omit<StoredPartition, "topicId">, offset: number): Promise<void> {
    const { topic, partitionIndex } = partition;
    const noted = this.checkpointOf("cleaner-offset-checkpoint", topic, partitionIndex) ?? 0;
    if (noted <= offset) return;
    await this.noteCheckpoints(partition, new Map([["cleaner-offset-checkpoint", offset]]));
  }

  /** Forgets a partition whose directory was renamed, durably. Throws DiskError. */
  async forget(key: string): Promise<void> {
    this.partitions.delete(key);
    this.logs.delete(key);
    for (const values of this.checkpoints.values()) {
      if (values.delete(key)) this.staleKeys.add(key);
    }
    await this.sync.sync();
  }

  /**
   * Takes what is gone out of the checkpoints. Before a log is made it must have succeeded: the recovery
   * point of an older log must not be taken for one of a new log under the same name. Throws DiskError.
   */
  async dropStaleEntries(): Promise<void> {
    if (this.staleKeys.size === 0) return;
    await this.#mailbox.run(async () => {
      if (this.staleKeys.size === 0) return;
      for (const [name, values] of this.checkpoints) {
        await this.#write(name, encodeOffsetCheckpoint([...values.values()]));
      }
      this.staleKeys.clear();
    });
  }

  /**
   * High watermarks and recovery points, which go together (R10). The logs forget the transactions that are
   * committed. Throws DiskError.
   */
  async writeCheckpoints(
    highWatermarkOf: (topic: string, partitionIndex: number) => number | undefined,
  ): Promise<void> {
    await this.writeCheckpoint("replication-offset-checkpoint", (log, topic, partitionIndex) => {
      const highWatermark = highWatermarkOf(topic, partitionIndex) ?? log.safeEndOffset;
      log.forgetTransactionsBelow(highWatermark);
      return highWatermark;
    });
    await this.writeCheckpoint("recovery-point-offset-checkpoint", (log) => log.flushedEndOffset);
  }

  /** All that may not have fitted while there was no room. Throws DiskError. */
  async rewriteCheckpoints(
    highWatermarkOf: (topic: string, partitionIndex: number) => number | undefined,
  ): Promise<void> {
    await this.dropStaleEntries();
    await this.writeCheckpoints(highWatermarkOf);
    await this.writeLogStarts();
  }

  /**
   * Where logs start that do not start at 0. One writing is for all who ask before it begins: a leader's retention moves the
   * starts of many logs that follow. Throws DiskError.
   */
  async writeLogStarts(): Promise<void> {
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

  /** Removes what an earlier run had marked for deletion, and what is noted of it. Throws DiskError. */
  async removeLeftovers(isWanted: () => boolean): Promise<void> {
    const names = this.#namesToRemove;
    this.#namesToRemove = [];
    const { disk } = this.#dependencies;
    for (const name of names) await removeDirectory(disk, `${this.path}/${name}`, isWanted);
    await this.dropStaleEntries();
  }

  /** Says what room is taken by logs that an earlier run has set aside: nobody else looks at them. */
  async nameSetAside(): Promise<void> {
    const count = this.#namesSetAside.length;
    if (count === 0) return;
    const { disk, logger } = this.#dependencies;
    let sizeBytes = 0;
    for (const name of this.#namesSetAside) sizeBytes += await sizeOf(disk, `${this.path}/${name}`);
    logger.warn(
      { directory: this.path, count, sizeBytes },
      "logs that were set aside (*-stray) take room here until somebody removes them",
    );
  }

  /** Says that everything was closed in order. Throws DiskError. */
  async markClean(brokerEpoch: number | null): Promise<void> {
    await putCleanShutdown(this.#dependencies.disk, this.path, { brokerEpoch });
    await this.sync.sync();
  }

  async unlock(): Promise<void> {
    await this.#mailbox.close();
    await this.#lock.release();
  }

  async #readTopicId(name: string): Promise<Uuid | null> {
    const { disk } = this.#dependencies;
    const bytes = await readUnlessMissing(disk, `${this.path}/${name}/${PARTITION_METADATA}`);
    try {
      return bytes === null ? null : decodePartitionMetadata(bytes);
    } catch (error) {
      if (error instanceof DamagedFileError) return null;
      throw error;
    }
  }

  async #loadCheckpoint(name: CheckpointName): Promise<void> {
    const bytes = await readUnlessMissing(this.#dependencies.disk, `${this.path}/${name}`);
    if (bytes === null) return;
    const values = must(this.checkpoints.get(name), "every checkpoint has a map");
    try {
      for (const entry of decodeOffsetCheckpoint(bytes)) {
        const key = partitionDirectoryName(entry.topic, entry.partitionIndex);
        if (this.partitions.has(key)) {
          values.set(key, entry);
          continue;
        }
        this.staleKeys.add(key);
        if (name === "recovery-point-offset-checkpoint" && entry.offset > 0) this.#gone.push(key);
      }
    } catch (error) {
      if (!(error instanceof DamagedFileError)) throw error;
      // Without it more is scanned; nothing else depends on it.
      this.#dependencies.logger.warn(
        { file: `${this.path}/${name}`, reason: error.message },
        "the checkpoint is damaged and starts anew",
      );
      values.clear();
    }
    this.#written.set(name, bytes);
  }

  async #noteOffsets(name: CheckpointName, offsetOf: OffsetOf): Promise<void> {
    const values = must(this.checkpoints.get(name), "every checkpoint has a map");
    for (const [key, log] of this.logs) {
      const partition = this.partitions.get(key);
      // What is noted of a log that is being cut was lowered for that; whoever is asked may not know of it yet.
      if (partition === undefined || log.failure !== null || log.isCutting) continue;
      const { topic, partitionIndex } = partition;
      const offset = offsetOf(log, topic, partitionIndex);
      if (offset === null) values.delete(key);
      else values.set(key, { topic, partitionIndex, offset });
    }
    await this.#write(name, encodeOffsetCheckpoint([...values.values()]));
  }

  async #write(name: CheckpointName, content: Buffer): Promise<void> {
    if (this.#written.get(name)?.equals(content) === true) return;
    this.#written.set(name, null);
    await replaceFile(this.#dependencies.disk, `${this.path}/${name}`, content);
    await this.sync.sync();
    this.#written.set(name, content);
  }
}

/** Under an empty metadata log in the first directory all topics would be unknown, and be made anew. */
async function refuseMetadataLog(disk: Disk, path: string): Promise<void> {
  const metadataPath = `${path}/${partitionDirectoryName(METADATA_LOG, 0)}`;
  if ((await listUnlessMissing(disk, metadataPath)) === null) return;
  throw new DirectoryError(
    "NOT_FIRST",
    `log directory ${path} holds a metadata log, which is looked for in the first of log.dirs: ` +
      `name ${path} first, or remove ${metadataPath} if the first has the right one`,
  );
}

async function refuseUnlessEmpty(disk: Disk, path: string): Promise<void> {
  const names = await disk.list(path);
  const found = names.find((name) => parsePartitionDirectoryName(name) !== null);
  if (found === undefined) return;
  throw new DirectoryError(
    "DAMAGED_META",
    `log directory ${path} holds logs (${found}) but no ${META_PROPERTIES}: restore that file, or ` +
      "give log.dirs another directory",
  );
}
