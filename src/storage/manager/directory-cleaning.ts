import { must } from "../../base/assert.ts";
import { CleaningAbortedError } from "../cleaner/throttle.ts";
import type { DirectoryHealth } from "./directory-health.ts";
import type { Log } from "../log/log.ts";
import { type CleanableLogs, LogCleaner, type LogCleanerOptions } from "../cleaner/log-cleaner.ts";
import type { LogDirectory, StoredPartition } from "./log-directory.ts";
import type { LogManagerDependencies } from "./options.ts";

interface Directories {
  readonly directories: readonly LogDirectory[];
  readonly health: DirectoryHealth;
  readonly logsOnline: () => Iterable<Log>;
  readonly applyRetention: () => Promise<void>;
  /**
   * Returns a partition's high watermark, or undefined to use the log's safe end offset (a single
   * replica).
   */
  readonly highWatermarkOf: (topic: string, partitionIndex: number) => number | undefined;
}

/**
 * Creates the log cleaner for the given directories. Returns null if cleaning is disabled or there
 * is no Offload to decompress batches with.
 */
export function createCleaner(
  dependencies: LogManagerDependencies,
  options: LogCleanerOptions | undefined,
  directories: Directories,
): LogCleaner | null {
  const { offload } = dependencies;
  if (offload === undefined || options === undefined) return null;
  return new LogCleaner({ ...dependencies, offload }, cleanableLogs(directories), options);
}

/** Adapts the log directories and their checkpoints to the interface that the cleaner needs. */
function cleanableLogs({
  directories,
  health,
  logsOnline,
  applyRetention,
  highWatermarkOf,
}: Directories): CleanableLogs {
  const locate = (log: Log): { directory: LogDirectory; partition: StoredPartition } => {
    for (const directory of directories) {
      for (const [key, each] of directory.logs) {
        if (each !== log) continue;
        const partition = must(
          directory.partitions.get(key),
          "an open log must have a partition entry",
        );
        return { directory, partition };
      }
    }
    // The log was deleted in the meantime.
    throw new CleaningAbortedError(`log ${log.directory} is no longer open`);
  };
  const write = async (
    log: Log,
    task: (directory: LogDirectory) => Promise<void>,
  ): Promise<void> => {
    const { directory } = locate(log);
    const isWritten = await health.guard(directory, async () => {
      await task(directory);
      return true;
    });
    if (isWritten === null)
      throw new CleaningAbortedError(`log directory ${directory.path} is full or offline`);
  };
  return {
    logsOnline,
    applyRetention,
    cleanedOffset: (log) => {
      const { directory, partition } = locate(log);
      return directory.checkpoints.offsetOf("cleaner-offset-checkpoint", partition) ?? 0;
    },
    stableEndOffset: (log) => {
      const { topic, partitionIndex } = locate(log).partition;
      const highWatermark = highWatermarkOf(topic, partitionIndex) ?? log.safeEndOffset;
      return Math.min(highWatermark, log.firstUnstableOffset(highWatermark) ?? highWatermark);
    },
    checkpointFlushed: (log) =>
      write(log, (directory) => directory.checkpoints.writeEndOffsets(highWatermarkOf)),
    checkpointCleaned: (log, cleanedOffset) =>
      write(log, (directory) =>
        directory.checkpoints.write("cleaner-offset-checkpoint", (each, partition) =>
          each === log
            ? cleanedOffset
            : (directory.checkpoints.offsetOf("cleaner-offset-checkpoint", partition) ?? null),
        ),
      ),
  };
}
