import { assert } from "../../base/assert.ts";
import { type Disk, DiskError } from "../../base/disk.ts";
import type { Uuid } from "../../base/ids.ts";
import type { Logger } from "../../base/logger.ts";
import type { Random } from "../../base/random.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { CheckpointName } from "./directory-checkpoints.ts";
import { removeDirectory } from "./directory-files.ts";
import type { DirectoryHealth } from "./directory-health.ts";
import { suffixedDirectoryName, partitionDirectoryName } from "../format/file-names.ts";
import { CopyAbortedError, LogCopy } from "./log-copy.ts";
import type { CopyThrottle } from "./copy-throttle.ts";
import { createPartitionDirectory } from "../format/log-files.ts";
import type { LogDirectory } from "./log-directory.ts";
import type { Log, LogConfig } from "../log/log.ts";
import { findShortfall } from "../log/shortfall.ts";
import type { PartitionId, StoredLog } from "./options.ts";
import type { LogRemoval } from "./log-removal.ts";

/**
 * Once at most this much is left to copy, appends are blocked to copy the rest, which takes a few
 * milliseconds.
 */
const SMALL_REST_BYTES = 1024 * 1024;
/**
 * Max number of segment rolls while the copy catches up. The move fails if the log keeps growing
 * faster than it is copied.
 */
const MAX_ROLLS = 8;

/** The callbacks that the replica layer provides to complete a log move. */
export interface MovedLog {
  /** Returns the partition's high watermark. Called after appends have stopped. */
  readonly highWatermark: () => number;
  /**
   * Reports to the controller that the replica is now in the given log directory. Throws
   * KafkaError.
   */
  readonly assign: (directoryId: Uuid) => Promise<void>;
}

export interface LogMovesDependencies {
  readonly disk: Disk;
  readonly random: Random;
  readonly logger: Logger;
  readonly health: DirectoryHealth;
  readonly copyThrottle?: CopyThrottle;
  /** Runs `task` after all earlier operations on the partition have finished. */
  readonly withPartitionLock: <T>(key: string, task: () => Promise<T>) => Promise<T>;
  /** Opens the partition's existing log in the given directory. Throws DiskError. */
  readonly open: (
    directory: LogDirectory,
    key: string,
    id: PartitionId,
    config: LogConfig,
  ) => Promise<Log>;
  /** Registers an opened log in its directory, and reports its corruption for repair. */
  readonly addLog: (directory: LogDirectory, key: string, id: PartitionId, log: Log) => void;
  readonly removal: LogRemoval;
}

/**
 * Moves logs between the broker's log directories (KIP-113).
 *
 * The log is copied to `topic-partition.<id>-future`. When little is left, the log is closed, the
 * rest is copied, and the copy is renamed. The source stays authoritative until the controller has
 * recorded the new directory, and nothing is appended until the source is deleted. After a crash,
 * whichever log is chosen is therefore complete.
 */
export class LogMoves {
  readonly #dependencies: LogMovesDependencies;
  readonly #moves = new Set<LogMove>();

  constructor(dependencies: LogMovesDependencies) {
    this.#dependencies = dependencies;
  }

  /** Whether the log is being moved. Its segments must not be rewritten meanwhile. */
  isMoving(log: Log): boolean {
    for (const move of this.#moves) if (move.log === log) return true;
    return false;
  }

  /** Returns the future logs that are being copied into the directory. */
  storedIn(directory: LogDirectory): StoredLog[] {
    return [...this.#moves].filter(({ to }) => to === directory).map((move) => move.stored);
  }

  /**
   * Starts a move by durably creating its future directory, so that the move restarts after a
   * crash. Throws KafkaError KAFKA_STORAGE_ERROR.
   */
  async begin(id: PartitionId, from: LogDirectory, to: LogDirectory): Promise<LogMove> {
    const key = partitionDirectoryName(id.topic, id.partitionIndex);
    const log = from.logs.get(key);
    assert(
      log !== undefined && from !== to,
      "a move requires an open log and a different destination directory",
    );
    const move = new LogMove(this.#dependencies, { id, key, log, from, to }, () => {
      this.#moves.delete(move);
    });
    this.#moves.add(move);
    try {
      await move.begin();
      return move;
    } catch (error) {
      await move.abort();
      throw error;
    }
  }
}

interface Route {
  readonly id: PartitionId;
  readonly key: string;
  readonly log: Log;
  readonly from: LogDirectory;
  readonly to: LogDirectory;
}

/**
 * A move of one log to another log directory. Call `copy` and then `complete`, or `abort` at any
 * time before `complete`.
 */
export class LogMove {
  readonly log: Log;
  readonly from: LogDirectory;
  readonly to: LogDirectory;
  readonly #dependencies: LogMovesDependencies;
  readonly #route: Route;
  readonly #futurePath: string;
  readonly #copy: LogCopy;
  readonly #onEnd: () => void;
  #isStopped = false;
  /** Whether the copy has been renamed from its `-future` name to the partition's name. */
  #isRenamed = false;
  /** Whether the controller has recorded the new directory. */
  #isAssigned = false;

  constructor(dependencies: LogMovesDependencies, route: Route, onEnd: () => void) {
    this.#dependencies = dependencies;
    this.#route = route;
    this.#onEnd = onEnd;
    this.log = route.log;
    this.from = route.from;
    this.to = route.to;
    const uniqueId = dependencies.random.bytes(16).toString("hex");
    this.#futurePath = `${route.to.path}/${suffixedDirectoryName(route.key, uniqueId, "future")}`;
    const directories = { from: route.log.directory, to: this.#futurePath };
    const isWanted = (): boolean => this.isWanted;
    this.#copy = new LogCopy(dependencies.disk, directories, isWanted, dependencies.copyThrottle);
  }

  /** The progress of the copy, as reported by DescribeLogDirs. */
  get stored(): StoredLog {
    const { topic, partitionIndex } = this.#route.id;
    const { sizeBytes, endOffset } = this.#copy;
    // Exactly one log must be reported as current at all times, including while the source is being
    // deleted.
    const isFuture = !this.#isAssigned || this.#route.from.logs.has(this.#route.key);
    const offsetLag = isFuture ? Math.max(0, this.log.logEndOffset - endOffset) : 0;
    return { topic, partitionIndex, sizeBytes, offsetLag, isFuture };
  }

  /**
   * Whether the move should continue. False after `stop`, or once the source log has been deleted
   * or has failed.
   */
  get isWanted(): boolean {
    const { key, log, from } = this.#route;
    return !this.#isStopped && from.logs.get(key) === log && log.failure === null;
  }

  /** Creates the future directory. */
  async begin(): Promise<void> {
    const { key, id } = this.#route;
    // An earlier move may have left a directory with this name, if the disk was too full to remove
    // it.
    await this.#dependencies.removal.clearConflicts([this.to], undefined, key, id);
    await this.#inDestination(async () => {
      // Record the topic id, so that the move is resumed after a restart only for the same topic.
      const owner = { topicId: id.topicId, parentSync: this.to.sync };
      await createPartitionDirectory(this.#dependencies.disk, this.#futurePath, owner);
    });
    // Wait for a segment swap in progress. The cleaner starts no new one on a log that is being
    // moved.
    await this.log.removeSegmentsBelow(
      0,
      "the segments are below the log start offset and need not be moved",
    );
  }

  /**
   * Copies segments until little is left. Throws KafkaError KAFKA_STORAGE_ERROR, KafkaError
   * NOT_LEADER_OR_FOLLOWER if the log is closed meanwhile, or CopyAbortedError after `stop`.
   */
  async copy(): Promise<void> {
    for (let rolls = 0; ; rolls += 1) {
      await this.#inDestination(() => this.#copy.copyInactive(this.log));
      if (this.log.sizeBytes - this.#copy.sizeBytes <= SMALL_REST_BYTES) return;
      if (rolls === MAX_ROLLS) {
        throw new KafkaError("KAFKA_STORAGE_ERROR", "the log grows faster than it can be copied");
      }
      this.log.rollSegment();
      await this.log.flush();
    }
  }

  /** Cancels the move. A copy in progress fails with CopyAbortedError. */
  stop(): void {
    this.#isStopped = true;
  }

  /** Ends the move and deletes the partial copy. */
  async abort(): Promise<void> {
    this.#onEnd();
    const { disk, health } = this.#dependencies;
    await health.guard(this.to, async () => {
      await removeDirectory(disk, this.#futurePath, () => true);
      // Drop its checkpoint entries, so that a later log with the same name does not inherit them.
      if (!this.to.partitions.has(this.#route.key)) await this.to.removePartition(this.#route.key);
    });
  }

  /**
   * Closes the log, finishes the copy and opens it in the destination. The caller must not append
   * from this call on. On failure the log stays closed, and `LogManager.openLog` reopens it in the
   * source directory. Throws KafkaError, DiskError or CopyAbortedError.
   */
  complete(served: MovedLog): Promise<Log> {
    const { key, id, from } = this.#route;
    return this.#dependencies.withPartitionLock(key, async () => {
      if (!this.isWanted)
        throw new CopyAbortedError("the move was canceled, or the log was deleted or has failed");
      await this.log.close();
      // Needed if the move fails and the source is reopened. A log that hit a full disk was not
      // fsynced and needs recovery.
      from.closedCleanly.set(key, this.log.failure === null);
      try {
        if (this.log.failure !== null) throw this.log.failure;
        return await this.#switchOver(served);
      } catch (error) {
        // The source is compared with these offsets when it is reopened.
        const offsets = this.#checkpoints(served.highWatermark());
        await this.#dependencies.health.guard(from, () => from.checkpoints.setOffsets(id, offsets));
        from.logs.delete(key);
        throw error;
      }
    });
  }

  async #switchOver(served: MovedLog): Promise<Log> {
    const { key, id, from } = this.#route;
    const { logger, open, addLog, removal } = this.#dependencies;
    let log: Log | null = null;
    try {
      await this.#inDestination(() => this.#rename(served.highWatermark()));
      log = await this.#inDestination(() => open(this.to, key, id, this.log.config));
      ensureComplete(log, this.log);
      await served.assign(this.to.directoryId);
      // Do not leave the only copy on a disk that has just failed.
      this.#ensureDestinationOnline();
    } catch (error) {
      // Keep the source, even if the controller has recorded the destination. The broker reports
      // the actual directory again.
      await log?.abandon();
      if (this.#isRenamed) await removal.remove(this.to, key);
      throw error;
    }
    this.#isAssigned = true;
    await removal.remove(from, key);
    this.to.partitions.set(key, id);
    addLog(this.to, key, id, log);
    this.#onEnd();
    logger.info(
      { from: from.path, to: this.to.path, log: key },
      "Moved log to another log directory",
    );
    return log;
  }

  /**
   * Copies the rest of the log, writes its checkpoints, and only then renames the copy, so that it
   * never appears under the partition's name without them.
   */
  async #rename(highWatermark: number): Promise<void> {
    const { key, id } = this.#route;
    await this.#copy.finish(this.log);
    await this.to.checkpoints.setOffsets(id, this.#checkpoints(highWatermark));
    this.to.journal.assertEvicted(`${this.to.path}/${key}`);
    await this.#dependencies.disk.rename(this.#futurePath, `${this.to.path}/${key}`);
    this.#isRenamed = true;
    await this.to.sync.sync();
    this.to.closedCleanly.set(key, true);
  }

  #checkpoints(highWatermark: number): ReadonlyMap<CheckpointName, number> {
    const { id, from } = this.#route;
    const cleaned = from.checkpoints.offsetOf("cleaner-offset-checkpoint", id) ?? 0;
    return new Map([
      ["recovery-point-offset-checkpoint", this.log.flushedEndOffset],
      ["log-start-offset-checkpoint", this.log.logStartOffset],
      ["replication-offset-checkpoint", highWatermark],
      ["cleaner-offset-checkpoint", cleaned],
    ]);
  }

  /**
   * Runs I/O for the move. A DiskError is rethrown as KAFKA_STORAGE_ERROR, and counts against the
   * destination directory if it occurred there.
   */
  async #inDestination<T>(task: () => Promise<T>): Promise<T> {
    this.#ensureDestinationOnline();
    try {
      return await task();
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      // A read error in the source is left for that log's own readers to detect.
      const isOurs = error.path.startsWith(`${this.to.path}/`) || error.path === this.to.path;
      if (isOurs) this.#dependencies.health.failed(this.to, error);
      throw storageError(error);
    }
  }

  #ensureDestinationOnline(): void {
    if (this.to.failure !== null) throw storageError(this.to.failure);
  }
}

/** Throws KafkaError KAFKA_STORAGE_ERROR if files had vanished from the source before they were copied. */
function ensureComplete(copy: Log, source: Log): void {
  const [hole] = findShortfall(source, copy, source.logEndOffset);
  if (hole === undefined) return;
  throw new KafkaError(
    "KAFKA_STORAGE_ERROR",
    `the copy of ${source.directory} lacks offsets ${hole.offset} to ${hole.endOffset - 1}; move the log again once it has been repaired`,
  );
}

function storageError(error: DiskError): KafkaError {
  return new KafkaError("KAFKA_STORAGE_ERROR", error.message, { cause: error });
}
