import { DEFAULT_NODE_COUNT } from "../../control/api/schemas.ts";
import type { ClusterProfile, ClusterSpec, Config } from "../../control/api/types.ts";

/**
 * Returns Kafka's broker configs as a test cluster of either target sets them. A key that is absent has the profile's
 * default. The kafka profile must get no config here that makes it safer than Kafka with three replicas.
 */
export function defaultConfigOf(profile: ClusterProfile, brokerCount: number): Config {
  const replicationFactor = Math.min(3, brokerCount);
  return {
    "default.replication.factor": replicationFactor,
    // These five have Kafka's defaults, unless the cluster is too small for them.
    "offsets.topic.replication.factor": replicationFactor,
    "transaction.state.log.replication.factor": replicationFactor,
    "transaction.state.log.min.isr": safeMinIsrOf(brokerCount),
    "share.coordinator.state.topic.replication.factor": replicationFactor,
    "share.coordinator.state.topic.min.isr": safeMinIsrOf(brokerCount),
    ...(profile === "durable" && {
      "min.insync.replicas": safeMinIsrOf(brokerCount),
      // With Kafka's 50 partitions, a test would wait for its first group or transaction.
      "offsets.topic.num.partitions": 3,
      "transaction.state.log.num.partitions": 3,
      "share.coordinator.state.topic.num.partitions": 3,
    }),
  };
}

/** Returns a min ISR of 2 if that still allows writes while one broker is down, and 1 otherwise. */
export function safeMinIsrOf(brokerCount: number): number {
  return brokerCount < 3 ? 1 : 2;
}

export function brokerCountOf({ nodes = DEFAULT_NODE_COUNT }: Pick<ClusterSpec, "nodes">): number {
  return typeof nodes === "number"
    ? nodes
    : nodes.filter(({ roles }) => roles?.includes("broker") ?? true).length;
}
