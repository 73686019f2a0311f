import { must } from "../../../base/assert.ts";
import type { NewFaultRule } from "../../../storage/disk/fault-rules.ts";
import { type Fault, FAULTS, type FaultSchedule } from "../../cluster/faults.ts";
import { type ClusterPlan, SECOND_DIRECTORY } from "../../cluster/plan.ts";
import type { TopicAdmin } from "../../cluster/topic-admin.ts";
import { restartWithUnopenableLog } from "./unopenable-log.ts";

/**
 * Longer than the 9 s broker session, with a margin because an isolated quorum leader takes a few
 * seconds to resign.
 */
const LONG_MS = 11_000;

const WRITES = ["create", "writev"] as const;

/** The faults and administrative changes that the data workload draws from. */
export function dataFaults(plan: ClusterPlan, admin: TopicAdmin): Readonly<Record<string, Fault>> {
  return {
    // The loss of a voter is left to the quorum workload.
    ...Object.fromEntries(Object.entries(FAULTS).filter(([name]) => !/wiped|vote/.test(name))),
    "power loss with a slow disk": (schedule) => schedule.powerOffWithSlowDisk(schedule.anyNode()),
    "power loss with a failing disk": (schedule) =>
      schedule.breakDisk(schedule.anyNode(), (node) => node.powerOff()),
    "large clock jump": (schedule) => jumpClockFar(schedule),
    "unopenable log": (schedule) => restartWithUnopenableLog(schedule),
    ...admin.changes,
    ...leaderFaults(admin),
    ...(plan.hasSecondDisk && secondDiskFaults(admin)),
  };
}

/** Sets a node's wall clock hours to decades ahead or back, and usually corrects it later. */
async function jumpClockFar(schedule: FaultSchedule): Promise<void> {
  const { world } = schedule;
  const node = schedule.anyNode();
  const hours = 2 ** (1 + schedule.below(18));
  world.setWallOffset(node, (schedule.below(2) === 0 ? hours : -hours) * 3_600_000);
  if (schedule.below(4) === 0) return;
  await world.sleep(500 + schedule.below(8_000));
  world.setWallOffset(node, 0);
}

/** Faults aimed at partition leaders. */
function leaderFaults(admin: TopicAdmin): Readonly<Record<string, Fault>> {
  return {
    "partition leader isolated": (schedule) => isolatePartitionLeader(schedule),
    "leadership moved and moved back": (schedule) => moveLeadershipAndBack(schedule, admin),
  };
}

/**
 * Isolates a partition leader for longer than its session, so that another broker is elected while
 * clients can still reach the old one (rule `leader-lease`).
 */
async function isolatePartitionLeader(schedule: FaultSchedule): Promise<void> {
  const { world } = schedule;
  const topicPartition = must(
    world.partitions[schedule.below(world.partitions.length)],
    "the index selects a partition",
  );
  await schedule.isolate(
    world.partitionLeader(topicPartition) ?? schedule.anyNode(),
    LONG_MS + schedule.below(4_000),
  );
}

/**
 * Moves leadership to another replica and back while the two cannot reach each other (KIP-279).
 * Each ends up with records that the other lacks, in an epoch that the other does not know.
 */
async function moveLeadershipAndBack(schedule: FaultSchedule, admin: TopicAdmin): Promise<void> {
  const { world } = schedule;
  // Exclude the active controller: a broker that cannot reach it would not learn that it is the
  // leader.
  const mayBePartitioned = (id: number): boolean => id >= 0 && id !== world.leader?.id;
  const choices = world.partitions.flatMap((topicPartition) => {
    const { leader = -1, isr = [], replicas = [] } = world.partition(topicPartition) ?? {};
    const others = isr.filter((id) => id !== leader && mayBePartitioned(id));
    return mayBePartitioned(leader)
      ? others.map((other) => ({ topicPartition, leader, other, replicas }))
      : [];
  });
  const choice = choices[schedule.below(choices.length)];
  if (choice === undefined) return;
  const { topicPartition, leader, other, replicas } = choice;
  const { links } = world.rpc;
  const [one, two] = [world.node(leader).machine, world.node(other).machine];
  links.block(one, two);
  links.block(two, one);
  for (const next of [other, leader]) {
    await world.sleep(500 + schedule.below(700));
    await admin.moveLeadership(topicPartition, [next, ...replicas.filter((id) => id !== next)]);
  }
  await world.sleep(schedule.below(1_000));
  links.heal(one, two);
  links.heal(two, one);
}

/** Faults of the second disk, which holds only partitions. The broker keeps running without it. */
function secondDiskFaults(admin: TopicAdmin): Readonly<Record<string, Fault>> {
  return {
    "second disk fails": (schedule) => failSecondDisk(schedule),
    "second disk is full": (schedule) => {
      // Fail only writes, because a failed fsync is final whatever its cause.
      const full = onSecondDisk({ kind: "error", code: "ENOSPC" }, WRITES);
      return schedule.injectDiskFaults(schedule.anyNode(), full, 500 + schedule.below(4_000));
    },
    "second disk stalls": (schedule) => {
      const slow = onSecondDisk({ kind: "delay", ms: 200 + schedule.below(6_000) });
      return schedule.injectDiskFaults(schedule.anyNode(), slow, 500 + schedule.below(8_000));
    },
    "replica moved between disks": () => admin.moveBetweenDisks(),
  };
}

/**
 * Fails a node's second disk and then restarts the node, since the log directory stays offline
 * until a restart (rule `fsync-failure-is-final`).
 */
async function failSecondDisk(schedule: FaultSchedule): Promise<void> {
  const node = schedule.anyNode();
  await schedule.injectDiskFaults(
    node,
    onSecondDisk({ kind: "error", code: "EIO" }),
    1_000 + schedule.below(8_000),
  );
  if (schedule.below(2) === 0) await schedule.restart(node);
  else await schedule.reboot(node, (each) => each.powerOff());
}

function onSecondDisk(
  fault: NewFaultRule["fault"],
  operations: NewFaultRule["operations"] = [...WRITES, "datasync"],
): readonly NewFaultRule[] {
  return [{ operations, path: `${SECOND_DIRECTORY}/**`, times: Infinity, fault }];
}
