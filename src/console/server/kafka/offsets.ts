import type { SendRequest } from "../../../client/send-request.ts";
import { APIS } from "../../../protocol/apis.ts";
import {
  EARLIEST_TIMESTAMP,
  LATEST_TIMESTAMP,
} from "../../../protocol/messages/02-list-offsets.ts";
import type { OffsetTable, TopicPartitions } from "../../../client/groups.ts";

/** The offset that ListOffsets looks up. */
export interface OffsetQuery {
  readonly timestamp: bigint;
  readonly isolationLevel?: number;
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

/** The last version of Fetch that names topics, and has no flexible encoding. */
export const FETCH_VERSION = 11;

/**
 * Looks up one offset of many partitions with one request. A partition with an error is left out. The
 * offset is -1 if a partition has no record at or after the timestamp.
 */
export async function listOffsets(
  send: SendRequest,
  topics: readonly TopicPartitions[],
  { timestamp, isolationLevel = READ_UNCOMMITTED }: OffsetQuery,
): Promise<OffsetTable> {
  const response = await send(APIS.listOffsets, 5, {
    replicaId: CONSUMER_REPLICA_ID,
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
