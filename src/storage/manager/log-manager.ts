import { assert } from "../../base/assert.ts";
import { DiskError } from "../../base/disk.ts";
import type { Uuid } from "../../base/ids.ts";
import { TickBudget } from "../../base/time-slice.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import { BackgroundTasks } from "./background-tasks.ts";
import type { DirectoryCheckpoints, HighWatermarkOf } from "./directory-checkpoints.ts";
import { createCleaner } from "./directory-cleaning.ts";
import { startFlushScheduler } from "./flush-scheduler.ts";
import { DirectoryHealth, type DirectoryLog, storageError } from "./directory-health.ts";
import {
  type DirectoryOpeningDependencies,
  type OpenedDirectories,
  openDirectories,
  openSkippedDirectory,
} from "./directory-opening.ts";
import { partitionDirectoryName } from "../format/file-names.ts";
import { Limiter } from "../../base/limiter.ts";
import { Log, type LogConfig, type LogDependencies } from "../log/log.ts";
import { Mailbox } from "../../base/mailbox.ts";
import type { LogCleaner } from "../cleaner/log-cleaner.ts";
import type { LogDirectory, StoredPartition } from "./log-directory.ts";
import { type LogMove, LogMoves } from "./log-moves.ts";
import { LogRemoval } from "./log-removal.ts";
import { findAndRepairPartition } from "./partition-repair.ts";
import { RecoveryReport } from "../segment/recovery-report.ts";
import { isRetainedByCleaner, retainedLogs, Retention } from "./retention.ts";
import { isMissingRange } from "../segment/corruption.ts";
import type { ReplicaRole } from "../log/types.ts";
import { WriteScheduler } from "../log/write-scheduler.ts";
import { SegmentCache } from "../segment/cache.ts";
import type {
  InterruptedMove,
  LogDirectoryState,
  LogManagerDependencies,
  LogManagerOptions,
  PartitionId,
  StoredLog,
} from "./options.ts";
import { LogPlacement } from "./log-placement.ts";
import { TailCache } from "../segment/tail-cache.ts";
import { KeyedMutex } from "../../base/keyed-mutex.ts";
import { UnusableDirectories } from "./unusable-directories.ts";
import { DEFAULT_LOG_CONFIG } from "../segment/log-config.ts";

export { DirectoryError, type DirectoryErrorCode } from "../format/directory-error.ts";
export type {
  LogDirectoryState,
  LogManagerDependencies,
  LogManagerOptions,
  PartitionId,
} from "./options.ts";

type ReplicaRoleSource = (partition: Omit<StoredPartition, "topicId">) => ReplicaRole | undefined;

/** Max number of logs that are opened, recovered or closed concurrently. */
const MAX_CONCURRENT_LOGS = 16;
/**
 * Max number of open inactive segments across all logs. The next constant caps it at a share of the
 * open file limit.
 */
const MAX_OPEN_SEGMENTS = 256;
const OPEN_SEGMENTS_SHARE = 1 / 8;
/** Interval of the retention checks in a full log directory, and of the retries of log removals. */
const FULL_DISK_CHECK_INTERVAL_MS = 5_000;
/**
 * Manages the broker's partition logs across all log directories: opening, placement, deletion,
 * checkpoints, retention and compaction.
 *
 * A failed write or fsync takes its directory and all logs in it offline until restart (rule
 * `fsync-failure-is-final`), whereas a full directory recovers automatically. Other directories are
 * unaffected, and the process keeps running even if none is left. The exception is a node of a
 * multi-node cluster, which exits if the directory of the metadata log fails.
 */
export class LogManager {
  readonly clusterId: string;
  /**
   * The broker epoch of the previous run if it shut down cleanly in all directories, otherwise null
   * (rule `restart-fencing`).
   */
  readonly previousBrokerEpoch: number | null;

  readonly #dependencies: LogManagerDependencies;
  readonly #options: LogManagerOptions;
  /** The directories of log.dirs, which hold the partitions. */
  readonly #directories: LogDirectory[];
  readonly #metadataDirectory: LogDirectory;
  readonly #unusable: UnusableDirectories;
  readonly #placement: LogPlacement;
  readonly #health: DirectoryHealth;
  readonly #limiter: Limiter;
  readonly #tickBudget: TickBudget;
  readonly #segmentCache: SegmentCache;
  readonly #writeScheduler: WriteScheduler;
  readonly #tailCache: TailCache;
  /** Serializes the operations on each partition, keyed by partition directory name. */
  readonly #partitionLocks = new KeyedMutex();
  readonly #background: BackgroundTasks;
  readonly #cleaner: LogCleaner | null;
  readonly #retention: Retention;
  readonly #retentionChecks = new Mailbox();
  readonly #removal: LogRemoval;
  readonly #moves: LogMoves;
  #highWatermarks: HighWatermarkOf = () => undefined;
  #roleOf: ReplicaRoleSource = () => undefined;
  #onRecovered: () => void = () => undefined;
  #onCorruption: (id: PartitionId) => void = () => undefined;
  #onLoss: (id: PartitionId) => Promise<void> = () => Promise.resolve();
  #onShortfall: (id: PartitionId) => Promise<boolean> = () => Promise.resolve(true);
  /** Logs in these directories that another component opened, namely the metadata log. */
  readonly #adopted = new Map<LogDirectory, DirectoryLog>();
  readonly #recoveryReport: RecoveryReport;
  #closing: Promise<void> | null = null;

  private constructor(
    dependencies: LogManagerDependencies,
    options: LogManagerOptions,
    { usable, unusable, metadata, clusterId }: OpenedDirectories,
    opening: DirectoryOpeningDependencies,
  ) {
    this.#dependencies = dependencies;
    this.#options = options;
    this.#recoveryReport = new RecoveryReport(dependencies);
    for (const { path, partitions } of usable) this.#recoveryReport.expect(path, partitions.size);
    this.#limiter = opening.limiter;
    this.#tickBudget = new TickBudget(dependencies.clock);
    this.#writeScheduler = new WriteScheduler(dependencies.clock);
    this.#background = new BackgroundTasks(dependencies.timers);
    this.#tailCache = new TailCache({ capacityBytes: options.tailCacheBytes ?? 0 });
    const share = Math.floor((options.maxOpenFiles ?? Infinity) * OPEN_SEGMENTS_SHARE);
    this.#segmentCache = new SegmentCache(Math.min(MAX_OPEN_SEGMENTS, share));
    this.#directories = [...usable];
    this.#metadataDirectory = metadata;
    this.clusterId = clusterId;
    this.#unusable = new UnusableDirectories(
      {
        ...dependencies,
        background: this.#background,
        open: (path) => openSkippedDirectory(opening, path, { ...options, clusterId }),
        onOpened: (directory) => this.#onOpenedLate(directory),
      },
      unusable,
    );
    this.#placement = new LogPlacement(this.#directories, () => this.#unusable.paths);
    this.previousBrokerEpoch = unusable.length === 0 ? cleanShutdownEpochOf(usable) : null;
    this.#health = new DirectoryHealth({
      ...dependencies,
      logsOf: (directory) => this.#logsOf(directory),
      rewrite: (directory) => directory.checkpoints.rewrite(this.#highWatermarks),
      onRecovered: () => this.#onRecovered(),
    });
    this.#removal = new LogRemoval({
      ...dependencies,
      health: this.#health,
      background: this.#background,
      isClosing: () => this.#closing !== null,
      onLoss: (id) => this.#onLoss(id),
    });
    this.#moves = this.#createMoves(dependencies);
    this.#retention = new Retention(dependencies.clock);
    this.#cleaner = createCleaner(dependencies, options.cleaner, {
      directories: this.#directories,
      health: this.#health,
      logsOnline: () => [...this.logsOnline()].filter((log) => !this.#moves.isMoving(log)),
      applyRetention: () => this.#retain(this.#directories, isRetainedByCleaner),
      highWatermarkOf: (topic, partitionIndex) => this.#highWatermarks(topic, partitionIndex),
    });
  }

  /**
   * Locks and formats the log directories, loads their checkpoints and durably deletes the clean
   * shutdown markers. Opens no logs. A directory with a disk error stays offline while the others
   * are served, and a full one is opened once it has space. Throws DirectoryError, after releasing
   * all locks, if the metadata log's directory fails or the configuration is wrong.
   */
  static async open(
    dependencies: LogManagerDependencies,
    options: LogManagerOptions,
  ): Promise<LogManager> {
    const limiter = new Limiter(MAX_CONCURRENT_LOGS);
    const opening = { ...dependencies, limiter, reserveBytes: options.reserveBytes ?? 0 };
    const opened = await openDirectories(opening, options);
    const manager = new LogManager(dependencies, options, opened, opening);
    manager.#start();
    return manager;
  }

  /** The directory of the metadata log. It is among `directories` only if log.dirs lists it. */
  get metadataDirectory(): { readonly path: string; readonly directoryId: Uuid } {
    const { path, directoryId } = this.#metadataDirectory;
    return { path, directoryId };
  }

  get directories(): readonly LogDirectoryState[] {
    const usable = this.#directories.map(({ path, directoryId, failure, shortage }) => ({
      path,
      directoryId,
      isOnline: failure === null,
      isFull: failure === null && shortage !== null,
    }));
    return [...usable, ...this.#unusable.states];
  }

  /** The paths of the offline directories, including that of the metadata log. */
  get offlinePaths(): readonly string[] {
    const failed = this.#allDirectories().filter(({ failure }) => failure !== null);
    return [...failed.map(({ path }) => path), ...this.#unusable.paths];
  }

  /**
   * Returns the open logs in the log directory at `path`, and the future logs being copied into it.
   */
  storedLogs(path: string): readonly StoredLog[] {
    const directories = this.#directories.filter((each) => each.path === path);
    return directories.flatMap((each) => [...each.storedLogs(), ...this.#moves.storedIn(each)]);
  }

  /** Returns the path of the log directory that holds the partition. */
  pathOf(topic: string, partitionIndex: number): string | undefined {
    return this.#placement.find(partitionDirectoryName(topic, partitionIndex))?.path;
  }

  /**
   * Returns the id of the log directory that holds the partition's log, or null if the log is not
   * open.
   */
  directoryIdOf(topic: string, partitionIndex: number): Uuid | null {
    const key = partitionDirectoryName(topic, partitionIndex);
    const directory = this.#placement.find(key);
    return directory?.logs.has(key) === true ? directory.directoryId : null;
  }

  /** Sets the log directory in which the partition's log should be created. */
  preferPath(topic: string, partitionIndex: number, path: string): void {
    this.#placement.prefer(topic, partitionIndex, path);
  }

  /** The moves between log directories that were in progress at the last shutdown. */
  get interruptedMoves(): readonly InterruptedMove[] {
    return this.#directories.flatMap(({ path, futures }) =>
      futures.map((future) => ({ ...future, path })),
    );
  }

  /**
   * Starts moving an open log to another online log directory. The caller must complete or abort
   * the move. Throws KafkaError KAFKA_STORAGE_ERROR.
   */
  beginMove(id: PartitionId, path: string): Promise<LogMove> {
    const from = this.#placement.find(partitionDirectoryName(id.topic, id.partitionIndex));
    const to = this.#directories.find((each) => each.path === path);
    assert(
      from !== undefined && to !== undefined,
      "a move requires known source and destination directories",
    );
    return this.#moves.begin(id, from, to);
  }

  /**
   * Sets the callback for when a full directory has space again, so that logs that failed to open
   * can be retried.
   */
  setRecoveryListener(onRecovered: () => void): void {
    this.#onRecovered = onRecovered;
  }

  /** Sets the callback for when new corruption is found in a partition's log. */
  setCorruptionListener(onCorruption: (id: PartitionId) => void): void {
    this.#onCorruption = onCorruption;
  }

  /**
   * Sets the callback for a log that may have lost committed records (rule
   * `local-loss-stays-local`). `openLog` waits for it before it erases the evidence, and fails if it
   * rejects. `onShortfall` is for a log that is already open: see `LogOptions.reportShortfall`.
   */
  setLossListener(
    onLoss: (id: PartitionId) => Promise<void>,
    onShortfall = this.#onShortfall,
  ): void {
    this.#onLoss = onLoss;
    this.#onShortfall = onShortfall;
  }

  /**
   * Registers a log that another component opened in one of the directories, so that it fails and
   * recovers with that directory.
   */
  adopt(log: DirectoryLog & { readonly directory: string }): void {
    const found = this.#allDirectories().find(({ path }) => log.directory.startsWith(`${path}/`));
    if (found === undefined) return;
    this.#adopted.set(found, log);
    if (found.failure !== null) log.fail(found.failure);
  }

  /** Reports a disk error in the log directory at `path`, which may mark it as full or offline. */
  onDiskFailure(path: string, error: DiskError): void {
    const directory = this.#allDirectories().find((each) => each.path === path);
    if (directory !== undefined) this.#health.failed(directory, error);
  }

  /**
   * Signals that the broker has tried to open all partitions that it had at startup. From now on, a
   * partition without a directory counts as new and is created even while a log directory is
   * offline. Logs that were not opened are recovered in the background, so that the next shutdown
   * can be clean.
   */
  finishStart(): void {
    this.#recoveryReport.summarize();
    this.#placement.finishStart();
    for (const { checkpoints } of this.#directories) {
      checkpoints.resumeWrites();
      checkpoints.forgetMissing();
    }
    this.#background.start(async () => {
      // Checkpoint the recovered data right away, so that another crash does not repeat the
      // recovery, or the report of a lost checkpoint.
      await this.#checkpointAll(true);
      await this.#recoverUnopened([...this.#directories]);
    });
  }

  /** Yields the logs that are open and have not failed. */
  *logsOnline(): IterableIterator<Log> {
    for (const { logs } of this.#directories) {
      for (const log of logs.values()) if (log.failure === null) yield log;
    }
  }

  /**
   * Durably checkpoints the log start offset, so that deleted records cannot reappear after a
   * crash. Throws KafkaError KAFKA_STORAGE_ERROR.
   */
  checkpointLogStart(log: Log): Promise<void> {
    return this.#writeCheckpoint(log, (directory) => directory.checkpoints.writeStartOffsets());
  }

  /**
   * Durably checkpoints the log's recovery point. Recovery accepts offset gaps left by compaction
   * only below that point. Throws KafkaError KAFKA_STORAGE_ERROR.
   */
  checkpointRecoveryPoint(log: Log): Promise<void> {
    return this.#writeCheckpoint(log, (directory) =>
      directory.checkpoints.writeEndOffsets(this.#highWatermarks),
    );
  }

  /**
   * Sets the source of the high watermarks for `replication-offset-checkpoint`. Without one, each
   * log's safe end offset is used.
   */
  setHighWatermarkSource(source: HighWatermarkOf): void {
    this.#highWatermarks = source;
  }

  /**
   * Sets the source of this broker's role for each partition, on which retention and the search for
   * missing segments depend (rule `local-loss-stays-local`).
   */
  setReplicaRoleSource(source: ReplicaRoleSource): void {
    this.#roleOf = source;
  }

  /** Signals that a dynamic broker config may have changed. */
  onConfigChanged(): void {
    this.#cleaner?.onConfigChanged();
  }

  /** Starts checkpointing the recovery points and high watermarks, ahead of the schedule. */
  checkpointEarly(): void {
    if (this.#closing === null) this.#background.start(() => this.#checkpointAll(false));
  }

  /**
   * Returns the logs that had records at their last checkpoint, but no segment or no directory at
   * startup. A log that is in another log directory has been moved and does not count.
   */
  vanishedLogs(): readonly StoredPartition[] {
    return this.#directories.flatMap((directory) =>
      directory.vanished.filter(({ topic, partitionIndex }) => {
        const key = partitionDirectoryName(topic, partitionIndex);
        // A directory without a topic id is the remains of a creation that a crash interrupted.
        return this.#directories.every(
          (other) => other === directory || (other.partitions.get(key)?.topicId ?? null) === null,
        );
      }),
    );
  }

  /** Returns the partition's checkpointed high watermark, if there is one. */
  checkpointedHighWatermark(topic: string, partitionIndex: number): number | undefined {
    return this.#placement
      .find(partitionDirectoryName(topic, partitionIndex))
      ?.checkpoints.offsetOf("replication-offset-checkpoint", { topic, partitionIndex });
  }

  /** Returns all partitions on disk that have a readable topic id, whether open or not. */
  partitionsOnDisk(): readonly PartitionId[] {
    return this.#directories.flatMap((directory) => directory.partitionIds());
  }

  /** Returns the partition's log if it is open. */
  log(topic: string, partitionIndex: number): Log | undefined {
    const key = partitionDirectoryName(topic, partitionIndex);
    return this.#placement.find(key)?.logs.get(key);
  }

  /**
   * Opens and recovers the partition's log, or creates it in the log directory with the fewest
   * partitions. An existing directory with the same name but another topic id is reported as
   * a loss and renamed to `-stray`. Throws KafkaError KAFKA_STORAGE_ERROR.
   */
  openLog(id: PartitionId, config: LogConfig): Promise<Log> {
    const key = partitionDirectoryName(id.topic, id.partitionIndex);
    return this.#withPartitionLock(key, () =>
      this.#limiter.run(() => this.#openLog(key, id, config)),
    );
  }

  /**
   * Returns a function that creates the partition's log synchronously, as a fast alternative to
   * `openLog`. The caller may defer the call, but must not use the partition in any other way
   * first. Returns null if creating the log needs disk I/O or its directory is not assigned yet.
   */
  syncLogFactory(id: PartitionId): ((config: LogConfig) => Log) | null {
    const key = partitionDirectoryName(id.topic, id.partitionIndex);
    const directory = this.#partitionLocks.has(key)
      ? undefined
      : this.#placement.placeWithoutIo(key, id);
    if (directory === undefined) return null;
    return (config) => {
      const log = Log.create(...this.#openArguments(directory, key, id, config));
      directory.partitions.set(key, id);
      directory.addLog(key, log);
      return log;
    };
  }

  /**
   * Deletes the partition's log, whether open or not. The directory name can be reused once this
   * resolves. Pass `topicId` to delete only that topic's log, since two log directories may contain
   * the same name.
   */
  deleteLog(topic: string, partitionIndex: number, topicId?: Uuid): Promise<void> {
    return this.#removeLog("remove", partitionDirectoryName(topic, partitionIndex), topicId);
  }

  /** Closes the partition's log and renames its directory to `-stray`, keeping the data on disk. */
  setAside(topic: string, partitionIndex: number, topicId: Uuid): Promise<void> {
    return this.#removeLog("setAside", partitionDirectoryName(topic, partitionIndex), topicId);
  }

  /**
   * Closes all logs, writes the clean shutdown marker with `brokerEpoch` to each healthy directory,
   * and releases the locks. The broker sends that epoch in its next registration. Idempotent.
   */
  close(brokerEpoch: number | null): Promise<void> {
    this.#closing ??= this.#close(brokerEpoch);
    return this.#closing;
  }

  async #close(brokerEpoch: number | null): Promise<void> {
    await this.#partitionLocks.settled();
    await Promise.all([this.#health.close(), this.#background.close(), this.#cleaner?.close()]);
    for (const directory of this.#directories) await this.#health.prepareForShutdown(directory);
    const logs = this.#directories.flatMap((directory) => [...directory.logs.values()]);
    await Promise.all(logs.map((log) => this.#limiter.run(() => log.close())));
    for (const directory of this.#directories) {
      await this.#checkpoint(directory, true);
      const isHealthy = [...directory.logs.values()].every((log) => log.failure === null);
      // A partition that has not been opened since an unclean shutdown still needs recovery.
      const isAllRecovered = [...directory.partitions.keys()].every(
        (key) => directory.logs.has(key) || directory.isLogClean(key),
      );
      if (isHealthy && directory.shortage === null && isAllRecovered) {
        await this.#health.guard(directory, () => directory.markClean(brokerEpoch));
      }
      await directory.unlock();
    }
    if (!this.#directories.includes(this.#metadataDirectory))
      await this.#metadataDirectory.unlock();
  }

  #allDirectories(): readonly LogDirectory[] {
    return [...new Set([this.#metadataDirectory, ...this.#directories])];
  }

  async #openLog(key: string, id: PartitionId, config: LogConfig): Promise<Log> {
    // Creating a log does no I/O, so thousands of them could otherwise block the event loop in one
    // tick.
    if (this.#tickBudget.isOver) await this.#tickBudget.next();
    const repair = { health: this.#health, ...this.#dependencies };
    const directory =
      this.#placement.holderOf(id) ??
      (await findAndRepairPartition(repair, this.#directories, key, id.topicId));
    const open = directory?.logs.get(key);
    if (open !== undefined) return open;
    const isNew = this.#placement.find(key) === undefined;
    await this.#removal.clearConflicts(this.#directories, directory, key, id, this.#roleOf(id));
    if (directory === undefined) this.#placement.claimName(key);
    const chosen = directory ?? this.#placement.place(id);
    // Register the partition before awaiting, so that partitions created together are spread across
    // directories.
    chosen.partitions.set(key, id);
    // Only a directory with this topic id can own checkpointed offsets.
    if (directory === undefined) chosen.checkpoints.remove(key);
    const log = await this.#health.guard(chosen, async () => {
      await chosen.checkpoints.claim(key);
      const args = this.#openArguments(chosen, key, id, config);
      const opened = isNew ? Log.create(...args) : await Log.open(...args);
      await handleLoss(opened, { ...id, role: this.#roleOf(id) }, chosen.checkpoints, this.#onLoss);
      return opened;
    });
    if (log === null) throw storageError(chosen);
    this.#addLog(chosen, key, id, log);
    return log;
  }

  #createMoves(dependencies: LogManagerDependencies): LogMoves {
    return new LogMoves({
      ...dependencies,
      health: this.#health,
      withPartitionLock: (key, task) => this.#withPartitionLock(key, task),
      open: (...args) => Log.open(...this.#openArguments(...args)),
      addLog: (...args) => this.#addLog(...args),
      removal: this.#removal,
    });
  }

  /** Registers a log, and then reports the corruption that its recovery has found. The listener looks up only registered logs. */
  #addLog(directory: LogDirectory, key: string, id: PartitionId, log: Log): void {
    directory.addLog(key, log);
    if (log.corruptRanges.length > 0) this.#onCorruption(id);
  }

  #openArguments(
    directory: LogDirectory,
    key: string,
    id: PartitionId,
    config: LogConfig,
  ): Parameters<typeof Log.open> {
    const { disk, clock, logger, timers, random } = this.#dependencies;
    return [
      {
        disk,
        clock,
        logger,
        timers,
        random: random.fork(key),
        segmentCache: this.#segmentCache,
        tailCache: this.#tailCache,
        writeScheduler: this.#writeScheduler,
        parentSync: directory.sync,
        journal: directory.journal,
        flushSlots: directory.flushSlots,
        recoveryReport: this.#recoveryReport,
        recordFlushTime: this.#dependencies.recordFlushTime,
      },
      {
        directory: `${directory.path}/${key}`,
        config,
        isClean: directory.isLogClean(key),
        topicId: id.topicId,
        replicaRole: this.#roleOf(id),
        allowsUnflushedRecovery: true,
        ignoresReadErrors: this.#options.ignoresReadErrors === true,
        isDiskFull: () => directory.reserve.isInUse,
        onFailure: (error) => this.#health.failed(directory, error),
        beforeTruncation: (limits) => directory.checkpoints.lower(id, limits),
        lowerCleanerCheckpoint: (offset) =>
          directory.checkpoints.lowerCleanerCheckpoint(id, offset),
        onCorruption: () => this.#onCorruption(id),
        reportShortfall: () => this.#onShortfall(id),
        ...directory.checkpoints.forOpening(id),
      },
    ];
  }

  #removeLog(how: "remove" | "setAside", key: string, topicId?: Uuid): Promise<void> {
    return this.#withPartitionLock(key, async () => {
      const directory = this.#placement.find(key, topicId);
      if (directory !== undefined) await this.#removal[how](directory, key);
    });
  }

  *#logsOf(directory: LogDirectory): IterableIterator<DirectoryLog> {
    // The metadata log comes first, because the changes that free space arrive through it.
    const adopted = this.#adopted.get(directory);
    if (adopted !== undefined) yield adopted;
    yield* directory.logs.values();
  }

  /**
   * Recovers the logs that were not opened after an unclean shutdown, because their topic is not in
   * the cluster metadata.
   */
  async #recoverUnopened(directories: readonly LogDirectory[]): Promise<void> {
    const { disk, clock, logger, timers } = this.#dependencies;
    for (const directory of directories) {
      for (const key of directory.isClean ? [] : directory.partitions.keys()) {
        if (this.#closing !== null) return;
        await this.#withPartitionLock(key, () =>
          this.#health.guard(directory, () =>
            recoverUnopened({ disk, clock, logger, timers }, directory, key),
          ),
        );
      }
    }
  }

  #start(): void {
    const {
      checkpointIntervalMs = 60_000,
      highWatermarkCheckpointIntervalMs = 5_000,
      producerIdExpirationMs = () => 86_400_000,
      producerIdExpirationCheckIntervalMs = 600_000,
      initialTaskDelayMs = 30_000,
      flushSchedulerIntervalMs = null,
    } = this.#options;
    this.#background.every(checkpointIntervalMs, () => this.#checkpointAll(true));
    this.#background.every(highWatermarkCheckpointIntervalMs, () => this.#checkpointAll(false));
    this.#background.every(producerIdExpirationCheckIntervalMs, () => {
      for (const log of this.logsOnline()) log.expireProducers(producerIdExpirationMs());
      return Promise.resolve();
    });
    this.#startRetention(initialTaskDelayMs);
    startFlushScheduler(
      { ...this.#dependencies, background: this.#background, logs: () => this.logsOnline() },
      { intervalMs: flushSchedulerIntervalMs, initialTaskDelayMs },
    );
    this.#cleaner?.start();
    for (const directory of this.#directories) this.#startDirectory(directory);
    for (const directory of this.#allDirectories()) this.#reportIfFull(directory);
    this.#unusable.start();
  }

  /** Applies retention to the selected logs of the directories, after any check in progress. */
  async #retain(
    directories: readonly LogDirectory[],
    isSelected: (log: Log) => boolean,
  ): Promise<void> {
    const selected = () =>
      [...retainedLogs(directories, this.#retentionLimitOf)].filter(({ log }) => isSelected(log));
    if (selected().length === 0) return;
    await this.#retentionChecks.run(() =>
      this.#retention.apply(selected(), () => this.#background.isClosed),
    );
  }

  #startRetention(initialTaskDelayMs: number): void {
    const { retentionCheckIntervalMs = 300_000 } = this.#options;
    const freeSpace = async (): Promise<void> => {
      for (const key of this.#removal.failedKeys) {
        if (this.#closing !== null) return;
        await this.#withPartitionLock(key, () => this.#removal.retry(key));
      }
      const full = this.#directories.filter(({ reserve }) => reserve.isInUse);
      await this.#retain(full, () => true);
    };
    const check = (): Promise<void> =>
      this.#retain(this.#directories, (log) => this.#cleaner === null || !isRetainedByCleaner(log));
    this.#background.every(retentionCheckIntervalMs, check, initialTaskDelayMs);
    this.#background.every(FULL_DISK_CHECK_INTERVAL_MS, freeSpace, initialTaskDelayMs);
  }

  /** Marks a directory that was just opened as full, if it had no space for its reserve. */
  #reportIfFull(directory: LogDirectory): void {
    const { isInUse, path } = directory.reserve;
    if (isInUse) this.#health.failed(directory, new DiskError("ENOSPC", path, "write"));
  }

  /** Adds a directory that was full at startup and has now been opened. */
  #onOpenedLate(directory: LogDirectory): void {
    this.#placement.addLate(directory);
    this.#directories.push(directory);
    this.#recoveryReport.expect(directory.path, directory.partitions.size);
    this.#startDirectory(directory);
    this.#reportIfFull(directory);
    this.#onRecovered();
    // During startup, `finishStart` takes care of this.
    if (!this.#placement.hasStarted) return;
    directory.checkpoints.resumeWrites();

    this.#background.start(() => this.#recoverUnopened([directory]));
  }

  #startDirectory(directory: LogDirectory): void {
    directory.onJournalFailure = (error) => this.#health.journalFailed(directory, error);
    if (this.#options.remembersVanishedLogs !== true) directory.checkpoints.forgetMissing();
    this.#background.start(async () => {
      await this.#health.guard(directory, () =>
        directory.removeLeftovers(() => this.#closing === null),
      );
      await directory.reportStrayDirectories();
    });
  }

  async #writeCheckpoint(
    log: Log,
    write: (directory: LogDirectory) => Promise<void>,
  ): Promise<void> {
    const directory = this.#directories.find(({ path }) => log.directory.startsWith(`${path}/`));
    assert(directory !== undefined, "the log must be in one of the log directories");
    const written = await this.#health.guard(directory, async () => {
      await write(directory);
      return true;
    });
    if (written === null) throw storageError(directory);
  }

  /**
   * Returns the offset below which retention may delete. A follower deletes only what its leader has
   * deleted. With a wrong clock or config it would otherwise lose records while it counts as in sync
   * (rule `local-loss-stays-local`).
   */
  readonly #retentionLimitOf = (log: Log, partition: StoredPartition): number => {
    const { topic, partitionIndex } = partition;
    const highWatermark = this.#highWatermarks(topic, partitionIndex) ?? log.safeEndOffset;
    const isFollower = this.#roleOf(partition) === "follower";
    return isFollower ? Math.min(highWatermark, log.logStartOffset) : highWatermark;
  };

  async #checkpointAll(isComplete: boolean): Promise<void> {
    for (const directory of this.#directories) await this.#checkpoint(directory, isComplete);
  }

  /**
   * Writes a directory's checkpoints. Recovery points are written as often as high watermarks,
   * rather than on the slower schedule of log start offsets. They distinguish corruption from a
   * torn tail, so a stale one could make recovery truncate durable data. `isComplete` adds the log
   * start offsets and the journal.
   */
  async #checkpoint(directory: LogDirectory, isComplete: boolean): Promise<void> {
    await this.#health.guard(directory, async () => {
      await directory.checkpoints.writeEndOffsets(this.#highWatermarks);
      if (isComplete) await directory.checkpoints.writeStartOffsets();
    });
    // The journal is checkpointed even if the disk is too full for those files, since that frees space.
    if (isComplete) await this.#health.guard(directory, () => directory.journal.checkpoint());
  }

  /** Runs `task` after all earlier operations on the partition have finished. */
  #withPartitionLock<T>(key: string, task: () => Promise<T>): Promise<T> {
    assert(
      this.#closing === null,
      "logs must not be opened or deleted after the log manager is closed",
    );
    return this.#partitionLocks.run(key, task);
  }
}

/** Returns the broker epoch of the clean shutdown markers, if all directories have the same one. */
function cleanShutdownEpochOf(directories: readonly LogDirectory[]): number | null {
  const epochs = new Set(directories.map((found) => found.cleanShutdown?.brokerEpoch ?? null));
  const [epoch = null] = epochs;
  return epochs.size === 1 ? epoch : null;
}

/**
 * Calls `onLoss` if a log that was just opened may lack committed records. Then lowers a high
 * watermark above its end, which after another crash would make the new records at those offsets
 * look committed. Closes the log and rethrows if either step fails.
 *
 * A replicated log whose segments have all vanished since startup would start at its old end, and
 * followers would adopt that offset. It is rejected with KafkaError KAFKA_STORAGE_ERROR.
 */
async function handleLoss(
  log: Log,
  { role, ...id }: PartitionId & { readonly role: ReplicaRole | undefined },
  checkpoints: DirectoryCheckpoints,
  onLoss: (id: PartitionId) => Promise<void>,
): Promise<void> {
  const { logEndOffset } = log;
  const { logStartOffset } = checkpoints.forOpening(id);
  const isShort = logEndOffset < (checkpoints.offsetOf("replication-offset-checkpoint", id) ?? 0);
  const hasVanished =
    (role === "leader" || role === "follower") &&
    log.logStartOffset > logStartOffset &&
    !log.segments.list.some((segment) => segment.isCreated);
  if (!isShort && !hasVanished && !hasLostFiles(log, checkpoints.lostBy(id).length > 0)) return;
  try {
    await onLoss(id);
    if (hasVanished) {
      throw new KafkaError(
        "KAFKA_STORAGE_ERROR",
        `all segments of ${log.directory} are missing; restart the broker to fetch them from another replica`,
      );
    }
    if (isShort) await checkpoints.lowerHighWatermark(id, logEndOffset);
  } catch (error) {
    await log.close();
    throw error;
  }
}

/** Whether the log lacks segments, or a checkpoint without which it cannot be trusted to lead. */
function hasLostFiles(log: Log, isCheckpointLost: boolean): boolean {
  return log.corruptRanges.some(isMissingRange) || log.mayLackEpochs || isCheckpointLost;
}

/**
 * Recovers and cleanly closes a log that the broker has not opened because its topic is unknown, so
 * that it does not prevent the next clean shutdown. Throws DiskError.
 */
async function recoverUnopened(
  dependencies: LogDependencies,
  directory: LogDirectory,
  key: string,
): Promise<void> {
  const stored = directory.partitions.get(key);
  if (stored === undefined || directory.logs.has(key)) return;
  const log = await Log.open(
    { ...dependencies, parentSync: directory.sync, journal: directory.journal },
    {
      directory: `${directory.path}/${key}`,
      config: DEFAULT_LOG_CONFIG,
      // Without a role, recovery would not recognize placeholders and the gaps of compaction.
      replicaRole: "sole",
      ...directory.checkpoints.forOpening(stored),
    },
  );
  await log.close();
  if (log.failure !== null) throw log.failure;
  directory.closedCleanly.set(key, true);
}
