import {
  array,
  bytes,
  exactInt64,
  type Infer,
  int32,
  int64,
  int8,
  message,
  string,
  struct,
  uuid,
} from "../../codec/schema.ts";

/** Kafka's ConsumerGroupMetadataKey. */
export const consumerGroupMetadataKey = message(
  "ConsumerGroupMetadataKey",
  { apiKey: 3, versions: "0" },
  { groupId: string() },
);

/** Kafka's ConsumerGroupMetadataValue. */
export const consumerGroupMetadataValue = message(
  "ConsumerGroupMetadataValue",
  { apiKey: 3, versions: "0", flexible: "0+" },
  { epoch: int32(), metadataHash: exactInt64({ default: 0n, tag: 0 }) },
);

/** Kafka's ConsumerGroupPartitionMetadataKey. */
export const consumerGroupPartitionMetadataKey = message(
  "ConsumerGroupPartitionMetadataKey",
  { apiKey: 4, versions: "0" },
  { groupId: string() },
);

/** Kafka's ConsumerGroupMemberMetadataKey. */
export const consumerGroupMemberMetadataKey = message(
  "ConsumerGroupMemberMetadataKey",
  { apiKey: 5, versions: "0" },
  { groupId: string(), memberId: string() },
);

/** Kafka's ConsumerGroupMemberMetadataValue. */
export const consumerGroupMemberMetadataValue = message(
  "ConsumerGroupMemberMetadataValue",
  { apiKey: 5, versions: "0", flexible: "0+" },
  {
    instanceId: string({ nullable: true }),
    rackId: string({ nullable: true }),
    clientId: string(),
    clientHost: string(),
    subscribedTopicNames: array(string()),
    subscribedTopicRegex: string({ nullable: true }),
    rebalanceTimeoutMs: int32({ default: -1 }),
    serverAssignor: string({ nullable: true }), // If omitted, this encodes as a struct of defaults, as in Kafka's generated classes. Pass null for no value.
    classicMemberMetadata: struct(
      {
        sessionTimeoutMs: int32(),
        supportedProtocols: array({ name: string(), metadata: bytes() }),
      },
      { nullable: true, tag: 0 },
    ),
  },
);

export type ConsumerGroupMemberMetadataValue = Infer<typeof consumerGroupMemberMetadataValue>;

/** Kafka's ConsumerGroupTargetAssignmentMetadataKey. */
export const consumerGroupTargetAssignmentMetadataKey = message(
  "ConsumerGroupTargetAssignmentMetadataKey",
  { apiKey: 6, versions: "0" },
  { groupId: string() },
);

/** Kafka's ConsumerGroupTargetAssignmentMetadataValue. */
export const consumerGroupTargetAssignmentMetadataValue = message(
  "ConsumerGroupTargetAssignmentMetadataValue",
  { apiKey: 6, versions: "0", flexible: "0+" },
  { assignmentEpoch: int32(), assignmentTimestamp: int64({ default: 0, ignorable: true, tag: 0 }) },
);

/** Kafka's ConsumerGroupTargetAssignmentMemberKey. */
export const consumerGroupTargetAssignmentMemberKey = message(
  "ConsumerGroupTargetAssignmentMemberKey",
  { apiKey: 7, versions: "0" },
  { groupId: string(), memberId: string() },
);

/** Kafka's ConsumerGroupTargetAssignmentMemberValue. */
export const consumerGroupTargetAssignmentMemberValue = message(
  "ConsumerGroupTargetAssignmentMemberValue",
  { apiKey: 7, versions: "0", flexible: "0+" },
  { topicPartitions: array({ topicId: uuid(), partitions: array(int32()) }) },
);

/** Kafka's ConsumerGroupCurrentMemberAssignmentKey. */
export const consumerGroupCurrentMemberAssignmentKey = message(
  "ConsumerGroupCurrentMemberAssignmentKey",
  { apiKey: 8, versions: "0" },
  { groupId: string(), memberId: string() },
);

const topicPartitions = {
  topicId: uuid(),
  partitions: array(int32()),
  assignmentEpochs: array(int32(), { nullable: true, tag: 0 }),
};

/** Kafka's ConsumerGroupCurrentMemberAssignmentValue. */
export const consumerGroupCurrentMemberAssignmentValue = message(
  "ConsumerGroupCurrentMemberAssignmentValue",
  { apiKey: 8, versions: "0", flexible: "0+" },
  {
    memberEpoch: int32(),
    previousMemberEpoch: int32(),
    state: int8(),
    assignedPartitions: array(topicPartitions),
    partitionsPendingRevocation: array(topicPartitions),
  },
);

export type ConsumerGroupCurrentMemberAssignmentValue = Infer<
  typeof consumerGroupCurrentMemberAssignmentValue
>;

/** Kafka's ConsumerGroupRegularExpressionKey. */
export const consumerGroupRegularExpressionKey = message(
  "ConsumerGroupRegularExpressionKey",
  { apiKey: 16, versions: "0" },
  { groupId: string(), regularExpression: string() },
);

/** Kafka's ConsumerGroupRegularExpressionValue. */
export const consumerGroupRegularExpressionValue = message(
  "ConsumerGroupRegularExpressionValue",
  { apiKey: 16, versions: "0", flexible: "0+" },
  { topics: array(string()), version: int64(), timestamp: int64() },
);
