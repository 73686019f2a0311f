import type { Log } from "../../storage/log/log.ts";

/** The subset of Log that a replica uses. */
export type PartitionLog = Pick<
  Log,
  | "abortedTransactions"
  | "advanceLogStartOffset"
  | "append"
  | "appendReplicated"
  | "corruptRanges"
  | "directory"
  | "endOffsetForEpoch"
  | "failure"
  | "findByTimestamp"
  | "findMaxTimestamp"
  | "firstUnstableOffset"
  | "flush"
  | "isTruncating"
  | "latestLeaderEpoch"
  | "leaderEpochAt"
  | "logEndOffset"
  | "logStartOffset"
  | "producerEntries"
  | "read"
  | "safeEndOffset"
  | "setListener"
  | "truncateFullyAndStartAt"
  | "truncateTo"
  | "unsyncedBytes"
  | "updateConfig"
  | "writtenEndOffset"
>;
