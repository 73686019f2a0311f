import {
  array,
  exactInt64,
  type Infer,
  int16,
  int32,
  int64,
  int8,
  request,
  response,
  string,
} from "../codec/schema.ts";

/** Kafka's ListOffsetsRequest. */
export const listOffsetsRequest = request(
  "ListOffsets",
  2,
  { versions: "1-11", flexible: "6+" },
  {
    replicaId: int32(),
    isolationLevel: int8({ versions: "2+" }),
    topics: array({
      name: string(),
      partitions: array({
        partitionIndex: int32(),
        currentLeaderEpoch: int32({ versions: "4+", default: -1, ignorable: true }),
        timestamp: exactInt64(),
      }),
    }),
    timeoutMs: int32({ versions: "10+", ignorable: true }),
  },
);

export type ListOffsetsRequest = Infer<typeof listOffsetsRequest>;

/** Kafka's ListOffsetsResponse. */
export const listOffsetsResponse = response(
  "ListOffsets",
  2,
  { versions: "1-11", flexible: "6+" },
  {
    throttleTimeMs: int32({ versions: "2+", ignorable: true }),
    topics: array({
      name: string(),
      partitions: array({
        partitionIndex: int32(),
        errorCode: int16(),
        timestamp: exactInt64({ default: -1n }),
        offset: int64({ default: -1 }),
        leaderEpoch: int32({ versions: "4+", default: -1 }),
      }),
    }),
  },
);

export type ListOffsetsResponse = Infer<typeof listOffsetsResponse>;

/**
 * ListOffsets timestamp that requests the latest offset. Like the constants below, it names a
 * position in the log rather than a time.
 */
export const LATEST_TIMESTAMP = -1n;
export const EARLIEST_TIMESTAMP = -2n;
export const MAX_TIMESTAMP = -3n;
export const EARLIEST_LOCAL_TIMESTAMP = -4n;
export const LATEST_TIERED_TIMESTAMP = -5n;
export const EARLIEST_PENDING_UPLOAD_TIMESTAMP = -6n;
