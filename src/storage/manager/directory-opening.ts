import { must } from "../../base/assert.ts";
import { type Random, randomUuid } from "../../base/random.ts";
import { asDirectoryError, DirectoryError } from "../format/directory-error.ts";
import { withoutTrailingSlash } from "../format/file-names.ts";
import type { Limiter } from "../../base/limiter.ts";
import { LogDirectory, type LogDirectoryDependencies } from "./log-directory.ts";

/** A log directory that could not be opened at startup. Its partitions are not served. */
export interface UnusableDirectory {
  readonly path: string;
  readonly error: DirectoryError;
}

/** The result of opening all of log.dirs and metadata.log.dir. */
export interface OpenedDirectories {
  readonly clusterId: string;
  /** The directory of the metadata log. It is also in `usable` if log.dirs lists it. */
  readonly metadata: LogDirectory;
  /** The directories that are locked, verified and loaded, in log.dirs order. */
  readonly usable: readonly LogDirectory[];
  readonly unusable: readonly UnusableDirectory[];
}

export interface DirectoryOpeningOptions {
  readonly logDirs: readonly string[];
  /** Default: the first of `logDirs`. */
  readonly metadataLogDir?: string;
  readonly nodeId: number;
  readonly clusterId: string | null;
  /**
   * Whether a random cluster id may be generated if none is configured or stored. Default: true.
   */
  readonly mayGenerateClusterId?: boolean;
}

export interface DirectoryOpeningDependencies extends LogDirectoryDependencies {
  readonly random: Random;
  readonly limiter: Limiter;
}

/**
 * Locks, formats (if new) and loads all log directories. As in Kafka, a directory that fails with a
 * disk error is logged and skipped, unless it holds the metadata log or no other is left. A
 * directory that belongs to another node or cluster, or conflicts with its journal, is fatal.
 * Throws DirectoryError, after releasing all locks.
 */
export async function openDirectories(
  dependencies: DirectoryOpeningDependencies,
  options: DirectoryOpeningOptions,
): Promise<OpenedDirectories> {
  const locked: LogDirectory[] = [];
  const unusable: UnusableDirectory[] = [];
  const { logDirs, metadataPath } = pathsOf(options);
  /** Runs one step of opening a directory. Returns false if the directory is unusable. */
  const attempt = async (path: string, step: () => Promise<void>): Promise<boolean> => {
    try {
      await step();
      return true;
    } catch (error) {
      const directoryError = asDirectoryError(path, error);
      const isDiskError = directoryError instanceof DirectoryError && directoryError.isDiskFailure;
      if (!isDiskError || path === metadataPath) throw directoryError;
      unusable.push({ path, error: directoryError });
      const remedy = directoryError.awaitsSpace
        ? "Free up disk space and it will come online automatically"
        : "Check the disk, then restart the broker";
      dependencies.logger.error(
        { directory: path, error: directoryError },
        "Failed to open log directory; its partitions are offline. The " +
          `other directories are still served. ${remedy}`,
      );
      return false;
    }
  };
  try {
    for (const path of new Set([...logDirs, metadataPath])) {
      await attempt(path, async () => {
        locked.push(await LogDirectory.open(dependencies, path, path === metadataPath));
      });
    }
    const found = locked.find((directory) => directory.clusterId !== null)?.clusterId;
    const known = options.clusterId ?? found;
    if (known === undefined && options.mayGenerateClusterId === false) {
      throw new DirectoryError("NO_CLUSTER_ID", noClusterId(metadataPath));
    }
    const clusterId = known ?? randomUuid(dependencies.random);
    for (const directory of locked) directory.checkOwner(options.nodeId, clusterId);
    for (const directory of [...locked]) {
      const isUsable = await attempt(directory.path, async () => {
        await directory.format(options.nodeId, clusterId);
        await directory.load(dependencies.limiter);
      });
      if (!isUsable) await release(locked, directory);
    }
    return { clusterId, unusable, ...byPurpose(locked, unusable, options) };
  } catch (error) {
    for (const directory of locked) await directory.unlock();
    throw error;
  }
}

/** Separates the opened directories by purpose. Throws DirectoryError if none can hold partitions. */
function byPurpose(
  opened: readonly LogDirectory[],
  unusable: readonly UnusableDirectory[],
  options: DirectoryOpeningOptions,
): Pick<OpenedDirectories, "usable" | "metadata"> {
  const { logDirs, metadataPath } = pathsOf(options);
  const usable = opened.filter(({ path }) => logDirs.includes(path));
  if (usable.length === 0) throw must(unusable[0], "a log directory must have failed").error;
  const metadata = opened.find(({ path }) => path === metadataPath);
  return { usable, metadata: must(metadata, "the metadata log directory must be open") };
}

function pathsOf(options: DirectoryOpeningOptions) {
  const logDirs = options.logDirs.map(withoutTrailingSlash);
  const first = must(logDirs[0], "at least one log directory is required");
  return { logDirs, metadataPath: withoutTrailingSlash(options.metadataLogDir ?? first) };
}

/**
 * Builds the error message for a new node of a multi-node cluster that has no cluster id. Nodes
 * that each generated their own id could never form a quorum (rule `quorum-bootstrap`).
 */
function noClusterId(directory: string): string {
  return (
    `log directory ${directory} is new, and a multi-node cluster needs a cluster id: set ` +
    "holdfast.cluster.id (or CLUSTER_ID) to the same value on every node; generate one with " +
    `node -p "crypto.randomBytes(16).toString('base64url')"`
  );
}

/** Retries opening a directory that `openDirectories` skipped. Throws DirectoryError. */
export async function openSkippedDirectory(
  dependencies: DirectoryOpeningDependencies,
  path: string,
  { nodeId, clusterId }: { readonly nodeId: number; readonly clusterId: string },
): Promise<LogDirectory> {
  const directory = await LogDirectory.open(dependencies, path, false);
  try {
    directory.checkOwner(nodeId, clusterId);
    await directory.format(nodeId, clusterId);
    await directory.load(dependencies.limiter);
    return directory;
  } catch (error) {
    await directory.unlock();
    throw asDirectoryError(path, error);
  }
}

async function release(locked: LogDirectory[], directory: LogDirectory): Promise<void> {
  locked.splice(locked.indexOf(directory), 1);
  await directory.unlock();
}
