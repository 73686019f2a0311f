import type { Uuid } from "../../base/ids.ts";
import type { AssignReplicasToDirsRequest } from "../../protocol/messages/73-assign-replicas-to-dirs.ts";
import {
  type BrokerImage,
  LOST_DIRECTORY,
  type PartitionImage,
  UNASSIGNED_DIRECTORY,
} from "./image.ts";

/**
 * Returns the id of the log directory that the metadata assigns to this broker's replica of the
 * partition.
 */
export function replicaDirectory(partition: PartitionImage, brokerId: number): Uuid {
  const index = partition.replicas.indexOf(brokerId);
  return partition.directories[index] ?? UNASSIGNED_DIRECTORY;
}

/**
 * Whether the broker's replica is in one of its registered log directories, or has no directory
 * assigned yet.
 */
export function isReplicaDirectoryOnline(broker: BrokerImage, partition: PartitionImage): boolean {
  const directoryId = replicaDirectory(partition, broker.brokerId);
  return directoryId === UNASSIGNED_DIRECTORY || broker.logDirs.includes(directoryId);
}

/**
 * Whether the broker may still have its replica: the replica's directory is online, or the broker
 * has an offline directory that could contain it.
 */
export function mayHaveReplica(broker: BrokerImage, partition: PartitionImage): boolean {
  return isReplicaDirectoryOnline(broker, partition) || broker.logDirs.includes(LOST_DIRECTORY);
}

/** The log directory that a broker with several directories chose for one replica. */
export interface ReplicaDirectory {
  readonly topicId: Uuid;
  readonly partitionIndex: number;
  readonly directoryId: Uuid;
}

/** Groups replicas by directory and topic, in the shape of an AssignReplicasToDirs request. */
export function groupByDirectory(
  replicas: readonly ReplicaDirectory[],
): AssignReplicasToDirsRequest["directories"] {
  return [...Map.groupBy(replicas, ({ directoryId }) => directoryId)].map(([id, inDirectory]) => ({
    id,
    topics: [...Map.groupBy(inDirectory, ({ topicId }) => topicId)].map(([topicId, ofTopic]) => ({
      topicId,
      partitions: ofTopic.map(({ partitionIndex }) => ({ partitionIndex })),
    })),
  }));
}
