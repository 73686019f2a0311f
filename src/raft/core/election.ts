import { assert } from "../../base/assert.ts";
import { becomeFollower } from "./follower.ts";
import { becomeLeader } from "./leader.ts";
import type { EndQuorumEpoch, VoteResponse, VoteRequest } from "./messages.ts";
import type { Candidate, Prospective, Role } from "./roles.ts";
import type { RaftState } from "./state.ts";
import { isSameReplica, type ReplicaKey, replicaKeyString } from "./voters.ts";

/**
 * Divisor of the max election backoff that gives the jitter after the leader's process dies. The
 * result is about ten times the duration of a vote and its fsync.
 */
const LEADER_DOWN_JITTER_DIVISOR = 5;

/**
 * Election timeout of the founder before the first epoch. It is short so that a new cluster starts
 * quickly.
 */
const FIRST_ELECTION_TIMEOUT_MS = 50;

/** The last epoch. Record batches and the quorum-state file store epochs as int32. */
const MAX_EPOCH = 2 ** 31 - 1;

/** How many times per request timeout an observer without a leader polls a voter. */
const POLLS_PER_REQUEST_TIMEOUT = 20;

/**
 * Transitions to Unattached. If no leader appears within `waitMs`, a voter starts an election and
 * an observer polls a voter.
 */
export function becomeUnattached(state: RaftState, waitMs = leaderWaitMs(state)): void {
  state.role = { kind: "unattached", electionAtMs: state.nowMs + waitMs };
}

/**
 * Starts a pre-vote, which checks whether a majority would elect this node without bumping its
 * epoch (KIP-996, invariant `pre-vote-and-check-quorum`).
 */
export function becomeProspective(state: RaftState, fallbackLeaderId: number | null): void {
  assert(state.isElectable, "An observer started an election (observers-never-vote)");
  if (state.voters.isOnly(state.self)) {
    becomeCandidate(state);
    return;
  }
  state.role = { kind: "prospective", fallbackLeaderId, ...newElection(state) };
  requestVotes(state, true);
}

/**
 * Starts an election in a new epoch. The node's vote for itself is durable before any request is
 * sent (invariant `vote-persisted`).
 */
function becomeCandidate(state: RaftState): void {
  if (state.epoch >= MAX_EPOCH) {
    becomeUnattached(state);
    return;
  }
  state.enterEpoch(state.epoch + 1);
  if (state.voters.isOnly(state.self)) {
    // The only voter needs no votes, so it only has to persist that it is the leader.
    becomeLeader(state, [state.self]);
    return;
  }
  state.vote(state.self);
  state.role = { kind: "candidate", ...newElection(state) };
  requestVotes(state, false);
}

/**
 * Handles an election timeout. A prospective node returns to its previous leader if it has one;
 * otherwise a new pre-vote starts.
 */
export function onElectionTick(state: RaftState, role: Prospective | Candidate): void {
  if (state.nowMs < role.untilMs) return;
  if (role.kind === "prospective" && role.fallbackLeaderId !== null) {
    becomeFollower(state, role.fallbackLeaderId);
    return;
  }
  becomeProspective(state, null);
}

/** Handles a vote or pre-vote request. A granted vote is persisted before the response is sent. */
export function onVoteRequest(state: RaftState, from: ReplicaKey, request: VoteRequest): void {
  // The request may be for a previous disk of this node, whose votes are unknown here (rule
  // `quorum-bootstrap`). It still gets a response: a candidate with an outdated voter set may have
  // no other way to learn of the leader.
  const isForSelf = isSameReplica(request.voter, state.self);
  const { isPreVote } = request;
  const isGranted = isForSelf && request.epoch === state.epoch && isGrantable(state, from, request);
  if (isGranted && !isPreVote) {
    state.vote(from);
    becomeUnattached(state);
  }
  if (isForSelf && blocksElection(state, from, request)) {
    state.isBlockingElection = true;
    // The voters keep directing an observer to a leader that is silent, so it is rarely unattached.
    if (state.role.kind === "follower") becomeProspective(state, state.role.leaderId);
  }
  const { epoch, currentLeaderId: leaderId } = state;
  state.send(from.nodeId, { kind: "voteResponse", epoch, leaderId, isPreVote, isGranted });
}

function isGrantable(state: RaftState, candidate: ReplicaKey, request: VoteRequest): boolean {
  const { log, role, voted } = state;
  const isUpToDate =
    request.lastEpoch > log.lastEpoch ||
    (request.lastEpoch === log.lastEpoch && request.endOffset >= log.endOffset);
  if (!isUpToDate) return false;
  // Reject pre-votes while in contact with a leader, so that one isolated node cannot disrupt the
  // quorum.
  if (request.isPreVote) return !hasLeaderContact(role);
  return state.leaderId === null && (voted === null || isSameReplica(voted, candidate));
}

function hasLeaderContact(role: Role): boolean {
  return role.kind === "leader" || (role.kind === "follower" && role.hasFetchedFromLeader);
}

/**
 * Whether this node is an observer whose vote a candidate needs and can never get.
 *
 * That happens if a leader adds this node as a voter and is deposed before it has replicated the
 * record. This node then copies the next leader's log, which is more up to date and lacks that
 * record. If the next leader is lost for good, the first one may be the only voter that could win,
 * and it counts this node in its majority. The deadlock ends only if this node runs itself.
 */
function blocksElection(state: RaftState, candidate: ReplicaKey, request: VoteRequest): boolean {
  const { log, role, voters } = state;
  if (state.isElectable || hasLeaderContact(role) || !voters.has(candidate)) return false;
  // A candidate whose log is a prefix of this one has only missed this node's removal.
  const hasDiverged = request.endOffset > log.endOffsetFor(request.lastEpoch).endOffset;
  return request.lastEpoch < log.lastEpoch && hasDiverged;
}

export function onVoteResponse(state: RaftState, from: ReplicaKey, response: VoteResponse): void {
  const { role, voters } = state;
  if (response.epoch !== state.epoch) return;
  restoreFallbackLeader(state, from, response);
  if (!voters.has(from)) return;
  if (role.kind !== (response.isPreVote ? "prospective" : "candidate")) return;
  if (response.isGranted) {
    role.granted.set(replicaKeyString(from), from);
    role.rejected.delete(replicaKeyString(from));
  } else {
    role.rejected.add(replicaKeyString(from));
  }
  if (role.granted.size >= voters.majority) {
    if (role.kind === "prospective") becomeCandidate(state);
    else becomeLeader(state, [...role.granted.values()]);
  } else {
    checkElectionLost(state, role);
  }
}

/**
 * Lets a node that has given up on its leader return to it if the pre-vote fails, once a response
 * shows that the leader is still in office. A node that has missed its own removal has no other way
 * back, because the leader sends BeginQuorumEpoch only to voters.
 */
function restoreFallbackLeader(
  state: RaftState,
  from: ReplicaKey,
  { leaderId }: VoteResponse,
): void {
  const { role, self, voters } = state;
  if (role.kind !== "prospective" || leaderId !== state.leaderId || leaderId === self.nodeId)
    return;
  // Another voter may not have noticed yet that the leader is down, so its response counts only if
  // the leader got no request.
  const canLeaderRespond = voters.all.some(({ nodeId }) => nodeId === leaderId);
  if (from.nodeId === leaderId || !canLeaderRespond) role.fallbackLeaderId = leaderId;
}

/**
 * Counts a voter that seems to be down as having rejected the vote (rule
 * `fast-failure-detection`).
 */
export function onVoterUnreachable(
  state: RaftState,
  role: Prospective | Candidate,
  nodeId: number,
): void {
  const voter = state.voters.all.find((each) => each.nodeId === nodeId);
  if (voter === undefined || role.rejected.has(replicaKeyString(voter))) return;
  role.rejected.add(replicaKeyString(voter));
  checkElectionLost(state, role);
}

/**
 * Handles a report that the leader seems to be down (rule
 * `fast-failure-detection`). All followers notice at the same moment, so each waits a short random
 * time to avoid a split vote.
 */
export function onLeaderUnreachable(state: RaftState): void {
  if (state.timing.alwaysAwaitsFetchTimeout) return;
  const spreadMs = Math.floor(state.timing.electionBackoffMaxMs / LEADER_DOWN_JITTER_DIVISOR);
  becomeUnattached(state, state.isElectable && spreadMs > 0 ? state.randomBelow(spreadMs) : 0);
}

function checkElectionLost(state: RaftState, role: Prospective | Candidate): void {
  const { voters } = state;
  if (voters.all.length - role.rejected.size < voters.majority) onElectionLost(state, role);
}

/**
 * Handles a lost election: returns to the previous leader if there is one, or else backs off so
 * that another voter can win.
 */
function onElectionLost(state: RaftState, role: Prospective | Candidate): void {
  if (role.kind === "prospective" && role.fallbackLeaderId !== null) {
    becomeFollower(state, role.fallbackLeaderId);
    return;
  }
  const waitMs = state.randomBelow(state.timing.electionBackoffMaxMs);
  role.untilMs = Math.min(role.untilMs, state.nowMs + waitMs);
}

/**
 * Handles the leader's resignation by starting an election early, without waiting for the fetch
 * timeout.
 */
export function onLeaderResigned(
  state: RaftState,
  from: ReplicaKey,
  successors: EndQuorumEpoch["preferredSuccessors"],
): void {
  const { role, timing } = state;
  const isFromOwnLeader =
    (role.kind === "follower" && role.leaderId === from.nodeId) ||
    (role.kind === "prospective" && role.fallbackLeaderId === from.nodeId);
  if (!isFromOwnLeader) return;
  if (!state.isElectable) {
    becomeUnattached(state, 0);
    return;
  }
  const rank = successors.findIndex((replica) => isSameReplica(replica, state.self));
  if (rank === 0) {
    becomeProspective(state, null);
    return;
  }
  // Back off by rank, so that the leader's preferred successors go first.
  const stepMs = Math.floor(timing.electionBackoffMaxMs / state.voters.all.length);
  becomeUnattached(state, stepMs * Math.max(1, rank) + state.randomBelow(stepMs));
}

function newElection(state: RaftState) {
  const { self } = state;
  return {
    // A node whose own removal is uncommitted can be elected, but its own vote does not count.
    granted: new Map(state.isVoter ? [[replicaKeyString(self), self]] : []),
    rejected: new Set<string>(),
    // In a new cluster, the other voters may not be ready for the first request, so retry soon.
    untilMs:
      state.nowMs + (state.isFirstElection ? FIRST_ELECTION_TIMEOUT_MS : electionTimeoutMs(state)),
  };
}

function requestVotes(state: RaftState, isPreVote: boolean): void {
  const { epoch, log } = state;
  const { lastEpoch, endOffset } = log;
  state.sendToOtherVoters((voter) => ({
    kind: "vote",
    epoch,
    isPreVote,
    voter,
    lastEpoch,
    endOffset,
  }));
}

/**
 * Returns how long an unattached node waits for a leader. An observer retries quickly, because the
 * voter that it polled may be down or may not know the new leader (rule `fast-failure-detection`).
 */
function leaderWaitMs(state: RaftState): number {
  if (state.isElectable) return electionTimeoutMs(state);
  return Math.ceil(state.timing.requestTimeoutMs / POLLS_PER_REQUEST_TIMEOUT);
}

/** Returns a randomized election timeout, which prevents repeated split votes. */
function electionTimeoutMs(state: RaftState): number {
  const { electionTimeoutMs: timeoutMs } = state.timing;
  return timeoutMs + state.randomBelow(timeoutMs);
}
