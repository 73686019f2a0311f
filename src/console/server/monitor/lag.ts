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
  for (const each of names.flatMap((topic) => topics.get(topic)?.partitions ?? [])) {
    const { topic, partition, logStartOffset, highWatermark } = each;
    const partitionLag = lagOf(highWatermark, committedOffsets.get(topic)?.get(partition) ?? null);
    if (partitionLag !== null) lag = (lag ?? 0) + partitionLag;
    const isEmpty = highWatermark !== null && highWatermark === logStartOffset;
    isLagComplete &&= isReported(each, reading) && (partitionLag !== null || isEmpty);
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
  return (
    brokers
      .get(leader ?? -1)
      ?.offsets?.highWatermark.get(topic)
      ?.get(partition) !== undefined
  );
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
