import { must } from "../../../base/assert.ts";
import type { Uuid } from "../../../base/ids.ts";
import {
  consumerGroupMemberMetadataKey as memberKey,
  consumerGroupMetadataKey as groupKey,
} from "../../../protocol/messages/internal/consumer-group.ts";
import * as schemas from "../../../protocol/messages/internal/share-group.ts";
import type { KeyValue } from "../../coordinator/core.ts";
import { keyTypeOf } from "../../coordinator/versioned-record.ts";
import { MEMBER_STATES } from "./consumer-group.ts";
import { recordCodec, targetAssignmentCodec, targetMetadataCodec } from "./consumer-records.ts";
import type { GroupMetadata, ModernMember } from "./modern-group.ts";
import { toPartitionKeys, toTopicPartitions } from "./partition-keys.ts";
import type { ShareAssignment, ShareGroupChange, StatePartitions } from "./share-group.ts";

/** A __consumer_offsets record of a share group. */
export interface ShareGroupRecord {
  readonly kind: "share";
  readonly groupId: string;
  readonly change: ShareGroupChange;
}

const MEMBER = recordCodec({
  keyType: 10,
  key: memberKey,
  value: schemas.shareGroupMemberMetadataValue,
  store: ({ topicNames, ...rest }: ModernMember) => ({
    subscribedTopicNames: [...topicNames].sort(),
    ...rest,
  }),
  load: ({ rackId, clientId, clientHost, subscribedTopicNames }): ModernMember => ({
    rackId,
    clientId,
    clientHost,
    topicNames: new Set(subscribedTopicNames),
  }),
});

const GROUP = recordCodec({
  keyType: 11,
  key: groupKey,
  value: schemas.shareGroupMetadataValue,
  store: (value: GroupMetadata) => value,
  load: ({ epoch, metadataHash }) => ({ epoch, metadataHash }),
});

const TARGET_METADATA = targetMetadataCodec(12);
const TARGET_ASSIGNMENT = targetAssignmentCodec(13);

const CURRENT_ASSIGNMENT = recordCodec({
  keyType: 14,
  key: memberKey,
  value: schemas.shareGroupCurrentMemberAssignmentValue,
  store: ({ assigned, ...epochs }: ShareAssignment) => ({
    state: MEMBER_STATES.indexOf("stable"),
    assignedPartitions: toTopicPartitions(assigned),
    ...epochs,
  }),
  load: ({ memberEpoch, previousMemberEpoch, assignedPartitions }): ShareAssignment => ({
    memberEpoch,
    previousMemberEpoch,
    assigned: new Set(toPartitionKeys(assignedPartitions)),
  }),
});

const STATE_PARTITIONS = recordCodec({
  keyType: 15,
  key: groupKey,
  value: schemas.shareGroupStatePartitionMetadataValue,
  store: ({ initializing, initialized, deleting, topicNames }: StatePartitions) => {
    const named = <Topic extends { topicId: Uuid }>(topic: Topic) => ({
      topicName: must(topicNames.get(topic.topicId), "a topic with share state must have a name"),
      ...topic,
    });
    return {
      initializingTopics: toTopicPartitions(initializing).map(named),
      initializedTopics: toTopicPartitions(initialized).map(named),
      deletingTopics: Array.from(deleting, (topicId) => named({ topicId })),
    };
  },
  load: ({ initializingTopics, initializedTopics, deletingTopics }): StatePartitions => {
    const topics = [...initializingTopics, ...initializedTopics, ...deletingTopics];
    return {
      initializing: new Set(toPartitionKeys(initializingTopics)),
      initialized: new Set(toPartitionKeys(initializedTopics)),
      deleting: new Set(deletingTopics.map(({ topicId }) => topicId)),
      topicNames: new Map(topics.map(({ topicId, topicName }) => [topicId, topicName])),
    };
  },
});

export function encodeShareGroupRecord({ groupId, change }: ShareGroupRecord): KeyValue {
  switch (change.kind) {
    case "member":
      return MEMBER.encode({ groupId, memberId: change.memberId }, change.value);
    case "epoch":
      return GROUP.encode({ groupId }, change.value);
    case "targetMetadata":
      return TARGET_METADATA.encode({ groupId }, change.value);
    case "targetAssignment":
      return TARGET_ASSIGNMENT.encode({ groupId, memberId: change.memberId }, change.value);
    case "currentAssignment":
      return CURRENT_ASSIGNMENT.encode({ groupId, memberId: change.memberId }, change.value);
    case "statePartitions":
      return STATE_PARTITIONS.encode({ groupId }, change.value);
  }
}

/** Decodes a record, or returns null if it is not of a share group. Throws ProtocolError. */
export function decodeShareGroupRecord(record: KeyValue): ShareGroupRecord | null {
  const change = decodeChange(record);
  return change === null ? null : { kind: "share", groupId: change.groupId, change };
}

function decodeChange(record: KeyValue): (ShareGroupChange & { readonly groupId: string }) | null {
  switch (keyTypeOf(record.key)) {
    case MEMBER.keyType:
      return { kind: "member", ...MEMBER.decode(record) };
    case GROUP.keyType:
      return { kind: "epoch", ...GROUP.decode(record) };
    case TARGET_METADATA.keyType:
      return { kind: "targetMetadata", ...TARGET_METADATA.decode(record) };
    case TARGET_ASSIGNMENT.keyType:
      return { kind: "targetAssignment", ...TARGET_ASSIGNMENT.decode(record) };
    case CURRENT_ASSIGNMENT.keyType:
      return { kind: "currentAssignment", ...CURRENT_ASSIGNMENT.decode(record) };
    case STATE_PARTITIONS.keyType:
      return { kind: "statePartitions", ...STATE_PARTITIONS.decode(record) };
    default:
      return null;
  }
}
