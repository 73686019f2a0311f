import { partitionPoint } from "../../../base/binary-search.ts";
import type { FaultKind } from "../../../faults/model/faults.ts";
import type {
  AuditSource,
  RecordedFault,
  PartitionState,
  TopicDurability,
} from "../../../timeline/source.ts";
import { traitsOf } from "../../../timeline/target-traits.ts";
import { TIMES } from "../common/times.ts";

/** A partition, by topic id, so that a deleted topic differs from a new one with the same name. */
export interface PartitionId {
  readonly topicId: string | null;
  readonly partition: number;
}

const EXIT_KINDS: readonly FaultKind[] = ["kill", "power-off", "crash", "stop"];
/** The kinds of fault that end a node's process and with it the clients' connections. */
export const NODE_EXITS: ReadonlySet<string> = new Set(EXIT_KINDS);

/** The kinds of fault that can make a node lose the leadership of a partition or fail a request. */
const NODE_FAULTS: ReadonlySet<string> = new Set<FaultKind>([
  ...EXIT_KINDS,
  "pause",
  "wipe-disk",
  "disk-fault",
  "isolate",
  "partition-network",
  "degrade",
  "move-leader",
]);

/** Whether a fault destroys data on a node: a power loss drops its page cache, and a disk wipe drops everything. */
export function destroysData({ kind }: RecordedFault): boolean {
  return kind === "power-off" || kind === "wipe-disk";
}

/** The kinds of fault after which even a record that all in-sync replicas had can be gone. */
const HARD_FAULTS: ReadonlySet<string> = new Set<FaultKind>([
  "kill",
  "crash",
  "power-off",
  "wipe-disk",
  "elect-unclean",
]);

/**
 * Whether a fault can lose an acknowledged write: it came later, or was in force on the leader. A fault that only replaces the
 * leader cannot if the write `isReplicated`, so that every possible successor has it.
 */
export function canLoseRecord(
  { kind, nodeIds, startMs, endMs }: RecordedFault,
  { nodeId, arrivalMs }: { readonly nodeId: number; readonly arrivalMs: number },
  isReplicated: boolean,
): boolean {
  const mayReplaceLeader = NODE_FAULTS.has(kind) || kind === "reassign";
  const isInForce = nodeIds.includes(nodeId) && arrivalMs <= (endMs ?? Infinity);
  return (
    (HARD_FAULTS.has(kind) || (mayReplaceLeader && !isReplicated)) &&
    (arrivalMs <= startMs || isInForce)
  );
}

/** Merges a kill with the power loss that has ended it. The node has been down since the kill, so it can lose no later write. */
function foldPowerLosses(faults: readonly RecordedFault[]): RecordedFault[] {
  const all = [...faults];
  for (const loss of faults.filter(({ kind }) => kind === "power-off")) {
    const kill = all.find(
      ({ kind, nodeIds, startMs, endMs }) =>
        kind === "kill" &&
        nodeIds.join() === loss.nodeIds.join() &&
        startMs <= loss.startMs &&
        loss.startMs <= (endMs ?? -Infinity),
    );
    if (kill === undefined) continue;
    all[all.indexOf(kill)] = { ...loss, startMs: kill.startMs };
    all.splice(all.indexOf(loss), 1);
  }
  return all;
}

/** Looks up the leaders, configs and faults that were in force at a given time. */
export class ClusterHistory {
  readonly faults: readonly RecordedFault[];
  /**
   * Whether the partition states and configs were only polled, as for Apache Kafka behind a proxy. A change may then be
   * seen late, or not at all.
   */
  readonly isSampled: boolean;
  readonly #source: AuditSource;
  readonly #states = new Map<string | null, PartitionState[][]>();

  constructor(source: AuditSource) {
    this.#source = source;
    this.faults = foldPowerLosses(source.faults);
    this.isSampled = traitsOf(source.target).isProxied;
    for (const state of [...source.partitionStates, ...source.offsetsTopic.partitionStates]) {
      const partitions = this.#states.getOrInsertComputed(state.topicId, () => []);
      (partitions[state.partition] ??= []).push(state);
    }
  }

  /** Returns the states of a partition, oldest first. */
  statesOf({ topicId, partition }: PartitionId): readonly PartitionState[] {
    return this.#states.get(topicId)?.[partition] ?? [];
  }

  stateAt(partition: PartitionId, timeMs: number): PartitionState | undefined {
    return inForceAt(this.statesOf(partition), timeMs);
  }

  /** Whether more than one broker has been the leader of a partition from `timeMs` on. */
  hasLeaderChangedSince(partition: PartitionId, timeMs: number): boolean {
    const led = this.statesOf(partition).filter(({ leader }) => leader !== null);
    const first = inForceAt(led, timeMs);
    return led.some((state) => state.timeMs > timeMs && state.leader !== first?.leader);
  }

  /** Returns the state with which a leader epoch began. */
  startOfEpoch(partition: PartitionId, leaderEpoch: number | null): PartitionState | undefined {
    if (leaderEpoch === null) return undefined;
    const states = this.statesOf(partition);
    const state = states[partitionPoint(states, (each) => each.leaderEpoch < leaderEpoch)];
    return state?.leaderEpoch === leaderEpoch ? state : undefined;
  }

  configAt(topicId: string | null, timeMs: number): TopicDurability | undefined {
    const topic = this.#source.topics.find((each) => each.topicId === topicId);
    return inForceAt(topic?.configs ?? [], timeMs);
  }

  /**
   * Whether `__consumer_offsets` may have lost a commit that was acknowledged at `timeMs`. It checks
   * all partitions of that topic, not only the group's.
   */
  mayHaveLostCommit(timeMs: number): boolean {
    const { configs, partitionStates } = this.#source.offsetsTopic;
    const isFsynced = inForceAt(configs, timeMs)?.flushMessages === 1;
    const faults = this.faults.filter(
      (fault) => destroysData(fault) && timeMs - TIMES.recordingLagMs <= fault.startMs,
    );
    if (this.isSampled) {
      const sinceMs = timeMs - TIMES.recordingLagMs;
      return faults.length > 0 || this.lastFault(["elect-unclean"], sinceMs, Infinity) !== null;
    }
    const emptiedNodeIds = faults
      .filter(({ kind }) => kind === "wipe-disk" || !isFsynced)
      .flatMap(({ nodeIds }) => nodeIds);
    return partitionStates.some((state) => {
      const isUnclean = state.timeMs > timeMs && state.isUnclean;
      if (isUnclean && !this.#hasSoundLeader(state, emptiedNodeIds)) return true;
      const isRelevant = state.timeMs > timeMs || state === this.stateAt(state, timeMs);
      const { isr } = state;
      return isRelevant && isr.length > 0 && isr.every((id) => emptiedNodeIds.includes(id));
    });
  }

  /**
   * Whether an elected leader was in the partition's last ISR and has kept its data. After all replicas
   * have failed, Kafka calls even the election of the last leader unclean (KIP-966).
   */
  #hasSoundLeader(elected: PartitionState, emptiedNodeIds: readonly number[]): boolean {
    const { leader, leaderEpoch } = elected;
    const before = this.statesOf(elected).findLast(
      (state) => state.leaderEpoch < leaderEpoch && state.isr.length > 0,
    );
    return (
      leader !== null && before?.isr.includes(leader) === true && !emptiedNodeIds.includes(leader)
    );
  }

  /**
   * Whether a request may have failed between the two times without a trace in the ledger, because it
   * went to a node that was down or paused.
   */
  mayHaveMissedRequest(fromMs: number, toMs: number): boolean {
    return this.faults.some(
      ({ kind, startMs, endMs }) =>
        (NODE_EXITS.has(kind) || kind === "pause") &&
        startMs <= toMs &&
        fromMs <= (endMs ?? Infinity) + TIMES.staleMetadataMs,
    );
  }

  /** Returns the request fault with this id. */
  requestFault(id: number | null): RecordedFault | undefined {
    if (id === null) return undefined;
    return this.faults.find((fault) => fault.id === id && fault.kind !== "disk-fault");
  }

  /**
   * Returns the fault that best explains why a node failed at `timeMs`. It prefers a fault that is still in force, then one
   * on that node, and then the most recent.
   */
  faultBehind(nodeId: number | null, timeMs: number): RecordedFault | null {
    const recent = this.faults.filter(
      ({ kind, startMs, endMs }) =>
        NODE_FAULTS.has(kind) &&
        startMs <= timeMs + TIMES.recordingLagMs &&
        timeMs <= (endMs ?? Infinity) + TIMES.faultReachMs,
    );
    const rank = ({ nodeIds, startMs, endMs }: RecordedFault): number =>
      (nodeId !== null && nodeIds.includes(nodeId) ? 4 : 0) +
      (timeMs <= (endMs ?? Infinity) + 1000 ? 2 : -3) +
      (startMs <= timeMs ? 1 : 0);
    return recent.reduce<RecordedFault | null>(
      (best, fault) => (best === null || rank(fault) >= rank(best) ? fault : best),
      null,
    );
  }

  /** Returns the first fault between the two times that stopped, killed or froze a process of the application. */
  applicationFault(fromMs: number, toMs: number): RecordedFault | null {
    const matches = (fault: RecordedFault): boolean =>
      isOnApplication(fault) && fromMs <= fault.startMs && fault.startMs <= toMs;
    return this.faults.find(matches) ?? null;
  }

  /** Returns the most recent fault of one of these kinds that began between the two times. */
  lastFault(kinds: readonly FaultKind[], fromMs: number, toMs: number): RecordedFault | null {
    const matches = ({ kind, startMs }: RecordedFault): boolean =>
      kinds.some((each) => each === kind) && fromMs <= startMs && startMs <= toMs;
    return this.faults.findLast(matches) ?? null;
  }
}

/** Whether a fault stops, kills or freezes a process of the application. */
export function isOnApplication({ kind }: Pick<RecordedFault, "kind">): boolean {
  return kind.startsWith("application-");
}

/** Returns the last of `items` that began by `timeMs`, or the first if none did. */
function inForceAt<T extends { readonly timeMs: number }>(
  items: readonly T[],
  timeMs: number,
): T | undefined {
  return items[Math.max(0, partitionPoint(items, (item) => item.timeMs <= timeMs) - 1)];
}
