import type { ClassicGroup } from "./classic-group.ts";
import { ConsumerGroup } from "./consumer-group.ts";
import type { CommittedOffset } from "./records.ts";
import { ShareGroup } from "./share-group.ts";
import { TimelineMap, type Timeline } from "../../coordinator/timeline.ts";

/** Identifies a group's offset for one partition. It is the key of the offset's records. */
export interface OffsetKey {
  readonly groupId: string;
  readonly topic: string;
  readonly partitionIndex: number;
}

/** An offset that a producer has committed in a transaction whose marker has not arrived yet. */
export interface PendingOffset {
  readonly producerId: number;
  readonly value: CommittedOffset;
  /**
   * Whether a later record for the same key has already taken effect, so that this offset never
   * will. Compaction keeps the last record of a key wherever its marker is, so the order of the
   * records must decide, or the offset would change when a compacted log is loaded.
   */
  readonly isSuperseded: boolean;
}

/** Values by group id, topic and partition. Nested maps are never empty. */
type OffsetTable<V> = TimelineMap<string, TimelineMap<string, TimelineMap<number, V>>>;

const NO_PENDING_OFFSETS: readonly PendingOffset[] = [];

/**
 * The groups and offsets of one __consumer_offsets partition. Offsets expire by retention, and an
 * empty group is deleted with its last offset.
 */
export class GroupsState {
  readonly #timeline: Timeline;
  /** The classic groups. A group id is in at most one of the three tables of groups. */
  readonly groups: TimelineMap<string, ClassicGroup>;
  readonly consumerGroups: TimelineMap<string, ConsumerGroup>;
  readonly shareGroups: TimelineMap<string, ShareGroup>;
  readonly offsets: OffsetTable<CommittedOffset>;
  /** The pending offsets of each key in log order, at most one per producer. Never an empty list. */
  readonly pendingOffsets: OffsetTable<readonly PendingOffset[]>;
  /** The keys that each producer has written in its open transaction, including deleted ones. */
  readonly #keysByProducer: TimelineMap<number, OffsetTable<OffsetKey>>;

  constructor(timeline: Timeline) {
    this.#timeline = timeline;
    this.groups = new TimelineMap(timeline);
    this.consumerGroups = new TimelineMap(timeline);
    this.shareGroups = new TimelineMap(timeline);
    this.offsets = new TimelineMap(timeline);
    this.pendingOffsets = new TimelineMap(timeline);
    this.#keysByProducer = new TimelineMap(timeline);
  }

  /** Returns the group with this id, if it is of a type that commits offsets. */
  findGroup(groupId: string): ClassicGroup | ConsumerGroup | undefined {
    return this.groups.get(groupId) ?? this.consumerGroups.get(groupId);
  }

  /** Returns a consumer group. If necessary it is created, in place of any other group. */
  ensureConsumerGroup(groupId: string): ConsumerGroup {
    let group = this.consumerGroups.get(groupId);
    if (group === undefined) {
      group = new ConsumerGroup(groupId, this.#timeline);
      this.releaseGroupId(groupId);
      this.consumerGroups.set(groupId, group);
    }
    return group;
  }

  /** Returns a share group. If necessary it is created, in place of any other group. */
  ensureShareGroup(groupId: string): ShareGroup {
    let group = this.shareGroups.get(groupId);
    if (group === undefined) {
      group = new ShareGroup(groupId, this.#timeline);
      this.releaseGroupId(groupId);
      this.shareGroups.set(groupId, group);
    }
    return group;
  }

  /** Removes the group whose id a new group takes. Compaction may have removed its tombstone. */
  releaseGroupId(groupId: string): void {
    for (const table of [this.groups, this.consumerGroups, this.shareGroups]) table.delete(groupId);
  }

  /** Whether a group of any type had this id at the last commit. */
  hasCommittedGroup(groupId: string): boolean {
    const tables = [this.groups, this.consumerGroups, this.shareGroups];
    return tables.some((table) => table.getCommitted(groupId) !== undefined);
  }

  pending({ groupId, topic, partitionIndex }: OffsetKey): readonly PendingOffset[] {
    return this.pendingOffsets.get(groupId)?.get(topic)?.get(partitionIndex) ?? NO_PENDING_OFFSETS;
  }

  /** Returns the committed offset and the pending offsets of a key: all that a tombstone deletes. */
  storedOffsets(key: OffsetKey): CommittedOffset[] {
    const committed = this.offsets.get(key.groupId)?.get(key.topic)?.get(key.partitionIndex);
    const pending = this.pending(key).map(({ value }) => value);
    return committed === undefined ? pending : [committed, ...pending];
  }

  /** Whether the group has a committed or pending offset. */
  hasOffsets(groupId: string): boolean {
    return this.offsets.has(groupId) || this.pendingOffsets.has(groupId);
  }

  /** Lists the topics for which the group has a committed or pending offset. */
  topicsOf(groupId: string): Set<string> {
    return unionOfKeys(this.offsets.get(groupId), this.pendingOffsets.get(groupId));
  }

  /** Lists the partitions of a topic for which the group has a committed or pending offset. */
  partitionsOf(groupId: string, topic: string): Set<number> {
    return unionOfKeys(
      this.offsets.get(groupId)?.get(topic),
      this.pendingOffsets.get(groupId)?.get(topic),
    );
  }

  /** Applies an offset that was committed outside a transaction. */
  setOffset(key: OffsetKey, value: CommittedOffset): void {
    this.#set(this.offsets, key, value);
    const pending = this.pending(key);
    if (pending.length > 0) this.#setPending(key, pending.map(superseded));
  }

  /** Adds an offset to a producer's open transaction, replacing its earlier one for the key. */
  addPendingOffset(key: OffsetKey, value: CommittedOffset, producerId: number): void {
    const others = this.pending(key).filter((pending) => pending.producerId !== producerId);
    this.#setPending(key, [...others, { producerId, value, isSuperseded: false }]);
    this.#set(this.#child(this.#keysByProducer, producerId), key, key);
  }

  /** Deletes the committed offset and all pending offsets of a key. */
  deleteOffset(key: OffsetKey): void {
    deleteFrom(this.offsets, key);
    deleteFrom(this.pendingOffsets, key);
  }

  /**
   * Applies a producer's pending offsets if its transaction commits, and discards them otherwise
   * (invariant `transactional-offsets-atomic`). Does nothing if the producer has none.
   */
  completeTransaction(producerId: number, isCommit: boolean): void {
    for (const [, topics] of this.#keysByProducer.get(producerId)?.entries() ?? []) {
      for (const [, partitions] of topics.entries()) {
        for (const [, key] of partitions.entries()) this.#completeOffset(key, producerId, isCommit);
      }
    }
    this.#keysByProducer.delete(producerId);
  }

  #completeOffset(key: OffsetKey, producerId: number, isCommit: boolean): void {
    const pending = this.pending(key);
    const index = pending.findIndex((offset) => offset.producerId === producerId);
    const completed = pending[index];
    if (completed === undefined) return;
    const takesEffect = isCommit && !completed.isSuperseded;
    if (takesEffect) this.#set(this.offsets, key, completed.value);
    const earlier = pending.slice(0, index);
    const later = pending.slice(index + 1);
    this.#setPending(key, [...(takesEffect ? earlier.map(superseded) : earlier), ...later]);
  }

  #setPending(key: OffsetKey, pending: readonly PendingOffset[]): void {
    if (pending.length === 0) deleteFrom(this.pendingOffsets, key);
    else this.#set(this.pendingOffsets, key, pending);
  }

  #set<V>(table: OffsetTable<V>, { groupId, topic, partitionIndex }: OffsetKey, value: V): void {
    this.#child(this.#child(table, groupId), topic).set(partitionIndex, value);
  }

  /** Returns the nested map under `key`, creating it if necessary. */
  #child<K, ChildKey, V>(
    parent: TimelineMap<K, TimelineMap<ChildKey, V>>,
    key: K,
  ): TimelineMap<ChildKey, V> {
    let child = parent.get(key);
    if (child === undefined) {
      child = new TimelineMap(this.#timeline);
      parent.set(key, child);
    }
    return child;
  }
}

function superseded({ producerId, value }: PendingOffset): PendingOffset {
  return { producerId, value, isSuperseded: true };
}

function deleteFrom<V>(table: OffsetTable<V>, { groupId, topic, partitionIndex }: OffsetKey): void {
  const topics = table.get(groupId);
  const partitions = topics?.get(topic);
  if (topics === undefined || partitions === undefined) return;
  partitions.delete(partitionIndex);
  if (partitions.size === 0) topics.delete(topic);
  if (topics.size === 0) table.delete(groupId);
}

function unionOfKeys<K>(...maps: readonly ({ keys(): Iterable<K> } | undefined)[]): Set<K> {
  return new Set(maps.flatMap((map) => [...(map?.keys() ?? [])]));
}
