import { type Uuid, ZERO_UUID } from "../../../base/ids.ts";

/** A topic id and a partition index in one string, so that an assignment is a plain set. */
export type PartitionKey = `${Uuid}:${number}`;

/** The partitions of one topic, as requests, responses and records list them. */
export interface TopicPartitions {
  readonly topicId: Uuid;
  readonly partitions: number[];
}

export const NO_PARTITIONS: ReadonlySet<PartitionKey> = new Set();

export function partitionKey(topicId: Uuid, partitionIndex: number): PartitionKey {
  return `${topicId}:${partitionIndex}`;
}

export function topicIdOf(key: PartitionKey): Uuid {
  // A key starts with a topic id, and all ids have the same length.
  return key.slice(0, ZERO_UUID.length) as Uuid;
}

export function partitionIndexOf(key: PartitionKey): number {
  return Number(key.slice(ZERO_UUID.length + 1));
}

export function toPartitionKeys(topics: readonly TopicPartitions[]): PartitionKey[] {
  return topics.flatMap(({ topicId, partitions }) =>
    partitions.map((partitionIndex) => partitionKey(topicId, partitionIndex)),
  );
}

/** Groups partitions by topic, with each topic's partitions in ascending order. */
export function toTopicPartitions(keys: Iterable<PartitionKey>): TopicPartitions[] {
  const byTopic = new Map<Uuid, number[]>();
  for (const key of keys) {
    const topicId = topicIdOf(key);
    const partitions = byTopic.get(topicId) ?? [];
    partitions.push(partitionIndexOf(key));
    byTopic.set(topicId, partitions);
  }
  return Array.from(byTopic, ([topicId, partitions]) => ({
    topicId,
    partitions: partitions.sort((a, b) => a - b),
  }));
}
