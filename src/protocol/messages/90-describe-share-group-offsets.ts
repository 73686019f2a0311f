import {
  array,
  type Infer,
  int16,
  int32,
  int64,
  request,
  response,
  string,
  uuid,
} from "../codec/schema.ts";

/** Kafka's DescribeShareGroupOffsetsRequest. */
export const describeShareGroupOffsetsRequest = request(
  "DescribeShareGroupOffsets",
  90,
  { versions: "0-1", flexible: "0+" },
  {
    groups: array({
      groupId: string(),
      topics: array({ topicName: string(), partitions: array(int32()) }, { nullable: true }),
    }),
  },
);

export type DescribeShareGroupOffsetsRequest = Infer<typeof describeShareGroupOffsetsRequest>;

/** Kafka's DescribeShareGroupOffsetsResponse. */
export const describeShareGroupOffsetsResponse = response(
  "DescribeShareGroupOffsets",
  90,
  { versions: "0-1", flexible: "0+" },
  {
    throttleTimeMs: int32(),
    groups: array({
      groupId: string(),
      topics: array({
        topicName: string(),
        topicId: uuid(),
        partitions: array({
          partitionIndex: int32(),
          startOffset: int64(),
          leaderEpoch: int32(),
          lag: int64({ versions: "1+", default: -1, ignorable: true }),
          errorCode: int16(),
          errorMessage: string({ nullable: true, default: null }),
        }),
      }),
      errorCode: int16(),
      errorMessage: string({ nullable: true, default: null }),
    }),
  },
);

export type DescribeShareGroupOffsetsResponse = Infer<typeof describeShareGroupOffsetsResponse>;
