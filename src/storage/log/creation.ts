import type { Disk } from "../../base/disk.ts";
import type { Uuid } from "../../base/ids.ts";
import { writeSynced } from "../format/atomic-file.ts";
import { DirectorySync } from "../format/directory-sync.ts";
import { PARTITION_METADATA } from "../format/file-names.ts";
import { LeaderEpochs } from "../format/leader-epochs.ts";
import type { LogDependencies, LogOptions } from "./types.ts";
import { encodePartitionMetadata } from "../format/partition-metadata.ts";
import { ProducerState } from "../format/producer-state.ts";
import type { RecoveredLog } from "./recovery.ts";
import type { SegmentDependencies } from "../segment/segment.ts";
import { SegmentCache } from "../segment/cache.ts";

/** Max number of open inactive segments for a log that has no shared SegmentCache. */
const OWN_CACHE_COUNT = 16;

/** The topic that owns a partition directory, and the shared fsync of its parent directory. */
export interface LogOwner {
  readonly topicId: Uuid | undefined;
  readonly parentSync: DirectorySync;
}

/** Derives the dependencies of a log's segments from those of the log. */
export function segmentDependenciesOf(
  { disk, clock, logger, segmentCache, recoveryReport: report }: LogDependencies,
  { onCorruption }: LogOptions,
): SegmentDependencies {
  const cache = segmentCache ?? new SegmentCache(OWN_CACHE_COUNT);
  return { disk, clock, logger, cache, report, onCorruption };
}

/** Creates a private DirectorySync for the parent of a partition directory. */
export function parentSyncOf(disk: Disk, directory: string): DirectorySync {
  return new DirectorySync(disk, directory.slice(0, directory.lastIndexOf("/")) || "/");
}

/**
 * Returns the initial state of a log without segments. Its directory is created by the first write,
 * so empty partitions cost no I/O, and a power loss before then loses nothing.
 */
export function emptyLog(options: LogOptions): RecoveredLog {
  // Offsets below the recovery point were already assigned and must not be reused, even if their
  // records are gone.
  const startOffset = Math.max(options.logStartOffset ?? 0, options.recoveryPoint ?? 0);
  return {
    segments: [],
    epochs: new LeaderEpochs(),
    producers: new ProducerState(),
    logEndOffset: startOffset,
    flushedEndOffset: startOffset,
  };
}

/**
 * Durably creates a partition directory with its `partition.metadata`, or completes one that a
 * crash left unfinished. This must precede the first segment, because a directory without a topic
 * id cannot be matched to its partition. Throws DiskError.
 */
export async function createPartitionDirectory(
  disk: Disk,
  directory: string,
  { topicId, parentSync }: LogOwner,
): Promise<void> {
  await disk.mkdir(directory);
  if (topicId !== undefined) {
    const content = encodePartitionMetadata(topicId);
    await writeSynced(disk, `${directory}/${PARTITION_METADATA}`, content);
  }
  await Promise.all([disk.syncDir(directory), parentSync.sync()]);
}
