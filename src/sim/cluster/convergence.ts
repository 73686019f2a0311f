import { LeaderPartition } from "../../replica/partition/leader-partition.ts";
import type { ClusterWorld, PartitionRef } from "./world.ts";

/** Time the cluster has to recover fully after the last fault. */
export const CONVERGENCE_MS = 60_000;

/**
 * Whether all nodes agree on the quorum leader and have committed its whole log, and all brokers
 * are unfenced.
 */
export function isQuorumConverged({ leader, nodes, brokers, reference }: ClusterWorld): boolean {
  if (leader === null) return false;
  const end = leader.process?.raft?.nextOffset;
  const isAtEnd = nodes.every(({ process }) => {
    const raft = process?.raft;
    if (process?.isStarted !== true || raft === null || raft === undefined) return false;
    return raft.leader.leaderId === leader.id && raft.highWatermark === end;
  });
  return (
    isAtEnd &&
    reference.endOffset === end &&
    brokers.every(({ id }) => reference.image.brokers.get(id)?.isFenced === false)
  );
}

/** Polls the condition. Returns whether it came true within `timeoutMs`. */
export async function waitFor(
  world: ClusterWorld,
  condition: (world: ClusterWorld) => boolean,
  timeoutMs: number,
): Promise<boolean> {
  const deadlineMs = world.clock.nowMs + timeoutMs;
  while (!condition(world)) {
    if (world.clock.nowMs > deadlineMs) return false;
    await world.sleep(50);
  }
  return true;
}

/**
 * Waits for the condition and reports a finding if it times out. `what` completes "Timed out
 * waiting for ...". Returns whether the condition came true.
 */
export async function until(
  world: ClusterWorld,
  condition: (world: ClusterWorld) => boolean,
  what: string,
  timeoutMs = CONVERGENCE_MS,
): Promise<boolean> {
  if (await waitFor(world, condition, timeoutMs)) return true;
  const state = `${describeCluster(world)}\n${describePartitions(world)}`.trimEnd();
  world.result.report("convergence", `Timed out waiting for ${what}\n${state}`);
  return false;
}

function describeCluster({ nodes, reference }: ClusterWorld): string {
  const brokers = [...reference.image.brokers.values()].map(
    ({ brokerId, isFenced }) => `${brokerId}${isFenced ? " fenced" : ""}`,
  );
  const lines = nodes.map(({ id, process }) => {
    const { leader, nextOffset, highWatermark } = process?.raft ?? {};
    const { isStarted } = process ?? {};
    return `node ${id}: ${JSON.stringify({ isStarted, leader, nextOffset, highWatermark })}`;
  });
  return [
    ...lines,
    `committed metadata end offset: ${reference.endOffset}, brokers ${brokers.join(", ")}`,
  ].join("\n");
}

/**
 * Whether the quorum has converged and every replica of every partition is in the ISR and has
 * committed the leader's whole log.
 */
export function isInSync(world: ClusterWorld): boolean {
  return (
    isQuorumConverged(world) &&
    world.partitions.every((topicPartition) => isPartitionInSync(world, topicPartition))
  );
}

function describePartitions(world: ClusterWorld): string {
  return world.partitions
    .map((topicPartition) => {
      const image = world.partition(topicPartition);
      const replicas = (image?.replicas ?? []).map((id) => {
        const replica = world.replica(world.node(id), topicPartition);
        const role = replica instanceof LeaderPartition ? "leads" : "follows";
        const { logEndOffset, writtenEndOffset, safeEndOffset, failure } = replica?.log ?? {};
        return `${id} ${role} ${JSON.stringify({
          logEndOffset,
          writtenEndOffset,
          safeEndOffset,
          highWatermark: replica?.highWatermark,
          failure: failure?.message,
        })}`;
      });
      return `${topicPartition.topic}-${topicPartition.partitionIndex}: ${JSON.stringify(image)}\n  ${replicas.join("\n  ")}`;
    })
    .join("\n");
}

/** Whether every replica is in the ISR and has committed the leader's whole log. */
export function isPartitionInSync(world: ClusterWorld, topicPartition: PartitionRef): boolean {
  const image = world.partition(topicPartition);
  if (image === undefined || image.leader < 0) return false;
  const { addingReplicas, removingReplicas } = image;
  if (addingReplicas.length + removingReplicas.length > 0) return false;
  if (image.isr.length !== image.replicas.length) return false;
  const leader = world.replica(world.node(image.leader), topicPartition);
  if (!(leader instanceof LeaderPartition) || leader.leaderEpoch !== image.leaderEpoch)
    return false;
  const { logEndOffset } = leader;
  return image.replicas.every((id) => {
    const replica = world.replica(world.node(id), topicPartition);
    if (replica?.log.failure !== null) return false;
    return replica.log.logEndOffset === logEndOffset && replica.highWatermark === logEndOffset;
  });
}
