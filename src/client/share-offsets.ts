import { APIS } from "../protocol/apis.ts";
import { LATEST_TIMESTAMP } from "../protocol/messages/02-list-offsets.ts";
import { checked } from "./checked.ts";
import type { Broker } from "./cluster-client.ts";

/** How far a share group (KIP-932) has come in one partition. */
export interface SharePartitionOffset {
  readonly topic: string;
  readonly partition: number;
  /** The group has finished every record below this offset. A coordinator stores it one acknowledgement late. */
  readonly startOffset: number;
  /** The number of offsets that it has not finished, or null if its coordinator does not know. */
  readonly lag: number | null;
}

/** Reads from a share group's coordinator the partitions that have a start offset. Throws KafkaError. */
export async function readShareOffsets(
  { send }: Broker,
  groupId: string,
): Promise<SharePartitionOffset[]> {
  const request = { groups: [{ groupId, topics: null }] };
  const { groups } = await send(APIS.describeShareGroupOffsets, 1, request);
  return checked(groups[0]).topics.flatMap(({ topicName: topic, partitions }) =>
    partitions
      .map(checked)
      .flatMap(({ partitionIndex: partition, startOffset, lag }) =>
        startOffset < 0 ? [] : { topic, partition, startOffset, lag: lag < 0 ? null : lag },
      ),
  );
}

/**
 * Returns the offsets below which a share group has finished every record, which stand for a consumer group's commits. Without
 * a lag, that is the end that the partition had before the lag was read. `brokers` should include the leaders.
 */
export async function readSharePositions(
  coordinator: Broker,
  groupId: string,
  brokers: readonly Broker[],
): Promise<{ topic: string; partition: number; offset: number }[]> {
  const ends = await readEnds(brokers, await readShareOffsets(coordinator, groupId));
  return (await readShareOffsets(coordinator, groupId)).map(
    ({ topic, partition, startOffset, lag }) => {
      const endOffset = lag === 0 ? (ends.get(`${topic}-${partition}`) ?? 0) : 0;
      return { topic, partition, offset: Math.max(startOffset, endOffset) };
    },
  );
}

/** Returns high watermarks by `TOPIC-PARTITION`. It asks every broker, and only a partition's leader has a result. */
async function readEnds(
  brokers: readonly Broker[],
  wanted: readonly SharePartitionOffset[],
): Promise<Map<string, number>> {
  const topics = Array.from(
    Map.groupBy(wanted, ({ topic }) => topic),
    ([name, all]) => ({
      name,
      partitions: all.map(({ partition: partitionIndex }) => ({
        partitionIndex,
        currentLeaderEpoch: -1,
        timestamp: LATEST_TIMESTAMP,
      })),
    }),
  );
  const request = { replicaId: -1, isolationLevel: 0, topics, timeoutMs: 0 };
  const results = await Promise.allSettled(
    brokers.map(({ send }) => send(APIS.listOffsets, 5, request)),
  );
  const found = results
    .flatMap((result) => (result.status === "fulfilled" ? result.value.topics : []))
    .flatMap(({ name, partitions }) =>
      partitions
        .filter(({ errorCode }) => errorCode === 0)
        .map(({ partitionIndex, offset }) => [`${name}-${partitionIndex}`, offset] as const),
    );
  return new Map(found);
}
