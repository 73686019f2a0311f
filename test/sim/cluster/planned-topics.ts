import type { ClusterPlan, PlannedTopic } from "../../../src/sim/cluster/plan.ts";

/** The plan's topics that keep all their records. */
export function permanentTopics({ topics }: ClusterPlan): readonly PlannedTopic[] {
  return topics.filter(({ hasCleanup }) => hasCleanup !== true);
}

/** The min.insync.replicas that a topic starts with. It never gets lower in the plan's topics. */
export function plannedMinIsr({ topics, config }: ClusterPlan, topic: string): number {
  const key = "min.insync.replicas";
  return Number(topics.find(({ name }) => name === topic)?.config[key] ?? config[key] ?? 1);
}
