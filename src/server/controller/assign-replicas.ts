import type { CONTROLLER_APIS } from "../../protocol/apis.ts";
import type { Uuid } from "../../base/ids.ts";
import { errorCode, type ErrorName } from "../../protocol/errors/kafka-error.ts";
import type { Infer } from "../../protocol/codec/schema.ts";
import { checkBrokerEpoch, isInIsrOrElr } from "./broker-fencing.ts";
import type { ControllerResult } from "./controller.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { changePartition, partitionChangeRecord, partitionRules } from "./partition-change.ts";
import type { TopicConfigs } from "../metadata/topic-configs.ts";

export type AssignReplicasCommand = Infer<typeof CONTROLLER_APIS.assignReplicasToDirs.request>;
export type AssignedDirectories = Infer<
  typeof CONTROLLER_APIS.assignReplicasToDirs.response
>["directories"];

/**
 * Handles AssignReplicasToDirs (KIP-858): records the log directory of each replica, so that a
 * wiped directory can be detected later (rule `restart-fencing`). If the directory has failed in
 * the meantime, the replica leaves the ISR and ELR like all others in it (rule
 * `fsync-failure-is-final`). Throws KafkaError STALE_BROKER_EPOCH.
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
    const change = changePartition(image, partition, rulesOf(topic), {
      directory: { brokerId, directoryId },
      ...(isLost ? { uncleanReplica: brokerId } : {}),
    });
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
