import type {
  GroupMember,
  GroupSummary,
  PartitionLag,
  PartitionSummary,
  Rated,
} from "../../api/types.ts";
import { droppedOf } from "./dropped.ts";
import type { GroupReading, Reading } from "./reader.ts";

/** A group with its lag. */
export interface SampledGroup {
  readonly group: GroupReading;
  readonly summary: Rated<GroupSummary>;
}

type Topics = ReadonlyMap<string, { readonly partitions: readonly PartitionSummary[] }>;

/** A group's committed offsets or start offsets, by topic and partition. Only a start offset comes with a lag. */
type Positions = ReadonlyMap<string, ReadonlyMap<number, Position>>;

interface Position {
  readonly offset: number;
  readonly lag?: number | null;
}

export function sampleGroup(
  group: GroupReading,
  topics: Topics,
  reading: Reading,
  isCurrent: boolean,
): SampledGroup {
  const { groupId, state, type, coordinator, members, shareOffsets } = group;
  const positions = positionsOf(group);
  const names = topicsOf(group, positions);
  let lag: number | null = null;
  let isLagComplete = shareOffsets !== null;
  let beyondEndCount = 0;
  for (const each of names.flatMap((topic) => topics.get(topic)?.partitions ?? [])) {
    const { topic, partition, logStartOffset, highWatermark } = each;
    const position = positions.get(topic)?.get(partition);
    const partitionLag = lagOf(highWatermark, position);
    if (partitionLag !== null) lag = (lag ?? 0) + partitionLag;
    if (!isReported(each, reading)) isLagComplete = false;
    else if (position === undefined) isLagComplete &&= highWatermark === logStartOffset;
    else if (partitionLag === null) {
      isLagComplete = false;
      if (position.offset > (highWatermark ?? Infinity)) beyondEndCount += 1;
    }
  }
  const summary = {
    groupId,
    state,
    type,
    coordinator,
    memberCount: members.length,
    topics: names,
    lag,
    isLagComplete,
    beyondEndCount,
    isCurrent,
    ...(type === "share" && { dropped: droppedOf(groupId, reading.drops) }),
  };
  return { group, summary };
}

/** Returns all partitions of the topics that a group has committed or is assigned, sorted by topic and index. */
export function partitionLagsOf(group: GroupReading, topics: Topics): PartitionLag[] {
  const positions = positionsOf(group);
  const owners = new Map<string, Map<number, GroupMember>>();
  for (const member of group.members) {
    for (const { topic, partitions } of member.assignment) {
      const byPartition = owners.get(topic) ?? new Map<number, GroupMember>();
      for (const partition of partitions) byPartition.set(partition, member);
      owners.set(topic, byPartition);
    }
  }
  return topicsOf(group, positions).flatMap((topic) => {
    const offsets = positions.get(topic) ?? new Map<number, Position>();
    const members = owners.get(topic) ?? new Map<number, GroupMember>();
    const all = topics.get(topic)?.partitions ?? [];
    return [...new Set([...all.keys(), ...offsets.keys(), ...members.keys()])]
      .sort((a, b) => a - b)
      .map((partition) => {
        const committedOffset = offsets.get(partition)?.offset ?? null;
        const highWatermark = all[partition]?.highWatermark ?? null;
        const { memberId = null, clientId = null } = members.get(partition) ?? {};
        const lag = lagOf(highWatermark, offsets.get(partition));
        return { topic, partition, committedOffset, highWatermark, lag, memberId, clientId };
      });
  });
}

/** Whether a partition's leader has just reported its high watermark. */
function isReported({ topic, partition, leader }: PartitionSummary, { brokers }: Reading): boolean {
  const broker = brokers.get(leader ?? -1);
  return broker?.offsets?.highWatermark.get(topic)?.has(partition) === true && !broker.isLate;
}

function positionsOf({ committedOffsets, shareOffsets }: GroupReading): Positions {
  const positions = new Map<string, Map<number, Position>>();
  const ofTopic = (topic: string) => positions.getOrInsertComputed(topic, () => new Map());
  for (const [topic, offsets] of committedOffsets) {
    const partitions = ofTopic(topic);
    for (const [partition, offset] of offsets) partitions.set(partition, { offset });
  }
  for (const { topic, partition, startOffset, lag } of shareOffsets ?? [])
    ofTopic(topic).set(partition, { offset: startOffset, lag });
  return positions;
}

function topicsOf({ members }: GroupReading, positions: Positions): string[] {
  const assigned = members.flatMap(({ assignment }) => assignment.map(({ topic }) => topic));
  return [...new Set([...positions.keys(), ...assigned])].sort();
}

function lagOf(highWatermark: number | null, position: Position | undefined): number | null {
  if (position?.lag !== undefined) return position.lag;
  if (highWatermark === null || position === undefined) return null;
  return position.offset > highWatermark ? null : highWatermark - position.offset;
}
