import {
  array,
  bool,
  type Infer,
  int16,
  int32,
  int8,
  request,
  response,
  string,
  struct,
  uuid,
  wideInt64,
} from "../codec/schema.ts";

/** The types of acknowledgement, in the order of their ids. `gap` is for an offset without a record. */
export const ACKNOWLEDGE_TYPES = ["gap", "accept", "release", "reject", "renew"] as const;

/** Kafka's ShareAcknowledgeRequest. */
export const shareAcknowledgeRequest = request(
  "ShareAcknowledge",
  79,
  { versions: "1-2", flexible: "0+" },
  {
    groupId: string({ nullable: true, default: null }),
    memberId: string({ nullable: true }),
    shareSessionEpoch: int32(),
    isRenewAck: bool({ versions: "2+", default: false }),
    topics: array({
      topicId: uuid(),
      partitions: array({
        partitionIndex: int32(),
        acknowledgementBatches: array({
          firstOffset: wideInt64(),
          lastOffset: wideInt64(),
          acknowledgeTypes: array(int8()),
        }),
      }),
    }),
  },
);

export type ShareAcknowledgeRequest = Infer<typeof shareAcknowledgeRequest>;

/** Kafka's ShareAcknowledgeResponse. */
export const shareAcknowledgeResponse = response(
  "ShareAcknowledge",
  79,
  { versions: "1-2", flexible: "0+" },
  {
    throttleTimeMs: int32(),
    errorCode: int16(),
    errorMessage: string({ nullable: true, default: null }),
    acquisitionLockTimeoutMs: int32({ versions: "2+", ignorable: true }),
    responses: array({
      topicId: uuid(),
      partitions: array({
        partitionIndex: int32(),
        errorCode: int16(),
        errorMessage: string({ nullable: true, default: null }),
        currentLeader: struct({ leaderId: int32(), leaderEpoch: int32() }),
      }),
    }),
    nodeEndpoints: array({
      nodeId: int32(),
      host: string(),
      port: int32(),
      rack: string({ nullable: true, default: null }),
    }),
  },
);

export type ShareAcknowledgeResponse = Infer<typeof shareAcknowledgeResponse>;
