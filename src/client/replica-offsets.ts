import { APIS } from "../protocol/apis.ts";
import { DEBUGGING_REPLICA_ID } from "../protocol/messages/01-fetch.ts";
import { LATEST_TIMESTAMP } from "../protocol/messages/02-list-offsets.ts";
import type { SendRequest } from "./send-request.ts";

/** The offsets of one replica's log. All but the first are exclusive ends. */
export interface ReplicaOffsets {
  readonly logStartOffset: number;
  /**
   * A power loss takes the records from here to `logEndOffset`. It may be below or above the high
   * watermark. Null if it was read with the Kafka protocol, which does not reveal it.
   */
  readonly fsyncedOffset: number | null;
  /** The high watermark as this replica knows it. A follower's trails the leader's. */
  readonly highWatermark: number;
  readonly logEndOffset: number;
}

/**
 * Reads the offsets of one broker's replicas, leaders or followers, as Kafka's debugging tools do. The result
 * has the order of `ids`, with null for a replica that the broker does not have or cannot read.
 */
export async function readReplicaOffsets(
  send: SendRequest,
  ids: readonly { readonly topic: string; readonly partition: number }[],
): Promise<readonly (ReplicaOffsets | null)[]> {
  const ends = await send(APIS.listOffsets, 5, {
    replicaId: DEBUGGING_REPLICA_ID,
    isolationLevel: 0,
    topics: Array.from(
      Map.groupBy(ids, ({ topic }) => topic),
      ([name, ofTopic]) => ({
        name,
        partitions: ofTopic.map(({ partition }) => ({
          partitionIndex: partition,
          timestamp: LATEST_TIMESTAMP,
        })),
      }),
    ),
  });
  // A fetch at the log end returns the other offsets, and hardly any records.
  const { responses } = await send(APIS.fetch, 11, {
    replicaId: DEBUGGING_REPLICA_ID,
    maxWaitMs: 0,
    minBytes: 0,
    topics: ends.topics.map(({ name, partitions }) => ({
      topic: name,
      partitions: partitions
        .filter(({ errorCode }) => errorCode === 0)
        .map(({ partitionIndex, offset }) => ({
          partition: partitionIndex,
          fetchOffset: offset,
          partitionMaxBytes: 1,
        })),
    })),
    forgottenTopicsData: [],
  });
  return ids.map(({ topic, partition }) => {
    const isResult = (each: { partitionIndex: number; errorCode: number }): boolean =>
      each.partitionIndex === partition && each.errorCode === 0;
    const end = ends.topics.find(({ name }) => name === topic)?.partitions.find(isResult);
    const fetched = responses.find((each) => each.topic === topic)?.partitions.find(isResult);
    if (end === undefined || fetched === undefined) return null;
    const { logStartOffset, highWatermark } = fetched;
    // The log may have grown between the two requests.
    const logEndOffset = Math.max(end.offset, highWatermark);
    return { logStartOffset, fsyncedOffset: null, highWatermark, logEndOffset };
  });
}
