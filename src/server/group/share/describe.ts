import { KafkaError } from "../../../protocol/errors/kafka-error.ts";
import type { ShareGroupDescribeResponse } from "../../../protocol/messages/77-share-group-describe.ts";
import type { MetadataImage } from "../../metadata/image.ts";
import { describePartitions } from "../consumer/describe.ts";
import { JOIN_EPOCH } from "../shard/consumer-group.ts";
import type { ShareGroup } from "../shard/share-group.ts";
import type { GroupsState } from "../shard/state.ts";

export type ShareGroupDescription = Pick<
  ShareGroupDescribeResponse["groups"][number],
  "groupState" | "groupEpoch" | "assignmentEpoch" | "assignorName" | "members"
>;

/** Returns the state of a group as of the last commit. */
export function shareGroupState(group: ShareGroup): "Empty" | "Stable" {
  return group.members.committedEntries().next().done === true ? "Empty" : "Stable";
}

/** Describes a share group as of the last commit. Throws KafkaError GROUP_ID_NOT_FOUND. */
export function describeShareGroup(
  state: GroupsState,
  groupId: string,
  image: MetadataImage,
): ShareGroupDescription {
  const group = state.shareGroups.getCommitted(groupId);
  if (group === undefined) {
    const problem = state.hasCommittedGroup(groupId) ? "is not a share group" : "not found";
    throw new KafkaError("GROUP_ID_NOT_FOUND", `Group ${groupId} ${problem}.`);
  }
  return {
    groupState: shareGroupState(group),
    groupEpoch: group.metadata.getCommitted().epoch,
    assignmentEpoch: group.targetMetadata.getCommitted().assignmentEpoch,
    assignorName: "simple",
    members: Array.from(group.members.committedEntries(), ([memberId, member]) => {
      const current = group.currentAssignments.getCommitted(memberId);
      return {
        memberId,
        rackId: member.rackId,
        memberEpoch: current?.memberEpoch ?? JOIN_EPOCH,
        clientId: member.clientId,
        clientHost: member.clientHost,
        subscribedTopicNames: [...member.topicNames].sort(),
        assignment: describePartitions(current?.assigned ?? [], image),
      };
    }),
  };
}
