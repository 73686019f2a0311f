import { type Uuid, ZERO_UUID } from "../../base/ids.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import { partitionDirectoryName } from "../format/file-names.ts";
import type { LogDirectory } from "./log-directory.ts";
import type { PartitionId } from "./options.ts";

/**
 * Locates existing logs among the log directories and chooses the directory for new ones. It does
 * not create a log that might already exist in an offline directory.
 */
export class LogPlacement {
  readonly #directories: readonly LogDirectory[];
  readonly #unusablePaths: () => readonly string[];
  /**
   * Directories opened after startup. They get no new logs, because the controller learns of them
   * only at the next startup.
   */
  readonly #late = new Set<LogDirectory>();
  /**
   * Partitions that may be in a directory that was unreadable at startup. They are never created
   * empty in this run.
   */
  readonly #possiblyOffline = new Set<string>();
  /** The log directory requested by AlterReplicaLogDirs for each partition that has no log yet. */
  readonly #preferredPaths = new Map<string, string>();
  /** The latest spelling of each partition directory name, keyed by that name in lower case. */
  readonly #spellings = new Map<string, string>();
  #isStartupComplete: boolean;

  /**
   * Both arguments are live views. `unusablePaths` returns the log directories that could not be
   * opened.
   */
  constructor(directories: readonly LogDirectory[], unusablePaths: () => readonly string[]) {
    this.#directories = directories;
    this.#unusablePaths = unusablePaths;
    this.#isStartupComplete = unusablePaths().length === 0;
    for (const directory of directories) this.#addSpellings(directory);
  }

  /**
   * Whether an unknown partition can be treated as new: startup has finished, or no directory was
   * unreadable.
   */
  get hasStarted(): boolean {
    return this.#isStartupComplete;
  }

  /**
   * Marks the end of startup. From now on, a partition that was not requested earlier counts as
   * new.
   */
  finishStart(): void {
    this.#isStartupComplete = true;
  }

  addLate(directory: LogDirectory): void {
    this.#late.add(directory);
    this.#addSpellings(directory);
  }

  /**
   * Reserves a partition directory name. Where the file system ignores case, as macOS does by
   * default, the logs of `Orders` and `orders` would overwrite each other. Throws KafkaError
   * KAFKA_STORAGE_ERROR for the second of them.
   */
  claimName(key: string): void {
    if (!this.#ignoresCase()) return;
    const other = this.#spellings.get(key.toLowerCase()) ?? key;
    if (other !== key && this.find(other) !== undefined) {
      throw new KafkaError(
        "KAFKA_STORAGE_ERROR",
        `the file system ignores case, so ${key} would share its directory with ${other}; use ` +
          "another topic name, or put log.dirs on a case-sensitive volume",
      );
    }
    this.#spellings.set(key.toLowerCase(), key);
  }

  /**
   * Sets the log directory in which to create the partition's log, provided that it is online at
   * that time.
   */
  prefer(topic: string, partitionIndex: number, path: string): void {
    this.#preferredPaths.set(partitionDirectoryName(topic, partitionIndex), path);
  }

  /**
   * Returns the log directory that contains a partition directory named `key`, optionally only for
   * the given topic id.
   */
  find(key: string, topicId?: Uuid): LogDirectory | undefined {
    let first: LogDirectory | undefined;
    for (const directory of this.#directories) {
      const found = directory.partitions.get(key);
      if (found === undefined || (topicId !== undefined && found.topicId !== topicId)) continue;
      // Prefer the directory with the open log. Another one may hold a leftover from a move.
      if (directory.logs.has(key)) return directory;
      first ??= directory;
    }
    return first;
  }

  /**
   * Returns the log directory that holds the partition's log. If several do, for example after an
   * interrupted move, the one recorded in the cluster metadata wins. Throws KafkaError
   * KAFKA_STORAGE_ERROR if that one may be offline, because any other copy would be a stale
   * leftover.
   */
  holderOf({ topic, topicId, partitionIndex, directoryId }: PartitionId): LogDirectory | undefined {
    const key = partitionDirectoryName(topic, partitionIndex);
    const holders = this.#directories.filter(
      ({ partitions }) => partitions.get(key)?.topicId === topicId,
    );
    const known = holders.find((each) => each.directoryId === directoryId);
    if (known !== undefined || holders.length === 0) return known;
    const isAssigned = directoryId !== undefined && directoryId !== ZERO_UUID;
    const isAssignedOpen = this.#directories.some((each) => each.directoryId === directoryId);
    const paths = this.#unusablePaths();
    if (isAssigned && !isAssignedOpen && paths.length > 0) throw possiblyOfflineError(paths);
    return holders[0];
  }

  /**
   * Returns the partition's assigned log directory if the log can be created there without I/O: no
   * directory has a partition of that name, and the checkpoints have no stale entry for it.
   */
  placeWithoutIo(key: string, { directoryId }: PartitionId): LogDirectory | undefined {
    const assigned = this.#directories.find((each) => each.directoryId === directoryId);
    // A log that is created later would not be seen by `claimName`.
    if (this.#ignoresCase()) return undefined;
    const isReady = assigned?.failure === null && !assigned.checkpoints.mayList(key);
    return isReady && this.find(key) === undefined ? assigned : undefined;
  }

  /**
   * Chooses the log directory for a partition that has no log: the assigned one if it is online,
   * then the preferred one, then the least loaded one. Throws KafkaError KAFKA_STORAGE_ERROR.
   */
  place({ topic, topicId, partitionIndex, directoryId }: PartitionId): LogDirectory {
    const assigned = this.#directories.find((each) => each.directoryId === directoryId);
    if (assigned?.failure === null) return assigned;
    const name = `${topicId}-${partitionIndex}`;
    if (!this.#isStartupComplete) this.#possiblyOffline.add(name);
    if (!this.#possiblyOffline.has(name)) {
      const candidates = this.#directories.filter((directory) => !this.#late.has(directory));
      const wanted = this.#preferredPaths.get(partitionDirectoryName(topic, partitionIndex));
      const preferred = candidates.find(({ path, failure }) => path === wanted && failure === null);
      return preferred ?? leastFilled(candidates);
    }
    // The log may have been in a directory that could not be opened. Do not replace it with an
    // empty one, even if that directory has since been opened without it (rule `restart-fencing`).
    const paths = this.#unusablePaths();
    if (paths.length > 0) throw possiblyOfflineError(paths);
    throw new KafkaError(
      "KAFKA_STORAGE_ERROR",
      "the log was not found while a log directory was offline; restart the broker to create it",
    );
  }

  #ignoresCase(): boolean {
    return this.#directories.some(({ ignoresCase }) => ignoresCase);
  }

  #addSpellings({ partitions, ignoresCase }: LogDirectory): void {
    if (!ignoresCase) return;
    for (const key of partitions.keys()) this.#spellings.set(key.toLowerCase(), key);
  }
}

function possiblyOfflineError(paths: readonly string[]): KafkaError {
  const where = paths.join(", ");
  return new KafkaError("KAFKA_STORAGE_ERROR", `the log may be in ${where}, which is offline`);
}

/**
 * Returns the online directory with the fewest partitions, preferring those that are not full.
 * Throws KafkaError KAFKA_STORAGE_ERROR.
 */
function leastFilled(directories: readonly LogDirectory[]): LogDirectory {
  const online = directories.filter(({ failure }) => failure === null);
  const withSpace = online.filter(({ shortage }) => shortage === null);
  const candidates = withSpace.length > 0 ? withSpace : online;
  const [first] = candidates;
  if (first === undefined) {
    throw new KafkaError("KAFKA_STORAGE_ERROR", "all log directories are offline");
  }
  return candidates.reduce(
    (best, other) => (other.partitions.size < best.partitions.size ? other : best),
    first,
  );
}
