import type { Uuid } from "../../base/ids.ts";
import type { Logger } from "../../base/logger.ts";
import type { MetadataDelta } from "../metadata/image-builder.ts";
import { findPartition } from "../metadata/image-queries.ts";

/** LogManager, as far as directories without a topic are concerned. */
export interface StoredPartitions {
  partitionsOnDisk(): readonly {
    readonly topic: string;
    readonly partitionIndex: number;
    readonly topicId: Uuid;
  }[];
  /** Of that topic alone: two directories may hold the name. */
  deleteLog(topic: string, partitionIndex: number, topicId: Uuid): Promise<void>;
  /** The same, but the log is kept, under a name that no partition has. */
  setAside(topic: string, partitionIndex: number, topicId: Uuid): Promise<void>;
}

/**
 * Directories may lie here that are no replicas of this node any more. What a record says was deleted is deleted now.
 * What others have instead is set aside, as in Kafka: where an old state of the metadata was restored, nobody else may
 * have all of it. One that the metadata does not know is left and named, since the metadata, not the data, may be
 * what is missing. One in whose place a replica of another topic belongs is the log manager's matter (E16).
 */
export async function removeStrays(
  stored: StoredPartitions,
  { image, removedTopicIds }: Pick<MetadataDelta, "image" | "removedTopicIds">,
  { nodeId, logger }: { readonly nodeId: number; readonly logger: Logger },
): Promise<void> {
  for (const { topic, partitionIndex, topicId } of stored.partitionsOnDisk()) {
    const facts = { topic, partitionIndex, topicId };
    if (removedTopicIds.has(topicId)) {
      await stored.deleteLog(topic, partitionIndex, topicId);
      logger.info(facts, "deleted what was left of a deleted topic");
      continue;
    }
    const current = image.topicsByName.get(topic)?.partitions[partitionIndex];
    if (current?.replicas.includes(nodeId) === true) continue;
    const isElsewhere = findPartition(image, facts) !== undefined;
    if (isElsewhere) await stored.setAside(topic, partitionIndex, topicId);
    else logger.warn(facts, "this partition is not known here: it stays, and takes room");
  }
}
