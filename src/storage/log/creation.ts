import type { Disk } from "../../base/disk.ts";
import type { Uuid } from "../../base/ids.ts";
import { writeSynced } from "../format/atomic-file.ts";
import { DirectorySync } from "../format/directory-sync.ts";
import { PARTITION_METADATA } from "../format/file-names.ts";
import { LeaderEpochs } from "../format/leader-epochs.ts";
import type { LogDependencies, LogOptions } from "../segment/log-config.ts";
import { encodePartitionMetadata } from "../format/partition-metadata.ts";
import { ProducerState } from "../format/producer-state.ts";
import type { RecoveredLog } from "./recovery.ts";
import type { SegmentDependencies } from "../segment/segment.ts";
import { SegmentCache } from "../segment/cache.ts";

/** Open inactive segments of a log that shares no cache with others. */
const OWN_CACHE_COUNT = 16;

/** Whose the directory is, and the syncs of the one that it lies in. */
export interface LogOwner {
  readonly topicId: Uuid | undefined;
  readonly parentSync: DirectorySync;
}

/** What the segments of such a log are given. */
export function segmentDependenciesOf(
  { disk, clock, logger, segmentCache, recoveryReport: report }: LogDependencies,
  { onDamage }: LogOptions,
): SegmentDependencies {
  const cache = segmentCache ?? new SegmentCache(OWN_CACHE_COUNT);
  return { disk, clock, logger, cache, report, onDamage };
}

/** For a log that shares the syncs of the directory that it lies in with no other. */
export function parentSyncOf(disk: Disk, directory: string): DirectorySync {
  return new DirectorySync(disk, directory.slice(0, directory.lastIndexOf("/")) || "/");
}

/**
 * A log that has no segment. Its directory is made with its first write, so that a thousand empty
 * partitions cost the disk nothing, and a power cut before leaves nothing that is missed.
 */
export function emptyLog(options: LogOptions): RecoveredLog {
  // Offsets below the recovery point were given out once, even if nothing is left of them.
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
 * Makes the directory of a log, durably, or goes on with what a crash has left of that: one that cannot
 * say whose it is would be taken for a stray, with all that is in it. Throws DiskError.
 */
export async function makeLogDirectory(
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
