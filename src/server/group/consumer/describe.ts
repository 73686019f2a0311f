import { KafkaError } from "../../../protocol/errors/kafka-error.ts";
import type { ConsumerGroupDescribeResponse } from "../../../protocol/messages/69-consumer-group-describe.ts";
import type { MetadataImage } from "../../metadata/image.ts";
import {
  type ConsumerGroup,
  INITIAL_ASSIGNMENT,
  isReconciled,
  ownedBy,
} from "../shard/consumer-group.ts";
import type { AssignorName } from "../shard/consumer-options.ts";
import { type PartitionKey, toTopicPartitions } from "../shard/partition-keys.ts";
import type { GroupsState } from "../shard/state.ts";
import { selectAssignor } from "./target-assignment.ts";

/**
 * The states of a consumer group. It is Assigning while its target assignment is stale, and
 * Reconciling until every member has reached that assignment.
 */
export type ConsumerGroupState = "Empty" | "Assigning" | "Reconciling" | "Stable";

export type ConsumerGroupDescription = Pick<
  ConsumerGroupDescribeResponse["groups"][number],
  "groupState" | "groupEpoch" | "assignmentEpoch" | "assignorName" | "members"
>;

/** The codes for a member's protocol in ConsumerGroupDescribe (KIP-1099). */
const MEMBER_TYPES = { classic: 0, consumer: 1 } as const;

/** Returns the state of a group as of the last commit. */
export function consumerGroupState(group: ConsumerGroup): ConsumerGroupState {
  const assignments = [...group.currentAssignments.committedEntries()];
  if (assignments.length === 0) return "Empty";
  const { assignmentEpoch } = group.targetMetadata.getCommitted();
  if (assignmentEpoch < group.metadata.getCommitted().epoch) return "Assigning";
  return assignments.every(([, current]) => isReconciled(current, assignmentEpoch))
    ? "Stable"
    : "Reconciling";
}

/** Describes a consumer group as of the last commit. Throws KafkaError GROUP_ID_NOT_FOUND. */
export function describeConsumerGroup(
  state: GroupsState,
  groupId: string,
  image: MetadataImage,
  assignors: readonly AssignorName[],
): ConsumerGroupDescription {
  const group = state.consumerGroups.getCommitted(groupId);
  if (group === undefined) {
    const problem = state.hasCommittedGroup(groupId) ? "is not a consumer group" : "not found";
    throw new KafkaError("GROUP_ID_NOT_FOUND", `Group ${groupId} ${problem}.`);
  }
  const members = [...group.members.committedEntries()];
  return {
    groupState: consumerGroupState(group),
    groupEpoch: group.metadata.getCommitted().epoch,
    assignmentEpoch: group.targetMetadata.getCommitted().assignmentEpoch,
    assignorName: selectAssignor(members, assignors),
    members: members.map(([memberId, member]) => {
      const current = group.currentAssignments.getCommitted(memberId) ?? INITIAL_ASSIGNMENT;
      return {
        memberId,
        instanceId: member.instanceId,
        rackId: member.rackId,
        memberEpoch: current.memberEpoch,
        clientId: member.clientId,
        clientHost: member.clientHost,
        subscribedTopicNames: [...member.topicNames].sort(),
        subscribedTopicRegex: member.regex,
        assignment: describePartitions(ownedBy(current), image),
        targetAssignment: describePartitions(
          group.targetAssignments.getCommitted(memberId) ?? [],
          image,
        ),
        memberType: member.classic === null ? MEMBER_TYPES.consumer : MEMBER_TYPES.classic,
      };
    }),
  };
}

/** Lists partitions by topic, without those of deleted topics. */
export function describePartitions(
  keys: Iterable<PartitionKey>,
  image: MetadataImage,
): ConsumerGroupDescription["members"][number]["assignment"] {
  const topicPartitions = toTopicPartitions(keys).flatMap(({ topicId, partitions }) => {
    const topicName = image.topicsById.get(topicId)?.name;
    return topicName === undefined ? [] : [{ topicId, topicName, partitions }];
  });
  return { topicPartitions };
}
