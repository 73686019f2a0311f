import { createHash } from "node:crypto";
import { EMPTY_IMAGE, type MetadataImage, type TopicImage } from "../../metadata/image.ts";
import { type PartitionKey, topicIdOf } from "./partition-keys.ts";

/** The group coordinator's view of the cluster metadata. */
export class TopicCatalog {
  readonly image: () => MetadataImage;
  #topics = EMPTY_IMAGE.topicsByName;
  #version = 0;

  constructor(image: () => MetadataImage) {
    this.image = image;
  }

  /**
   * Returns a metadata offset that advances when a topic is created, deleted or gains partitions.
   * Leader and ISR changes, which are far more frequent, do not advance it.
   */
  version(): number {
    const { topicsByName, offset } = this.image();
    if (topicsByName !== this.#topics) {
      if (!hasSamePartitions(topicsByName, this.#topics)) this.#version = offset;
      this.#topics = topicsByName;
    }
    return this.#version;
  }

  /** Returns those of the named topics that exist. */
  find(names: Iterable<string>): TopicImage[] {
    const { topicsByName } = this.image();
    return Array.from(names, (name) => topicsByName.get(name)).filter(
      (topic) => topic !== undefined,
    );
  }

  /** Returns those of the partitions whose topic exists and has a name that `accepts` holds for. */
  filter(keys: Iterable<PartitionKey>, accepts: (name: string) => boolean): Set<PartitionKey> {
    const { topicsById } = this.image();
    return new Set(
      [...keys].filter((key) => {
        const name = topicsById.get(topicIdOf(key))?.name;
        return name !== undefined && accepts(name);
      }),
    );
  }

  /** Hashes the ids and partition counts of the named topics (KIP-1101). Zero if none exists. */
  hash(names: Iterable<string>): bigint {
    const topics = this.find(names).map(
      ({ topicId, partitions }) => `${topicId}:${partitions.length}`,
    );
    if (topics.length === 0) return 0n;
    return createHash("sha256").update(topics.sort().join()).digest().readBigInt64BE();
  }
}

function hasSamePartitions(
  topics: ReadonlyMap<string, TopicImage>,
  others: ReadonlyMap<string, TopicImage>,
): boolean {
  for (const { name, topicId, partitions } of topics.values()) {
    const other = others.get(name);
    if (other?.topicId !== topicId || other.partitions.length !== partitions.length) return false;
  }
  return topics.size === others.size;
}
