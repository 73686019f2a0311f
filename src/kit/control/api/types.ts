// The data types of the test kit. All are plain JSON, because the control API carries the same values.
// `Node` is a node id. In the arguments of `Cluster`, it may also be a `ClusterNode`.
import type { RequestAction } from "../../../intercept/faults/action-types.ts";
import type { DiskFaultRule } from "../../../faults/model/disk-faults.ts";
import type { TargetInfo } from "../../../faults/model/fault-target.ts";
import type { ApiName } from "../../../protocol/apis.ts";
import type { SecurityInfo, SecurityOptions } from "./security.ts";

export type { TopicRecord } from "../../../client/topic-read.ts";

/** Broker, topic or group configs by their Kafka names, such as `{ "min.insync.replicas": 2 }`. */
export type Config = Readonly<Record<string, string | number | boolean>>;

/** A value of Kafka's `process.roles`. */
export type NodeRole = "broker" | "controller";

/**
 * How a cluster behaves when nodes fail.
 *
 * - `"durable"`: every acknowledgement waits for fsync, and failover is faster and safer than Kafka's.
 * - `"kafka"`: no fsync, and Apache Kafka's failover and defaults. Use it to test an application that
 *   runs on Kafka in production.
 */
export type ClusterProfile = "durable" | "kafka";

/** The options of one node in the cluster's option `nodes`. */
export interface NodeOptions {
  /** The node id. Default: the node's position in the list, starting at 1. */
  readonly id?: number | undefined;
  /** Default: both roles. */
  readonly roles?: readonly NodeRole[] | undefined;
  /** The node's `broker.rack`. */
  readonly rack?: string | undefined;
  /**
   * Broker configs for this node only. They override the cluster's option `config`. Only here can
   * `log.dirs` and `metadata.log.dir` be set; relative paths start at the node's own directory.
   */
  readonly config?: Config | undefined;
}

/** The options of a new topic. */
export interface TopicOptions<Node = number> {
  /** Default: the brokers' `num.partitions`, which is 1. */
  readonly partitions?: number | undefined;
  /** Default: the brokers' `default.replication.factor`, which is 3, or the number of brokers if lower. */
  readonly replicationFactor?: number | undefined;
  /**
   * The nodes of each partition's replicas, instead of `replicationFactor`. The first is the leader, if it is
   * running. With this option, `partitions` defaults to 1.
   */
  readonly replicas?: readonly Node[] | undefined;
  /** Topic configs, such as `{ "flush.messages": 1 }`. */
  readonly config?: Config | undefined;
}

/** The options of a consumer group or a share group. */
export interface GroupOptions {
  /** Group configs, such as `{ "share.auto.offset.reset": "earliest" }`. */
  readonly config?: Config | undefined;
}

/** The shape of a cluster. Every field is optional. */
export interface ClusterSpec {
  /** The brokers to use: `"holdfast"` (default), or `"kafka"` for Apache Kafka nodes that are started behind a proxy. */
  readonly target?: "holdfast" | "kafka" | undefined;
  /** For the target `"kafka"`, the directory of an Apache Kafka installation. Default: Apache's Maven artifacts. */
  readonly kafkaHome?: string | undefined;
  /** For the target `"kafka"`, the version to download: `"4.4.0"` (default), `"4.3.1"` or `"3.9.1"`. For another, use `kafkaHome`. */
  readonly kafkaVersion?: string | undefined;
  /**
   * The number of nodes, each both broker and controller, or the options of each node. Default: the
   * nodes of the cluster in `dataDir`, or else 3.
   */
  readonly nodes?: number | readonly NodeOptions[] | undefined;
  /**
   * Default: the profile of the cluster in `dataDir`, or else `"kafka"` for `startCluster` and `"durable"` for `run` and `explore`.
   * The target `"kafka"` has only the profile `"kafka"`.
   */
  readonly profile?: ClusterProfile | undefined;
  /**
   * Broker configs for all nodes. They override those of the profile: three replicas and,
   * unless the profile is `"kafka"`, `min.insync.replicas=2` and `log.flush.interval.messages=1`.
   * `log.flush.interval.ms` also replaces the last of these.
   */
  readonly config?: Config | undefined;
  /**
   * TLS, SASL and ACLs on the client listener. {@link Cluster.clientConfig} returns what a client then
   * needs. Default: the security of the cluster in `dataDir`, or else none. The target `"kafka"` rejects it.
   */
  readonly security?: SecurityOptions | undefined;
  /** Topics to create, by name. The start fails if `dataDir` has one of them, but with other values. */
  readonly topics?: Readonly<Record<string, TopicOptions>> | undefined;
  /** The configs of groups, by group id. They are set before the start resolves, and replace other values in `dataDir`. */
  readonly groups?: Readonly<Record<string, GroupOptions>> | undefined;
  /**
   * The directory for the nodes' data and logs. It is kept, and a later cluster can start from it.
   * Default: a temporary directory that is removed when the cluster closes.
   */
  readonly dataDir?: string | undefined;
  /**
   * The client port of the first node. Each further node's is 100 higher, and a node also uses the
   * two ports above its client port. Default: free ports.
   */
  readonly basePort?: number | undefined;
  /** The address on which the brokers accept clients. Default: 127.0.0.1. */
  readonly host?: string | undefined;
  /**
   * The `host:port` that each broker advertises to clients, by node id, to put a proxy or a port
   * mapping in front of it. Default: the address on which it listens.
   */
  readonly advertise?: Readonly<Record<number, string>> | undefined;
  /** The address of the HTTP control API. Default: a free port on 127.0.0.1. */
  readonly control?: ControlOptions | undefined;
  /** The port of the schema registry, which listens on the host of the control API. Default: a free port. */
  readonly schemaRegistryPort?: number | undefined;
  /**
   * Whether the brokers record the clients' requests in `dataDir`, as {@link Cluster.audit} needs. The
   * ledger takes about as much space as one replica of the records. A node that reaches `maxBytes`
   * (default: 4 GiB) stops recording, and audits are then inconclusive. Default: true.
   */
  readonly ledger?: boolean | { readonly maxBytes?: number | undefined } | undefined;
  /** Max time for the cluster to become healthy, in milliseconds, after any download. Default: 60,000, or 300,000 for Apache Kafka. */
  readonly timeoutMs?: number | undefined;
}

/** The address and credentials of the HTTP control API. */
export interface ControlOptions {
  readonly host?: string | undefined;
  readonly port?: number | undefined;
  /**
   * The token that requests must carry, as the path of the control URL or as a bearer token.
   * Default: `HOLDFAST_CONTROL_TOKEN`, or else a random one.
   */
  readonly token?: string | undefined;
}

/**
 * The key that selects a coordinator: a group, or a producer's `transactional.id`. A group with a topic and a partition
 * selects the share coordinator, which stores what that share group has acknowledged of the partition.
 */
export type CoordinatorKey =
  | { readonly group: string }
  | { readonly group: string; readonly topic: string; readonly partition: number }
  | { readonly transactionalId: string };

/**
 * The state of a node's process. `"killed"` includes a SIGKILL from outside; `"crashed"` means that
 * the node exited by itself, for example after a failed fsync.
 */
export type NodeState =
  | "starting"
  | "running"
  | "paused"
  | "stopped"
  | "killed"
  | "powered-off"
  | "crashed";

/** A node's identity and the state of its process. */
export interface NodeInfo {
  readonly id: number;
  readonly roles: readonly NodeRole[];
  readonly state: NodeState;
  /** The process id, or null if the node has no process. */
  readonly pid: number | null;
  /** The `host:port` on which the node accepts clients, or null if it is not a broker. */
  readonly address: string | null;
  /** The `host:port` that the node advertises to clients, or null if it is not a broker. */
  readonly advertisedAddress: string | null;
  /** The `host:port` on which the node accepts other nodes. */
  readonly controllerAddress: string;
  /** The base URL of the node's `/livez`, `/readyz` and `/metrics`. Empty unless it is a Holdfast broker. */
  readonly adminUrl: string;
  /** The node's log directory (`log.dirs`). */
  readonly dataDir: string;
}

/** The state of a cluster as the supervisor knows it, without a request to any node. */
export interface ClusterInfo {
  readonly target: TargetInfo;
  readonly controlUrl: string;
  readonly schemaRegistryUrl: string;
  readonly dataDir: string;
  readonly profile: ClusterProfile;
  readonly security: SecurityInfo;
  readonly nodes: readonly NodeInfo[];
}

/** A partition's state in the most recent metadata that any node reported. */
export interface PartitionStatus {
  readonly topic: string;
  readonly partition: number;
  /** The leader's node id, or null if the partition is offline. */
  readonly leader: number | null;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
  /** The eligible leader replicas (KIP-966). */
  readonly elr: readonly number[];
  /** Null if the leader did not respond. */
  readonly highWatermark: number | null;
  /** Committed bytes that the leader has not fsynced yet. Null if the leader did not respond, or is not a Holdfast broker. */
  readonly unsyncedBytes: number | null;
  /** The log of each replica, in the order of `replicas`. */
  readonly logs: readonly ReplicaStatus[];
}

/**
 * The offsets of one replica's log, as its node reports them. Each is exclusive: 3 covers the records 0 to 2.
 * All are null if the node is down or paused, does not respond, or has no usable log of the partition.
 */
export interface ReplicaStatus {
  /** The id of the replica's node. */
  readonly node: number;
  /** The offset that the next record will get. */
  readonly logEndOffset: number | null;
  /** The end of the committed records, as this replica knows it. A follower's trails the leader's. */
  readonly highWatermark: number | null;
  /** The records below this offset survive a power loss. Always null on Apache Kafka, which does not report it. */
  readonly fsyncedOffset: number | null;
}

/** A fault on the traffic from one node to another. */
export interface LinkFault {
  readonly from: number;
  readonly to: number;
  /** Whether no traffic passes. */
  readonly isBlocked: boolean;
  /** The delay added to each message, in milliseconds. */
  readonly latencyMs: number;
}

/** A snapshot of a cluster's nodes, partitions and faults. */
export interface ClusterStatus {
  readonly profile: ClusterProfile;
  readonly nodes: readonly NodeInfo[];
  /** The active controller's node id, or null if there is none. */
  readonly controller: number | null;
  readonly partitions: readonly PartitionStatus[];
  readonly links: readonly LinkFault[];
  /** The request faults and disk faults that can still hit. */
  readonly faults: readonly FaultInfo[];
  /** One sentence for each reason why the cluster is not healthy. Empty if it is. */
  readonly problems: readonly string[];
}

/** The time limit of a wait. */
export interface WaitOptions {
  /** Milliseconds until the wait rejects with the code `TIMEOUT`. Default: 30,000. A start of nodes gets 60,000, or 300,000 for Apache Kafka. */
  readonly timeoutMs?: number | undefined;
}

/** The options for starting nodes. */
export interface StartOptions extends WaitOptions {
  /** Broker configs that replace earlier values, for this and all later starts. */
  readonly config?: Config | undefined;
  /**
   * Whether to wait until the nodes serve clients. Pass false to start a node that cannot serve
   * yet, such as the first of three after all were killed. Default: true.
   */
  readonly wait?: boolean | undefined;
}

/** The conditions that select client requests. A request matches if it meets all that are given. */
export interface RequestMatch<Node = number> {
  /** The API's name in the Kafka protocol guide, such as `"Produce"` or `"OffsetCommit"`. */
  readonly api?: ApiName | undefined;
  readonly topic?: string | undefined;
  readonly partition?: number | undefined;
  /** The consumer group id. */
  readonly group?: string | undefined;
  /** The producer's `transactional.id`. */
  readonly transactionalId?: string | undefined;
  readonly clientId?: string | undefined;
  /** The node that receives the request. */
  readonly node?: Node | undefined;
}

/** Which of the matching requests get a fault. Requests are counted across all nodes. */
export interface RequestTrigger {
  /** The number of matching requests to let through first. Default: 0. */
  readonly skip?: number | undefined;
  /** The max number of requests that get the fault. Default: all, until the fault is removed. */
  readonly times?: number | undefined;
  /** The chance, from 0 to 1, that a matching request gets the fault. Default: 1. */
  readonly probability?: number | undefined;
  /** The seed for `probability`. Equal seeds select the same positions in the request sequence. Default: 1. */
  readonly seed?: number | undefined;
}

/** A fault on client requests: which requests, how often, and what happens to them. */
export type RequestFaultRule<Node = number> = RequestMatch<Node> & RequestTrigger & RequestAction;

/** A client request in the request log. */
export interface LoggedRequest {
  /** When the node received the request, in milliseconds since the Unix epoch. */
  readonly timestampMs: number;
  readonly node: number;
  readonly api: string;
  readonly apiVersion: number;
  readonly clientId: string | null;
  readonly correlationId: number;
  /** The topics that the request names, each with the partitions that it names. */
  readonly topics: readonly { readonly topic: string; readonly partitions: readonly number[] }[];
  readonly groups: readonly string[];
  readonly transactionalIds: readonly string[];
  /** The names of the errors in the response. Null if the node has sent no response. */
  readonly errors: readonly string[] | null;
  /** The fault that the request got, if any. */
  readonly fault: { readonly id: number; readonly action: RequestAction["action"] } | null;
}

/** The options of {@link Cluster.readTopic}. */
export interface ReadTopicOptions extends WaitOptions {
  /** How keys, values and header values become strings. Default: `"utf8"`, which rejects invalid UTF-8. */
  readonly encoding?: "utf8" | "base64" | undefined;
}

/** A query of the request log. */
export interface RequestFilter<Node = number> extends RequestMatch<Node> {
  /** Only requests that got the fault with this id. */
  readonly fault?: number | undefined;
  /** The max number of requests to return; the most recent ones are chosen. Default: 10,000. */
  readonly limit?: number | undefined;
}

/** An injected request fault or disk fault, and the number of times that it has hit. */
export type FaultInfo = { readonly id: number; readonly hits: number } & (
  | { readonly kind: "request"; readonly rule: RequestFaultRule }
  | { readonly kind: "disk"; readonly node: number; readonly rule: DiskFaultRule }
);
