import { coordinatorPartition } from "../../protocol/partition-for-key.ts";
import type { SharePartitionKey } from "./contract.ts";

/** Returns a share partition's key for FindCoordinator, `group:topicId:partition`. It is unique. */
export function coordinatorKeyOf({ groupId, topicId, partitionIndex }: SharePartitionKey): string {
  return `${groupId}:${topicId}:${partitionIndex}`;
}

/** Returns the partition of __share_group_state that stores a share partition, as Kafka computes it. */
export function shareStatePartitionOf(key: SharePartitionKey, partitionCount: number): number {
  return coordinatorPartition(coordinatorKeyOf(key), partitionCount);
}
