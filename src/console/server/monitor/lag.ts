import type { GroupMember, GroupSummary, PartitionLag, PartitionSummary } from "../../api/types.ts";
import type { Group } from "../../../client/groups.ts";

/** A group with its lag. */
export interface SampledGroup {
  readonly group: Group;
  readonly summary: GroupSummary;
}

type Topics = ReadonlyMap<string, { readonly partitions: readonly PartitionSummary[] }>;

export function sampleGroup(group: Group, topics: Topics): SampledGroup {
  const { groupId, state, type, coordinator, members, committedOffsets } = group;
  let lag: number | null = null;
  for (const [topic, offsets] of committedOffsets) {
    const partitions = topics.get(topic)?.partitions ?? [];
    for (const [partition, committedOffset] of offsets) {
      const partitionLag = lagOf(partitions[partition]?.highWatermark ?? null, committedOffset);
      if (partitionLag !== null) lag = (lag ?? 0) + partitionLag;
    }
  }
  const memberCount = members.length;
  const summary = { groupId, state, type, coordinator, memberCount, topics: topicsOf(group), lag };
  return { group, summary };
}

/** Returns the partitions that a group has committed or is assigned, sorted by topic and index. */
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
    return [...new Set([...offsets.keys(), ...members.keys()])]
      .sort((a, b) => a - b)
      .map((partition) => {
        const committedOffset = offsets.get(partition) ?? null;
        const highWatermark = topics.get(topic)?.partitions[partition]?.highWatermark ?? null;
        const { memberId = null, clientId = null } = members.get(partition) ?? {};
        const lag = lagOf(highWatermark, committedOffset);
        return { topic, partition, committedOffset, highWatermark, lag, memberId, clientId };
      });
  });
}

function topicsOf({ committedOffsets, members }: Group): string[] {
  const assigned = members.flatMap(({ assignment }) => assignment.map(({ topic }) => topic));
  return [...new Set([...committedOffsets.keys(), ...assigned])].sort();
}

function lagOf(highWatermark: number | null, committedOffset: number | null): number | null {
  if (highWatermark === null || committedOffset === null) return null;
  // The two offsets come from different requests, so the commit may be the newer one.
  return Math.max(0, highWatermark - committedOffset);
}
