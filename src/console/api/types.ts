// The console's views of a cluster. All are plain JSON. Times are milliseconds since the Unix epoch.
import type { SecurityInfo } from "../../kit/control/api/security.ts";
import type { GroupMember, Membership, TopicPartitions } from "../../client/groups.ts";
import type { ReplicaOffsets } from "../../client/replica-offsets.ts";
import type { NodeRole, NodeState } from "../../kit/control/api/types.ts";
import type { RecordedFault } from "../../timeline/source.ts";

export type { ActiveFaults } from "../../kit/control/api/active-faults.ts";
export type { GroupMember, TopicPartitions };

/** The cluster to which the server is attached. It does not change while the server runs. */
export interface Session {
  /** Whether this origin also serves the control API of a test cluster, with its faults and audit. */
  readonly hasControlApi: boolean;
  /** The `host:port` of each broker through which the server finds the cluster. */
  readonly bootstrapServers: readonly string[];
  /** Present for a test cluster. */
  readonly security?: SecurityInfo;
}

/** The state of the server's connection to the cluster. The server reconnects by itself. */
export interface Connection {
  /** Why the latest attempt reached no broker, as a sentence. Null while the server is connected. */
  readonly problem: string | null;
  /** When the data was read. It stops advancing while there is a problem. Null if there is no data. */
  readonly sampledAtMs: number | null;
}

/** Data from the latest sample of the cluster. While the cluster is unreachable, it is the last known. */
export type Sampled<T> = T & { readonly connection: Connection };

/** A value that may be only the last known, because a node that would confirm it is offline or the cluster has an outage. */
export type Rated<T> = T & { readonly isCurrent: boolean };

/** Why nothing about the cluster is current: no broker responds, or none has an active controller. */
export interface Outage {
  /** Whether too few controllers are up and connected to elect an active one. */
  readonly isQuorumLost: boolean;
  /** Sentences that give the cause and the remedy. The first is the headline. */
  readonly explanation: readonly string[];
}

/** Selects a part of a list. */
export interface PageQuery {
  /** The number of items to skip. Default: 0. */
  readonly skip?: number | undefined;
  /** The max number of items, up to 1,000. Default: 100. */
  readonly limit?: number | undefined;
}

/** A part of a list. */
export interface Page<T> {
  readonly items: readonly T[];
  /** The number of items that match, on all pages. */
  readonly total: number;
  /** False if the cluster may have other items, so an empty list does not mean that there are none. */
  readonly isComplete: boolean;
}

/**
 * A value over time as two columns of equal length, oldest first, with at most 600 points. The server
 * samples only while a page is open. A null value is a gap: the value was unknown then.
 */
export interface Series {
  readonly timesMs: readonly number[];
  readonly values: readonly (number | null)[];
}

/** The health and traffic of the whole cluster. */
export interface Overview {
  readonly clusterId: string | null;
  /** Sorted by id. */
  readonly nodes: readonly NodeSummary[];
  /** Null if there is no active controller, or if the cluster does not describe its quorum. */
  readonly quorum: Quorum | null;
  readonly outage: Outage | null;
  /** The number of topics that are not internal. This and the other counts are null unless they are current. */
  readonly topicCount: number | null;
  /** The number of partitions, including those of internal topics. */
  readonly partitionCount: number | null;
  /** The number of partitions with each problem. */
  readonly problemCounts: Readonly<Record<PartitionProblem, number>> | null;
  readonly groupCount: number | null;
  readonly openTransactionCount: number | null;
  /** Records per second, from the growth of the high watermarks of all topics that are not internal. */
  readonly throughput: Series;
}

/** A broker or controller. */
export interface NodeSummary {
  readonly id: number;
  readonly roles: readonly NodeRole[];
  /** The `host:port` that the broker advertises. Null for a controller, and if it is unknown. */
  readonly address: string | null;
  readonly rack: string | null;
  /** Whether a broker is unfenced and responds, or a controller keeps up with the active one. */
  readonly isOnline: boolean;
  /** The state of the node's process. Null without the control API. */
  readonly state: NodeState | null;
  readonly leaderCount: number;
  /** Null if no broker has responded yet. */
  readonly replicaCount: number | null;
}

/** The controller quorum, as DescribeQuorum reports it. */
export interface Quorum {
  /** The active controller. */
  readonly leaderId: number;
  readonly leaderEpoch: number;
  readonly highWatermark: number;
  readonly members: readonly QuorumMember[];
}

/** A replica of the metadata log. */
export interface QuorumMember {
  readonly id: number;
  readonly role: "leader" | "follower" | "observer";
  /** Null if the member has not fetched from this leader. */
  readonly logEndOffset: number | null;
  /** Offsets behind the leader's log end. Null if the member has not fetched from this leader. */
  readonly lag: number | null;
  readonly lastFetchMs: number | null;
}

/**
 * - `"offline"`: the partition has no leader.
 * - `"under-min-isr"`: the ISR is smaller than `min.insync.replicas`, so acks=all is rejected.
 * - `"under-replicated"`: a replica is missing from the ISR.
 *
 * As in Kafka's metrics, an offline partition has no other problem, and one below min ISR is also
 * under-replicated.
 */
export type PartitionProblem = "offline" | "under-min-isr" | "under-replicated";

/** A topic in a list. */
export interface TopicSummary {
  readonly name: string;
  readonly isInternal: boolean;
  readonly partitionCount: number;
  /** The lowest of the topic's partitions. */
  readonly replicationFactor: number;
  readonly problemCounts: Readonly<Record<PartitionProblem, number>>;
  /** Offsets between log start and high watermark, or null if unknown. Markers and compaction make it exceed the records. */
  readonly offsetCount: number | null;
  /** Null until there are two samples, and unless the topic is current. */
  readonly recordsPerSecond: number | null;
}

/** A topic with its configs. */
export interface TopicDetails extends TopicSummary {
  /** Sorted by name. */
  readonly configs: readonly TopicConfig[];
}

/** One config of a topic. */
export interface TopicConfig {
  readonly name: string;
  /** Null if the config is sensitive or has no value. */
  readonly value: string | null;
  /** The source of the value: the topic, a broker's config, or the default. */
  readonly source: "topic" | "broker" | "default";
  readonly documentation: string | null;
}

/** A partition in a list. */
export interface PartitionSummary {
  readonly topic: string;
  readonly partition: number;
  /** Null if the partition is offline. */
  readonly leader: number | null;
  readonly leaderEpoch: number;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
  /** `min.insync.replicas`, at most the number of replicas. Null if the config could not be read. */
  readonly minIsr: number | null;
  /** Most severe first. */
  readonly problems: readonly PartitionProblem[];
  /** The last value that a leader reported. Null if none has. */
  readonly logStartOffset: number | null;
  /** The last value that a leader reported. Null if none has. */
  readonly highWatermark: number | null;
}

/** A partition with the log of each replica. */
export interface PartitionDetails extends PartitionSummary {
  /** In the order of `replicas`. */
  readonly logs: readonly ReplicaLog[];
  /** The reason why a partition is offline, and the remedy. Null if it has a leader, or no broker responded. */
  readonly offlineReason: string | null;
}

/** One replica of a partition. */
export interface ReplicaLog {
  readonly nodeId: number;
  readonly role: "leader" | "in-sync" | "out-of-sync" | "unknown";
  /** The state of the node's process. Null without the control API. */
  readonly state: NodeState | null;
  /** Null if the node did not respond, or has no usable log. */
  readonly offsets: ReplicaOffsets | null;
}

export type { ReplicaOffsets };

/** The numbers of records that a share group has given up without a written dead letter, since each broker's start. */
export interface DroppedCounts {
  /** The records that have reached the delivery limit. */
  readonly atLimit: number;
  /** The records that a member has rejected. */
  readonly rejected: number;
}

/** A group in a list. For a share group, the start offsets take the place of the committed offsets. */
export interface GroupSummary {
  readonly groupId: string;
  /** Kafka's name of the state, such as "Stable", "PreparingRebalance" or "Empty". */
  readonly state: string;
  /** The group protocol: "classic", "consumer" (KIP-848), "share" (KIP-932), or another that the broker reports. */
  readonly type: string;
  readonly coordinator: number;
  readonly memberCount: number;
  /** The topics that the group has committed or is assigned. */
  readonly topics: readonly string[];
  /** The sum of the partitions' lags. Null if none is known. */
  readonly lag: number | null;
  /** False if a partition of the topics has no leader that responds, has records and no committed offset, or counts in `beyondEndCount`. */
  readonly isLagComplete: boolean;
  /** The number of partitions whose committed offset is beyond the high watermark, as after a loss of records. */
  readonly beyondEndCount: number;
  /** Present for a share group. Null unless every broker of a Holdfast test cluster has reported its counts. */
  readonly dropped?: DroppedCounts | null;
}

/** A group with its members. */
export interface GroupDetails extends GroupSummary, Membership {
  readonly lagHistory: Series;
}

/** A group's position in one partition. */
export interface PartitionLag {
  readonly topic: string;
  readonly partition: number;
  /** The committed offset, or a share group's start offset. Null if the group has none. */
  readonly committedOffset: number | null;
  readonly highWatermark: number | null;
  /**
   * The high watermark minus the committed offset. Null if either is unknown, or the commit is beyond the high watermark.
   * A share group's coordinator reports the lag, which leaves out the finished records above the start offset.
   */
  readonly lag: number | null;
  /** The member to which the partition is assigned, if any. In a share group, it is one of possibly several. */
  readonly memberId: string | null;
  readonly clientId: string | null;
}

/** A transaction that has begun and is not complete. */
export interface OpenTransaction {
  readonly transactionalId: string;
  /** Kafka's name of the state: "Ongoing", "PrepareCommit", "PrepareAbort" or "PrepareEpochFence". */
  readonly state: string;
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly coordinator: number;
  readonly startMs: number;
  readonly timeoutMs: number;
  readonly topics: readonly TopicPartitions[];
}

/** The cluster's history. Both lists are oldest first, and hold the latest 500 entries. */
export interface Timeline {
  /** The server's clock. */
  readonly nowMs: number;
  /** The injected faults since the cluster started. Empty without the control API. */
  readonly faults: readonly RecordedFault[];
  /** The changes between consecutive samples. */
  readonly events: readonly ClusterEvent[];
}

/** A change that the server has observed. The changes of many partitions at once are one event. */
export interface ClusterEvent {
  /** Increases by one with each event. */
  readonly id: number;
  readonly timeMs: number;
  readonly kind: "connection" | "controller" | "broker" | "topic" | "leader" | "isr";
  readonly severity: "info" | "warning";
  /** For example "The leader of orders-0 changed from node 1 to node 2". */
  readonly description: string;
}
