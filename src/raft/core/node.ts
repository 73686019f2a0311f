import { assert } from "../../base/assert.ts";
import {
  becomeProspective,
  becomeUnattached,
  onElectionTick,
  onLeaderUnreachable,
  onLeaderResigned,
  onVoteResponse,
  onVoteRequest,
  onVoterUnreachable,
} from "./election.ts";
import type { Effect, RaftEvent, SnapshotEvent } from "./events.ts";
import {
  becomeFollower,
  followerDeadlineMs,
  hasFetchTimedOut,
  onFetchResponse,
  onFollowerFlushed,
  onFollowerTick,
  sendFetch,
  validateFetchResponse,
} from "./follower.ts";
import {
  leaderDeadlineMs,
  leadsUntilMs,
  maybeBeginEpoch,
  onFetch,
  onFetchSnapshot,
  onLeaderFlushed,
  onLeaderStarved,
  onLeaderTick,
  onPropose,
  onProposeVoters,
  rejectParkedFetches,
  resign,
  validateVoterChange,
} from "./leader.ts";
import type {
  FetchResponse,
  FetchRequest,
  Message,
  SnapshotChunk,
  SnapshotGone,
  SnapshotId,
  FetchSnapshotRequest,
} from "./messages.ts";
import type { Progress, ResignationReason, Role } from "./roles.ts";
import {
  onLogStart,
  onSnapshotChunk,
  onSnapshotFetched,
  onSnapshotLost,
  onSnapshotTaken,
  snapshotIdAt,
} from "./snapshots.ts";
import { type RaftNodeOptions, RaftState } from "./state.ts";
import type { ReplicaKey, VoterChange, VoterChangeRejection, VoterSet } from "./voters.ts";

/**
 * One Raft replica as a deterministic state machine, with no I/O, timers or promises. `step` takes
 * an event and returns the effects that the driver must perform.
 */
export class RaftNode {
  readonly #state: RaftState;

  constructor(options: RaftNodeOptions) {
    this.#state = new RaftState(options);
  }

  get role(): Role["kind"] {
    return this.#state.role.kind;
  }

  get epoch(): number {
    return this.#state.epoch;
  }

  get leaderId(): number | null {
    return this.#state.currentLeaderId;
  }

  get voted(): ReplicaKey | null {
    return this.#state.voted;
  }

  get highWatermark(): number {
    return this.#state.highWatermark;
  }

  get endOffset(): number {
    return this.#state.log.endOffset;
  }

  /** The epoch of the last record in the log. */
  get lastEpoch(): number {
    return this.#state.log.lastEpoch;
  }

  get flushedEndOffset(): number {
    return this.#state.log.flushedEndOffset;
  }

  /** The epoch in which this node is the leader and can accept proposals, or null if it cannot. */
  get leadingEpoch(): number | null {
    const { role, epoch } = this.#state;
    return role.kind === "leader" && role.epochStartOffset !== null ? epoch : null;
  }

  /** Why this node has stepped down as the leader, or null unless its role is "resigned". */
  get resignationReason(): ResignationReason | null {
    const { role } = this.#state;
    return role.kind === "resigned" ? role.reason : null;
  }

  /** The voter set of the last Voters record in the log, committed or not (KIP-853). */
  get voters(): VoterSet {
    return this.#state.voters;
  }

  get isVoter(): boolean {
    return this.#state.isVoter;
  }

  /** Whether this node is a voter, and knows that the voter set is committed. */
  get isCommittedVoter(): boolean {
    const { isVoter, log, highWatermark } = this.#state;
    return isVoter && log.votersEndOffset <= highWatermark;
  }

  /** The voter set before the last Voters record, or null if the log no longer has that record. */
  get previousVoters(): VoterSet | null {
    return this.#state.log.previousVoters;
  }

  /**
   * Returns the voter set that a snapshot ending at `endOffset` must include. The offset must not
   * be below the log start.
   */
  votersAt(endOffset: number): VoterSet {
    return this.#state.log.votersAt(endOffset);
  }

  /**
   * Returns the id for a snapshot ending at `endOffset`, or null if it would include uncommitted
   * records or is not newer than the latest snapshot.
   */
  snapshotIdAt(endOffset: number): SnapshotId | null {
    return snapshotIdAt(this.#state, endOffset);
  }

  /**
   * Returns the reason why the voter change cannot be proposed now, or null if it can (invariant
   * `single-voter-change`).
   */
  validateVoterChange(change: VoterChange, nowMs: number): VoterChangeRejection | null {
    const { role } = this.#state;
    if (role.kind !== "leader") return "notLeader";
    return validateVoterChange(this.#state, role, change, nowMs);
  }

  /**
   * Returns the reason why no correct leader could have sent this response, or null if one could.
   * `step` asserts these conditions, so a response from the network must be validated first.
   * `committedOffset` is the checkpointed high watermark, which outlasts a restart.
   */
  validateFetchResponse(response: FetchResponse, committedOffset: number): string | null {
    return validateFetchResponse(this.#state, response, committedOffset);
  }

  /** The replication progress of the other replicas. Empty unless this node is the leader. */
  get replicas(): readonly Readonly<Progress>[] {
    const { role } = this.#state;
    return role.kind === "leader" ? [...role.replicas.values()] : [];
  }

  /**
   * The time at which the leader resigns unless a majority fetches again and its own fsync keeps up
   * (invariant `pre-vote-and-check-quorum`). -Infinity if this node is not the leader.
   */
  get leadsUntilMs(): number {
    const { role } = this.#state;
    return role.kind === "leader" ? leadsUntilMs(this.#state, role) : -Infinity;
  }

  /**
   * The time at which the next `tick` is due, or Infinity if none is. Read it again after every
   * step.
   */
  get deadlineMs(): number {
    const state = this.#state;
    const { role } = state;
    switch (role.kind) {
      case "unattached":
        return role.electionAtMs;
      case "prospective":
      case "candidate":
      case "resigned":
        return role.untilMs;
      case "follower":
        return followerDeadlineMs(state, role);
      case "leader":
        return leaderDeadlineMs(state, role);
    }
  }

  step(event: RaftEvent, nowMs: number): readonly Effect[] {
    const state = this.#state;
    assert(nowMs >= state.nowMs, "Clock moved backwards");
    state.nowMs = nowMs;
    this.#on(event);
    return state.takeEffects();
  }

  #on(event: RaftEvent): void {
    const state = this.#state;
    switch (event.kind) {
      case "start":
        this.#start();
        break;
      case "tick":
        this.#tick();
        break;
      case "message":
        this.#onMessage(event.from, event.message);
        break;
      case "persisted":
        state.persisted();
        if (state.role.kind === "leader") maybeBeginEpoch(state, state.role);
        break;
      case "flushed":
        this.#onFlushed(event.endOffset);
        break;
      case "propose":
        assert(state.role.kind === "leader", "Proposal on a node that is not the leader");
        onPropose(state, state.role, event);
        break;
      case "proposeVoters":
        assert(state.role.kind === "leader", "Proposal on a node that is not the leader");
        onProposeVoters(state, state.role, event.change);
        break;
      case "resign":
        this.#resign();
        break;
      case "starved":
        onLeaderStarved(state, event.durationMs);
        break;
      case "unreachable":
        this.#onUnreachable(event.nodeId);
        break;
      default:
        this.#onSnapshotEvent(event);
    }
  }

  #resign(): void {
    const state = this.#state;
    if (state.role.kind === "leader") resign(state, state.role, "requested");
  }

  #onSnapshotEvent(event: SnapshotEvent): void {
    const state = this.#state;
    switch (event.kind) {
      case "snapshotTaken":
        onSnapshotTaken(state, event.id);
        break;
      case "logStart":
        onLogStart(state, event.id);
        break;
      default:
        // A leader never installs a snapshot, even if the fetch began before its election
        // (invariant `leader-loads-no-snapshot`).
        if (state.role.kind === "follower") onSnapshotFetched(state, state.role, event);
    }
  }

  /**
   * Chooses the initial role. A restarted node never resumes as the leader of an epoch that it led
   * before (invariant `epoch-monotonic`).
   */
  #start(): void {
    const state = this.#state;
    const { leaderId } = state;
    if (state.voters.isOnly(state.self)) becomeProspective(state, null);
    else if (leaderId !== null && leaderId !== state.self.nodeId) becomeFollower(state, leaderId);
    else if (state.isFirstElection) becomeProspective(state, null);
    else if (state.isElectable) becomeUnattached(state);
    else becomeUnattached(state, 0);
  }

  #tick(): void {
    const state = this.#state;
    const { role } = state;
    switch (role.kind) {
      case "unattached":
        if (state.nowMs >= role.electionAtMs) this.#lookForLeader();
        break;
      case "resigned":
        if (state.nowMs >= role.untilMs) this.#lookForLeader();
        break;
      case "prospective":
      case "candidate":
        onElectionTick(state, role);
        break;
      case "follower":
        if (hasFetchTimedOut(state, role)) this.#leaveLeader(role.leaderId);
        else onFollowerTick(state, role);
        break;
      case "leader":
        onLeaderTick(state, role);
        break;
    }
  }

  /**
   * Looks for a leader: a voter starts an election, and an observer sends a fetch to a random
   * voter.
   */
  #lookForLeader(): void {
    const state = this.#state;
    if (state.isElectable) {
      becomeProspective(state, null);
      return;
    }
    // An old part of the log may name no voter but a former disk of this node.
    const hasOthers = state.voters.all.some(({ nodeId }) => nodeId !== state.self.nodeId);
    const all = hasOthers ? state.voters.all : state.votersAtJoin;
    const voter = all[state.randomBelow(all.length)];
    // A fetch offset must be fsynced, even on an observer.
    if (voter !== undefined && state.log.isFlushed) sendFetch(state, voter.nodeId);
    becomeUnattached(state);
  }

  #leaveLeader(leaderId: number): void {
    if (this.#state.isElectable) becomeProspective(this.#state, leaderId);
    else becomeUnattached(this.#state, 0);
  }

  #onFlushed(endOffset: number): void {
    const state = this.#state;
    const { role } = state;
    const { log } = state;
    log.flushed(endOffset);
    // Once an installed snapshot is the durable log start, everything in it is known to be
    // committed.
    if (log.flushedEndOffset >= log.start.endOffset) state.commit(log.start.endOffset);
    if (role.kind === "leader") onLeaderFlushed(state, role);
    if (role.kind === "follower") onFollowerFlushed(state, role);
  }

  #onUnreachable(nodeId: number): void {
    const { role } = this.#state;
    if (role.kind === "follower" && role.leaderId === nodeId) onLeaderUnreachable(this.#state);
    if (role.kind === "prospective" || role.kind === "candidate") {
      onVoterUnreachable(this.#state, role, nodeId);
    }
  }

  #onMessage(from: ReplicaKey, message: Message): void {
    const state = this.#state;
    if (message.epoch > state.epoch) this.#enterEpoch(message.epoch);
    this.#learnLeader(from, message);
    switch (message.kind) {
      case "vote":
        onVoteRequest(state, from, message);
        break;
      case "voteResponse":
        onVoteResponse(state, from, message);
        break;
      case "beginQuorumEpoch":
        this.#onBeginQuorumEpoch(from, message.epoch);
        break;
      case "endQuorumEpoch":
        if (message.epoch === state.epoch) {
          onLeaderResigned(state, from, message.preferredSuccessors);
        }
        break;
      case "rejection":
        // If this comes from our leader, it has stepped down.
        if (message.epoch === state.epoch && message.leaderId === null) {
          onLeaderResigned(state, from, []);
        }
        break;
      case "fetch":
      case "fetchSnapshot":
        this.#onRequest(from, message);
        break;
      default:
        this.#onResponse(from, message);
    }
  }

  #enterEpoch(epoch: number): void {
    const state = this.#state;
    const { role } = state;
    state.enterEpoch(epoch);
    becomeUnattached(state);
    if (role.kind === "leader") rejectParkedFetches(state, role);
  }

  /** Follows the leader of the current epoch if the message reveals it. */
  #learnLeader(from: ReplicaKey, message: Message): void {
    const state = this.#state;
    if (message.epoch !== state.epoch) return;
    // A voter that has given up on its leader proceeds to an election, but an observer may return
    // to the same leader.
    const isLooking = !state.isElectable && state.role.kind === "unattached";
    if (state.leaderId !== null && !isLooking) return;
    const leaderId = leaderNamedIn(from, message);
    if (leaderId === null || leaderId === state.self.nodeId) return;
    // An epoch has one leader, so a message that names a second one is false.
    if (state.leaderId === null || state.leaderId === leaderId) becomeFollower(state, leaderId);
  }

  #onBeginQuorumEpoch(from: ReplicaKey, epoch: number): void {
    const state = this.#state;
    if (epoch < state.epoch) {
      this.#reject(from);
    } else if (state.role.kind === "prospective" && state.leaderId === from.nodeId) {
      becomeFollower(state, from.nodeId);
    }
  }

  #onRequest(from: ReplicaKey, request: FetchRequest | FetchSnapshotRequest): void {
    const state = this.#state;
    const { role } = state;
    const isLeading = role.kind === "leader" && role.epochStartOffset !== null;
    if (!isLeading || request.epoch !== state.epoch) this.#reject(from);
    else if (request.kind === "fetch") onFetch(state, role, from, request);
    else onFetchSnapshot(state, role, from, request);
  }

  #onResponse(from: ReplicaKey, response: FetchResponse | SnapshotChunk | SnapshotGone): void {
    const state = this.#state;
    const { role } = state;
    if (response.epoch !== state.epoch || role.kind !== "follower") return;
    if (role.leaderId !== from.nodeId) return;
    switch (response.kind) {
      case "fetchResponse":
        onFetchResponse(state, role, response);
        break;
      case "snapshotChunk":
        onSnapshotChunk(state, role, response);
        break;
      case "snapshotGone":
        onSnapshotLost(state, role, response.id);
        break;
    }
  }

  #reject(to: ReplicaKey): void {
    const { epoch, currentLeaderId: leaderId } = this.#state;
    this.#state.send(to.nodeId, { kind: "rejection", epoch, leaderId });
  }
}

function leaderNamedIn(from: ReplicaKey, message: Message): number | null {
  switch (message.kind) {
    case "beginQuorumEpoch":
    case "fetchResponse":
    case "snapshotChunk":
    case "snapshotGone":
      return from.nodeId;
    case "voteResponse":
    case "rejection":
      return message.leaderId;
    default:
      return null;
  }
}
