import type { StartOffset } from "../../timeline/job.ts";
import { groupBy } from "../../../base/group-by.ts";
import type { Broker, ClusterClient } from "../../../client/cluster-client.ts";
import { APIS } from "../../../protocol/apis.ts";
import { LATEST_TIMESTAMP } from "../../../protocol/messages/02-list-offsets.ts";
import type { MetadataResponse } from "../../../protocol/messages/03-metadata.ts";
import { isInternalTopic } from "../../../protocol/topic-names.ts";

type PartitionId = Pick<StartOffset, "topic" | "partition">;

/** A leader may move between the Metadata request and the ListOffsets request. */
const ATTEMPT_COUNT = 3;

/**
 * Lists the high watermarks of all topics that the user may describe, with one request to each leader. The application
 * may name a topic at any time, and by then it has written to it. A partition without a leader gets null.
 */
export async function listStartOffsets(client: ClusterClient): Promise<readonly StartOffset[]> {
  const offsets = new Map<string, StartOffset>();
  let topics: readonly string[] | null = null;
  for (let attempt = 0; attempt < ATTEMPT_COUNT && topics?.length !== 0; attempt += 1) {
    const unlisted = partitionsIn(await client.metadata(topics)).filter(
      (id) => (offsets.get(keyOf(id))?.offset ?? null) === null,
    );
    for (const { topic, partition } of unlisted)
      offsets.set(keyOf({ topic, partition }), { topic, partition, offset: null });
    const byLeader = groupBy(unlisted, ({ leaderId }) => leaderId);
    const listed = await Promise.all(
      client.brokers.map((broker) => listOffsets(broker, byLeader.get(broker.nodeId) ?? [])),
    );
    for (const each of listed.flat()) offsets.set(keyOf(each), each);
    const remaining = [...offsets.values()].filter(({ offset }) => offset === null);
    topics = [...new Set(remaining.map(({ topic }) => topic))];
  }
  return [...offsets.values()];
}

function partitionsIn({ topics }: MetadataResponse) {
  return topics.flatMap(({ name: topic, partitions }) =>
    topic === null || isInternalTopic(topic)
      ? []
      : partitions.map(({ partitionIndex: partition, leaderId }) => ({
          topic,
          partition,
          leaderId,
        })),
  );
}

/** Returns the offsets that the broker has listed, which are none if it does not respond. */
async function listOffsets({ send }: Broker, ids: readonly PartitionId[]): Promise<StartOffset[]> {
  if (ids.length === 0) return [];
  const topics = Array.from(
    groupBy(ids, ({ topic }) => topic),
    ([name, ofTopic]) => ({
      name,
      partitions: ofTopic.map(({ partition }) => ({
        partitionIndex: partition,
        timestamp: LATEST_TIMESTAMP,
      })),
    }),
  );
  const response = await send(APIS.listOffsets, 5, {
    replicaId: -1,
    isolationLevel: 0,
    topics,
  }).catch(() => null);
  return (response?.topics ?? []).flatMap(({ name: topic, partitions }) =>
    partitions.flatMap(({ partitionIndex: partition, errorCode, offset }) =>
      errorCode === 0 ? { topic, partition, offset } : [],
    ),
  );
}

function keyOf({ topic, partition }: PartitionId): string {
  return `${topic}-${partition}`;
}
