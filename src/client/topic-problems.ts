// How errors describe a topic's partitions. The test kit and the observer of other clusters use the same words.
import { ClusterError } from "./errors.ts";

/** A topic partition. */
export interface PartitionId {
  readonly topic: string;
  readonly partition: number;
}

/** A partition's leader and replicas, as a Metadata response shows them. */
export interface PartitionMetadata extends PartitionId {
  /** The leader's node id, or null if the partition is offline. */
  readonly leader: number | null;
  readonly replicas: readonly number[];
  /** The node ids of the in-sync replicas. */
  readonly isr: readonly number[];
}

/** The leader and the log end of a partition at one moment. */
export interface PartitionState extends Pick<PartitionMetadata, "leader"> {
  /** The leader's log end offset, or null if no leader has responded. */
  readonly logEndOffset: number | null;
}

/** The possible reasons why writes to a topic have stalled. */
export interface WriteDiagnosis {
  readonly sentences: readonly string[];
  /** The former leaders to which the client may still be sending. */
  readonly oldLeaders: readonly number[];
}

/** Max partitions that a sentence names one by one. */
const MAX_NAMED_PARTITIONS = 5;

/** Returns a partition's name as the subject of a sentence. */
export function nameOf({ topic, partition }: PartitionId): string {
  return `Partition ${topic}-${partition}`;
}

/** Returns the first names of some partitions, such as "orders-0, orders-1", and the number of the others. */
export function namesOf(ids: readonly PartitionId[]): string {
  const names = ids.map(({ topic, partition }) => `${topic}-${partition}`);
  const omitted = names.splice(MAX_NAMED_PARTITIONS).length;
  return names.join(", ") + (omitted === 0 ? "" : ` and ${omitted} more`);
}

/** Returns a sentence with a partition's replicas and its ISR. */
export function describeIsr(partition: PartitionMetadata): string {
  const { replicas, isr } = partition;
  return `${nameOf(partition)} has the replicas [${replicas.join(", ")}] and the ISR [${isr.join(", ")}].`;
}

/** Returns a sentence for the partitions that are offline, and one for each node that is outside an ISR. */
export function partitionProblems(partitions: readonly PartitionMetadata[]): readonly string[] {
  const offline = partitions.filter(({ leader }) => leader === null);
  const outOfSync = partitions
    .filter(({ leader }) => leader !== null)
    .flatMap((each) =>
      each.replicas.filter((id) => !each.isr.includes(id)).map((id) => ({ id, ...each })),
    );
  return [
    ...(offline.length === 0 ? [] : [`There is no leader for ${namesOf(offline)}.`]),
    ...Array.from(
      Map.groupBy(outOfSync, ({ id }) => id),
      ([id, affected]) => `Node ${id} is outside the ISR of ${namesOf(affected)}.`,
    ),
  ];
}

export function unknownTopic(topic: string, topics: readonly string[] = []): ClusterError {
  const known = topics.length === 0 ? "" : `; the topics are ${topics.join(", ")}`;
  return new ClusterError("NOT_FOUND", `Unknown topic ${JSON.stringify(topic)}${known}`);
}

export function unknownPartition({ topic, partition }: PartitionId, count: number): ClusterError {
  const ids = count === 1 ? "partition 0" : `partitions 0 to ${count - 1}`;
  return new ClusterError("NOT_FOUND", `Unknown partition ${partition}; ${topic} has ${ids}`);
}
