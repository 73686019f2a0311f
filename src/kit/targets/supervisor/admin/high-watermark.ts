// Finds out whether a wait for a partition's high watermark can end by itself. `readTopic` and the audit both wait for it.
import { readMinInsyncReplicas } from "../../../../client/topic-admin.ts";
import { Blocked, type Deadline, Pending } from "../../../../client/wait.ts";
import type { PartitionView } from "../../../../server/process/parent.ts";
import type { PartitionId, SupervisedNode } from "../../nodes/node.ts";
import { Admin } from "./admin.ts";
import type { Snapshot } from "../state/snapshot.ts";

/** Returns what keeps a partition from having a leader or from committing until the test acts, or null if nothing does. */
export async function checkCanCommit(
  admin: Admin,
  snapshot: Snapshot,
  partition: PartitionView,
): Promise<Blocked | null> {
  const leader = snapshot.findLeader(partition);
  if (leader instanceof Pending) return leader instanceof Blocked ? leader : null;
  // No value of min.insync.replicas is an obstacle while all replicas are available.
  if (snapshot.checkCanCommit(partition, partition.replicas.length) === null) return null;
  const minInsyncReplicas = await minInsyncReplicasOf(admin, leader, partition.topic);
  return minInsyncReplicas === null ? null : snapshot.checkCanCommit(partition, minInsyncReplicas);
}

/** Returns why no wait can complete any of the partitions, or null while the audit should wait for one. */
export async function findObstacles(
  takeSnapshot: () => Promise<Snapshot>,
  deadline: Deadline,
  ids: readonly PartitionId[],
): Promise<readonly string[] | null> {
  const obstacles = await obstaclesOfAll(
    new Admin(takeSnapshot, deadline),
    await takeSnapshot(),
    ids,
  );
  return deadline.staysBlocked(obstacles !== null) ? obstacles : null;
}

/** Returns the distinct obstacles of the partitions if each of them has one, and null otherwise. */
async function obstaclesOfAll(
  admin: Admin,
  snapshot: Snapshot,
  ids: readonly PartitionId[],
): Promise<readonly string[] | null> {
  const reasons = new Set<string>();
  for (const { topic, partition } of ids) {
    const view = snapshot.partitions.find(
      (each) => each.topic === topic && each.partition === partition,
    );
    const obstacle =
      view === undefined ? snapshot.findBroker() : await checkCanCommit(admin, snapshot, view);
    if (!(obstacle instanceof Blocked)) return null;
    reasons.add(obstacle.reason);
  }
  return [...reasons];
}

/** Returns the value that the leader applies, or null if it does not respond. This needs no active controller. */
function minInsyncReplicasOf(
  admin: Admin,
  leader: SupervisedNode,
  topic: string,
): Promise<number | null> {
  const { client, send } = admin.connect(leader);
  return readMinInsyncReplicas(send, topic).finally(() => client.close());
}
