import { LeaderPartition } from "../../../../src/replica/partition/leader-partition.ts";
import type { NewFaultRule } from "../../../../src/storage/disk/fault-rules.ts";
import { partitionsOf } from "../../../../src/sim/clients/cluster-client.ts";
import type { ProducerOptions } from "../../../../src/sim/clients/producer.ts";
import type { Fault, FaultSchedule } from "../../cluster/faults.ts";
import { type GroupClients, OFFSETS } from "../../cluster/groups.ts";
import type { ClusterNode } from "../../../../src/sim/cluster/node.ts";
import type { TopicAdmin } from "../../../../src/sim/cluster/topic-admin.ts";
import { permanentTopics } from "../../cluster/planned-topics.ts";
import type { Triggers } from "../../cluster/triggers.ts";
import type { PartitionRef } from "../../../../src/sim/cluster/world.ts";
import type { IsrExpansion, TransitionChecks } from "./transition-checks.ts";

// Faults that provoke a transition, wait until it is in progress, and then strike. A fault at a
// random time would almost never hit these few milliseconds.

/**
 * Longer than the 9 s broker session, with a margin because an isolated quorum leader takes a few
 * seconds to resign.
 */
const LONG_MS = 11_000;
/** A transition that has not begun after this long was prevented by another fault. */
const TRANSITION_MS = 10_000;
const METADATA_LOG = "__cluster_metadata-0/*.log";

/** The parts of a run that the transition faults use. */
export interface TransitionTools {
  readonly admin: TopicAdmin;
  readonly groups: GroupClients;
  readonly triggers: Triggers;
  readonly transitions: TransitionChecks;
  /** Starts another producer, which gets its metadata only from `broker` if that is given. */
  readonly startProducer: (options: ProducerOptions, broker?: ClusterNode) => void;
}

type TransitionFault = (schedule: FaultSchedule, tools: TransitionTools) => Promise<void>;

const TRANSITION_FAULTS: Readonly<Record<string, TransitionFault>> = {
  "leader misses an ISR expansion": hideIsrExpansion,
  "leadership moved and moved back": moveLeadershipAndBack,
  "fault during a coordinator load": strikeCoordinatorLoad,
  "leader deposed with a slow metadata disk": deposeLaggingLeader,
  "first batch of a producer lost": loseFirstBatch,
  "full restart with one late broker": restartWithLateBroker,
  "partition leader isolated": isolatePartitionLeader,
  "replica replaced": replaceReplica,
  "fault during an ISR expansion": strikeIsrExpansion,
  "fault during a leader change": strikeLeaderChange,
  "fault on the last ISR member": strikeLastIsrMember,
};

/** The names of the faults that `transitionFaults` returns. */
export const TRANSITION_FAULT_NAMES = Object.keys(TRANSITION_FAULTS);

/** The faults that are aimed at transitions, by name. */
export function transitionFaults(tools: TransitionTools): Readonly<Record<string, Fault>> {
  return Object.fromEntries(
    Object.entries(TRANSITION_FAULTS).map(([name, fault]): [string, Fault] => [
      name,
      (schedule) => fault(schedule, tools),
    ]),
  );
}

/**
 * Delays every call to the node's metadata log by `delayMs`, for `forMs`. The broker keeps sending
 * heartbeats, but learns of changes late.
 */
export function slowMetadataDisk(
  schedule: FaultSchedule,
  node: ClusterNode,
  { forMs, delayMs = forMs }: { readonly forMs: number; readonly delayMs?: number },
): Promise<void> {
  return schedule.injectDiskFaults(node, delayRules(METADATA_LOG, delayMs), forMs);
}

/**
 * Lets the controller add a replica to the ISR while the leader cannot learn of it, and may lose the
 * response too. The new member then falls behind, and the high watermark must wait for it (invariant
 * `high-watermark-covers-pending-isr`).
 */
async function hideIsrExpansion(schedule: FaultSchedule, tools: TransitionTools): Promise<void> {
  const { world } = schedule;
  const expansion = await provokeIsrExpansion(schedule, tools);
  if (expansion === null) return;
  const { topicPartition, leader, joiner } = expansion;
  const forMs = 1_500 + schedule.below(3_000);
  const stalled = slowMetadataDisk(schedule, leader, { forMs });
  const hasJoined = (): boolean =>
    world.partition(topicPartition)?.isr.includes(joiner.id) === true;
  const controller = schedule.leader();
  world.rpc.links.block(controller.machine, leader.machine);
  await tools.triggers.whenTrue(hasJoined, forMs);
  if (schedule.below(4) > 0) world.rpc.breakConnections(controller.machine, leader.machine);
  world.rpc.links.heal(controller.machine, leader.machine);
  await whileDisconnected(schedule, [leader, joiner], () => stalled);
}

async function strikeIsrExpansion(schedule: FaultSchedule, tools: TransitionTools): Promise<void> {
  const expansion = await provokeIsrExpansion(schedule, tools);
  if (expansion === null) return;
  await strike(schedule, schedule.pick([expansion.leader, expansion.joiner, schedule.leader()]));
}

/** Restarts a follower, and resolves when its leader has just proposed to add it to the ISR again. */
async function provokeIsrExpansion(
  schedule: FaultSchedule,
  { triggers, transitions }: TransitionTools,
): Promise<IsrExpansion | null> {
  const pair = chooseLeaderAndFollower(schedule);
  if (pair === null) return null;
  pair.follower.kill();
  schedule.world.start(pair.follower);
  const before = transitions.lastExpansion;
  return await triggers.when(() => {
    const expansion = transitions.lastExpansion;
    return expansion !== before && expansion?.leader === pair.leader ? expansion : null;
  }, TRANSITION_MS);
}

/** Moves a leadership, and strikes a node that takes part as soon as the change is committed. */
async function strikeLeaderChange(
  schedule: FaultSchedule,
  { admin, triggers }: TransitionTools,
): Promise<void> {
  const pair = chooseLeaderAndFollower(schedule);
  if (pair === null) return;
  const { topicPartition, leader, follower } = pair;
  const moved = admin.makeLeader(topicPartition, follower.id);
  const hasMoved = (): boolean => schedule.world.partitionLeader(topicPartition) === follower;
  if (await triggers.whenTrue(hasMoved, TRANSITION_MS))
    await strike(schedule, schedule.pick([leader, follower, schedule.leader()]));
  await moved;
}

/**
 * Moves leadership to another replica and back while the two cannot reach each other (KIP-279).
 * Each ends up with records that the other lacks, in an epoch that the other does not know.
 */
async function moveLeadershipAndBack(
  schedule: FaultSchedule,
  { admin }: TransitionTools,
): Promise<void> {
  const pair = chooseLeaderAndFollower(schedule);
  if (pair === null) return;
  const { topicPartition, leader, follower } = pair;
  await whileDisconnected(schedule, [leader, follower], async () => {
    // Usually the first leader gets more records, so that its old epoch covers the other's new one.
    await schedule.world.sleep(500 + schedule.below(2_000));
    await admin.makeLeader(topicPartition, follower.id);
    await schedule.world.sleep(300 + schedule.below(700));
    await admin.makeLeader(topicPartition, leader.id);
    await schedule.world.sleep(schedule.below(1_000));
  });
}

/**
 * Isolates a partition leader for longer than its session, so that another broker is elected while
 * clients can still reach the old one (rule `leader-lease`).
 */
async function isolatePartitionLeader(schedule: FaultSchedule): Promise<void> {
  const { world } = schedule;
  const leader = world.partitionLeader(schedule.pick(world.partitions)) ?? schedule.anyNode();
  await schedule.isolate(leader, LONG_MS + schedule.below(4_000));
}

/**
 * Takes a partition from a leader that stays unfenced but cannot apply the change, while a producer
 * believes only that broker's metadata (rule `leader-lease`).
 */
async function deposeLaggingLeader(
  schedule: FaultSchedule,
  { admin, startProducer }: TransitionTools,
): Promise<void> {
  const pair = chooseLeaderAndFollower(
    schedule,
    partitionsOf(permanentTopics(schedule.world.plan)),
  );
  if (pair === null) return;
  const { topicPartition, leader, follower } = pair;
  const options = { acks: 1, isIdempotent: false, batchesPerSecond: 4 } as const;
  startProducer({ name: "sticky", maxBatchRecords: 1, maxRecords: 50, ...options }, leader);
  // The stall starts after the replicas are reordered, because the request may go through the leader.
  const { replicas = [] } = schedule.world.partition(topicPartition) ?? {};
  await admin.reassign(topicPartition, [...new Set([follower.id, ...replicas])]);
  await Promise.all([
    slowMetadataDisk(schedule, leader, { forMs: LONG_MS + schedule.below(4_000) }),
    admin.electPreferred(topicPartition),
  ]);
}

/** Starts an idempotent producer whose first request is lost, while its later ones arrive. */
function loseFirstBatch(
  schedule: FaultSchedule,
  { startProducer }: TransitionTools,
): Promise<void> {
  startProducer({
    name: "newcomer",
    acks: -1,
    isIdempotent: true,
    batchesPerSecond: 20,
    maxRecords: 30,
    losesFirstRequestAfterMs: 100 + schedule.below(5_000),
  });
  return Promise.resolve();
}

/**
 * Deletes a committed offset, makes another broker load the offsets log, and often strikes that broker
 * while it does. The offset must stay deleted (invariant `acked-commit-survives`).
 */
async function strikeCoordinatorLoad(
  schedule: FaultSchedule,
  { groups, triggers }: TransitionTools,
): Promise<void> {
  const { world } = schedule;
  // The clients retry for as long as it takes, which may be until all faults are repaired.
  await Promise.race([groups.commitAndDelete(), world.sleep(TRANSITION_MS)]);
  const old = world.partitionLeader(OFFSETS);
  if (old === null) return;
  const failed =
    schedule.below(3) === 0
      ? schedule.isolate(old, LONG_MS)
      : schedule.reboot(old, (node) => node.kill());
  const loading = await triggers.when(() => {
    const next = world.partitionLeader(OFFSETS);
    const isLoading = next !== null && world.replica(next, OFFSETS) instanceof LeaderPartition;
    return isLoading && next !== old ? next : null;
  }, LONG_MS);
  if (loading !== null && schedule.below(2) === 0) await strike(schedule, loading);
  await failed;
  await Promise.race([groups.checkDeleted(), world.sleep(TRANSITION_MS)]);
}

/** Stalls the followers' logs one after the other, and strikes the leader once it is alone in the ISR. */
async function strikeLastIsrMember(
  schedule: FaultSchedule,
  { triggers }: TransitionTools,
): Promise<void> {
  const { world } = schedule;
  const topicPartition = schedule.pick(world.partitions);
  const { leader = -1, isr = [] } = world.partition(topicPartition) ?? {};
  const rules = delayRules(`${topicPartition.key}/**`, 8_000);
  const stalls = isr
    .filter((id) => id !== leader)
    .map(async (id) => {
      await world.sleep(schedule.below(3_000));
      await schedule.injectDiskFaults(world.node(id), rules, 8_000);
    });
  const last = await triggers.when(
    () =>
      world.partition(topicPartition)?.isr.length === 1
        ? world.partitionLeader(topicPartition)
        : null,
    LONG_MS,
  );
  if (last !== null) await strike(schedule, last);
  await Promise.all(stalls);
}

/**
 * Powers all nodes off one after the other, and restarts them. One broker fails again right after it
 * has registered, so that the others must wait for its log (rule `best-log-election`).
 */
async function restartWithLateBroker(
  schedule: FaultSchedule,
  { triggers }: TransitionTools,
): Promise<void> {
  const { world } = schedule;
  const late = schedule.pick(world.brokers);
  for (const node of schedule.shuffled(world.nodes)) {
    node.powerOff();
    await world.sleep(schedule.below(700));
  }
  const brokerEpoch = (): unknown => world.reference.image.brokers.get(late.id)?.brokerEpoch;
  const before = brokerEpoch();
  for (const node of world.nodes) world.start(node);
  await triggers.whenTrue(() => brokerEpoch() !== before, TRANSITION_MS);
  late.powerOff();
  await world.sleep(LONG_MS + schedule.below(4_000));
  world.start(late);
}

/** Replaces one replica of a partition with an empty one, which works with three brokers too. */
async function replaceReplica(schedule: FaultSchedule, { admin }: TransitionTools): Promise<void> {
  const { world } = schedule;
  const topicPartition = schedule.pick(world.partitions);
  const ids = schedule.shuffled(world.brokers.map(({ id }) => id)).slice(0, 3);
  for (const replicas of [ids.slice(0, 2), ids.slice(1), ids]) {
    await admin.reassign(topicPartition, replicas);
    await world.sleep(schedule.below(1_500));
  }
}

/** Injects a random fault into the node, now or within the next few milliseconds. */
async function strike(schedule: FaultSchedule, node: ClusterNode): Promise<void> {
  if (schedule.below(2) === 0) await schedule.world.sleep(schedule.below(5_000) / 1_000);
  const forMs = 500 + schedule.below(8_000);
  await schedule.pick([
    () => schedule.reboot(node, (each) => each.kill()),
    () => schedule.reboot(node, (each) => each.powerOff()),
    () => schedule.fastReboot(node),
    () => schedule.pause(node, forMs),
    () => schedule.isolate(node, forMs),
    () => slowMetadataDisk(schedule, node, { forMs }),
  ])();
}

interface LeaderAndFollower {
  readonly topicPartition: PartitionRef;
  readonly leader: ClusterNode;
  readonly follower: ClusterNode;
}

/**
 * Chooses a partition's leader and one of its in-sync followers. Neither is the active controller,
 * because a fault on that node would keep the transition from being committed.
 */
export function chooseLeaderAndFollower(
  schedule: FaultSchedule,
  partitions = schedule.world.partitions,
): LeaderAndFollower | null {
  const { world } = schedule;
  const choices = partitions.flatMap((topicPartition) => {
    const leader = world.partitionLeader(topicPartition);
    if (leader === null || leader === world.leader) return [];
    return (world.partition(topicPartition)?.isr ?? [])
      .map((id) => ({ topicPartition, leader, follower: world.node(id) }))
      .filter(({ follower }) => follower !== leader && follower !== world.leader);
  });
  return choices.length === 0 ? null : schedule.pick(choices);
}

/** Runs the task while two nodes cannot reach each other. */
export async function whileDisconnected(
  { world }: FaultSchedule,
  [one, other]: readonly [ClusterNode, ClusterNode],
  task: () => Promise<void>,
): Promise<void> {
  const { links } = world.rpc;
  links.partition([[one.machine], [other.machine]]);
  await task();
  links.heal(one.machine, other.machine);
  links.heal(other.machine, one.machine);
}

/** Disk fault rules that delay every call on the matching paths. */
export function delayRules(path: string, ms: number): readonly NewFaultRule[] {
  return [{ path, times: Infinity, fault: { kind: "delay", ms } }];
}
