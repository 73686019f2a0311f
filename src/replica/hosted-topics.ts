import { assert } from "../base/assert.ts";
import type { Uuid } from "../base/ids.ts";
import type { TimeSlice } from "../base/time-slice.ts";
import type { PartitionId } from "../storage/manager/options.ts";
import type { HostedPartition, HostedTopic } from "./hosted-topic.ts";
import { Partition } from "./partition/partition.ts";

interface MutableTopic extends HostedTopic {
  readonly partitions: Map<number, HostedPartition>;
}

/**
 * This broker's partitions, indexed by topic name and id.
 *
 * A partition can be deferred: it is then created on the first `get`, or by `createDeferred`, and
 * appears in its topic's `partitions` only from then on (decision 0016).
 */
export class HostedTopics {
  readonly #byName = new Map<string, MutableTopic>();
  readonly #byId = new Map<Uuid, MutableTopic>();
  readonly #deferred = new Map<Uuid, Map<number, () => void>>();

  /** The topics that have at least one partition on this broker. */
  get all(): IterableIterator<HostedTopic> {
    return this.#byName.values();
  }

  *leaders(): IterableIterator<Partition> {
    for (const { partitions } of this.all) {
      for (const partition of partitions.values()) {
        if (partition instanceof Partition) yield partition;
      }
    }
  }

  byName(name: string): HostedTopic | undefined {
    return this.#byName.get(name);
  }

  byId(topicId: Uuid): HostedTopic | undefined {
    return this.#byId.get(topicId);
  }

  get(topicId: Uuid, partitionIndex: number): HostedPartition | undefined {
    const deferred = this.#deferred.get(topicId);
    const create = deferred?.get(partitionIndex);
    deferred?.delete(partitionIndex);
    create?.();
    return this.#byId.get(topicId)?.partitions.get(partitionIndex);
  }

  set({ topic: name, topicId, partitionIndex }: PartitionId, partition: HostedPartition): void {
    let topic = this.#byName.get(name);
    assert(
      topic === undefined || topic.topicId === topicId,
      "an older topic with the same name has been removed",
    );
    if (topic === undefined) {
      topic = { name, topicId, partitions: new Map() };
      this.#byName.set(name, topic);
      this.#byId.set(topicId, topic);
    }
    topic.partitions.set(partitionIndex, partition);
  }

  /** Removes a partition and returns it, or undefined if it was not hosted. */
  delete(name: string, partitionIndex: number): HostedPartition | undefined {
    const topic = this.#byName.get(name);
    const partition = topic?.partitions.get(partitionIndex);
    topic?.partitions.delete(partitionIndex);
    if (topic?.partitions.size === 0) {
      this.#byName.delete(name);
      this.#byId.delete(topic.topicId);
    }
    return partition;
  }

  /**
   * Registers a partition for lazy creation. `create` is called at most once and must `set` the
   * partition.
   */
  defer({ topicId, partitionIndex }: PartitionId, create: () => void): void {
    const deferred = this.#deferred.get(topicId) ?? new Map<number, () => void>();
    this.#deferred.set(topicId, deferred.set(partitionIndex, create));
  }

  isDeferred(topicId: Uuid, partitionIndex: number): boolean {
    return this.#deferred.get(topicId)?.has(partitionIndex) === true;
  }

  /** Creates all deferred partitions, yielding to the event loop between time slices. */
  async createDeferred(slice: TimeSlice): Promise<void> {
    for (const [topicId, deferred] of this.#deferred) {
      // Yield first, so that requests waiting for the new topic get their responses.
      await slice.next();
      for (const partitionIndex of deferred.keys()) {
        this.get(topicId, partitionIndex);
        if (slice.isOver) await slice.next();
      }
      this.#deferred.delete(topicId);
    }
  }

  /** Discards all deferred partitions without creating them. */
  dropDeferred(): void {
    for (const deferred of this.#deferred.values()) deferred.clear();
  }
}
