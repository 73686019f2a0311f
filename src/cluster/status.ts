import { APIS } from "../protocol/apis.ts";
import type {
  DescribeTopicPartitionsRequest,
  DescribeTopicPartitionsResponse,
} from "../protocol/messages/75-describe-topic-partitions.ts";
import type { LocalNodes, NodeState } from "./local-nodes.ts";
import { TcpClient } from "./tcp-client.ts";

export interface NodeStatus {
  readonly nodeId: number;
  readonly state: NodeState;
  /** Process id, or null if the node is not running. */
  readonly pid: number | null;
  readonly isActiveController: boolean;
}

/** The state of a partition according to the most recent metadata that any node reported. */
export interface PartitionStatus {
  readonly topic: string;
  readonly partitionIndex: number;
  /** Node id of the leader, or -1 if the partition has none. */
  readonly leaderId: number;
  readonly isr: readonly number[];
  readonly elr: readonly number[];
  readonly replicas: readonly number[];
  /** The high watermark from the leader's metrics, or null if unavailable. */
  readonly highWatermark: number | null;
  /**
   * Committed bytes that the leader has not fsynced yet, or null if its metrics are unavailable.
   */
  readonly unsyncedBytes: number | null;
}

export interface ClusterStatus {
  readonly nodes: readonly NodeStatus[];
  readonly partitions: readonly PartitionStatus[];
}

/** Time to wait for a node's response. A node that takes longer is left out of the status. */
const TIMEOUT_MS = 2_000;
/** Max partitions per DescribeTopicPartitions response, which is also the broker's limit. */
const MAX_PARTITIONS = 2_000;

/**
 * Collects the cluster's status from all nodes that are up, using Kafka requests and their metrics
 * endpoints.
 */
export async function fetchClusterStatus(nodes: LocalNodes): Promise<ClusterStatus> {
  const up = nodes.ids.filter((nodeId) => nodes.stateOf(nodeId) === "up");
  const metrics = new Map<number, Metrics>();
  const views: MetadataView[] = [];
  await Promise.all(
    up.map(async (nodeId) => {
      const [text, view] = await Promise.all([
        orNull(fetchMetrics(String(nodes.optionsOf(nodeId).overrides["holdfast.admin.address"]))),
        orNull(fetchMetadataView(nodes.portOf(nodeId))),
      ]);
      if (text !== null) metrics.set(nodeId, text);
      if (view !== null) views.push(view);
    }),
  );
  const newest = views.toSorted((a, b) => b.epoch - a.epoch || b.offset - a.offset)[0];
  return {
    nodes: nodes.ids.map((nodeId) => ({
      nodeId,
      state: nodes.stateOf(nodeId),
      pid: nodes.runningIds.includes(nodeId) ? nodes.node(nodeId).pid : null,
      isActiveController: newest?.controllerId === nodeId && nodes.stateOf(nodeId) === "up",
    })),
    partitions: (newest?.partitions ?? []).map((partition) => {
      const { topic, partitionIndex, leaderId } = partition;
      const leaderMetric = (name: string): number | null =>
        metrics.get(leaderId)?.get(`${name} ${topic} ${partitionIndex}`) ?? null;
      return {
        ...partition,
        highWatermark: leaderMetric("holdfast_partition_high_watermark"),
        unsyncedBytes: leaderMetric("holdfast_partition_acked_unsynced_bytes"),
      };
    }),
  };
}

/** The quorum state and partition metadata reported by one node. */
interface MetadataView {
  readonly controllerId: number;
  readonly epoch: number;
  readonly offset: number;
  readonly partitions: readonly Omit<PartitionStatus, "highWatermark" | "unsyncedBytes">[];
}

async function fetchMetadataView(port: number): Promise<MetadataView> {
  const client = await TcpClient.open(port);
  const timeout = setTimeout(() => client.close(), TIMEOUT_MS);
  try {
    const partitions = await describePartitions(client);
    const quorum = await client.request(APIS.describeQuorum, 2, {
      topics: [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }],
    });
    const state = quorum.topics[0]?.partitions[0];
    return {
      controllerId: state?.leaderId ?? -1,
      epoch: state?.leaderEpoch ?? -1,
      offset: state?.highWatermark ?? -1,
      partitions,
    };
  } finally {
    clearTimeout(timeout);
    client.close();
  }
}

async function describePartitions(client: TcpClient): Promise<MetadataView["partitions"]> {
  const found: MetadataView["partitions"][number][] = [];
  let cursor: DescribeTopicPartitionsRequest["cursor"] = null;
  do {
    const { topics, nextCursor }: DescribeTopicPartitionsResponse = await client.request(
      APIS.describeTopicPartitions,
      0,
      { topics: [], responsePartitionLimit: MAX_PARTITIONS, cursor },
    );
    for (const { name, partitions } of topics) {
      for (const partition of partitions) {
        found.push({
          topic: name ?? "",
          partitionIndex: partition.partitionIndex,
          leaderId: partition.leaderId,
          isr: partition.isrNodes,
          elr: partition.eligibleLeaderReplicas ?? [],
          replicas: partition.replicaNodes,
        });
      }
    }
    cursor = nextCursor;
  } while (cursor !== null);
  return found;
}

/** Partition metric values, keyed by "name topic partition". */
type Metrics = ReadonlyMap<string, number>;

const SAMPLE = /^(\w+)\{topic="([^"]*)",partition="(\d+)"\} (\S+)$/gm;

async function fetchMetrics(address: string): Promise<Metrics> {
  const response = await fetch(`http://${address}/metrics`, {
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });
  const samples = (await response.text()).matchAll(SAMPLE);
  return new Map(
    [...samples].map(([, name, topic, partition, value]) => [
      `${name} ${topic} ${partition}`,
      Number(value),
    ]),
  );
}

/**
 * Resolves with null instead of rejecting. A node may be killed or partitioned while it is being
 * queried.
 */
async function orNull<T>(promise: Promise<T>): Promise<T | null> {
  try {
    return await promise;
  } catch {
    return null;
  }
}
