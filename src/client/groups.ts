import { APIS } from "../protocol/apis.ts";
import { codecFor } from "../protocol/codec/codec.ts";
import { errorName, ProtocolError } from "../protocol/errors/kafka-error.ts";
import { consumerProtocolAssignment } from "../protocol/messages/internal/consumer-protocol.ts";
import type { Broker } from "./cluster-client.ts";
import { ClusterError } from "./errors.ts";
import { readSharePositions } from "./share-offsets.ts";

/** Offsets by topic and partition. */
export type OffsetTable = ReadonlyMap<string, ReadonlyMap<number, number>>;

/** A group as its coordinator describes it. */
export interface Group extends Membership {
  readonly groupId: string;
  readonly state: string;
  readonly type: string;
  readonly coordinator: number;
  readonly committedOffsets: OffsetTable;
}

/** The members of a group, and how they got their partitions. */
export interface Membership {
  /** The partition assignor, such as "range". Null if the group has none now. */
  readonly assignor: string | null;
  /** The group epoch, and the one for which the target assignment was computed (KIP-848). Null for a classic group. */
  readonly epochs: { readonly group: number; readonly assignment: number } | null;
  readonly members: readonly GroupMember[];
}

/** A member of a group. */
export interface GroupMember {
  readonly memberId: string;
  /** `group.instance.id`, for a static member. */
  readonly instanceId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  readonly assignment: readonly TopicPartitions[];
  /** The assignment that the member is converging to (KIP-848). Null in a classic group. */
  readonly targetAssignment: readonly TopicPartitions[] | null;
  /** Null in a classic group. */
  readonly memberEpoch: number | null;
  /** The member's `group.protocol`. A migrating group has both. Null if the broker does not report it. */
  readonly protocol: "classic" | "consumer" | null;
}

/** Some partitions of one topic. */
export interface TopicPartitions {
  readonly topic: string;
  readonly partitions: readonly number[];
}

/** A group's part in one topic. */
export interface TopicGroup {
  readonly group: string;
  /** Whether a member has been assigned one of its partitions. */
  readonly hasMembers: boolean;
  /** The committed offsets. For a share group, those below which it has finished every record. */
  readonly offsets: readonly { readonly partition: number; readonly offset: number }[];
}

const NO_MEMBERS: Membership = { assignor: null, epochs: null, members: [] };
/** Indexed by the member type of ConsumerGroupDescribe (KIP-1099). */
const MEMBER_PROTOCOLS = ["classic", "consumer"] as const;

/** Reads all groups that a broker coordinates, with at most five requests. Throws ClusterError. */
export async function readGroups(broker: Broker): Promise<readonly Group[]> {
  const listing = await broker.send(APIS.listGroups, 5, { statesFilter: [], typesFilter: [] });
  if (listing.errorCode !== 0) {
    const message = `Cannot list the groups: ${errorName(listing.errorCode)}`;
    throw new ClusterError("INVALID_STATE", message);
  }
  // Before Kafka 3.8, all groups are classic and the response has no type.
  const groups = listing.groups.map(({ groupId, groupState, groupType }) => ({
    groupId,
    state: groupState,
    type: groupType.toLowerCase() || "classic",
  }));
  if (groups.length === 0) return [];
  const idsOf = (wanted: string) =>
    groups.filter(({ type }) => type === wanted).map(({ groupId }) => groupId);
  const [classic, consumer, share, offsets] = await Promise.all([
    describeClassicGroups(broker, idsOf("classic")),
    describeConsumerGroups(broker, idsOf("consumer")),
    describeShareGroups(broker, idsOf("share")),
    readCommittedOffsets(broker, groups),
  ]);
  const memberships = new Map([...classic, ...consumer, ...share]);
  return groups.map((group) => ({
    coordinator: broker.nodeId,
    committedOffsets: offsets.get(group.groupId) ?? new Map(),
    ...group,
    ...(memberships.get(group.groupId) ?? NO_MEMBERS),
  }));
}

/** Returns the groups with members or offsets on a topic. It leaves out what a broker cannot tell now. */
export async function readGroupsOfTopic(
  brokers: readonly Broker[],
  topic: string,
): Promise<TopicGroup[]> {
  const offsetsOf = async (broker: Broker, { groupId, type, committedOffsets }: Group) =>
    type === "share"
      ? (await readSharePositions(broker, groupId, brokers).catch(() => []))
          .filter((each) => each.topic === topic)
          .map(({ partition, offset }) => [partition, offset] as const)
      : [...(committedOffsets.get(topic) ?? [])];
  const read = async (broker: Broker): Promise<TopicGroup[]> =>
    Promise.all(
      (await readGroups(broker)).map(async (group) => ({
        group: group.groupId,
        hasMembers: group.members.some(({ assignment }) =>
          assignment.some((each) => each.topic === topic),
        ),
        offsets: (await offsetsOf(broker, group)).map(([partition, offset]) => ({
          partition,
          offset,
        })),
      })),
    );
  return (await Promise.allSettled(brokers.map(read)))
    .flatMap((result) => (result.status === "fulfilled" ? result.value : []))
    .filter(({ hasMembers, offsets }) => hasMembers || offsets.length > 0);
}

async function describeClassicGroups(
  { send }: Broker,
  groups: readonly string[],
): Promise<(readonly [string, Membership])[]> {
  if (groups.length === 0) return [];
  const response = await send(APIS.describeGroups, 5, {
    groups,
    includeAuthorizedOperations: false,
  });
  return response.groups.map(({ groupId, protocolType, protocolData, members }) => [
    groupId,
    {
      assignor: protocolData || null,
      epochs: null,
      members: members.map((member) => ({
        memberId: member.memberId,
        instanceId: member.groupInstanceId,
        clientId: member.clientId,
        clientHost: member.clientHost,
        assignment: protocolType === "consumer" ? decodeAssignment(member.memberAssignment) : [],
        targetAssignment: null,
        memberEpoch: null,
        protocol: "classic",
      })),
    },
  ]);
}

async function describeConsumerGroups(
  { send }: Broker,
  groupIds: readonly string[],
): Promise<(readonly [string, Membership])[]> {
  if (groupIds.length === 0) return [];
  const response = await send(APIS.consumerGroupDescribe, 1, {
    groupIds,
    includeAuthorizedOperations: false,
  });
  return response.groups.map(({ groupId, assignorName, groupEpoch, assignmentEpoch, members }) => [
    groupId,
    {
      assignor: assignorName || null,
      epochs: { group: groupEpoch, assignment: assignmentEpoch },
      members: members.map((member) => ({
        memberId: member.memberId,
        instanceId: member.instanceId,
        clientId: member.clientId,
        clientHost: member.clientHost,
        assignment: member.assignment.topicPartitions.map(withTopicName),
        targetAssignment: member.targetAssignment.topicPartitions.map(withTopicName),
        memberEpoch: member.memberEpoch,
        protocol: MEMBER_PROTOCOLS[member.memberType] ?? null,
      })),
    },
  ]);
}

async function describeShareGroups(
  { send }: Broker,
  groupIds: readonly string[],
): Promise<(readonly [string, Membership])[]> {
  if (groupIds.length === 0) return [];
  const request = { groupIds, includeAuthorizedOperations: false };
  const { groups } = await send(APIS.shareGroupDescribe, 1, request);
  return groups.map(({ groupId, assignorName, groupEpoch, assignmentEpoch, members }) => [
    groupId,
    {
      assignor: assignorName || null,
      epochs: { group: groupEpoch, assignment: assignmentEpoch },
      members: members.map(({ memberId, clientId, clientHost, memberEpoch, assignment }) => ({
        memberId,
        clientId,
        clientHost,
        memberEpoch,
        assignment: assignment.topicPartitions.map(withTopicName),
        instanceId: null,
        targetAssignment: null,
        protocol: null,
      })),
    },
  ]);
}

function withTopicName(entry: { topicName: string; partitions: number[] }): TopicPartitions {
  return { topic: entry.topicName, partitions: entry.partitions };
}

async function readCommittedOffsets(
  { send }: Broker,
  groups: readonly { readonly groupId: string }[],
): Promise<ReadonlyMap<string, OffsetTable>> {
  const response = await send(APIS.offsetFetch, 8, {
    groups: groups.map(({ groupId }) => ({ groupId, topics: null })),
  });
  return new Map(
    response.groups.map(({ groupId, topics }) => {
      const entries = topics.map(({ name, partitions }) => {
        const offsets = partitions
          .filter(({ errorCode, committedOffset }) => errorCode === 0 && committedOffset >= 0)
          .map((each) => [each.partitionIndex, Number(each.committedOffset)] as const);
        return [name, new Map(offsets)] as const;
      });
      return [groupId, new Map(entries)];
    }),
  );
}

/** Decodes the assignment that a group's leader wrote. It is empty during a rebalance, and may be any bytes. */
function decodeAssignment(bytes: Buffer): readonly TopicPartitions[] {
  if (bytes.length < 2) return [];
  try {
    // The first two bytes are the version. Later versions only add fields at the end.
    return codecFor(consumerProtocolAssignment, 0).decodePrefix(bytes, 2).assignedPartitions;
  } catch (error) {
    if (error instanceof ProtocolError) return [];
    throw error;
  }
}
