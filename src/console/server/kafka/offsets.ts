import type { SendRequest } from "../../../client/send-request.ts";
import { APIS } from "../../../protocol/apis.ts";
import { DEBUGGING_REPLICA_ID } from "../../../protocol/messages/01-fetch.ts";
import {
  EARLIEST_TIMESTAMP,
  LATEST_TIMESTAMP,
} from "../../../protocol/messages/02-list-offsets.ts";
import type { ReplicaOffsets, TopicPartitions } from "../../api/types.ts";
import { checked } from "./errors.ts";

/** Offsets by topic and partition. */
export type OffsetTable = ReadonlyMap<string, ReadonlyMap<number, number>>;

/** The offset that ListOffsets looks up. */
export interface OffsetQuery {
  readonly timestamp: bigint;
  readonly isolationLevel?: number;
  readonly replicaId?: number;
}

export const CONSUMER_REPLICA_ID = -1;
export const READ_UNCOMMITTED = 0;
export const READ_COMMITTED = 1;

export const LOG_START: OffsetQuery = { timestamp: EARLIEST_TIMESTAMP };
export const HIGH_WATERMARK: OffsetQuery = { timestamp: LATEST_TIMESTAMP };
export const LAST_STABLE: OffsetQuery = {
  timestamp: LATEST_TIMESTAMP,
  isolationLevel: READ_COMMITTED,
};
const LOG_END: OffsetQuery = { timestamp: LATEST_TIMESTAMP, replicaId: DEBUGGING_REPLICA_ID };

/** The last version of Fetch that names topics, and has no flexible encoding. */
export const FETCH_VERSION = 11;

/**
 * Looks up one offset of many partitions with one request. A partition with an error is left out. The
 * offset is -1 if a partition has no record at or after the timestamp.
 */
export async function listOffsets(
  send: SendRequest,
  topics: readonly TopicPartitions[],
  { timestamp, isolationLevel = READ_UNCOMMITTED, replicaId = CONSUMER_REPLICA_ID }: OffsetQuery,
): Promise<OffsetTable> {
  const response = await send(APIS.listOffsets, 5, {
    replicaId,
    isolationLevel,
    topics: topics.map(({ topic, partitions }) => ({
      name: topic,
      partitions: partitions.map((partitionIndex) => ({ partitionIndex, timestamp })),
    })),
  });
  return new Map(
    response.topics.map(({ name, partitions }) => {
      const found = partitions.filter(({ errorCode }) => errorCode === 0);
      return [name, new Map(found.map(({ partitionIndex, offset }) => [partitionIndex, offset]))];
    }),
  );
}

/**
 * Reads the offsets of one broker's replica, leader or follower, as Kafka's debugging tools do.
 * Returns null if the broker has no such replica.
 */
export async function readReplicaOffsets(
  send: SendRequest,
  { topic, partition }: { readonly topic: string; readonly partition: number },
): Promise<ReplicaOffsets | null> {
  const ends = await listOffsets(send, [{ topic, partitions: [partition] }], LOG_END);
  const fetchOffset = ends.get(topic)?.get(partition);
  if (fetchOffset === undefined) return null;
  // A fetch at the log end returns the other offsets, and hardly any records.
  const { responses } = await send(APIS.fetch, FETCH_VERSION, {
    replicaId: DEBUGGING_REPLICA_ID,
    maxWaitMs: 0,
    minBytes: 0,
    topics: [{ topic, partitions: [{ partition, fetchOffset, partitionMaxBytes: 1 }] }],
    forgottenTopicsData: [],
  });
  const { logStartOffset, highWatermark } = checked("read a replica", responses[0]?.partitions[0]);
  // The log may have grown between the two requests.
  const logEndOffset = Math.max(fetchOffset, highWatermark);
  return { logStartOffset, fsyncedOffset: null, highWatermark, logEndOffset };
}
