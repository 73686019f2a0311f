import { assert } from "../../base/assert.ts";
import type { FetchedSnapshotEvent } from "./events.ts";
import { maybeFetch, sendNextRequest } from "./follower.ts";
import type { SnapshotChunk, SnapshotId } from "./messages.ts";
import type { Follower } from "./roles.ts";
import type { RaftState } from "./state.ts";
import { VoterSet } from "./voters.ts";

/**
 * Returns the id for a snapshot ending at `endOffset`, or null if that offset is uncommitted or
 * already covered by a snapshot (invariant `snapshot-matches-log`).
 */
export function snapshotIdAt(state: RaftState, endOffset: number): SnapshotId | null {
  const { highWatermark, log } = state;
  if (endOffset <= log.newestSnapshot.endOffset || endOffset > highWatermark) return null;
  return { endOffset, epoch: log.epochBefore(endOffset) };
}

/** Records a completed local snapshot, unless a newer one has been installed in the meantime. */
export function onSnapshotTaken({ highWatermark, log }: RaftState, id: SnapshotId): void {
  if (id.endOffset <= log.newestSnapshot.endOffset) return;
  assert(
    id.endOffset <= highWatermark,
    "Snapshot includes uncommitted records (snapshot-matches-log)",
  );
  assert(id.epoch === log.epochBefore(id.endOffset), "Snapshot epoch does not match the log");
  log.snapshotTaken(id);
}

export function onLogStart({ log }: RaftState, id: SnapshotId): void {
  if (id.endOffset <= log.start.endOffset) return;
  assert(id.epoch === log.epochBefore(id.endOffset), "Snapshot epoch does not match the log");
  log.startAt(id);
}

/**
 * Handles a snapshot chunk from the current leader. It is ignored unless it matches the outstanding
 * request.
 */
export function onSnapshotChunk(state: RaftState, role: Follower, chunk: SnapshotChunk): void {
  const { id, position, sizeBytes, bytes } = chunk;
  const { fetch, snapshot } = role;
  if (fetch === null || snapshot === null || !isSameSnapshot(snapshot.id, id)) return;
  const endPosition = position + bytes.length;
  if (position !== snapshot.position || bytes.length === 0 || endPosition > sizeBytes) return;
  role.hasFetchedFromLeader = true;
  role.lastContactMs = state.nowMs;
  role.fetch = null;
  snapshot.position = endPosition;
  snapshot.isComplete = endPosition === sizeBytes;
  state.emit({ kind: "writeSnapshot", id, position, bytes, isLast: snapshot.isComplete });
}

/**
 * Handles the result of writing a snapshot chunk. It is ignored if an election or another transfer
 * has superseded this one.
 */
export function onSnapshotFetched(
  state: RaftState,
  role: Follower,
  event: FetchedSnapshotEvent,
): void {
  const { id } = event;
  const { fetch, snapshot } = role;
  if (fetch !== null || snapshot === null || !isSameSnapshot(snapshot.id, id)) return;
  switch (event.kind) {
    case "snapshotWritten":
      if (snapshot.isComplete || snapshot.position !== event.endPosition) return;
      role.lastContactMs = state.nowMs;
      sendNextRequest(state, role);
      break;
    case "snapshotLoaded":
      if (!snapshot.isComplete) return;
      role.snapshot = null;
      // The log can be discarded: the snapshot has all its committed records, and a log that lacks
      // the snapshot's last record has none beyond it.
      state.log.resetTo(id, new VoterSet(event.voters));
      state.emit({ kind: "resetLog", id });
      break;
    case "snapshotRejected":
      if (snapshot.isComplete) onSnapshotLost(state, role, id);
      break;
  }
}

/**
 * Abandons a snapshot transfer that cannot complete, and fetches again to learn what to do next.
 */
export function onSnapshotLost(state: RaftState, role: Follower, id: SnapshotId): void {
  if (role.snapshot === null || !isSameSnapshot(role.snapshot.id, id)) return;
  role.snapshot = null;
  role.fetch = null;
  maybeFetch(state, role);
}

function isSameSnapshot(a: SnapshotId, b: SnapshotId): boolean {
  return a.endOffset === b.endOffset && a.epoch === b.epoch;
}
