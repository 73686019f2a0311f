import {
  type ChangedPartition,
  type ChangedTopic,
  type MetadataChange,
  type MetadataFeed,
  type TopicDurability,
  retentionOf,
} from "../intercept/ledger/metadata-changes.ts";
import { RECOVERING } from "./controller/core/leader-election.ts";
import {
  type ConfigImage,
  EMPTY_IMAGE,
  type MetadataImage,
  NO_LEADER,
  type PartitionImage,
  topicOverrides,
} from "./metadata/image.ts";
import {
  toFlushConfig,
  type TopicConfigEntry,
  type TopicConfigs,
} from "./metadata/topic-configs.ts";
import { GROUP_METADATA_TOPIC, isInternalTopic } from "../protocol/topic-names.ts";

/** Returns the ledger's feed of the changes between the images that `currentImage` returns. */
export function metadataFeedOf(
  currentImage: () => MetadataImage,
  topicConfigs: TopicConfigs,
): MetadataFeed {
  let recorded = EMPTY_IMAGE;
  return (timeMs) => {
    const previous = recorded;
    recorded = currentImage();
    return recorded === previous
      ? null
      : metadataChangeOf(previous, recorded, { topicConfigs, timeMs });
  };
}

/**
 * Compares two images, and returns null if there is nothing to record. Of the internal topics it
 * records only `__consumer_offsets`, whose history shows whether an offset commit may have been lost.
 */
function metadataChangeOf(
  previous: MetadataImage,
  image: MetadataImage,
  { topicConfigs, timeMs }: { readonly topicConfigs: TopicConfigs; readonly timeMs: number },
): MetadataChange | null {
  const oldConfigs = topicConfigs.forImage(previous);
  const configs = topicConfigs.forImage(image);
  const topics: ChangedTopic[] = [];
  for (const topic of image.topicsById.values()) {
    const { topicId, name } = topic;
    const before = previous.topicsById.get(topicId);
    const overrides = topicOverrides(image, name);
    const hasSameConfig = oldConfigs === configs && overrides === topicOverrides(previous, name);
    if (isInternalTopic(name) && name !== GROUP_METADATA_TOPIC) continue;
    if (before === topic && hasSameConfig) continue;
    const partitions = topic.partitions
      .filter((partition, index) => partition !== before?.partitions[index])
      .map(changedPartitionOf);
    topics.push({ topicId, name, config: durabilityOf(configs, overrides), partitions });
  }
  const deletedTopicIds = [...previous.topicsById.keys()].filter((id) => !image.topicsById.has(id));
  const isFull = previous === EMPTY_IMAGE;
  if (!isFull && topics.length + deletedTopicIds.length === 0) return null;
  return { timeMs, offset: image.offset, isFull, topics, deletedTopicIds };
}

function changedPartitionOf(image: PartitionImage): ChangedPartition {
  return {
    partition: image.partitionIndex,
    partitionEpoch: image.partitionEpoch,
    replicas: image.replicas,
    leader: image.leader === NO_LEADER ? null : image.leader,
    leaderEpoch: image.leaderEpoch,
    isr: image.isr,
    isRecovering: image.leaderRecoveryState === RECOVERING,
  };
}

function durabilityOf(configs: TopicConfigs, overrides: ConfigImage): TopicDurability {
  const config = configs.effective(overrides);
  return {
    minInsyncReplicas: config["min.insync.replicas"],
    isUncleanElectionEnabled: config["unclean.leader.election.enable"],
    ...toFlushConfig(config, configs.flushScheduler),
    isCompacted: config["cleanup.policy"].includes("compact"),
    ...retentionOf(
      config["retention.ms"],
      String(config["cleanup.policy"]),
      config["message.timestamp.type"],
    ),
    overridden: configs
      .entries(overrides)
      .filter(isOverridden)
      .map(({ name }) => name),
  };
}

function isOverridden({ name, source }: TopicConfigEntry): boolean {
  // A cluster-wide min ISR need not come from a client: the nodes publish their static value there.
  if (name === "min.insync.replicas") return source === "topic" || source === "dynamicBroker";
  return name === "flush.messages" && source !== "staticBroker" && source !== "default";
}
