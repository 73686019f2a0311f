import { type Random, randomBelow } from "../../../src/base/random.ts";
import { until } from "../../../src/sim/cluster/convergence.ts";
import type { ClusterWorld } from "../../../src/sim/cluster/world.ts";

/**
 * Starts all nodes at random times. Resolves when the quorum has a leader and every node has
 * started.
 */
export async function formCluster(world: ClusterWorld, random: Random): Promise<void> {
  const { nodes, clock, result } = world;
  for (const node of nodes) {
    clock.schedule("io", randomBelow(random, 3_000), () => world.start(node));
  }
  await until(world, isFormed, "the cluster to form");
  result.logEvent("the cluster has formed");
}

function isFormed({ leader, nodes }: ClusterWorld): boolean {
  return leader !== null && nodes.every(({ process }) => process?.isStarted === true);
}
