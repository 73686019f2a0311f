import type { ClassicGroup } from "./classic-group.ts";
import type { CommittedOffset } from "./records.ts";
import { TimelineMap, type Timeline } from "../coordinator/timeline.ts";

type PartitionOffsets = TimelineMap<number, CommittedOffset>;
type TopicOffsetsMap = TimelineMap<string, PartitionOffsets>;

/**
 * The groups and committed offsets of one __consumer_offsets partition. Offsets expire by
 * retention, and an empty group is deleted with its last offset.
 */
export class GroupsState {
  readonly #timeline: Timeline;
  readonly groups: TimelineMap<string, ClassicGroup>;
  /** Committed offsets by group id, topic and partition. Nested maps are never empty. */
  readonly offsets: TimelineMap<string, TopicOffsetsMap>;

  constructor(timeline: Timeline) {
    this.#timeline = timeline;
    this.groups = new TimelineMap(timeline);
    this.offsets = new TimelineMap(timeline);
  }

  offset(groupId: string, topic: string, partitionIndex: number): CommittedOffset | undefined {
    return this.offsets.get(groupId)?.get(topic)?.get(partitionIndex);
  }

  setOffset(groupId: string, topic: string, partitionIndex: number, value: CommittedOffset): void {
    let topics = this.offsets.get(groupId);
    if (topics === undefined) {
      topics = new TimelineMap(this.#timeline);
      this.offsets.set(groupId, topics);
    }
    let partitions = topics.get(topic);
    if (partitions === undefined) {
      partitions = new TimelineMap(this.#timeline);
      topics.set(topic, partitions);
    }
    partitions.set(partitionIndex, value);
  }

  deleteOffset(groupId: string, topic: string, partitionIndex: number): void {
    const topics = this.offsets.get(groupId);
    const partitions = topics?.get(topic);
    if (topics === undefined || partitions === undefined) return;
    partitions.delete(partitionIndex);
    if (partitions.size === 0) topics.delete(topic);
    if (topics.size === 0) this.offsets.delete(groupId);
  }
}
