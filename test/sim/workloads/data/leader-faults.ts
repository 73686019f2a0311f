import type { TopicPartition } from "../../../../src/sim/clients/cluster-client.ts";
import type { ClusterNode } from "../../../../src/sim/cluster/node.ts";
import type { TopicAdmin } from "../../../../src/sim/cluster/topic-admin.ts";
import type { PartitionRef } from "../../../../src/sim/cluster/world.ts";
import type { FaultSchedule } from "../../cluster/faults.ts";
import { delayRules, slowMetadataDisk } from "./transition-faults.ts";

/**
 * Injects a short random fault into a partition's leader. `step` names what was just committed.
 * Without `hasPowerLosses`, a kill takes the place of each power loss.
 */
export async function strikeLeader(
  schedule: FaultSchedule,
  admin: TopicAdmin,
  partition: TopicPartition,
  step: string,
  { hasPowerLosses = true } = {},
): Promise<void> {
  const { world } = schedule;
  // A short delay lets the next step be appended but not committed.
  if (schedule.below(2) === 0) await world.sleep(schedule.below(5_000) / 1_000);
  const leader = world.partitionLeader(partition);
  if (leader === null) return;
  const [name, strike] = schedule.pick(Object.entries(STRIKES));
  world.result.logEvent(`  ${step}: ${partition.key}, ${name}`);
  const powerOff = (node: ClusterNode): void => (hasPowerLosses ? node.powerOff() : node.kill());
  await strike({ schedule, admin, leader, partition, powerOff, forMs: schedule.below(3_000) });
}

interface Target {
  readonly schedule: FaultSchedule;
  readonly admin: TopicAdmin;
  readonly partition: PartitionRef;
  readonly leader: ClusterNode;
  readonly forMs: number;
  readonly powerOff: (node: ClusterNode) => void;
}

const STRIKES: Readonly<Record<string, (target: Target) => Promise<void>>> = {
  "leader killed": (target) => restart(target, [target.leader], (node) => node.kill()),
  "leader powered off": (target) => restart(target, [target.leader], target.powerOff),
  "all nodes powered off": (target) =>
    restart(target, target.schedule.world.nodes, target.powerOff),
  "leader paused": ({ schedule, leader, forMs }) => schedule.pause(leader, 2 * forMs),
  "leader isolated": ({ schedule, leader, forMs }) => schedule.isolate(leader, 2 * forMs),
  "leader's messages delayed": delayMessages,
  "followers stalled": stallFollowers,
  "leadership moved": moveLeadership,
  "leadership moved unnoticed": async (target) => {
    const { schedule, leader, forMs } = target;
    await Promise.all([slowMetadataDisk(schedule, leader, { forMs }), moveLeadership(target)]);
  },
};

async function restart(
  { schedule: { world }, forMs }: Target,
  nodes: readonly ClusterNode[],
  end: (node: ClusterNode) => void,
): Promise<void> {
  for (const node of nodes) end(node);
  await world.sleep(forMs / 2);
  for (const node of nodes) world.start(node);
}

/** Delays the leader's messages to one node, so that a verification or a marker is overtaken. */
async function delayMessages({ schedule, leader, forMs }: Target): Promise<void> {
  const { world } = schedule;
  const other = schedule.pick(world.nodes.filter((node) => node !== leader));
  world.rpc.links.delay(leader.machine, other.machine, schedule.below(500));
  await world.sleep(forMs);
  world.rpc.breakConnections(leader.machine, other.machine);
  world.rpc.links.delay(leader.machine, other.machine, 0);
}

/** Keeps the leader's appends from being committed, and then sometimes loses them with the leader. */
async function stallFollowers(target: Target): Promise<void> {
  const { schedule, leader, partition, forMs } = target;
  const rules = delayRules(`${partition.topic}-${partition.partitionIndex}/**`, forMs);
  const followers = schedule.world.nodes.filter((node) => node !== leader);
  await Promise.all(followers.map((node) => schedule.injectDiskFaults(node, rules, forMs / 2)));
  if (schedule.below(2) === 0) await restart(target, [leader], target.powerOff);
}

async function moveLeadership({ schedule, admin, leader, partition }: Target): Promise<void> {
  const followers = schedule.world.partition(partition)?.isr.filter((id) => id !== leader.id) ?? [];
  if (followers.length > 0) await admin.makeLeader(partition, schedule.pick(followers));
}
