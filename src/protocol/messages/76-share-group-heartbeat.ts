import {
  array,
  type Infer,
  int16,
  int32,
  request,
  response,
  string,
  struct,
  uuid,
} from "../codec/schema.ts";

/** Kafka's ShareGroupHeartbeatRequest. */
export const shareGroupHeartbeatRequest = request(
  "ShareGroupHeartbeat",
  76,
  { versions: "1", flexible: "0+" },
  {
    groupId: string(),
    memberId: string(),
    memberEpoch: int32(),
    rackId: string({ nullable: true, default: null }),
    subscribedTopicNames: array(string(), { nullable: true, default: null }),
  },
);

export type ShareGroupHeartbeatRequest = Infer<typeof shareGroupHeartbeatRequest>;

/** Kafka's ShareGroupHeartbeatResponse. */
export const shareGroupHeartbeatResponse = response(
  "ShareGroupHeartbeat",
  76,
  { versions: "1", flexible: "0+" },
  {
    throttleTimeMs: int32(),
    errorCode: int16(),
    errorMessage: string({ nullable: true, default: null }),
    memberId: string({ nullable: true, default: null }),
    memberEpoch: int32(),
    heartbeatIntervalMs: int32(),
    assignment: struct(
      { topicPartitions: array({ topicId: uuid(), partitions: array(int32()) }) },
      { nullable: true, default: null },
    ),
  },
);

export type ShareGroupHeartbeatResponse = Infer<typeof shareGroupHeartbeatResponse>;
