import type { ReplicaKey } from "./voters.ts";

/**
 * A Raft message between replicas. Messages may be lost, delayed, duplicated or reordered.
 *
 * Each one carries the sender's epoch, and is sent only once that epoch is durable (invariant
 * `epoch-monotonic`). Where present, `leaderId` is the leader of that epoch as far as the sender
 * knows.
 */
export type Message =
  | VoteRequest
  | VoteResponse
  | BeginQuorumEpoch
  | EndQuorumEpoch
  | FetchRequest
  | FetchResponse
  | FetchSnapshotRequest
  | SnapshotChunk
  | SnapshotGone
  | Rejection;

/**
 * Requests a vote in `epoch`. A pre-vote asks whether the voter would grant one in the next epoch
 * (KIP-996).
 */
export interface VoteRequest {
  readonly kind: "vote";
  readonly epoch: number;
  readonly isPreVote: boolean;
  /**
   * The intended recipient. A node that has lost its disk has a new directory id, and so is a
   * different replica (KIP-853).
   */
  readonly voter: ReplicaKey;
  readonly lastEpoch: number;
  readonly endOffset: number;
}

export interface VoteResponse {
  readonly kind: "voteResponse";
  readonly epoch: number;
  readonly leaderId: number | null;
  readonly isPreVote: boolean;
  readonly isGranted: boolean;
}

/** Announces that the sender is the leader of `epoch`. */
export interface BeginQuorumEpoch {
  readonly kind: "beginQuorumEpoch";
  readonly epoch: number;
}

/**
 * Announces that the sender has resigned. `preferredSuccessors` lists the most up-to-date voters
 * first.
 */
export interface EndQuorumEpoch {
  readonly kind: "endQuorumEpoch";
  readonly epoch: number;
  readonly preferredSuccessors: readonly ReplicaKey[];
}

/**
 * Requests records from `fetchOffset` on. It also confirms that the sender has fsynced everything
 * below that offset (invariant `majority-fsynced`).
 */
export interface FetchRequest {
  readonly kind: "fetch";
  readonly epoch: number;
  readonly fetchOffset: number;
  /** The epoch of the record before `fetchOffset`, or 0 if there is none. */
  readonly lastFetchedEpoch: number;
  readonly highWatermark: number;
}

/**
 * The leader's response to a fetch. It echoes the request's offset and epoch, so that the follower
 * can ignore a late or duplicate response that no longer matches the end of its log.
 */
export interface FetchResponse {
  readonly kind: "fetchResponse";
  readonly epoch: number;
  readonly fetchOffset: number;
  readonly lastFetchedEpoch: number;
  readonly highWatermark: number;
  readonly outcome: FetchOutcome;
}

export type FetchOutcome =
  | { readonly kind: "records"; readonly batches: readonly Batch[] }
  /**
   * The logs diverge. Gives the largest epoch that both may share, and its end offset on the leader
   * (KIP-595).
   */
  | { readonly kind: "diverging"; readonly epoch: number; readonly endOffset: number }
  /**
   * The requested records are no longer in the leader's log, so the follower must fetch this
   * snapshot (KIP-630).
   */
  | { readonly kind: "snapshot"; readonly id: SnapshotId };

/**
 * Identifies a snapshot of the committed state below `endOffset`. `epoch` is that of the last
 * record included.
 */
export interface SnapshotId {
  readonly endOffset: number;
  readonly epoch: number;
}

/** Requests a snapshot's bytes from `position` on. It counts as a fetch for check-quorum. */
export interface FetchSnapshotRequest {
  readonly kind: "fetchSnapshot";
  readonly epoch: number;
  readonly id: SnapshotId;
  readonly position: number;
}

/**
 * The leader's response to a snapshot request, with at least one byte. The follower ignores it
 * unless it matches the outstanding request.
 */
export interface SnapshotChunk {
  readonly kind: "snapshotChunk";
  readonly epoch: number;
  readonly id: SnapshotId;
  readonly position: number;
  /** Total size of the snapshot file. */
  readonly sizeBytes: number;
  readonly bytes: Buffer;
}

/**
 * The response when the leader no longer has the requested snapshot. The follower's next fetch
 * returns a newer id.
 */
export interface SnapshotGone {
  readonly kind: "snapshotGone";
  readonly epoch: number;
  readonly id: SnapshotId;
}

/** A complete record batch that covers the offsets [baseOffset, endOffset). */
export interface Batch {
  readonly baseOffset: number;
  readonly endOffset: number;
  readonly leaderEpoch: number;
  readonly bytes: Buffer;
}

/**
 * The response to a request with a stale epoch, or to a fetch sent to a node that is not the
 * leader.
 */
export interface Rejection {
  readonly kind: "rejection";
  readonly epoch: number;
  readonly leaderId: number | null;
}
