// The cells of the durability matrix as plans for `holdfast run`.
import { assert, must } from "../../../src/base/assert.ts";
import type { ClusterFault } from "../../../src/faults/model/faults.ts";
import {
  type FaultStep,
  type Plan,
  PLAN_VERSION,
  type Until,
} from "../../../src/faults/model/plan.ts";
import type { Profile } from "../../../src/server/config/profiles.ts";
import {
  type CellFault,
  type CellFaultKind,
  FIRST_TO_RETURN,
  type Replica,
  type StartIsr,
} from "../../../src/lab/matrix/cells.ts";
import { expect } from "../../../src/lab/matrix/expectation.ts";
import {
  type Cell,
  cellName,
  CELLS,
  type CellTopic,
  faultOf,
  type GroupTask,
  topicsOf,
} from "../../../src/lab/matrix/grid.ts";

/** One run on real processes: a fault, and the topics that it hits. */
export interface Experiment {
  readonly profile: Profile;
  readonly seed: number;
  readonly startIsr: StartIsr;
  readonly fault: CellFault;
  readonly topics: readonly CellTopic[];
}

export const NODE_OF: Readonly<Record<Replica, number>> = { L: 1, F1: 2, F2: 3 };
/** The controller is a node of its own, so that L can lose its followers and still reach it. */
const CONTROLLER = 4;
const { L, F1, F2 } = NODE_OF;

/** The broker session timeout: short, but longer than scheduling delays on a busy machine. */
const SESSION_MS = 6_000;
/** The leader lease that results from this session timeout (rule `leader-lease`). */
export const LEASE_MS = SESSION_MS - 2_000;
export const FLUSH_INTERVAL_MS = 1_000;
/** Min number of committed records per topic before the first fault. */
const WARM_UP_RECORDS = 10;
/** How long L takes writes that it cannot replicate. It is too short for the ISR to shrink. */
const UNREPLICATED_MS = 500;
/** Time for the first returning replica to be elected. It covers the controller's wait for the others. */
const ALONE_MS = 20_000;

/** The fault that each of the matrix's faults injects, if it runs on real processes. */
export const REAL_FAULTS: Readonly<Partial<Record<CellFaultKind, ClusterFault>>> = {
  "leader-crash": { kind: "kill", nodes: [L] },
  "crash-all": { kind: "kill", nodes: ["all"] },
  "leader-power-loss": { kind: "power-off", nodes: [L] },
  "power-loss-all": { kind: "power-off", nodes: ["all"] },
  "zombie-leader": { kind: "isolate", node: L },
  "leader-pause": { kind: "pause", nodes: [L] },
};

/**
 * The cells that run on real processes. Transactions and the least informative rows are left to the
 * simulator: acks=0, min-isr=3, and unclean election with min-isr=2.
 */
export const REAL_CELLS: readonly Cell[] = CELLS.filter(
  ({ row, kind }) =>
    kind in REAL_FAULTS && !/transactions|acks=0|min-isr=3|min-isr=2.*unclean/.test(row.name),
);

/** Returns the run of a group's selected cells. The seed chooses the fault's variant and the configurations. */
export function experimentOf(
  { group, seed, profile }: GroupTask,
  selected: readonly Cell[],
): Experiment {
  assert(group.type === "records", "transactions run only in the simulator");
  const topics = topicsOf(group, seed).filter(({ cell }) => selected.map(cellName).includes(cell));
  return { profile, seed, startIsr: group.startIsr, fault: faultOf(group.kind, seed), topics };
}

/** Returns the nodes and broker configs that the plans assume. */
export function clusterOf(profile: Profile) {
  const brokers = [L, F1, F2].map((id) => ({ id, roles: ["broker"] as const }));
  const config = {
    "broker.session.timeout.ms": SESSION_MS,
    "broker.heartbeat.interval.ms": 500,
    "replica.lag.time.max.ms": 2_500,
    // Each topic has its own flush policy.
    "log.flush.interval.messages": 1_000_000_000,
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
    // Long enough for all restarted replicas to return before the election (rule `best-log-election`).
    ...(profile === "durable" && { "holdfast.recovery.wait.ms": 10_000 }),
  };
  const controller = { id: CONTROLLER, roles: ["controller"] as const };
  return { profile, nodes: [...brokers, controller], config };
}

/**
 * Returns the plan that shrinks the ISR, injects the fault, and waits for writes on the restored cluster.
 * It has no triggers: while a request is held, the fsyncs and the replication of all acknowledged records
 * would finish.
 */
export function planOf(experiment: Experiment): Plan {
  const { profile, startIsr, fault } = experiment;
  const topics = experiment.topics.map(({ name }) => name);
  const isr = [L, F1, F2];
  // If all replicas return and the longest log wins the election, replication makes no difference.
  const keepsReplicating =
    startIsr === isr.length && fault.variant === "all nodes return" && profile === "durable";
  const steps: FaultStep[] = [
    waitFor({ topics, leader: L, isr, newRecords: WARM_UP_RECORDS }),
    ...[F2, F1].slice(0, isr.length - startIsr).map((id) => ({
      fault: blockReplicationTo([id]),
      until: { topics, isr: isr.slice(0, isr.indexOf(id)) },
    })),
    ...(keepsReplicating
      ? []
      : [{ fault: blockReplicationTo([F1, F2]), until: { ms: UNREPLICATED_MS } }]),
    ...faultStepsOf(experiment),
  ];
  return {
    version: PLAN_VERSION,
    steps: [
      ...steps.map((step, index) => ({ keep: index < steps.length - 1, ...step })),
      // The writer sends one record at a time, so a second one shows that it has received an ack.
      waitFor({ topics, isr, newRecords: 2 }),
    ],
  };
}

/** Whether the fault ends every process. */
export function isFullOutage({ kind }: CellFault): boolean {
  return kind === "crash-all" || kind === "power-loss-all";
}

/** Whether L's process runs during or after the fault, and so may still acknowledge writes. */
export function leaderSurvives({ kind }: CellFault): boolean {
  return kind === "zombie-leader" || kind === "leader-pause";
}

/** Returns the steps that inject the fault, and keep it in force until its effects have shown. */
function faultStepsOf(experiment: Experiment): readonly FaultStep[] {
  const { profile, fault: cellFault } = experiment;
  const fault = must(REAL_FAULTS[cellFault.kind], "the fault must run on real processes");
  if (!isFullOutage(cellFault)) {
    const isDetectedAtOnce = profile === "durable" && cellFault.kind === "leader-crash";
    const topics = topicsThatFailOver(experiment);
    const until = [
      { ms: isDetectedAtOnce ? 0 : SESSION_MS + 1_000 },
      ...(topics.length === 0 ? [] : [{ topics, newRecords: 2 }]),
    ];
    return [{ fault, until }];
  }
  const first = FIRST_TO_RETURN[cellFault.variant];
  if (first === undefined) return [{ fault }];
  const leader = NODE_OF[first];
  // Without unclean election, the partitions stay offline until the other replicas return.
  const until = { topics: experiment.topics.map(({ name }) => name), leader, timeoutMs: ALONE_MS };
  return [
    { fault },
    { fault: { kind: "heal" } },
    { fault: { kind: "start", nodes: [CONTROLLER, leader] }, until },
  ];
}

/** Returns the topics whose writes are expected to continue on a new leader. */
function topicsThatFailOver({ profile, startIsr, fault, topics }: Experiment): readonly string[] {
  return topics.flatMap(({ name, config }) => {
    // An isolated leader may continue alone. It has a successor exactly if a paused one has.
    const kind = fault.kind === "zombie-leader" ? "leader-pause" : fault.kind;
    const { availability, allowed, bound } = expect(config, startIsr, { ...fault, kind }, profile);
    // Without a lease, the isolated leader never gives the writer a reason to move.
    const keepsWriter =
      fault.kind === "zombie-leader" &&
      allowed.includes("acked-by-deposed-leader") &&
      bound === null;
    return availability === "continues" && !keepsWriter ? name : [];
  });
}

function blockReplicationTo(ids: readonly number[]): ClusterFault {
  return { kind: "partition-network", groups: [[L], ids], oneWay: true };
}

/** Returns a step that only waits: `heal` does nothing to an intact network. */
function waitFor(until: Until): FaultStep {
  return { fault: { kind: "heal" }, until };
}
