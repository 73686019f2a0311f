import type { PartitionSummary, Rated, ReplicaLog } from "./types.ts";

/** Returns a replica's role. The ISR of an offline partition is only a record of the replicas that were last in sync. */
export function roleOf(
  { leader, isr, isCurrent }: Rated<Pick<PartitionSummary, "leader" | "isr">>,
  nodeId: number,
): ReplicaLog["role"] {
  if (!isCurrent) return "unknown";
  if (!isr.includes(nodeId)) return "out-of-sync";
  if (leader === null) return "unknown";
  return nodeId === leader ? "leader" : "in-sync";
}
