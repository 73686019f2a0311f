import type { Random } from "../../../../src/base/random.ts";
import { InlineOffload } from "../../../../src/server/process/offload.ts";
import { ClusterWorld } from "../../../../src/sim/cluster/world.ts";
import { DataCluster, type Place } from "../../../../src/sim/workloads/data/cluster.ts";
import { planOf } from "../../../../src/sim/workloads/data/plan.ts";
import { Trace } from "../../../../src/sim/runtime/trace.ts";

/** The one partition of the cluster's one topic. */
export const PLACE: Place = { topic: "orders", partitionIndex: 0 };

/** Three nodes that all have the partition, and nothing else to do. */
export async function threeNodes(random: Random): Promise<DataCluster> {
  const drawn = planOf(random);
  // Whoever is there leads soon.
  const config = { "min.insync.replicas": "2", "unclean.leader.election.enable": "true" };
  const plan = {
    ...drawn,
    nodes: [1, 2, 3].map((nodeId) => ({ nodeId, isBroker: true, isController: true })),
    settings: { ...drawn.settings, "holdfast.recovery.wait.ms": "1000" },
    topics: [{ name: PLACE.topic, partitionCount: 1, replicationFactor: 3, config }],
  };
  const offload = await InlineOffload.open();
  const world = new ClusterWorld({ random, offload, trace: new Trace() }, plan);
  return new DataCluster(world, plan, random);
}
