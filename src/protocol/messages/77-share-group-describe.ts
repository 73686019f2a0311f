import {
  array,
  bool,
  type Infer,
  int16,
  int32,
  request,
  response,
  string,
  struct,
  uuid,
} from "../codec/schema.ts";

/** Kafka's ShareGroupDescribeRequest. */
export const shareGroupDescribeRequest = request(
  "ShareGroupDescribe",
  77,
  { versions: "1", flexible: "0+" },
  { groupIds: array(string()), includeAuthorizedOperations: bool() },
);

export type ShareGroupDescribeRequest = Infer<typeof shareGroupDescribeRequest>;

/** Kafka's ShareGroupDescribeResponse. */
export const shareGroupDescribeResponse = response(
  "ShareGroupDescribe",
  77,
  { versions: "1", flexible: "0+" },
  {
    throttleTimeMs: int32(),
    groups: array({
      errorCode: int16(),
      errorMessage: string({ nullable: true, default: null }),
      groupId: string(),
      groupState: string(),
      groupEpoch: int32(),
      assignmentEpoch: int32(),
      assignorName: string(),
      members: array({
        memberId: string(),
        rackId: string({ nullable: true, default: null }),
        memberEpoch: int32(),
        clientId: string(),
        clientHost: string(),
        subscribedTopicNames: array(string()),
        assignment: struct({
          topicPartitions: array({
            topicId: uuid(),
            topicName: string(),
            partitions: array(int32()),
          }),
        }),
      }),
      authorizedOperations: int32({ default: -2147483648 }),
    }),
  },
);

export type ShareGroupDescribeResponse = Infer<typeof shareGroupDescribeResponse>;
