import { isDeepStrictEqual } from "node:util";
import type {
  ChangedPartition,
  ChangedTopic,
  MetadataChange,
  TopicDurability,
} from "../intercept/ledger/metadata-changes.ts";
import { GROUP_METADATA_TOPIC } from "../protocol/topic-names.ts";
import type { TopicLoss } from "./cluster-events.ts";
import type { RecordedTopic, OffsetsTopic, PartitionState } from "./source.ts";

/** The history of the topics, as far as any node has seen it. Only `offsetsTopic` is internal. */
export interface MetadataHistory {
  readonly topics: readonly RecordedTopic[];
  readonly partitionStates: readonly PartitionState[];
  /** The most recent state of each partition whose topic still exists. */
  readonly currentStates: readonly PartitionState[];
  /** The topics that were lost with the disks of all nodes. They have not been deleted, so they are in `currentStates`. */
  readonly lostTopicIds: ReadonlySet<string>;
  readonly offsetsTopic: OffsetsTopic;
}

interface Topic {
  readonly topicId: string;
  readonly name: string;
  readonly createdMs: number;
  deletedMs: number | null;
  readonly configs: (TopicDurability & { readonly timeMs: number })[];
  /** The config at the highest metadata offset at which the topic has been seen. */
  latest: { readonly offset: number; readonly config: TopicDurability } | null;
  readonly partitions: Map<number, { readonly epoch: number; readonly state: PartitionState }>;
}

/**
 * Merges the metadata changes of all nodes. Every node reports every change, some late, and a restarted
 * node may start from an old image. So a change counts only if it is newer than what is known.
 */
export function mergeMetadata(
  changes: readonly MetadataChange[],
  losses: readonly TopicLoss[] = [],
): MetadataHistory {
  const topics = new Map<string, Topic>();
  const partitionStates: PartitionState[] = [];
  const isLostAt = (timeMs: number, { createdMs }: Topic): boolean =>
    losses.some(({ createdBeforeMs }) => createdMs < createdBeforeMs && createdBeforeMs <= timeMs);
  for (const change of changes.toSorted((a, b) => a.timeMs - b.timeMs)) {
    const { timeMs } = change;
    for (const changed of change.topics) {
      const topic = topics.get(changed.topicId) ?? newTopic(changed, timeMs);
      topics.set(topic.topicId, topic);
      if (changed.config !== null) updateConfig(topic, changed.config, change);
      for (const partition of changed.partitions) {
        const state = updatePartition(topic, partition, timeMs);
        if (state !== null) partitionStates.push(state);
      }
    }
    const deleted = deletedBy(change, topics).filter((topic) => !isLostAt(timeMs, topic));
    for (const topic of deleted) topic.deletedMs ??= timeMs;
  }
  const all = [...topics.values()];
  const userTopics = all.filter(({ name }) => name !== GROUP_METADATA_TOPIC);
  return {
    topics: userTopics.map(({ topicId, name, createdMs, deletedMs, configs }) => {
      return { topicId, name, createdMs, deletedMs, configs };
    }),
    partitionStates: partitionStates.filter(({ topic }) => topic !== GROUP_METADATA_TOPIC),
    currentStates: userTopics
      .filter(({ deletedMs }) => deletedMs === null)
      .flatMap(({ partitions }) => Array.from(partitions.values(), ({ state }) => state)),
    lostTopicIds: new Set(
      userTopics.filter((topic) => isLostAt(Infinity, topic)).map(({ topicId }) => topicId),
    ),
    offsetsTopic: {
      configs: all.findLast(({ name }) => name === GROUP_METADATA_TOPIC)?.configs ?? [],
      partitionStates: partitionStates.filter(({ topic }) => topic === GROUP_METADATA_TOPIC),
    },
  };
}

function newTopic({ topicId, name }: ChangedTopic, createdMs: number): Topic {
  const history = { configs: [], latest: null, partitions: new Map() };
  return { topicId, name, createdMs, deletedMs: null, ...history };
}

function updateConfig(topic: Topic, config: TopicDurability, change: MetadataChange): void {
  const { offset, timeMs } = change;
  if (topic.latest !== null && offset <= topic.latest.offset) return;
  if (!isDeepStrictEqual(config, topic.latest?.config)) topic.configs.push({ timeMs, ...config });
  topic.latest = { offset, config };
}

/** Returns the partition's new state, or null if the change brings nothing new. */
function updatePartition(
  { name, topicId, partitions }: Topic,
  { partitionEpoch, isRecovering, ...changed }: ChangedPartition,
  timeMs: number,
): PartitionState | null {
  const known = partitions.get(changed.partition);
  if (known !== undefined && partitionEpoch <= known.epoch) return null;
  const isElected = changed.leader !== null && changed.leaderEpoch !== known?.state.leaderEpoch;
  const state = { timeMs, topic: name, topicId, isUnclean: isElected && isRecovering, ...changed };
  partitions.set(changed.partition, { epoch: partitionEpoch, state });
  // The epoch also counts changes that the ledger omits, such as those of the log directories.
  return isDeepStrictEqual(state, { ...known?.state, timeMs, isUnclean: false }) ? null : state;
}

function deletedBy(change: MetadataChange, topics: ReadonlyMap<string, Topic>): Topic[] {
  if (!change.isFull) return change.deletedTopicIds.flatMap((id) => topics.get(id) ?? []);
  const existing = new Set(change.topics.map(({ topicId }) => topicId));
  return [...topics.values()].filter(
    ({ topicId, latest }) =>
      !existing.has(topicId) && latest !== null && latest.offset < change.offset,
  );
}
