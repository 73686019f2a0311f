import type { CONTROLLER_APIS } from "../../protocol/apis.ts";
import type { Uuid } from "../../base/ids.ts";
import { errorCode, type ErrorName } from "../../protocol/errors/kafka-error.ts";
import type { Infer } from "../../protocol/codec/schema.ts";
import { checkBrokerEpoch, isInIsrOrElr } from "./fencing/operations.ts";
import type { ControllerResult } from "./core/controller.ts";
import { LOST_DIRECTORY, type MetadataImage, type PartitionImage } from "../metadata/image.ts";
import {
  changePartition,
  partitionChangeRecord,
  type PartitionRules,
  partitionRules,
  type PartitionTarget,
} from "./core/partition-change.ts";
import type { TopicConfigs } from "../metadata/topic-configs.ts";

export type AssignReplicasCommand = Infer<typeof CONTROLLER_APIS.assignReplicasToDirs.request>;
export type AssignedDirectories = Infer<
  typeof CONTROLLER_APIS.assignReplicasToDirs.response
>["directories"];

/**
 * Handles AssignReplicasToDirs (KIP-858): records the log directory of each replica, so that a
 * wiped directory can be detected later (rule `restart-fencing`). If the directory has failed in
 * the meantime, the replica leaves the ISR and ELR like all others in it (rule
 * `fsync-failure-is-final`).
 *
 * With LOST_DIRECTORY, a broker reports that the replica has lost records. The replica keeps its
 * directory, in which it will be repaired or truncated (rules `local-loss-stays-local` and
 * `repair-from-replica`).
 *
 * Throws KafkaError STALE_BROKER_EPOCH.
 */
export function assignReplicasToDirs(
  image: MetadataImage,
  { brokerId, brokerEpoch, directories }: AssignReplicasCommand,
  topicConfigs: TopicConfigs,
): ControllerResult<AssignedDirectories> {
  const broker = checkBrokerEpoch(image, { brokerId, brokerEpoch });
  const rulesOf = partitionRules(image, topicConfigs);
  const records: Buffer[] = [];
  const assign = (directoryId: Uuid, topicId: Uuid, index: number): ErrorName => {
    const topic = image.topicsById.get(topicId);
    if (topic === undefined) return "UNKNOWN_TOPIC_ID";
    const partition = topic.partitions[index];
    if (partition === undefined) return "UNKNOWN_TOPIC_OR_PARTITION";
    if (!partition.replicas.includes(brokerId)) return "NOT_LEADER_OR_FOLLOWER";
    const isLost = !broker.logDirs.includes(directoryId) && isInIsrOrElr(partition, brokerId);
    const target =
      directoryId === LOST_DIRECTORY
        ? targetAfterLoss(partition, brokerId, rulesOf(topic))
        : { directory: { brokerId, directoryId }, ...(isLost ? { uncleanReplica: brokerId } : {}) };
    const change = target && changePartition(image, partition, rulesOf(topic), target);
    if (change !== null) records.push(partitionChangeRecord(topic, partition, change));
    return "NONE";
  };
  const response = directories.map(({ id, topics }) => ({
    id,
    topics: topics.map(({ topicId, partitions }) => ({
      topicId,
      partitions: partitions.map(({ partitionIndex }) => {
        const error = assign(id, topicId, partitionIndex);
        return { partitionIndex, errorCode: errorCode(error) };
      }),
    })),
  }));
  return { records, response };
}

/**
 * Demotes a replica that has lost records, or returns null if no election relies on it anyway.
 * If no other candidate is certain to have had the committed records, any replica may hold the best
 * remaining copy, so all of them become candidates of the best-log election.
 */
function targetAfterLoss(
  partition: PartitionImage,
  brokerId: number,
  { minInsyncReplicas, isElrEnabled }: PartitionRules,
): PartitionTarget | null {
  const { isr, eligibleLeaderReplicas, lastKnownElr, completeReplicas, replicas } = partition;
  if (!isInIsrOrElr(partition, brokerId) && !lastKnownElr.includes(brokerId)) {
    return completeReplicas.includes(brokerId) ? { incompleteReplica: brokerId } : null;
  }
  const hasOther = (ids: readonly number[]): boolean => ids.some((id) => id !== brokerId);
  const completeCandidates = lastKnownElr.filter((id) => completeReplicas.includes(id));
  const hasOtherCopy =
    hasOther([...isr, ...eligibleLeaderReplicas]) ||
    (hasOther(completeCandidates) && isElrEnabled && minInsyncReplicas > 1);
  return {
    uncleanReplica: brokerId,
    incompleteReplica: brokerId,
    bumpsLeaderEpoch: isInIsrOrElr(partition, brokerId),
    addedCandidates: hasOtherCopy ? [] : replicas,
  };
}
