import type { MetadataImage, PartitionImage, TopicImage } from "../metadata/image.ts";
import {
  type BrokerOverrides,
  changePartition,
  partitionChangeRecord,
  type PartitionTarget,
} from "./partition-change.ts";
import { partitionRules } from "./partition-rules.ts";
import type { TopicConfigs } from "../metadata/topic-configs.ts";

/** Returns the desired changes to a partition, or null to leave it unchanged. */
export type TargetOf = (topic: TopicImage, partition: PartitionImage) => PartitionTarget | null;

/**
 * Calls `targetOf` for every partition in the cluster and returns the resulting
 * PartitionChangeRecords.
 */
export function updatePartitions(
  image: MetadataImage,
  topicConfigs: TopicConfigs,
  targetOf: TargetOf,
  overrides: BrokerOverrides = {},
): Buffer[] {
  const rulesOf = partitionRules(image, topicConfigs);
  const records: Buffer[] = [];
  for (const topic of image.topicsById.values()) {
    for (const partition of topic.partitions) {
      const target = targetOf(topic, partition);
      if (target === null) continue;
      const change = changePartition(image, partition, rulesOf(topic), target, overrides);
      if (change !== null) records.push(partitionChangeRecord(topic, partition, change));
    }
  }
  return records;
}
