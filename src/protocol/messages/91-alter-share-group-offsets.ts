import {
  array,
  type Infer,
  int16,
  int32,
  request,
  response,
  string,
  uuid,
  wideInt64,
} from "../codec/schema.ts";

/** Kafka's AlterShareGroupOffsetsRequest. */
export const alterShareGroupOffsetsRequest = request(
  "AlterShareGroupOffsets",
  91,
  { versions: "0", flexible: "0+" },
  {
    groupId: string(),
    topics: array({
      topicName: string(),
      partitions: array({ partitionIndex: int32(), startOffset: wideInt64() }),
    }),
  },
);

export type AlterShareGroupOffsetsRequest = Infer<typeof alterShareGroupOffsetsRequest>;

/** Kafka's AlterShareGroupOffsetsResponse. */
export const alterShareGroupOffsetsResponse = response(
  "AlterShareGroupOffsets",
  91,
  { versions: "0", flexible: "0+" },
  {
    throttleTimeMs: int32(),
    errorCode: int16(),
    errorMessage: string({ nullable: true, default: null }),
    responses: array({
      topicName: string(),
      topicId: uuid(),
      partitions: array({
        partitionIndex: int32(),
        errorCode: int16(),
        errorMessage: string({ nullable: true, default: null }),
      }),
    }),
  },
);

export type AlterShareGroupOffsetsResponse = Infer<typeof alterShareGroupOffsetsResponse>;
