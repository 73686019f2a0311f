import type {
  GroupMember,
  GroupSummary,
  PartitionLag,
  PartitionSummary,
  Rated,
} from "../../api/types.ts";
import type { Group } from "../../../client/groups.ts";
import type { Reading } from "./reader.ts";

/** A group with its lag. */
export interface SampledGroup {
  readonly group: Group;
  readonly summary: Rated<GroupSummary>;
}

type Topics = ReadonlyMap<string, { readonly partitions: readonly PartitionSummary[] }>;

export function sampleGroup(
  group: Group,
  topics: Topics,
  reading: Reading,
  isCurrent: boolean,
): SampledGroup {
  const { groupId, state, type, coordinator, members, committedOffsets } = group;
  const names = topicsOf(group);
  let lag: number | null = null;
  let isLagComplete = true;
  let beyondEndCount = 0;
  for (const each of names.flatMap((topic) => topics.get(topic)?.partitions ?? [])) {
    const { topic, partition, logStartOffset, highWatermark } = each;
    const committedOffset = committedOffsets.get(topic)?.get(partition) ?? null;
    const partitionLag = lagOf(highWatermark, committedOffset);
    if (partitionLag !== null) lag = (lag ?? 0) + partitionLag;
    if (!isReported(each, reading)) isLagComplete = false;
    else if (committedOffset === null) isLagComplete &&= highWatermark === logStartOffset;
    else if (partitionLag === null) beyondEndCount += 1;
  }
  const summary = {
    groupId,
    state,
    type,
    coordinator,
    memberCount: members.length,
    topics: names,
    lag,
    isLagComplete: isLagComplete && beyondEndCount === 0,
    beyondEndCount,
    isCurrent,
  };
  return { group, summary };
}

/** Returns all partitions of the topics that a group has committed or is assigned, sorted by topic and index. */
export function partitionLagsOf(group: Group, topics: Topics): PartitionLag[] {
  const owners = new Map<string, Map<number, GroupMember>>();
  for (const member of group.members) {
    for (const { topic, partitions } of member.assignment) {
      const byPartition = owners.get(topic) ?? new Map<number, GroupMember>();
      for (const partition of partitions) byPartition.set(partition, member);
      owners.set(topic, byPartition);
    }
  }
  return topicsOf(group).flatMap((topic) => {
    const offsets = group.committedOffsets.get(topic) ?? new Map<number, number>();
    const members = owners.get(topic) ?? new Map<number, GroupMember>();
    const all = topics.get(topic)?.partitions ?? [];
    return [...new Set([...all.keys(), ...offsets.keys(), ...members.keys()])]
      .sort((a, b) => a - b)
      .map((partition) => {
        const committedOffset = offsets.get(partition) ?? null;
        const highWatermark = all[partition]?.highWatermark ?? null;
        const { memberId = null, clientId = null } = members.get(partition) ?? {};
        const lag = lagOf(highWatermark, committedOffset);
        return { topic, partition, committedOffset, highWatermark, lag, memberId, clientId };
      });
  });
}

/** Whether a partition's leader has just reported its high watermark. */
function isReported({ topic, partition, leader }: PartitionSummary, { brokers }: Reading): boolean {
  const broker = brokers.get(leader ?? -1);
  return broker?.offsets?.highWatermark.get(topic)?.has(partition) === true && !broker.isLate;
}

function topicsOf({ committedOffsets, members }: Group): string[] {
  const assigned = members.flatMap(({ assignment }) => assignment.map(({ topic }) => topic));
  return [...new Set([...committedOffsets.keys(), ...assigned])].sort();
}

function lagOf(highWatermark: number | null, committedOffset: number | null): number | null {
  if (highWatermark === null || committedOffset === null) return null;
  return committedOffset > highWatermark ? null : highWatermark - committedOffset;
}
