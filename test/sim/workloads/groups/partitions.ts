import type { Uuid } from "../../../../src/base/ids.ts";
import type { MetadataImage } from "../../../../src/server/metadata/image.ts";

/** A partition of one incarnation of a topic, as `TOPIC_ID:INDEX`. */
export type PartitionKey = `${string}:${number}`;

/** Partitions as KIP-848's messages and records list them. */
export type PartitionsById = readonly {
  readonly topicId: Uuid;
  readonly partitions: readonly number[];
}[];

/** Partitions as the classic protocol lists them. */
type PartitionsByName = readonly {
  readonly topic: string;
  readonly partitions: readonly number[];
}[];

export function keysOf(topics: PartitionsById): PartitionKey[] {
  return topics.flatMap(({ topicId, partitions }) =>
    partitions.map((index) => `${topicId}:${index}` as const),
  );
}

export function parseKey(key: PartitionKey): { topicId: Uuid; partitionIndex: number } {
  const [topicId, index] = key.split(":");
  // The key was built from a topic id.
  return { topicId: topicId as Uuid, partitionIndex: Number(index) };
}

export function byTopicId(keys: readonly PartitionKey[]): PartitionsById {
  return [...Map.groupBy(keys.map(parseKey), ({ topicId }) => topicId)].map(
    ([topicId, parsed]) => ({
      topicId,
      partitions: parsed.map(({ partitionIndex }) => partitionIndex),
    }),
  );
}

/** Returns the name of the partition's topic, or undefined if the topic has been deleted. */
export function topicNameOf(image: MetadataImage, key: PartitionKey): string | undefined {
  return image.topicsById.get(parseKey(key).topicId)?.name;
}

/** Omits deleted topics. */
export function byTopicName(image: MetadataImage, keys: readonly PartitionKey[]): PartitionsByName {
  return byTopicId(keys).flatMap(({ topicId, partitions }) => {
    const topic = image.topicsById.get(topicId)?.name;
    return topic === undefined ? [] : { topic, partitions };
  });
}

/** Omits deleted topics. */
export function keysOfNamed(image: MetadataImage, topics: PartitionsByName): PartitionKey[] {
  return topics.flatMap(({ topic, partitions }) => {
    const topicId = image.topicsByName.get(topic)?.topicId;
    return topicId === undefined ? [] : keysOf([{ topicId, partitions }]);
  });
}

/** Lists all partitions of those of the topics that exist. */
export function allKeysOf(image: MetadataImage, names: readonly string[]): PartitionKey[] {
  const indexesOf = (name: string) => [...(image.topicsByName.get(name)?.partitions.keys() ?? [])];
  return keysOfNamed(
    image,
    names.map((topic) => ({ topic, partitions: indexesOf(topic) })),
  );
}

/** Formats partitions in a fixed order, such as `[events-1 orders-0]`. */
export function formatKeys(image: MetadataImage, keys: readonly PartitionKey[]): string {
  const names = keys.map(
    (key) => `${topicNameOf(image, key) ?? "deleted"}-${parseKey(key).partitionIndex}`,
  );
  return `[${names.toSorted().join(" ")}]`;
}
