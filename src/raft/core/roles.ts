import type { FetchRequest, SnapshotId } from "./messages.ts";
import type { ReplicaKey } from "./voters.ts";

/**
 * A node's role in its current epoch, as in KRaft. There is no Voted role: the vote is part of the
 * quorum state, and a node that has voted stays Unattached.
 */
export type Role = Unattached | Prospective | Candidate | Follower | Leader | Resigned;

/** The role of a node that knows no leader. A voter starts an election if none appears in time. */
export interface Unattached {
  readonly kind: "unattached";
  /** When a voter starts an election, or an observer next polls for the leader. */
  readonly electionAtMs: number;
}

interface ElectionRound {
  readonly granted: Map<string, ReplicaKey>;
  readonly rejected: Set<string>;
  /** When this round of voting times out. */
  untilMs: number;
}

/**
 * The role of a node that is running a pre-vote (KIP-996). Its epoch is unchanged (invariant
 * `pre-vote-and-check-quorum`).
 */
export interface Prospective extends ElectionRound {
  readonly kind: "prospective";
  /** The leader to follow again if the pre-vote fails. */
  fallbackLeaderId: number | null;
}

/** The role of a node that has bumped its epoch, voted for itself and is requesting votes. */
export interface Candidate extends ElectionRound {
  readonly kind: "candidate";
}

/** The role of a voter or observer that fetches from a known leader. */
export interface Follower {
  readonly kind: "follower";
  readonly leaderId: number;
  /** Whether the leader has responded since this node started following it. */
  hasFetchedFromLeader: boolean;
  /**
   * The start of the fetch timeout: the last response, or the first request after a wait for the
   * local disk.
   */
  lastContactMs: number;
  /** The request in flight, or null while the node waits for its own disk. */
  fetch: { sentAtMs: number } | null;
  /** The snapshot transfer in progress, or null when fetching records. */
  snapshot: SnapshotProgress | null;
  /** The leader's high watermark, which may exceed the locally fsynced offset. */
  leaderHighWatermark: number;
}

export interface SnapshotProgress {
  readonly id: SnapshotId;
  /** The next byte to request. Earlier bytes are written or being written. */
  position: number;
  /** Whether all chunks have been received. */
  isComplete: boolean;
}

/** The role of the node that won the current epoch's election. */
export interface Leader {
  readonly kind: "leader";
  readonly grantingVoters: readonly ReplicaKey[];
  /**
   * Offset of the epoch's first record, or null until the epoch is durable (invariant
   * `epoch-monotonic`).
   */
  epochStartOffset: number | null;
  readonly sinceMs: number;
  readonly replicas: Map<string, Progress>;
  announceAtMs: number;
  /** Start of the current wait for the local fsync, or null if the log is fully fsynced. */
  unflushedSinceMs: number | null;
}

/** The leader's view of another replica's replication progress. */
export interface Progress {
  readonly key: ReplicaKey;
  /**
   * The offset below which the replica's log is fsynced and matches the leader's. Never decreases.
   */
  endOffset: number;
  fetchedAtMs: number;
  /** The leader's log end offset at the replica's last fetch, or Infinity before its first. */
  leaderEndOffset: number;
  /**
   * The last time at which the replica is known to have been caught up, or -Infinity if it never
   * was.
   */
  caughtUpAtMs: number;
  /**
   * The replica's fetch, if it is waiting at the end of the log for new records or a new high
   * watermark.
   */
  parked: { readonly request: FetchRequest; readonly untilMs: number } | null;
}

/** Whether the replica has fetched records in this epoch. Until then, its progress is a placeholder. */
export function hasFetched({ leaderEndOffset }: Readonly<Progress>): boolean {
  return leaderEndOffset !== Infinity;
}

/** The role of a node that has stepped down as the leader of the current epoch. */
export interface Resigned {
  readonly kind: "resigned";
  readonly reason: ResignationReason;
  readonly untilMs: number;
}

/** Why a leader has stepped down. "requested" stands for the driver's `resign` event. */
export type ResignationReason = "requested" | "noMajority" | "diskStalled" | "notVoter";
