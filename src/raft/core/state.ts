import { assert } from "../../base/assert.ts";
import { type Random, randomBelow } from "../../base/random.ts";
import type { Effect, QuorumState } from "./events.ts";
import type { LogView } from "./log-view.ts";
import type { Message } from "./messages.ts";
import type { Role } from "./roles.ts";
import { isSameReplica, type ReplicaKey, type Voter, type VoterSet } from "./voters.ts";

/** The Raft timeouts: Kafka's controller.quorum.* configs, and values derived from them. */
export interface RaftTiming {
  readonly electionTimeoutMs: number;
  readonly electionBackoffMaxMs: number;
  readonly fetchTimeoutMs: number;
  /** Max time that the leader parks a fetch at the end of the log. */
  readonly fetchMaxWaitMs: number;
  /** Time after which a fetch or BeginQuorumEpoch is considered lost and is resent. */
  readonly requestTimeoutMs: number;
  /**
   * A leader resigns if its fsync makes no progress for this long (rule `resign-on-disk-failure`).
   */
  readonly diskStallTimeoutMs: number;
  /**
   * Whether a follower waits for the fetch timeout even if the leader seems to be down, as in
   * Kafka. This turns off rule `fast-failure-detection`.
   */
  readonly alwaysAwaitsFetchTimeout: boolean;
}

export const DEFAULT_TIMING: RaftTiming = {
  electionTimeoutMs: 1_000,
  electionBackoffMaxMs: 1_000,
  fetchTimeoutMs: 2_000,
  fetchMaxWaitMs: 500,
  requestTimeoutMs: 1_000,
  diskStallTimeoutMs: 3_000,
  alwaysAwaitsFetchTimeout: false,
};

export interface RaftNodeOptions {
  readonly self: ReplicaKey;
  readonly timing: RaftTiming;
  readonly random: Random;
  readonly log: LogView;
  /** Returns the voters in a batch's Voters record, or null if it has none. Must be pure. */
  readonly votersIn: (batch: Buffer) => readonly Voter[] | null;
  /** The quorum state read from disk, or null if this node has never seen an epoch. */
  readonly quorumState: QuorumState | null;
  /** Whether this node bootstrapped the cluster (rule `quorum-bootstrap`). Defaults to false. */
  readonly isFounder?: boolean;
  /** The voters at the time when this node joined the cluster. Defaults to none. */
  readonly votersAtJoin?: readonly ReplicaKey[] | undefined;
}

const INITIAL_QUORUM_STATE: QuorumState = { leaderEpoch: 0, leaderId: null, voted: null };

/** The state that all roles share: the epoch, the vote, the log view and the pending effects. */
export class RaftState {
  readonly self: ReplicaKey;
  readonly timing: RaftTiming;
  readonly log: LogView;
  readonly votersIn: RaftNodeOptions["votersIn"];
  readonly votersAtJoin: readonly ReplicaKey[];
  role: Role = { kind: "unattached", electionAtMs: Infinity };
  nowMs = 0;
  /**
   * Whether this node is an observer according to its own log, but has had to reject a candidate
   * whose log makes it a voter. It is reset once a leader is known. See `isElectable`.
   */
  isBlockingElection = false;
  readonly #random: Random;
  readonly #isFounder: boolean;
  #epoch: number;
  #leaderId: number | null;
  #voted: ReplicaKey | null;
  /** The committed offset, exclusive. Never decreases (invariant `majority-fsynced`). */
  #highWatermark: number;
  #durable: QuorumState;
  #persisting: QuorumState | null = null;
  /**
   * Messages held back until the epoch and vote are durable (invariants `vote-persisted` and
   * `epoch-monotonic`). Only the latest of each kind per recipient is kept, which bounds memory
   * while the disk is stalled.
   */
  readonly #heldMessages = new Map<string, Effect>();
  #effects: Effect[] = [];
  #reportedLeader: { readonly leaderId: number | null; readonly leaderEpoch: number } | null = null;

  constructor(options: RaftNodeOptions) {
    const { self, timing, random, log, votersIn, quorumState } = options;
    this.self = self;
    this.#isFounder = options.isFounder === true;
    this.votersAtJoin = options.votersAtJoin ?? [];
    this.timing = timing;
    this.#random = random;
    this.log = log;
    this.votersIn = votersIn;
    // A snapshot contains only committed records.
    this.#highWatermark = log.newestSnapshot.endOffset;
    this.#durable = quorumState ?? INITIAL_QUORUM_STATE;
    // The quorum state may be missing or stale. Every epoch in the log has had a leader, so never
    // start below the last one.
    const isBehindLog = log.lastEpoch > this.#durable.leaderEpoch;
    this.#epoch = Math.max(this.#durable.leaderEpoch, log.lastEpoch);
    this.#leaderId = isBehindLog ? null : this.#durable.leaderId;
    this.#voted = isBehindLog ? null : this.#durable.voted;
  }

  get epoch(): number {
    return this.#epoch;
  }

  /**
   * The elected leader of the current epoch, if known, even if it has resigned. It never changes
   * within an epoch (invariant `election-safety`).
   */
  get leaderId(): number | null {
    return this.#leaderId;
  }

  get voted(): ReplicaKey | null {
    return this.#voted;
  }

  get highWatermark(): number {
    return this.#highWatermark;
  }

  /** The voter set of the last Voters record in the log, committed or not (KIP-853). */
  get voters(): VoterSet {
    return this.log.voters;
  }

  get isVoter(): boolean {
    return this.voters.has(this.self);
  }

  /**
   * Whether this node may start an election. That includes a removed voter whose removal is not
   * known to be committed: it may have the longest log, in which case no other node could win (Raft
   * dissertation, 4.2.2). For the same reason, it includes an observer that blocks an election.
   * Neither counts its own vote, and both resign after their first commit.
   */
  get isElectable(): boolean {
    const { log, self } = this;
    if (this.isVoter || this.isBlockingElection) return true;
    return log.votersEndOffset > this.#highWatermark && log.previousVoters?.has(self) === true;
  }

  /**
   * Whether this node is the founder of a cluster that has never had a leader. It then requests
   * votes immediately and retries quickly (rule `quorum-bootstrap`).
   */
  get isFirstElection(): boolean {
    return this.#isFounder && this.#epoch === 0 && this.isElectable;
  }

  /** Whether this node is the founder, and the cluster is in its first epoch. */
  get isFounderInFirstEpoch(): boolean {
    return this.#isFounder && this.#epoch === 1;
  }

  /**
   * The leader that this node currently recognizes, which may be itself. Null if there is none or
   * it has resigned.
   */
  get currentLeaderId(): number | null {
    const { role } = this;
    switch (role.kind) {
      case "leader":
        return this.self.nodeId;
      case "follower":
        return role.leaderId;
      case "prospective":
        return role.fallbackLeaderId;
      default:
        return null;
    }
  }

  /** Whether the current epoch and vote have been persisted. */
  get isDurable(): boolean {
    const { leaderEpoch, voted } = this.#durable;
    if (leaderEpoch !== this.#epoch) return false;
    if (this.#voted === null || voted === null) return this.#voted === voted;
    return isSameReplica(this.#voted, voted);
  }

  enterEpoch(epoch: number): void {
    assert(epoch > this.#epoch, "Epoch did not increase (epoch-monotonic)");
    this.#epoch = epoch;
    this.#leaderId = null;
    this.#voted = null;
  }

  vote(candidate: ReplicaKey): void {
    const isFirst = this.#voted === null || isSameReplica(this.#voted, candidate);
    assert(isFirst && this.#leaderId === null, "Second vote in one epoch (vote-persisted)");
    this.#voted = candidate;
  }

  follow(leaderId: number): void {
    assert(
      this.#leaderId === null || this.#leaderId === leaderId,
      "Second leader in one epoch (election-safety)",
    );
    this.#leaderId = leaderId;
    this.isBlockingElection = false;
  }

  commit(highWatermark: number): void {
    if (highWatermark <= this.#highWatermark) return;
    assert(highWatermark <= this.log.endOffset, "High watermark is beyond the log end");
    this.#highWatermark = highWatermark;
    this.emit({ kind: "commit", highWatermark });
  }

  emit(effect: Effect): void {
    this.#effects.push(effect);
  }

  send(to: number, message: Message): void {
    const effect: Effect = { kind: "send", to, message };
    if (this.isDurable) this.emit(effect);
    else this.#heldMessages.set(`${to} ${message.kind}`, effect);
  }

  sendToOtherVoters(messageTo: (voter: ReplicaKey) => Message): void {
    for (const voter of this.voters.others(this.self)) this.send(voter.nodeId, messageTo(voter));
  }

  /**
   * Handles the completion of a quorum state write, and releases the held messages if the state is
   * now durable.
   */
  persisted(): void {
    assert(this.#persisting !== null, "No quorum state write is in flight");
    this.#durable = this.#persisting;
    this.#persisting = null;
    // The epoch or vote changed during the write, so keep holding messages until the next write
    // completes.
    if (!this.isDurable) return;
    for (const effect of this.#heldMessages.values()) this.emit(effect);
    this.#heldMessages.clear();
  }

  randomBelow(boundMs: number): number {
    return randomBelow(this.#random, Math.max(1, boundMs));
  }

  /**
   * Returns and clears the effects of the current step, adding `persist` and `leaderChange` where
   * needed.
   */
  takeEffects(): readonly Effect[] {
    this.#persistChange();
    this.#reportLeaderChange();
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  #persistChange(): void {
    if (this.#persisting !== null) return;
    if (this.isDurable && this.#durable.leaderId === this.#leaderId) return;
    this.#persisting = {
      leaderEpoch: this.#epoch,
      leaderId: this.#leaderId,
      voted: this.#voted,
    };
    this.emit({ kind: "persist", state: this.#persisting });
  }

  #reportLeaderChange(): void {
    const leaderId = this.currentLeaderId;
    const leaderEpoch = this.#epoch;
    if (
      this.#reportedLeader?.leaderEpoch === leaderEpoch &&
      this.#reportedLeader.leaderId === leaderId
    )
      return;
    this.#reportedLeader = { leaderId, leaderEpoch };
    this.emit({ kind: "leaderChange", leaderId, leaderEpoch });
  }
}
