import { RECOVERING } from "../controller/leader-election.ts";
import {
  EMPTY_IMAGE,
  type MetadataImage,
  NO_LEADER,
  type PartitionImage,
  topicOverrides,
} from "./image.ts";
import { toLogConfig, type TopicConfig, type TopicConfigs } from "./topic-configs.ts";
import { GROUP_METADATA_TOPIC, isInternalTopic } from "./topic-names.ts";

/** The changes to a node's metadata since the last change that its process recorded. */
export interface MetadataChange {
  readonly timeMs: number;
  /** The offset of the metadata log. Nodes lag by different amounts, so it orders their changes. */
  readonly offset: number;
  /** Whether this is the first change of a process, and so lists every topic that exists. */
  readonly isFull: boolean;
  readonly topics: readonly ChangedTopic[];
  readonly deletedTopicIds: readonly string[];
}

/** A topic whose partitions or config may have changed. */
export interface ChangedTopic {
  readonly topicId: string;
  readonly name: string;
  readonly config: TopicDurability;
  /** Only the partitions that have changed. */
  readonly partitions: readonly ChangedPartition[];
}

/** The effective configs of a topic that decide whether its records last. */
export interface TopicDurability {
  readonly minInsyncReplicas: number;
  readonly isUncleanElectionEnabled: boolean;
  /** `flush.messages`, or null for no limit. */
  readonly flushMessages: number | null;
  /** `flush.ms`, or null for no limit. */
  readonly flushMs: number | null;
  /** Whether `cleanup.policy` includes `compact`. */
  readonly isCompacted: boolean;
}

/** The new state of a partition. */
export interface ChangedPartition {
  readonly partition: number;
  readonly partitionEpoch: number;
  readonly replicas: readonly number[];
  readonly leader: number | null;
  readonly leaderEpoch: number;
  readonly isr: readonly number[];
  /** Whether the leader has been elected uncleanly and has not reported its recovery yet (KIP-704). */
  readonly isRecovering: boolean;
}

/**
 * Compares two images, and returns null if there is nothing to record. Of the internal topics it
 * records only `__consumer_offsets`, whose history shows whether an offset commit may have been lost.
 */
export function metadataChangeOf(
  previous: MetadataImage,
  image: MetadataImage,
  { topicConfigs, timeMs }: { readonly topicConfigs: TopicConfigs; readonly timeMs: number },
): MetadataChange | null {
  const [oldConfigs, configs] = [topicConfigs.forImage(previous), topicConfigs.forImage(image)];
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
    topics.push({ topicId, name, config: durabilityOf(configs.effective(overrides)), partitions });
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

function durabilityOf(config: TopicConfig): TopicDurability {
  const { flushMessages, flushMs, cleanupPolicy } = toLogConfig(config);
  return {
    minInsyncReplicas: config["min.insync.replicas"],
    isUncleanElectionEnabled: config["unclean.leader.election.enable"],
    flushMessages: flushMessages === Infinity ? null : flushMessages,
    flushMs: flushMs === Infinity ? null : flushMs,
    isCompacted: cleanupPolicy.compacts,
  };
}
