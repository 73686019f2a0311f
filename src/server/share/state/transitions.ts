// The rules by which requests and records change the stored state of one share partition.
import { KafkaError } from "../../../protocol/errors/kafka-error.ts";
import type { SharePartitionKey, ShareState } from "../contract.ts";
import { mergeBatches } from "./merge.ts";
import type { Snapshot, StateRecord, Update } from "./records.ts";
import { NO_STATE, type StateRequest } from "./requests.ts";

/** The share coordinator's in-memory state of a share partition. */
export interface StoredState {
  readonly key: SharePartitionKey;
  /** The latest snapshot, with the updates since then applied to it. */
  readonly current: Snapshot;
  /** The number of updates since the latest snapshot. */
  readonly updateCount: number;
  /** The base offset of the batch with the latest snapshot. Earlier records of this key are redundant. */
  readonly snapshotOffset: number;
}

/** The response to a request, and the record that it appends, if any. */
export interface Decision {
  readonly response: ShareState | KafkaError;
  readonly record: StateRecord | null;
}

export interface DecisionContext {
  readonly nowMs: number;
  readonly updatesPerSnapshot: number;
  /** Whether the request's partition is in this broker's metadata. */
  readonly isKnownPartition: boolean;
}

const UNCHANGED: Decision = { response: NO_STATE, record: null };
const NO_SNAPSHOT: Snapshot = {
  snapshotEpoch: -1,
  stateEpoch: 0,
  leaderEpoch: 0,
  startOffset: -1,
  deliveryCompleteCount: -1,
  createTimestamp: 0,
  writeTimestamp: 0,
  stateBatches: [],
};

/** Returns the state after a record, which is in the batch at `batchOffset`. Null after a tombstone. */
export function applyRecord(
  stored: StoredState | undefined,
  record: StateRecord,
  batchOffset: number,
): StoredState | null {
  const { key } = record;
  switch (record.kind) {
    case "tombstone":
      return null;
    case "snapshot":
      return { key, current: record.value, updateCount: 0, snapshotOffset: batchOffset };
    case "update":
      // Pruning may have deleted this update's snapshot. A later snapshot or tombstone then follows.
      return {
        key,
        current: updated(stored?.current ?? NO_SNAPSHOT, record.value),
        updateCount: (stored?.updateCount ?? 0) + 1,
        snapshotOffset: stored?.snapshotOffset ?? batchOffset,
      };
  }
}

export function decide(
  stored: StoredState | undefined,
  request: StateRequest,
  context: DecisionContext,
): Decision {
  const { kind, key, state } = request;
  if (!isValid(request)) return rejected(new KafkaError("INVALID_REQUEST"));
  if (kind === "delete") {
    return stored === undefined ? UNCHANGED : { ...UNCHANGED, record: { kind: "tombstone", key } };
  }
  if (!context.isKnownPartition) return rejected(new KafkaError("UNKNOWN_TOPIC_OR_PARTITION"));
  if (kind === "initialize") return initialize(stored, request, context.nowMs);
  if (kind === "readSummary") return readSummary(stored);
  if (stored === undefined) {
    const operation = kind === "read" ? "Read" : "Write";
    const message = `${operation} operation on uninitialized share partition not allowed.`;
    return rejected(new KafkaError("INVALID_REQUEST", message));
  }
  if (state.leaderEpoch < stored.current.leaderEpoch)
    return rejected(new KafkaError("FENCED_LEADER_EPOCH"));
  return kind === "read" ? read(stored, state.leaderEpoch, context) : write(stored, state, context);
}

/** Returns the record that writes an idle share partition's state again, so that the log can be pruned. */
export function coldSnapshot({ key, current }: StoredState, nowMs: number): StateRecord {
  const value = { ...current, snapshotEpoch: current.snapshotEpoch + 1, writeTimestamp: nowMs };
  return { kind: "snapshot", key, value };
}

function isValid({ key, state }: StateRequest): boolean {
  const { stateEpoch, leaderEpoch, startOffset, batches } = state;
  return (
    key.groupId !== "" &&
    Math.min(key.partitionIndex, stateEpoch, leaderEpoch) >= 0 &&
    startOffset >= -1 &&
    batches.every(({ firstOffset, lastOffset }) => firstOffset >= 0 && firstOffset <= lastOffset)
  );
}

function initialize(
  stored: StoredState | undefined,
  { key, state }: StateRequest,
  nowMs: number,
): Decision {
  const { stateEpoch, startOffset } = state;
  const current = stored?.current ?? NO_SNAPSHOT;
  if (stateEpoch < current.stateEpoch) return rejected(new KafkaError("FENCED_STATE_EPOCH"));
  // The group coordinator uses each epoch once, so this is a retry, and consumers may have begun.
  // Kafka resets the state again, which makes the group pass over or repeat records.
  if (stateEpoch === stored?.current.stateEpoch) return UNCHANGED;
  const value = {
    snapshotEpoch: current.snapshotEpoch + 1,
    stateEpoch,
    // Kafka writes 0, and keeps fencing the earlier leaders from memory.
    leaderEpoch: current.leaderEpoch,
    startOffset,
    deliveryCompleteCount: startOffset === -1 ? -1 : 0,
    createTimestamp: nowMs,
    writeTimestamp: nowMs,
    stateBatches: [],
  };
  return { response: NO_STATE, record: { kind: "snapshot", key, value } };
}

function readSummary(stored: StoredState | undefined): Decision {
  return { response: { ...stateOf(stored?.current ?? NO_SNAPSHOT), batches: [] }, record: null };
}

function read(stored: StoredState, leaderEpoch: number, context: DecisionContext): Decision {
  const { current } = stored;
  const response = { ...stateOf(current), leaderEpoch };
  if (leaderEpoch === current.leaderEpoch) return { response, record: null };
  const { snapshotEpoch, startOffset, deliveryCompleteCount } = current;
  const update = {
    snapshotEpoch,
    leaderEpoch,
    startOffset,
    deliveryCompleteCount,
    stateBatches: [],
  };
  return { response, record: recordOf(stored, update, context) };
}

function write(stored: StoredState, change: ShareState, context: DecisionContext): Decision {
  const { current } = stored;
  // Kafka accepts a higher epoch. Only a leader that has cached the state of a deleted group with
  // the same id can have one, and its start offset would make the new group pass over records.
  if (change.stateEpoch !== current.stateEpoch)
    return rejected(new KafkaError("FENCED_STATE_EPOCH"));
  const startOffset = Math.max(change.startOffset, current.startOffset);
  // A count holds only for its own start offset, and grows while that stays the same.
  const counts = [current, change]
    .filter((each) => each.startOffset === startOffset)
    .map((each) => each.deliveryCompleteCount);
  const update = {
    snapshotEpoch: current.snapshotEpoch,
    leaderEpoch: current.leaderEpoch,
    startOffset,
    deliveryCompleteCount: Math.max(...counts),
    stateBatches: mergeBatches([], change.batches, startOffset),
  };
  return { response: NO_STATE, record: recordOf(stored, update, context) };
}

/** Returns the record for an update: the update itself, or a snapshot if one is due. */
function recordOf(
  { key, current, updateCount }: StoredState,
  update: Update,
  { nowMs, updatesPerSnapshot }: DecisionContext,
): StateRecord {
  if (updateCount < updatesPerSnapshot) return { kind: "update", key, value: update };
  const value = {
    ...updated(current, update),
    snapshotEpoch: current.snapshotEpoch + 1,
    createTimestamp: nowMs,
    writeTimestamp: nowMs,
  };
  return { kind: "snapshot", key, value };
}

function updated(current: Snapshot, update: Update): Snapshot {
  const startOffset = update.startOffset === -1 ? current.startOffset : update.startOffset;
  return {
    ...current,
    leaderEpoch: Math.max(update.leaderEpoch, current.leaderEpoch),
    startOffset,
    deliveryCompleteCount: update.deliveryCompleteCount,
    stateBatches: mergeBatches(current.stateBatches, update.stateBatches, startOffset),
  };
}

function stateOf(snapshot: Snapshot): ShareState {
  const { stateEpoch, leaderEpoch, startOffset, deliveryCompleteCount, stateBatches } = snapshot;
  return { stateEpoch, leaderEpoch, startOffset, deliveryCompleteCount, batches: stateBatches };
}

function rejected(error: KafkaError): Decision {
  return { response: error, record: null };
}
