import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import { type ConsumerGroupState, consumerGroupState } from "./consumer/describe.ts";
import {
  type ClassicGroup,
  EMPTY_ASSIGNMENT,
  type GroupState,
  metadataOf,
} from "./shard/classic-group.ts";
import type { GroupsState } from "./shard/state.ts";
import { shareGroupState } from "./share/describe.ts";

/**
 * The state and type filters of a ListGroups request. Matching is case-insensitive, and an empty
 * list matches all groups.
 */
export interface GroupFilter {
  readonly states: readonly string[];
  readonly types: readonly string[];
}

export interface GroupListing {
  readonly groupId: string;
  /** The group's protocol type, or the empty string for a simple group. */
  readonly protocolType: string;
  readonly groupState: GroupState | ConsumerGroupState;
  readonly groupType: "classic" | "consumer" | "share";
}

export interface GroupDescription {
  readonly groupState: GroupState;
  readonly protocolType: string;
  /**
   * The selected protocol's name. Like the members' metadata, it is empty unless the group is
   * Stable.
   */
  readonly protocolData: string;
  readonly members: readonly DescribedMember[];
}

export interface DescribedMember {
  readonly memberId: string;
  readonly groupInstanceId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  readonly memberMetadata: Buffer;
  readonly memberAssignment: Buffer;
}

/** A group's size and committed offsets, for the metrics. */
export interface GroupProgress {
  readonly groupId: string;
  readonly memberCount: number;
  readonly topics: readonly {
    readonly topic: string;
    readonly offsets: readonly { readonly partitionIndex: number; readonly offset: number }[];
  }[];
}

/** Lists the groups of one shard that match the filter, using the committed state. */
export function listGroups(state: GroupsState, filter: GroupFilter): readonly GroupListing[] {
  const states = new Set(filter.states.map((name) => name.trim().toLowerCase()));
  const types = new Set(filter.types.map((name) => name.trim().toLowerCase()));
  const all: GroupListing[] = [];
  for (const [groupId, group] of state.groups.committedEntries()) {
    const protocolType = group.protocolType ?? "";
    all.push({ groupId, protocolType, groupState: group.state, groupType: "classic" });
  }
  for (const [groupId, group] of state.consumerGroups.committedEntries()) {
    const groupState = consumerGroupState(group);
    all.push({ groupId, protocolType: "consumer", groupState, groupType: "consumer" });
  }
  for (const [groupId, group] of state.shareGroups.committedEntries()) {
    const groupState = shareGroupState(group);
    all.push({ groupId, protocolType: "share", groupState, groupType: "share" });
  }
  return all.filter(
    ({ groupState, groupType }) =>
      (states.size === 0 || states.has(groupState.toLowerCase())) &&
      (types.size === 0 || types.has(groupType)),
  );
}

/** Lists the groups of one shard with their offsets, using the committed state. */
export function listProgress(state: GroupsState): readonly GroupProgress[] {
  const groups = [
    ...state.groups.committedEntries(),
    ...state.consumerGroups.committedEntries(),
    ...state.shareGroups.committedEntries(),
  ];
  return groups.map(([groupId, group]) => ({
    groupId,
    memberCount: group.members.size,
    topics: Array.from(
      state.offsets.getCommitted(groupId)?.committedEntries() ?? [],
      ([topic, partitions]) => ({
        topic,
        offsets: Array.from(partitions.committedEntries(), ([partitionIndex, { offset }]) => ({
          partitionIndex,
          offset: Number(offset),
        })),
      }),
    ),
  }));
}

/**
 * Describes one group as of the high watermark of its `__consumer_offsets` partition. Returns null
 * if the group does not exist. Throws KafkaError GROUP_ID_NOT_FOUND for another type of group.
 */
export function describeGroup(state: GroupsState, groupId: string): GroupDescription | null {
  if (!state.hasCommittedGroup(groupId)) return null;
  const group = state.groups.getCommitted(groupId);
  if (group === undefined) {
    throw new KafkaError("GROUP_ID_NOT_FOUND", `Group ${groupId} is not a classic group.`);
  }
  const isStable = group.state === "Stable";
  return {
    groupState: group.state,
    protocolType: group.protocolType ?? "",
    protocolData: isStable ? (group.protocolName ?? "") : "",
    members: describeMembers(group, isStable),
  };
}

function describeMembers(group: ClassicGroup, isStable: boolean): readonly DescribedMember[] {
  return [...group.members.values()].map((member) => ({
    memberId: member.memberId,
    groupInstanceId: member.groupInstanceId,
    clientId: member.clientId,
    clientHost: member.clientHost,
    memberMetadata: isStable ? metadataOf(member, group.protocolName) : EMPTY_ASSIGNMENT,
    memberAssignment: member.assignment,
  }));
}
