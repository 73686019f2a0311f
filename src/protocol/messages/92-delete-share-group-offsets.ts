import {
  array,
  type Infer,
  int16,
  int32,
  request,
  response,
  string,
  uuid,
} from "../codec/schema.ts";

/** Kafka's DeleteShareGroupOffsetsRequest. */
export const deleteShareGroupOffsetsRequest = request(
  "DeleteShareGroupOffsets",
  92,
  { versions: "0", flexible: "0+" },
  { groupId: string(), topics: array({ topicName: string() }) },
);

export type DeleteShareGroupOffsetsRequest = Infer<typeof deleteShareGroupOffsetsRequest>;

/** Kafka's DeleteShareGroupOffsetsResponse. */
export const deleteShareGroupOffsetsResponse = response(
  "DeleteShareGroupOffsets",
  92,
  { versions: "0", flexible: "0+" },
  {
    throttleTimeMs: int32(),
    errorCode: int16(),
    errorMessage: string({ nullable: true, default: null }),
    responses: array({
      topicName: string(),
      topicId: uuid(),
      errorCode: int16(),
      errorMessage: string({ nullable: true, default: null }),
    }),
  },
);

export type DeleteShareGroupOffsetsResponse = Infer<typeof deleteShareGroupOffsetsResponse>;
