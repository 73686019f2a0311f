import type { ClusterPlan } from "../../../../src/sim/cluster/plan.ts";
import type { TopicAdmin } from "../../../../src/sim/cluster/topic-admin.ts";
import type { Fault, FaultSchedule } from "../../cluster/faults.ts";
import { plannedMinIsr } from "../../cluster/planned-topics.ts";
import { strikeLeader } from "./leader-faults.ts";
import { delayRules, slowMetadataDisk } from "./transition-faults.ts";

const CLEANUP_POLICIES = ["delete", "compact", "compact,delete"];

/** An operator's changes to the plan's topics. None of them permits the loss of a record. */
export function adminFaults(plan: ClusterPlan, admin: TopicAdmin): Readonly<Record<string, Fault>> {
  const topic = plan.topics.find(({ hasCleanup }) => hasCleanup === true)?.name;
  return {
    "min.insync.replicas changed": (schedule) => raiseMinIsr(schedule, admin),
    "reassignment cancelled": (schedule) => cancelReassignment(schedule, admin),
    ...(plan.hasSecondDisk && {
      "all replicas moved between disks": (schedule) => moveReplicas(schedule, admin),
    }),
    ...(topic !== undefined && {
      "cleanup.policy changed": (schedule) =>
        admin.setConfig(topic, "cleanup.policy", schedule.pick(CLEANUP_POLICIES)),
      "records deleted": (schedule) => deleteRecords(schedule, admin, topic),
    }),
  };
}

/**
 * Raises a topic's min.insync.replicas for a while. A replica falls behind meanwhile, and the leader
 * may learn of the change later than the controller.
 */
async function raiseMinIsr(schedule: FaultSchedule, admin: TopicAdmin): Promise<void> {
  const { world } = schedule;
  const partition = schedule.pick(world.partitions);
  const planned = plannedMinIsr(world.plan, partition.topic);
  const set = async (minIsr: number): Promise<void> => {
    await world.sleep(schedule.below(6_000));
    const leader = schedule.below(3) === 0 ? world.partitionLeader(partition) : null;
    await Promise.all([
      admin.setConfig(partition.topic, "min.insync.replicas", String(minIsr)),
      leader && slowMetadataDisk(schedule, leader, { forMs: schedule.below(6_000) }),
    ]);
  };
  const stalled = stallReplica(schedule, partition.key, schedule.anyNode().id);
  await set(planned + 1);
  await set(planned);
  await stalled;
}

/** Starts a reassignment that a stalled replica holds up, and cancels it. */
async function cancelReassignment(schedule: FaultSchedule, admin: TopicAdmin): Promise<void> {
  const { world } = schedule;
  const partition = schedule.pick(world.partitions);
  const ids = schedule.shuffled(world.brokers.map(({ id }) => id));
  const { replicas = [] } = world.partition(partition) ?? {};
  const kept = replicas.length < ids.length ? replicas : ids.slice(1);
  if (kept !== replicas) await admin.reassign(partition, kept);
  const added = ids.filter((id) => !kept.includes(id));
  const stalled = [schedule.pick(added), ...kept.filter(() => schedule.below(2) === 0)];
  const stalls = stalled.map((id) => stallReplica(schedule, partition.key, id));
  await admin.reassign(partition, [...added, ...kept].slice(0, 3));
  await world.sleep(schedule.below(7_000));
  await admin.reassign(partition, null);
  await Promise.all(stalls);
  if (kept !== replicas) await admin.reassign(partition, replicas);
}

async function moveReplicas(schedule: FaultSchedule, admin: TopicAdmin): Promise<void> {
  const partition = schedule.pick(schedule.world.partitions);
  await Promise.all(schedule.world.brokers.map((node) => admin.moveBetweenDisks(partition, node)));
  await schedule.world.sleep(schedule.below(50));
  if (schedule.below(2) === 0)
    await strikeLeader(schedule, admin, partition, "AlterReplicaLogDirs");
}

/** Deletes records, often beyond the log end of a replica that is down. */
async function deleteRecords(
  schedule: FaultSchedule,
  admin: TopicAdmin,
  topic: string,
): Promise<void> {
  const partition = schedule.pick(schedule.world.partitions.filter((each) => each.topic === topic));
  const absent = schedule.anyNode();
  if (schedule.below(2) === 0) {
    absent.kill();
    await schedule.world.sleep(schedule.below(6_000));
  }
  const deleted = admin.deleteAnyRecords(partition);
  await schedule.world.sleep(schedule.below(20));
  if (schedule.below(2) === 0) await strikeLeader(schedule, admin, partition, "DeleteRecords");
  await deleted;
  schedule.world.start(absent);
}

/** Stalls the log of one replica, usually for long enough that it leaves the ISR. */
function stallReplica(schedule: FaultSchedule, key: string, nodeId: number): Promise<void> {
  const forMs = 3_000 + schedule.below(6_000);
  const rules = delayRules(`${key}/**`, forMs);
  return schedule.injectDiskFaults(schedule.world.node(nodeId), rules, forMs / 2);
}
