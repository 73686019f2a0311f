import { SHARE_GROUP_STATE_TOPIC } from "../../../protocol/topic-names.ts";
import type { ReplicaManager } from "../../../replica/manager.ts";
import type { ShareCoordinatorDependencies } from "./coordinator.ts";

/** Returns the function with which the share coordinator deletes redundant records. */
export function statePruner(
  replicas: Pick<ReplicaManager, "deletions" | "find" | "topicByName">,
): ShareCoordinatorDependencies["prune"] {
  return async (partitionIndex, offset, signal) => {
    const topic = replicas.topicByName(SHARE_GROUP_STATE_TOPIC);
    const partition = replicas.find(topic, partitionIndex, false);
    if (typeof partition === "string" || offset <= partition.logStartOffset) return;
    // A deletion is durable at once, but a committed snapshot only if the flush policy says so. A
    // power loss would otherwise take the whole state, and not only its latest changes.
    await partition.log.flush();
    // The shard may be loading again, from the old log start offset.
    if (signal.aborted) return;
    // The followers learn the new log start offset without being waited for.
    await replicas.deletions.deleteBefore(partition, offset, 0);
  };
}
