import type { Batch, Message, SnapshotId } from "./messages.ts";
import type { ReplicaKey, Voter, VoterChange } from "./voters.ts";

/**
 * The election state that a voter must persist, as in Kafka's quorum-state file (invariants
 * `vote-persisted` and `epoch-monotonic`).
 */
export interface QuorumState {
  readonly leaderEpoch: number;
  /** The leader of that epoch, if known. It is only a hint for the next startup. */
  readonly leaderId: number | null;
  /** The candidate that this node voted for in that epoch, if any. */
  readonly voted: ReplicaKey | null;
}

/** An input to the Raft state machine, `RaftNode.step`. */
export type RaftEvent =
  /** The process has started. This is always the first event. */
  | { readonly kind: "start" }
  /** The node's `deadlineMs` has passed. An early or late tick is harmless. */
  | { readonly kind: "tick" }
  | { readonly kind: "message"; readonly from: ReplicaKey; readonly message: Message }
  /** The state from the last `persist` effect is now durable. */
  | { readonly kind: "persisted" }
  /** The log is now fsynced up to `endOffset`, exclusive. */
  | { readonly kind: "flushed"; readonly endOffset: number }
  /** Proposes a batch of metadata records. Allowed only while `leadingEpoch` is not null. */
  | { readonly kind: "propose"; readonly recordCount: number; readonly bytes: Buffer }
  /**
   * Proposes adding or removing a voter. Allowed only if `validateVoterChange` returns null
   * (invariant `single-voter-change`).
   */
  | { readonly kind: "proposeVoters"; readonly change: VoterChange }
  /** The process was paused or short of CPU for this long. That time is not the disk's fault. */
  | { readonly kind: "starved"; readonly durationMs: number }
  /** The node must step down as leader, because it is shutting down or its disk has failed. */
  | { readonly kind: "resign" }
  /**
   * The given node seems to be down: it refuses connections, or has not reconnected (rule
   * `fast-failure-detection`).
   */
  | { readonly kind: "unreachable"; readonly nodeId: number }
  | SnapshotEvent;

export type SnapshotEvent =
  /** A local snapshot, with an id from `snapshotIdAt`, is complete and fsynced. */
  | { readonly kind: "snapshotTaken"; readonly id: SnapshotId }
  /** The log prefix covered by this local snapshot is about to be deleted. */
  | { readonly kind: "logStart"; readonly id: SnapshotId }
  | FetchedSnapshotEvent;

/**
 * The result of a `writeSnapshot` effect. It is not reported if a new transfer has started at
 * position 0 since.
 */
export type FetchedSnapshotEvent =
  /** A chunk other than the last was written. It need not be fsynced. */
  | { readonly kind: "snapshotWritten"; readonly id: SnapshotId; readonly endPosition: number }
  /**
   * The last chunk was written, and the snapshot is complete, valid and fsynced. It still has a
   * temporary name, which a restart ignores.
   */
  | {
      readonly kind: "snapshotLoaded";
      readonly id: SnapshotId;
      readonly voters: readonly Voter[];
    }
  /** The last chunk was written, but the snapshot failed validation. */
  | { readonly kind: "snapshotRejected"; readonly id: SnapshotId };

/**
 * An action that the Raft core asks the driver to perform. Effects must be applied in order.
 *
 * The core itself holds back every message that depends on a write until `persisted` or `flushed`
 * confirms that the write is durable, so the driver can send messages immediately.
 */
export type Effect =
  /** Write the quorum state durably, then report `persisted`. At most one write is in flight. */
  | { readonly kind: "persist"; readonly state: QuorumState }
  /**
   * Append the leader's own batch, stamping its base offset and epoch. Report `flushed` once it is
   * fsynced.
   */
  | { readonly kind: "append"; readonly batch: Batch }
  /**
   * Append the control batch of `recordCount` records that starts the leader's epoch (invariant
   * `commit-own-epoch`).
   */
  | { readonly kind: "appendEpochStart"; readonly epochStart: EpochStart }
  /**
   * Append a control batch with one Voters record, which sets the new voter set (invariant
   * `single-voter-change`). Report `flushed` once it is fsynced.
   */
  | { readonly kind: "appendVoters"; readonly append: VotersAppend }
  /** Append batches fetched from the leader, unchanged. Report `flushed` once they are fsynced. */
  | { readonly kind: "appendFetched"; readonly batches: readonly Batch[] }
  /** Truncate the log to `endOffset`. Later appends must wait for the truncation. */
  | { readonly kind: "truncate"; readonly endOffset: number }
  | { readonly kind: "send"; readonly to: number; readonly message: Message }
  /**
   * Respond to a fetch with records read from the log. Send nothing if, by the time they are read,
   * the node no longer leads this epoch or the log starts above the fetch offset. In the latter
   * case, the next fetch is redirected to a snapshot.
   */
  | { readonly kind: "sendRecords"; readonly to: number; readonly position: RecordsPosition }
  /**
   * Respond with a `snapshotChunk`, or with `snapshotGone` if the file no longer exists. Send
   * nothing if the node no longer leads this epoch by the time the chunk is read.
   */
  | { readonly kind: "sendSnapshotChunk"; readonly to: number; readonly position: SnapshotPosition }
  /**
   * Write a chunk of a fetched snapshot. Position 0 starts a new transfer and abandons any previous
   * one. Report `snapshotWritten`, or after the last chunk `snapshotLoaded` or `snapshotRejected`.
   */
  | {
      readonly kind: "writeSnapshot";
      readonly id: SnapshotId;
      readonly position: number;
      readonly bytes: Buffer;
      readonly isLast: boolean;
    }
  /**
   * Replace the log with the fetched snapshot: durably rename the snapshot to its final name, empty
   * the log so that it starts at the snapshot's end offset, then report `flushed` with that offset.
   * After a crash in between, startup finds a snapshot whose last record is not in the log and
   * finishes the job.
   */
  | { readonly kind: "resetLog"; readonly id: SnapshotId }
  /**
   * Everything below `highWatermark` is committed. After a `resetLog`, delivery starts with the
   * snapshot.
   */
  | { readonly kind: "commit"; readonly highWatermark: number }
  | {
      readonly kind: "leaderChange";
      readonly leaderId: number | null;
      readonly leaderEpoch: number;
    };

/** The contents of the control batch that a new leader appends at the start of its epoch. */
export interface EpochStart {
  readonly baseOffset: number;
  readonly leaderEpoch: number;
  readonly recordCount: number;
  /** Whether this is the first batch of the log, which also records the initial voter set. */
  readonly isFirst: boolean;
  readonly voters: readonly Voter[];
  readonly grantingVoters: readonly ReplicaKey[];
}

/** The contents of the control batch that changes the voter set. */
export interface VotersAppend {
  readonly baseOffset: number;
  readonly leaderEpoch: number;
  readonly voters: readonly Voter[];
}

/** The fields of a `snapshotChunk` response that the core decides. The driver adds the bytes. */
export interface SnapshotPosition {
  readonly epoch: number;
  readonly id: SnapshotId;
  readonly position: number;
}

/** The fields of a fetch response that the core decides. The driver adds the records. */
export interface RecordsPosition {
  readonly epoch: number;
  readonly fetchOffset: number;
  readonly lastFetchedEpoch: number;
  readonly highWatermark: number;
}
