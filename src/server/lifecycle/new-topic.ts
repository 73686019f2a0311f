import type { CreatableTopic } from "../controller/create-topics.ts";
import { GROUP_METADATA_TOPIC } from "../metadata/topic-names.ts";

/** The broker's offsets.topic.* configs, used to create __consumer_offsets. */
export interface InternalTopicOptions {
  readonly offsetsPartitions: number;
  readonly offsetsReplicationFactor: number;
  readonly offsetsSegmentBytes: number;
}

/**
 * Builds the CreateTopics entry for an auto-created topic: the offsets.topic.* configs for
 * __consumer_offsets, and the broker's defaults for any other.
 */
export function newTopic(name: string, options: InternalTopicOptions): CreatableTopic {
  if (name !== GROUP_METADATA_TOPIC) {
    return { name, numPartitions: -1, replicationFactor: -1, assignments: [], configs: [] };
  }
  return {
    name,
    numPartitions: options.offsetsPartitions,
    replicationFactor: options.offsetsReplicationFactor,
    assignments: [],
    configs: [
      { name: "cleanup.policy", value: "compact" },
      { name: "compression.type", value: "producer" },
      { name: "segment.bytes", value: String(options.offsetsSegmentBytes) },
    ],
  };
}
