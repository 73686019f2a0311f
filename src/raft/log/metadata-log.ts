import type { Clock } from "../../base/clock.ts";
import { type Disk, DiskError } from "../../base/disk.ts";
import type { Uuid } from "../../base/ids.ts";
import type { Logger } from "../../base/logger.ts";
import type { TimerQueue } from "../../base/timer-queue.ts";
import { DirectoryError } from "../../storage/manager/log-manager.ts";
import { Log } from "../../storage/log/log.ts";
import { DEFAULT_LOG_CONFIG, type LogConfig } from "../../storage/segment/log-config.ts";
import { isMissingRange } from "../../storage/segment/corruption.ts";
import { TailCache } from "../../storage/segment/tail-cache.ts";
import type { QuorumState } from "../core/events.ts";
import { LOG_BEGINNING } from "../core/log-view.ts";
import type { SnapshotId } from "../core/messages.ts";
import { DurablePoint } from "./durable-point.ts";
import { QUORUM_STATE_FILE, REJOIN_REMEDY } from "./quorum-state.ts";
import { SnapshotStore } from "./snapshot-store.ts";

export interface MetadataLogPorts {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly timers: TimerQueue;
}

/**
 * Directory name of the metadata partition, as in Kafka. It sits next to the topic partitions'
 * directories.
 */
export const METADATA_PARTITION = "__cluster_metadata-0";

/** Kafka's fixed topic id for `__cluster_metadata`. */
const METADATA_TOPIC_ID = "AAAAAAAAAAAAAAAAAAAAAQ" as Uuid;

/**
 * Kafka's metadata.log.* defaults. Every append is fsynced, whatever the topics' flush policy is
 * (rule `metadata-always-fsynced`).
 */
const METADATA_LOG_CONFIG: LogConfig = {
  ...DEFAULT_LOG_CONFIG,
  flushMessages: 1,
  maxMessageBytes: 2 ** 31 - 1,
  timestampAfterMaxMs: Infinity,
  // No retention or compaction: records are deleted only once a snapshot covers them.
  cleanupPolicy: { compacts: false, deletes: false },
};

export interface MetadataLogOptions {
  readonly logDirectory: string;
  /** Whether this node is, and always has been, the only member of the quorum. */
  readonly isSingleNode: boolean;
  readonly onDiskFailure: (error: DiskError) => void;
}

/**
 * Size of the cache of recent appends. It serves followers, which almost always fetch at the log
 * end, and the delivery of newly fetched records.
 */
const TAIL_CACHE_BYTES = 4 * 1024 * 1024;

/** The open metadata log, with its recovery point and snapshots. */
export interface MetadataLog {
  readonly log: Log;
  readonly directory: string;
  readonly durablePoint: DurablePoint;
  readonly snapshots: SnapshotStore;
}

/**
 * Opens or creates the metadata log, and validates it as after a crash.
 *
 * A torn tail was never fsynced or acknowledged, so it is truncated. Records that are corrupt or
 * missing below the recovery point may have counted towards a commit, so the node must not start
 * without them (rules `repair-from-replica` and `metadata-always-fsynced`). Throws DirectoryError
 * in that case, or DiskError.
 */
export async function openMetadataLog(
  ports: MetadataLogPorts,
  { logDirectory, isSingleNode, onDiskFailure }: MetadataLogOptions,
): Promise<MetadataLog> {
  const directory = `${logDirectory}/${METADATA_PARTITION}`;
  await ports.disk.mkdir(directory);
  try {
    // Make the directory itself durable now, because a vote may be stored in it before any append
    // (invariant `vote-persisted`).
    await ports.disk.syncDir(logDirectory);
  } catch (error) {
    // Report the failure, so that the fsync is never retried (rule `fsync-failure-is-final`).
    if (error instanceof DiskError) onDiskFailure(error);
    throw error;
  }
  const durablePoint = await DurablePoint.open({ ...ports, onDiskFailure }, directory);
  const tailCache = new TailCache({ capacityBytes: isSingleNode ? 0 : TAIL_CACHE_BYTES });
  const log = await Log.open(
    { ...ports, tailCache },
    {
      directory,
      config: METADATA_LOG_CONFIG,
      topicId: METADATA_TOPIC_ID,
      recoveryPoint: durablePoint.offset,
      isRecoveryPointLost: durablePoint.wasLost,
      // This enables the search for missing segments. `findCorruption` checks the start of the log.
      replicaRole: "sole",
      onFailure: onDiskFailure,
      beforeTruncation: ({ endOffset }) => durablePoint.lowerTo(endOffset),
    },
  );
  if (durablePoint.wasLost && log.logEndOffset > 0) {
    ports.logger.warn(
      { directory },
      "The recovery point checkpoint of the metadata log is missing or corrupt; rebuilding it",
    );
  }
  const snapshots = await SnapshotStore.open(ports, directory);
  try {
    await checkMetadataLog({ log, snapshots }, isSingleNode);
  } catch (error) {
    await log.abandon();
    throw error;
  }
  return { log, directory, durablePoint, snapshots };
}

/**
 * Checks that the newest snapshot and a recovered log together hold every fsynced record. Throws
 * DirectoryError if they do not, or KafkaError KAFKA_STORAGE_ERROR.
 */
export async function checkMetadataLog(
  { log, snapshots }: Pick<MetadataLog, "log" | "snapshots">,
  isSingleNode: boolean,
): Promise<void> {
  const newest = snapshots.newest?.id ?? LOG_BEGINNING;
  // The snapshot replaces missing segments below its end.
  const hole = log.corruptRanges.findLast(
    (range) => isMissingRange(range) && range.endOffset <= newest.endOffset,
  );
  if (hole !== undefined) await log.removeSegmentsBelow(hole.endOffset, "a snapshot covers them");
  const corruption = findCorruption(log, newest);
  if (corruption !== null) throw corruptLogError(log, corruption, isSingleNode);
  // Complete a snapshot installation that a crash or a full disk interrupted.
  if (!containsSnapshotEnd(log, newest)) await log.truncateFullyAndStartAt(newest.endOffset);
}

/**
 * Throws DirectoryError if the log has an epoch that this node never entered. A batch's checksum
 * omits its epoch, and a corrupt one could win an election for a log that lacks committed records.
 */
export function checkLastEpoch(log: Log, { leaderEpoch }: QuorumState): void {
  if (log.latestLeaderEpoch <= leaderEpoch) return;
  throw new DirectoryError(
    "CORRUPT_METADATA",
    `The metadata log in ${log.directory} ends in epoch ${log.latestLeaderEpoch}, but its ` +
      `${QUORUM_STATE_FILE} file has epoch ${leaderEpoch}, so one of them is corrupt. To recover, ${REJOIN_REMEDY}`,
  );
}

/** The error for a metadata log that has lost fsynced records, with the remedy. */
export function corruptLogError(log: Log, reason: string, isSingleNode: boolean): DirectoryError {
  return new DirectoryError(
    "CORRUPT_METADATA",
    `The metadata log in ${log.directory} is corrupt below its recovery point (${reason}). ` +
      (isSingleNode ? SINGLE_NODE_REMEDY : MULTI_NODE_REMEDY),
  );
}

/**
 * Returns the recovery point that must be on disk before the fsynced records are acknowledged. The
 * checkpoint may otherwise lag, but only an offset inside the last segment reveals the loss of that
 * file (invariant `no-vote-without-state`).
 */
export function minRecoveryPoint({ flushedEndOffset, segments }: Log): number {
  return Math.min(flushedEndOffset, (segments.list.at(-1)?.baseOffset ?? 0) + 1);
}

function containsSnapshotEnd(log: Log, { endOffset, epoch }: SnapshotId): boolean {
  if (endOffset <= log.logStartOffset) return true;
  return endOffset <= log.logEndOffset && log.leaderEpochAt(endOffset - 1) === epoch;
}

const SINGLE_NODE_REMEDY =
  "No other node has a copy, and the cluster's topics are defined in it. Restore it from a backup.";
/**
 * The remedy for a replica with peers. A majority may depend on its lost records, so it must rejoin
 * as a new replica.
 */
const MULTI_NODE_REMEDY = `This node may have lost records that it acknowledged. To recover, ${REJOIN_REMEDY}`;

function findCorruption(log: Log, newestSnapshot: SnapshotId): string | null {
  if (log.logStartOffset > newestSnapshot.endOffset) {
    return `the log starts at offset ${log.logStartOffset}, and no valid snapshot covers the earlier records`;
  }
  for (const segment of log.segments.list) {
    const [range] = segment.corruptRanges.all;
    if (range === undefined) continue;
    const { position, offset, reason } = range;
    return `${segment.path(".log")}, position ${position}, offset ${offset}: ${reason}`;
  }
  return null;
}
