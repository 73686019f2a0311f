import { must } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import { type Disk, DiskError, type DiskLock, isOutOfSpace } from "../../base/disk.ts";
import type { Uuid } from "../../base/ids.ts";
import { type Logger, MAX_LOGGED_PARTITIONS } from "../../base/logger.ts";
import { type Random, randomUuid } from "../../base/random.ts";
import { replaceFile } from "../format/atomic-file.ts";
import { CorruptFileError } from "../format/checkpoint.ts";
import { DirectoryCheckpoints } from "./directory-checkpoints.ts";
import { asDirectoryError, DirectoryError } from "../format/directory-error.ts";
import { removeDirectory, sizeOf, syncParents } from "./directory-files.ts";
import { DiskReserve, RESERVE_FILE } from "./disk-reserve.ts";
import { DirectorySync } from "../format/directory-sync.ts";
import {
  isMarkedForDeletion,
  isStrayDirectoryName,
  parseFutureDirectoryName,
  parsePartitionDirectoryName,
  PARTITION_METADATA,
  partitionDirectoryName,
} from "../format/file-names.ts";
import { Limiter } from "../../base/limiter.ts";
import { Journal } from "../journal/journal.ts";
import { replayJournal } from "../journal/replay.ts";
import type { Log } from "../log/log.ts";
import {
  listLogFiles,
  listUnlessMissing,
  readUnlessMissing,
  removeFile,
} from "../format/log-files.ts";
import {
  decodeMetaProperties,
  encodeMetaProperties,
  DirectoryVersionError,
  META_PROPERTIES,
  type MetaProperties,
} from "../format/meta-properties.ts";
import { decodePartitionMetadata } from "../format/partition-metadata.ts";
import type { PartitionId, StoredLog } from "./options.ts";

/** Max number of flushes in flight among the partitions of a log directory. */
export const MAX_FLUSHES = 32;

/** Topic name of the metadata log, which the Raft driver opens rather than the LogManager. */
const METADATA_LOG = "__cluster_metadata";

/** Name of the marker file that a clean shutdown writes and the next startup deletes. */
const CLEAN_SHUTDOWN = ".kafka_cleanshutdown";

/**
 * The content of the clean shutdown marker. `brokerEpoch` is null if the broker was not registered.
 */
export interface CleanShutdown {
  readonly brokerEpoch: number | null;
}

export interface LogDirectoryDependencies {
  readonly disk: Disk;
  readonly random: Random;
  readonly logger: Logger;
  readonly clock: Clock;
  readonly recordFlushTime?: (elapsedMs: number) => void;
  /** Max size of the directory's reserve. 0 disables it. */
  readonly reserveBytes: number;
}

/**
 * A partition directory found on disk. `topicId` is null if its `partition.metadata` is missing or
 * corrupt.
 */
export interface StoredPartition {
  readonly topic: string;
  readonly partitionIndex: number;
  readonly topicId: Uuid | null;
}

/** One directory of log.dirs, with its lock, identity, checkpoints, journal and partitions. */
export class LogDirectory {
  readonly path: string;
  readonly sync: DirectorySync;
  readonly checkpoints: DirectoryCheckpoints;
  readonly journal: Journal;
  readonly reserve: DiskReserve;
  /**
   * Limits the concurrent flushes in which partitions fsync their own files, which include the leader
   * epoch checkpoint. Thousands are due after a failover or a change of the flush policy. The disk's
   * queues are FIFO, so they would hold up the journal, and the metadata log until the quorum loses
   * its leader.
   */
  readonly flushSlots = new Limiter(MAX_FLUSHES);
  /** The partitions stored here, keyed by partition directory name. */
  readonly partitions = new Map<string, StoredPartition>();
  readonly logs = new Map<string, Log>();
  /**
   * Partitions that were being moved into this directory at the last shutdown. Those moves start
   * over.
   */
  readonly futures: StoredPartition[] = [];
  /** Partitions whose directory or all of whose segments were gone at startup, or had another topic id. */
  vanished: readonly StoredPartition[] = [];
  /** For each partition whose log was closed since startup, whether it was closed cleanly. */
  readonly closedCleanly = new Map<string, boolean>();
  /**
   * The disk error that took the directory offline. It stays set until restart (rule
   * `fsync-failure-is-final`).
   */
  failure: DiskError | null = null;
  /** The error that marked the directory as full. Null while it has space. */
  shortage: DiskError | null = null;
  /** Receives the disk errors of the journal. The LogManager sets it before it opens a log here. */
  onJournalFailure: ((error: DiskError) => void) | null = null;

  readonly #dependencies: LogDirectoryDependencies;
  /** Whether names that differ only in case are the same file here. */
  readonly ignoresCase: boolean;
  readonly #lock: DiskLock;
  #meta: MetaProperties | null;
  #cleanShutdown: CleanShutdown | null = null;
  readonly #wasEmpty: boolean;
  #namesToRemove: readonly string[] = [];
  #strayNames: readonly string[] = [];

  private constructor(
    dependencies: LogDirectoryDependencies,
    path: string,
    { lock, reserve }: { readonly lock: DiskLock; readonly reserve: DiskReserve },
    meta: MetaProperties | null,
  ) {
    this.#dependencies = dependencies;
    this.path = path;
    this.sync = new DirectorySync(dependencies.disk, path);
    this.#lock = lock;
    this.ignoresCase = lock.ignoresCase === true;
    this.reserve = reserve;
    this.#meta = meta;
    this.#wasEmpty = meta === null;
    this.checkpoints = new DirectoryCheckpoints(dependencies, this);
    this.journal = new Journal({
      ...dependencies,
      directory: this,
      random: dependencies.random.fork(`journal of ${path}`),
      onFailure: (error) => this.onJournalFailure?.(error),
    });
  }

  /**
   * Creates the directory if necessary, locks it and reads `meta.properties`. Only one directory,
   * for which `isForMetadata` is true, may contain the metadata log. Throws DirectoryError.
   */
  static async open(
    dependencies: LogDirectoryDependencies,
    path: string,
    isForMetadata: boolean,
  ): Promise<LogDirectory> {
    const { disk } = dependencies;
    const random = dependencies.random.fork(`reserve of ${path}`);
    const reserve = new DiskReserve({ disk, random }, path, dependencies.reserveBytes);
    let lock: DiskLock | null = null;
    try {
      await disk.mkdir(path);
      // The reserve belongs to the lock's owner. But the lock is a file too, for which a full disk may
      // have no space.
      lock = await disk.lock(path).catch(async (error: unknown) => {
        if (!(error instanceof DiskError) || !isOutOfSpace(error)) throw error;
        await reserve.releaseForStartup();
        return await disk.lock(path);
      });
      // Reading takes no space, so a directory of another version can keep its reserve.
      const meta = await readMetaProperties(disk, path);
      await reserve.releaseForStartup();
      if (meta === null) await ensureNoPartitions(disk, path);
      else if (!isForMetadata) await ensureNoMetadataLog(disk, path);
      return new LogDirectory(dependencies, path, { lock, reserve }, meta);
    } catch (error) {
      await lock?.release();
      throw asDirectoryError(path, error);
    }
  }

  get directoryId(): Uuid {
    return must(this.#meta, "the log directory must be formatted").directoryId;
  }

  /** The cluster id from `meta.properties`, or null if the directory is not formatted yet. */
  get clusterId(): string | null {
    return this.#meta?.clusterId ?? null;
  }

  /** Whether the directory needs no recovery, because it was shut down cleanly or is new. */
  get isClean(): boolean {
    return this.#cleanShutdown !== null || this.#wasEmpty;
  }

  /** Whether the partition's closed log can be opened without recovery. */
  isLogClean(key: string): boolean {
    return this.closedCleanly.get(key) ?? this.isClean;
  }

  get cleanShutdown(): CleanShutdown | null {
    return this.#cleanShutdown;
  }

  /** Throws DirectoryError if the directory belongs to another node or cluster. */
  checkOwner(nodeId: number, clusterId: string | null): void {
    if (this.#meta === null) return;
    if (this.#meta.nodeId !== nodeId) {
      throw new DirectoryError(
        "OTHER_NODE",
        `log directory ${this.path} belongs to node ${this.#meta.nodeId}, but node.id is ` +
          `${nodeId}: set node.id=${this.#meta.nodeId}, or set log.dirs to a different directory`,
      );
    }
    if (clusterId !== null && this.#meta.clusterId !== clusterId) {
      throw new DirectoryError(
        "OTHER_CLUSTER",
        `log directory ${this.path} belongs to cluster ${this.#meta.clusterId}, not to ` +
          `${clusterId}: configure that cluster id, or set log.dirs to a different directory`,
      );
    }
  }

  /**
   * Writes `meta.properties` if the directory is new. The fsync in `load` makes it durable. Throws
   * DiskError.
   */
  async format(nodeId: number, clusterId: string): Promise<void> {
    if (this.#meta !== null) return;
    const { disk, random, logger } = this.#dependencies;
    const meta = { nodeId, clusterId, directoryId: randomUuid(random) };
    // The process that created this directory or an ancestor may have crashed before fsyncing it.
    // This is the last chance, because the step is skipped once `meta.properties` exists.
    await syncParents(disk, this.path);
    await this.checkpoints.create();
    await replaceFile(disk, `${this.path}/${META_PROPERTIES}`, encodeMetaProperties(meta));
    this.#meta = meta;
    logger.info({ directory: this.path, clusterId }, "Formatted new log directory");
  }

  /**
   * Replays the journal, sets the reserve aside, loads the partition list and the checkpoints, and
   * durably deletes the clean shutdown marker (rule `restart-fencing`). Throws DiskError or
   * DirectoryError.
   */
  async load(limiter: Limiter): Promise<void> {
    const { disk } = this.#dependencies;
    this.#cleanShutdown = await readCleanShutdown(disk, this.path);
    await replayJournal(
      { ...this.#dependencies, limiter },
      this.path,
      this.#cleanShutdown !== null,
    );
    if (this.#cleanShutdown !== null) await this.#removeCleanShutdown();
    // Make the deletions durable, and also `meta.properties`, whose writer may have crashed
    // before the fsync. A power loss must not leave logs without that file.
    await this.sync.sync();
    const names = await disk.list(this.path);
    if (this.reserve.isEnabled) await this.reserve.maybeRestore();
    else if (names.includes(RESERVE_FILE)) await removeFile(disk, this.reserve.path);
    this.#strayNames = names.filter(isStrayDirectoryName);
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
    await this.checkpoints.load();
    this.vanished = await this.#findVanished(limiter);
    if (this.#cleanShutdown === null || this.vanished.length === 0) return;
    const missing = this.vanished.map((id) => partitionDirectoryName(id.topic, id.partitionIndex));
    // Logs were removed while the broker was down. The remaining logs are clean,
    // but the broker has less data than the controller assumes, so it must register as unclean.
    this.#cleanShutdown = { brokerEpoch: null };
    this.#dependencies.logger.warn(
      {
        directory: this.path,
        count: missing.length,
        logs: missing.slice(0, MAX_LOGGED_PARTITIONS),
      },
      "Partition logs were removed since the last shutdown; this broker leaves the ISR of all its partitions and rejoins each one when it has caught up",
    );
  }

  /** Describes the open logs, for DescribeLogDirs. */
  storedLogs(): StoredLog[] {
    return [...this.logs].flatMap(([key, { sizeBytes }]) => {
      const partition = this.partitions.get(key);
      if (partition === undefined) return [];
      const { topic, partitionIndex } = partition;
      return [{ topic, partitionIndex, sizeBytes, offsetLag: 0, isFuture: false }];
    });
  }

  /** Returns the partitions that have a readable topic id, whether open or not. */
  partitionIds(): PartitionId[] {
    return [...this.partitions.values()].flatMap(({ topic, partitionIndex, topicId }) =>
      topicId === null ? [] : [{ topic, partitionIndex, topicId }],
    );
  }

  /** Registers an open log in this directory. */
  addLog(key: string, log: Log): void {
    // The directory may have gone offline while the log was being opened.
    if (this.failure !== null) log.fail(this.failure);
    this.logs.set(key, log);
  }

  /**
   * Unregisters a partition whose directory was just renamed, and makes the rename durable. Throws
   * DiskError.
   */
  async removePartition(key: string): Promise<void> {
    this.partitions.delete(key);
    this.logs.delete(key);
    this.closedCleanly.delete(key);
    this.checkpoints.remove(key);
    await this.sync.sync();
  }

  /**
   * Deletes the `-delete` and `-future` directories left by an earlier run, and stale checkpoint
   * entries. Throws DiskError.
   */
  async removeLeftovers(isWanted: () => boolean): Promise<void> {
    const names = this.#namesToRemove;
    this.#namesToRemove = [];
    const { disk } = this.#dependencies;
    for (const name of names) await removeDirectory(disk, `${this.path}/${name}`, isWanted);
    await this.checkpoints.dropStale();
  }

  /**
   * Logs a warning with the disk usage of `-stray` directories, which are never deleted
   * automatically.
   */
  async reportStrayDirectories(): Promise<void> {
    const count = this.#strayNames.length;
    if (count === 0) return;
    const { disk, logger } = this.#dependencies;
    let sizeBytes = 0;
    for (const name of this.#strayNames) sizeBytes += await sizeOf(disk, `${this.path}/${name}`);
    logger.warn(
      { directory: this.path, count, sizeBytes },
      "Stray partition directories (*-stray) are using disk space; delete them if they are no longer needed",
    );
  }

  /** Durably writes the clean shutdown marker. The journal must be empty. Throws DiskError. */
  async markClean(brokerEpoch: number | null): Promise<void> {
    this.journal.assertEmpty();
    // Without an epoch, the broker registers as unclean, and no log is elected unchecked.
    const marker = { brokerEpoch: this.checkpoints.hasUnrecordedLoss ? null : brokerEpoch };
    await putCleanShutdown(this.#dependencies.disk, this.path, marker);
    await this.sync.sync();
  }

  async unlock(): Promise<void> {
    await this.journal.close();
    await this.checkpoints.close();
    await this.#lock.release();
  }

  /**
   * Deletes the clean shutdown marker. The caller must fsync the directory before any append, or a
   * power loss could bring the marker back and hide an unclean shutdown (rule `restart-fencing`).
   */
  async #removeCleanShutdown(): Promise<void> {
    // Only the marker shows that a journal is stale, so the journal's deletion must be durable
    // first, even if an earlier process deleted it.
    await this.sync.sync();
    await removeFile(this.#dependencies.disk, `${this.path}/${CLEAN_SHUTDOWN}`);
  }

  async #findVanished(limiter: Limiter): Promise<StoredPartition[]> {
    const emptied = await Promise.all(
      [...this.partitions].map(async ([key, partition]) => {
        const { logStartOffset } = this.checkpoints.forOpening(partition);
        if (this.checkpoints.endOffsetOf(partition) <= logStartOffset) return [];
        const path = `${this.path}/${key}`;
        return (await limiter.run(() => hasNoSegments(this.#dependencies.disk, path)))
          ? [partition]
          : [];
      }),
    );
    const removed = this.checkpoints.missing.map((partition) => ({ ...partition, topicId: null }));
    return [...removed, ...emptied.flat()];
  }

  async #readTopicId(name: string): Promise<Uuid | null> {
    const { disk } = this.#dependencies;
    const bytes = await readUnlessMissing(disk, `${this.path}/${name}/${PARTITION_METADATA}`);
    try {
      return bytes === null ? null : decodePartitionMetadata(bytes);
    } catch (error) {
      if (error instanceof CorruptFileError) return null;
      throw error;
    }
  }
}

/**
 * Throws DirectoryError if a directory other than metadata.log.dir has a metadata log. The broker
 * would otherwise start with empty metadata and know none of its topics.
 */
async function ensureNoMetadataLog(disk: Disk, path: string): Promise<void> {
  const metadataPath = `${path}/${partitionDirectoryName(METADATA_LOG, 0)}`;
  if ((await listUnlessMissing(disk, metadataPath)) === null) return;
  throw new DirectoryError(
    "MISPLACED_METADATA_LOG",
    `log directory ${path} contains a metadata log, which must be in metadata.log.dir (by default the first of log.dirs): ` +
      `set metadata.log.dir=${path}, or remove ${metadataPath} if the configured directory has the correct one`,
  );
}

async function hasNoSegments(disk: Disk, path: string): Promise<boolean> {
  try {
    return (await listLogFiles(disk, path))?.segmentBases.length === 0;
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    // Opening the log reports the error, which must not keep the other logs from being served.
    return false;
  }
}

/** Returns null for a directory that is not formatted yet. Throws DiskError or DirectoryError. */
async function readMetaProperties(disk: Disk, path: string): Promise<MetaProperties | null> {
  const bytes = await readUnlessMissing(disk, `${path}/${META_PROPERTIES}`);
  try {
    return bytes === null ? null : decodeMetaProperties(bytes);
  } catch (error) {
    if (error instanceof DirectoryVersionError) {
      throw new DirectoryError(
        "UNSUPPORTED_VERSION",
        `log directory ${path} has ${error.message}: start the release that wrote it, or set ` +
          "log.dirs to a different directory",
        { cause: error },
      );
    }
    if (!(error instanceof CorruptFileError)) throw error;
    throw new DirectoryError(
      "CORRUPT_METADATA",
      `${path}/${META_PROPERTIES} cannot be read (${error.message}): restore it, or set ` +
        "log.dirs to a different directory",
      { cause: error },
    );
  }
}

async function ensureNoPartitions(disk: Disk, path: string): Promise<void> {
  const names = await disk.list(path);
  const found = names.find((name) => parsePartitionDirectoryName(name) !== null);
  if (found === undefined) return;
  throw new DirectoryError(
    "CORRUPT_METADATA",
    `log directory ${path} contains partitions (${found}) but no ${META_PROPERTIES}: restore that file, or ` +
      "set log.dirs to a different directory",
  );
}

/** Reads the clean shutdown marker. Returns null if there is none. */
async function readCleanShutdown(disk: Disk, directory: string): Promise<CleanShutdown | null> {
  const path = `${directory}/${CLEAN_SHUTDOWN}`;
  const bytes = await readUnlessMissing(disk, path);
  if (bytes === null) return null;
  // As in Kafka, an unparsable marker counts as a clean shutdown without a broker epoch.
  const match = /^\{"version":0,"brokerEpoch":(\d{1,15})\}$/.exec(bytes.toString("utf8").trim());
  return { brokerEpoch: match === null ? null : Number(match[1]) };
}

/** Writes the clean shutdown marker. It is durable after the next fsync of the directory. */
async function putCleanShutdown(
  disk: Disk,
  directory: string,
  { brokerEpoch }: CleanShutdown,
): Promise<void> {
  const content = JSON.stringify({ version: 0, brokerEpoch: brokerEpoch ?? -1 });
  await replaceFile(disk, `${directory}/${CLEAN_SHUTDOWN}`, Buffer.from(content, "utf8"));
}
