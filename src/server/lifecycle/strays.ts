import type { Uuid } from "../../base/ids.ts";
import type { Logger } from "../../base/logger.ts";
import type { MetadataDelta } from "../metadata/image-builder.ts";
import { findPartition } from "../metadata/image-queries.ts";

/** The part of LogManager that is needed to clean up stray partition directories. */
export interface StoredPartitions {
  partitionsOnDisk(): readonly {
    readonly topic: string;
    readonly partitionIndex: number;
    readonly topicId: Uuid;
  }[];
  /**
   * Deletes the partition's log only if it has this topic id. Two log directories may hold a
   * partition with the same name.
   */
  deleteLog(topic: string, partitionIndex: number, topicId: Uuid): Promise<void>;
  /** Renames the log with this topic id to a stray directory, keeping its data. */
  setAside(topic: string, partitionIndex: number, topicId: Uuid): Promise<void>;
}

/**
 * Handles, at startup, the partition directories on disk that are not assigned to this broker.
 *
 * - If the metadata log records the topic's deletion, the directory is deleted.
 * - If the partition is assigned to other brokers, the directory is renamed as a stray, as in
 *   Kafka. After a restore of old metadata it may be the only complete copy.
 * - If the partition is unknown, the directory is kept and logged, since the metadata may be what
 *   was lost.
 * - If a newer topic with the same name has this partition on this broker, the log manager resolves
 *   the conflict.
 */
export async function removeStrays(
  stored: StoredPartitions,
  { image, removedTopicIds }: Pick<MetadataDelta, "image" | "removedTopicIds">,
  { nodeId, logger }: { readonly nodeId: number; readonly logger: Logger },
): Promise<void> {
  for (const { topic, partitionIndex, topicId } of stored.partitionsOnDisk()) {
    const fields = { topic, partitionIndex, topicId };
    if (removedTopicIds.has(topicId)) {
      await stored.deleteLog(topic, partitionIndex, topicId);
      logger.info(fields, "Deleted a leftover partition directory of a deleted topic");
      continue;
    }
    const current = image.topicsByName.get(topic)?.partitions[partitionIndex];
    if (current?.replicas.includes(nodeId) === true) continue;
    const isElsewhere = findPartition(image, fields) !== undefined;
    if (isElsewhere) await stored.setAside(topic, partitionIndex, topicId);
    else
      logger.warn(fields, "Partition directory is not in the cluster metadata; leaving it on disk");
  }
}
