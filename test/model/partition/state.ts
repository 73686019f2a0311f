import { Metadata, type Operation, type Proposal, proposalKey } from "./controller.ts";
import { ModelLog, type ModelRecord } from "./log.ts";

/** The metadata as one broker has applied it. */
export interface View {
  readonly metadata: Metadata;
  readonly leaderEpoch: number;
}

/** Outdated metadata, on which its leader and possibly other brokers still act. */
export interface LateView extends View {
  /** The brokers that have applied nothing newer. Invariant: includes this view's leader. */
  readonly brokerIds: readonly number[];
  /** For each other broker, the safe offset that it had reported to that leader by then, or -1. */
  readonly reportedOffsets: readonly number[];
  /** The ISR that the leader had proposed, or an empty list. */
  readonly pendingIsr: readonly number[];
}

/** One state of the partition. Its own view is the controller's. Lists by broker start at broker 1. */
export interface State extends View {
  readonly logs: readonly ModelLog[];
  /** The broker whose log cannot be opened. */
  readonly offlineId: number | null;
  readonly late: LateView | null;
  /** The AlterPartition request that is on its way to the controller. */
  readonly proposal: Proposal | null;

  // The history, which no broker can see.
  /** By offset, the records that were ever below a leader's high watermark. */
  readonly committed: readonly ModelRecord[];
  /** The records that a client has deleted, in alphabetical order. */
  readonly deleted: readonly ModelRecord[];
  readonly appendedCount: number;
  /** The max leader epoch of any record so far, or -1. */
  readonly maxRecordEpoch: number;
  /** The replica that has lost files and is not back in the ISR. The promise allows one at a time. */
  readonly faultyId: number | null;
}

export function initialState(brokerIds: readonly number[]): State {
  return {
    metadata: Metadata.initial(brokerIds),
    leaderEpoch: 0,
    logs: brokerIds.map(() => ModelLog.EMPTY),
    offlineId: null,
    late: null,
    proposal: null,
    committed: [],
    deleted: [],
    appendedCount: 0,
    maxRecordEpoch: -1,
    faultyId: null,
  };
}

export function changed(state: State, changes: Partial<State>): State {
  return { ...state, ...changes };
}

export function logOf(state: State, brokerId: number): ModelLog {
  return state.logs[brokerId - 1]!;
}

export function withLog(state: State, brokerId: number, log: ModelLog): State {
  return log === logOf(state, brokerId)
    ? state
    : changed(state, { logs: state.logs.with(brokerId - 1, log) });
}

export function viewOf(state: State, brokerId: number): View {
  return state.late?.brokerIds.includes(brokerId) ? state.late : state;
}

/** Whether the broker serves as the leader, which it may no longer be. The model has no leader lease. */
export function actsAsLeader(state: State, brokerId: number): boolean {
  const { partition, fenced } = viewOf(state, brokerId).metadata;
  return (
    partition.leader === brokerId && !fenced.includes(brokerId) && state.offlineId !== brokerId
  );
}

/** Returns the state after a controller operation. A broker deletes a removed replica at once. */
export function afterOperation(state: State, operation: Operation): State {
  const { metadata, isNewLeaderEpoch, isNewPartitionEpoch } = state.metadata.after(operation);
  if (!isNewPartitionEpoch)
    return metadata === state.metadata ? state : changed(state, { metadata });
  const { replicas } = metadata.partition;
  return changed(state, {
    metadata,
    leaderEpoch: isNewLeaderEpoch ? firstUnusedEpoch(state) : state.leaderEpoch,
    logs: state.logs.map((log, index) => (replicas.includes(index + 1) ? log : ModelLog.EMPTY)),
    proposal: state.proposal && { ...state.proposal, hasStalePartitionEpoch: true },
  });
}

/**
 * Returns the lowest leader epoch above those of all records and of the late view. An epoch that has
 * left no trace is used again, so that any number of elections yields a finite number of states.
 */
export function firstUnusedEpoch({ maxRecordEpoch, late }: State): number {
  return Math.max(maxRecordEpoch, late?.leaderEpoch ?? -1) + 1;
}

/** Returns a short string that is equal for equal states. */
export function keyOf(state: State): string {
  const { late, proposal } = state;
  const numbers = [
    state.metadata.id,
    state.leaderEpoch,
    state.offlineId ?? 0,
    state.faultyId ?? 0,
    state.appendedCount,
    state.maxRecordEpoch,
  ];
  for (const log of state.logs) numbers.push(log.id);
  if (late !== null) {
    numbers.push(
      late.metadata.id,
      late.leaderEpoch,
      ...late.reportedOffsets,
      ...late.brokerIds,
      0,
      ...late.pendingIsr,
    );
  }
  if (Math.max(...numbers) >= 0xffff) throw new RangeError("An id does not fit in one character");
  return `${String.fromCharCode(numbers.length, ...numbers)}${state.committed.join("")} ${state.deleted.join("")} ${proposal === null ? "" : proposalKey(proposal)}`;
}

export function describeState({ metadata, logs, committed }: State): string {
  const shown = logs.map((log) => log.describe()).join(" ");
  return `logs ${shown}, committed [${committed.join(" ")}]; ${metadata.describe()}`;
}
