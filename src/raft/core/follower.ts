import { assert } from "../../base/assert.ts";
import type { Batch, FetchResponse, SnapshotId } from "./messages.ts";
import type { Follower } from "./roles.ts";
import type { RaftState } from "./state.ts";
import { VoterSet } from "./voters.ts";

export function becomeFollower(state: RaftState, leaderId: number): void {
  assert(leaderId !== state.self.nodeId, "A node tried to follow itself");
  state.follow(leaderId);
  state.role = {
    kind: "follower",
    leaderId,
    hasFetchedFromLeader: false,
    lastContactMs: state.nowMs,
    fetch: null,
    snapshot: null,
    leaderHighWatermark: 0,
  };
  maybeFetch(state, state.role);
}

/**
 * Whether the fetch timeout has expired without a response from the leader. Time spent waiting for
 * the local disk does not count.
 */
export function hasFetchTimedOut(state: RaftState, role: Follower): boolean {
  return state.nowMs >= fetchTimeoutAtMs(state, role);
}

export function followerDeadlineMs(state: RaftState, role: Follower): number {
  if (role.fetch === null) return Infinity;
  const resendAtMs = role.fetch.sentAtMs + state.timing.requestTimeoutMs;
  return Math.min(resendAtMs, fetchTimeoutAtMs(state, role));
}

function fetchTimeoutAtMs({ timing }: RaftState, role: Follower): number {
  return role.fetch === null ? Infinity : role.lastContactMs + timing.fetchTimeoutMs;
}

/** Resends the outstanding request if it has had no response within the request timeout. */
export function onFollowerTick(state: RaftState, role: Follower): void {
  if (role.fetch === null || state.nowMs < role.fetch.sentAtMs + state.timing.requestTimeoutMs) {
    return;
  }
  sendNextRequest(state, role);
}

/**
 * Handles progress of the local fsync, which may advance the high watermark and allow the next
 * fetch.
 */
export function onFollowerFlushed(state: RaftState, role: Follower): void {
  advanceHighWatermark(state, role);
  maybeFetch(state, role);
}

/**
 * Sends the next fetch, unless one is in flight or the log has unsynced records. The leader takes
 * the fetch offset as proof that everything below it is fsynced here (invariant
 * `majority-fsynced`).
 */
export function maybeFetch(state: RaftState, role: Follower): void {
  if (role.fetch !== null || role.snapshot !== null || !state.log.isFlushed) return;
  role.lastContactMs = state.nowMs;
  sendNextRequest(state, role);
}

/**
 * Sends the leader a request for the next records, or for the next chunk if a snapshot is being
 * fetched.
 */
export function sendNextRequest(state: RaftState, role: Follower): void {
  const { leaderId, snapshot } = role;
  role.fetch = { sentAtMs: state.nowMs };
  if (snapshot === null) sendFetch(state, leaderId);
  else {
    const { id, position } = snapshot;
    state.send(leaderId, { kind: "fetchSnapshot", epoch: state.epoch, id, position });
  }
}

export function sendFetch(state: RaftState, to: number): void {
  const { epoch, highWatermark, log } = state;
  state.send(to, {
    kind: "fetch",
    epoch,
    fetchOffset: log.endOffset,
    lastFetchedEpoch: log.lastEpoch,
    highWatermark,
  });
}

/**
 * Returns the reason why a fetch response contradicts the local log, or null if it does not. A stale
 * response is not checked, because `onFetchResponse` ignores it.
 */
export function validateFetchResponse(
  state: RaftState,
  response: FetchResponse,
  committedOffset: number,
): string | null {
  const { log } = state;
  // Followers can commit records before their leader's own fsync, so a former leader may lack them.
  const highWatermark = Math.max(state.highWatermark, Math.min(committedOffset, log.endOffset));
  const { epoch, fetchOffset, lastFetchedEpoch, outcome } = response;
  if (epoch < state.epoch || fetchOffset !== log.endOffset || lastFetchedEpoch !== log.lastEpoch) {
    return null;
  }
  switch (outcome.kind) {
    case "records": {
      const minEpoch = Math.max(1, log.lastEpoch);
      const isOlder = outcome.batches.some(({ leaderEpoch }) => leaderEpoch < minEpoch);
      return isOlder ? "a batch has an older epoch than the end of the log" : null;
    }
    case "diverging": {
      const offset = truncationOffsetOf(state, outcome.epoch, outcome.endOffset);
      if (offset < highWatermark) return "the truncation would remove committed records";
      return offset < log.endOffset ? null : "the diverging epoch leaves nothing to truncate";
    }
    case "snapshot":
      return validateSnapshotId(outcome.id, epoch, highWatermark);
  }
}

function validateSnapshotId(id: SnapshotId, epoch: number, highWatermark: number): string | null {
  if (id.epoch < 1 || id.epoch > epoch) return "the snapshot's epoch is out of range";
  return id.endOffset > highWatermark ? null : "the snapshot ends at or below the high watermark";
}

/**
 * Handles a fetch response from the current leader. A stale response, which does not match the end
 * of the local log, is ignored.
 */
export function onFetchResponse(state: RaftState, role: Follower, response: FetchResponse): void {
  const { log } = state;
  const isCurrent =
    role.fetch !== null &&
    role.snapshot === null &&
    response.fetchOffset === log.endOffset &&
    response.lastFetchedEpoch === log.lastEpoch;
  if (!isCurrent) return;
  role.hasFetchedFromLeader = true;
  role.lastContactMs = state.nowMs;
  role.fetch = null;
  switch (response.outcome.kind) {
    case "records":
      role.leaderHighWatermark = Math.max(role.leaderHighWatermark, response.highWatermark);
      appendFetched(state, response.outcome.batches);
      break;
    case "diverging":
      truncate(state, response.outcome.epoch, response.outcome.endOffset);
      break;
    case "snapshot":
      beginSnapshot(state, role, response.outcome.id);
      break;
  }
  advanceHighWatermark(state, role);
  maybeFetch(state, role);
}

function appendFetched(state: RaftState, batches: readonly Batch[]): void {
  if (batches.length === 0) return;
  for (const { baseOffset, endOffset, leaderEpoch, bytes } of batches) {
    assert(baseOffset === state.log.endOffset, "Fetched batches are not contiguous with the log");
    assert(leaderEpoch <= state.epoch, "Fetched batch has a higher epoch than its leader");
    const voters = state.votersIn(bytes);
    state.log.append(leaderEpoch, endOffset, voters === null ? null : new VoterSet(voters));
  }
  state.emit({ kind: "appendFetched", batches });
}

/**
 * Truncates the divergent suffix of the log, back to the end of the last epoch that it may share
 * with the leader (KIP-595).
 */
function truncate(state: RaftState, epoch: number, endOffset: number): void {
  const { log } = state;
  const truncationOffset = truncationOffsetOf(state, epoch, endOffset);
  assert(truncationOffset < log.endOffset, "Diverging epoch leaves nothing to truncate");
  assert(
    truncationOffset >= state.highWatermark,
    "Truncation would remove committed records (no-committed-metadata-truncation)",
  );
  log.truncateTo(truncationOffset);
  state.emit({ kind: "truncate", endOffset: truncationOffset });
}

function truncationOffsetOf({ log }: RaftState, epoch: number, endOffset: number): number {
  const own = log.endOffsetFor(epoch);
  return own.epoch === epoch ? Math.min(own.endOffset, endOffset) : own.endOffset;
}

/** Advances the high watermark to the leader's, capped at the locally fsynced offset. */
function advanceHighWatermark(state: RaftState, role: Follower): void {
  state.commit(Math.min(role.leaderHighWatermark, state.log.flushedEndOffset));
}

/**
 * Starts fetching a snapshot, because the leader's log no longer has the records that this node
 * needs (KIP-630).
 */
function beginSnapshot(state: RaftState, role: Follower, id: SnapshotId): void {
  // A follower that already has all of the snapshot's records shares a prefix with the leader's
  // log, and gets records instead.
  assert(
    id.endOffset > state.highWatermark,
    "Fetched snapshot does not extend past the high watermark (no-committed-metadata-truncation)",
  );
  role.snapshot = { id, position: 0, isComplete: false };
  sendNextRequest(state, role);
}
