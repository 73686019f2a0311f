// The records of share groups in __consumer_offsets. Their keys, and the values of their target
// assignments, have the same fields as those in consumer-group.ts.
import { array, exactInt64, int32, int8, message, string, uuid } from "../../codec/schema.ts";

/** Kafka's ShareGroupMemberMetadataValue. */
export const shareGroupMemberMetadataValue = message(
  "ShareGroupMemberMetadataValue",
  { apiKey: 10, versions: "0", flexible: "0+" },
  {
    rackId: string({ nullable: true }),
    clientId: string(),
    clientHost: string(),
    subscribedTopicNames: array(string()),
  },
);

/** Kafka's ShareGroupMetadataValue. */
export const shareGroupMetadataValue = message(
  "ShareGroupMetadataValue",
  { apiKey: 11, versions: "0", flexible: "0+" },
  { epoch: int32(), metadataHash: exactInt64() },
);

/** Kafka's ShareGroupCurrentMemberAssignmentValue. */
export const shareGroupCurrentMemberAssignmentValue = message(
  "ShareGroupCurrentMemberAssignmentValue",
  { apiKey: 14, versions: "0", flexible: "0+" },
  {
    memberEpoch: int32(),
    previousMemberEpoch: int32(),
    state: int8(),
    assignedPartitions: array({ topicId: uuid(), partitions: array(int32()) }),
  },
);

const topicPartitionsInfo = { topicId: uuid(), topicName: string(), partitions: array(int32()) };

/** Kafka's ShareGroupStatePartitionMetadataValue. */
export const shareGroupStatePartitionMetadataValue = message(
  "ShareGroupStatePartitionMetadataValue",
  { apiKey: 15, versions: "0", flexible: "0+" },
  {
    initializingTopics: array(topicPartitionsInfo),
    initializedTopics: array(topicPartitionsInfo),
    deletingTopics: array({ topicId: uuid(), topicName: string() }),
  },
);
