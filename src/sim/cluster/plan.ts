import { must } from "../../base/assert.ts";
import { BUILT_IN_CONFIG, resolveConfig } from "../../server/config/config.ts";
import type { BrokerConfig } from "../../server/config/keys.ts";
import {
  type ClientConfig,
  type ClientTopic,
  DEFAULT_CLIENT_CONFIG,
} from "../clients/cluster-client.ts";
import type { ClusterNodeOptions } from "./node.ts";

export interface PlannedNode {
  readonly nodeId: number;
  readonly isBroker: boolean;
  readonly isController: boolean;
  /** Broker config for this node only, which overrides the plan's. */
  readonly config?: Readonly<Record<string, string>>;
}

export interface PlannedTopic extends ClientTopic {
  readonly replicationFactor: number;
  /** Topic config overrides, as passed to CreateTopics. */
  readonly config: Readonly<Record<string, string>>;
  /** The broker ids of partition 0, preferred leader first. Default: the brokers in rotation. */
  readonly replicas?: readonly number[];
  /** Whether retention or compaction removes records. Such a topic has clients of its own. */
  readonly hasCleanup?: boolean;
  /** How far into the past those clients may date a batch. Default: 0. */
  readonly maxBackdateMs?: number;
}

/** The cluster that a run simulates. Workloads spread DEFAULT_PLAN and override what they need. */
export interface ClusterPlan {
  /** The nodes to start. A cluster of one has no controller listener. */
  readonly nodes: readonly PlannedNode[];
  /**
   * Whether the first controller creates the quorum alone, and the other nodes find it through
   * controller.quorum.bootstrap.servers (KIP-853). The workload must add the other voters.
   */
  readonly isQuorumDynamic: boolean;
  /** Broker config for every node, in addition to its id, roles and listeners. */
  readonly config: Readonly<Record<string, string>>;
  /** Whether each node has a second log directory on its own disk, which holds only partitions. */
  readonly hasSecondDisk: boolean;
  /** The topics that `TopicAdmin.createAll` creates. */
  readonly topics: readonly PlannedTopic[];
  /** eligible.leader.replicas.version (KIP-966). */
  readonly isElrEnabled: boolean;
  readonly clients: ClientConfig;
  /**
   * Whether the config and the faults permit losing acknowledged records. If so, a loss is counted
   * but is not a finding.
   */
  readonly mayLose: boolean;
  /** Whether a node may fail to start with a disk or protocol error without that being a finding. */
  readonly mayFailToStart: boolean;
  /** Whether a node may log at level error or fatal without that being a finding. */
  readonly mayLogErrors: boolean;
  /**
   * On average, one in this many writes on a client connection may arrive split into random chunks.
   */
  readonly splitOneIn: number;
  /** The age at which the kernel writes dirty pages back without an fsync. */
  readonly writebackAgeMs: number;
  /** The longest that compression work waits for a worker thread. */
  readonly maxOffloadDelayMs: number;
  /** On average, all event loops stall once in this many events. Null: never. */
  readonly stallOneIn: number | null;
  /** A run that needs more events is reported as making no progress. */
  readonly maxEvents: number;
}

export const DEFAULT_PLAN: ClusterPlan = {
  nodes: [1, 2, 3].map((nodeId) => ({ nodeId, isBroker: true, isController: true })),
  isQuorumDynamic: false,
  config: {},
  hasSecondDisk: false,
  topics: [],
  isElrEnabled: true,
  clients: DEFAULT_CLIENT_CONFIG,
  mayLose: false,
  mayFailToStart: true,
  mayLogErrors: true,
  splitOneIn: 1,
  // Short, so that a run sees both dirty pages and pages that were written back.
  writebackAgeMs: 1_000,
  maxOffloadDelayMs: 200,
  stallOneIn: 20_000,
  maxEvents: 2_000_000,
};

/** The mount point of a node's second disk. */
export const SECOND_DIRECTORY = "/mnt/second";
export const LOG_DIRECTORY = "/var/lib/holdfast";

export const CLUSTER_ID = "SG9sZGZhc3Qtc2ltLTAwMQ";
/** The port for traffic between nodes. */
export const PEER_PORT = 9093;
const FIRST_CLIENT_PORT = 19_000;

/** Resolves the configuration of one node of the plan. */
export function nodeOptionsOf(plan: ClusterPlan, node: PlannedNode): ClusterNodeOptions {
  const clientPort = FIRST_CLIENT_PORT + node.nodeId;
  const otherDirectories = plan.hasSecondDisk ? [SECOND_DIRECTORY] : [];
  const clientListener = `PLAINTEXT://127.0.0.1:${clientPort}`;
  const isSingle = plan.nodes.length === 1;
  const properties: Record<string, string> = {
    "node.id": String(node.nodeId),
    ...(isSingle ? { listeners: clientListener } : quorumConfig(plan, node, clientListener)),
    "log.dirs": [LOG_DIRECTORY, ...otherDirectories].join(","),
    // The simulated disks keep their files in memory.
    "holdfast.log.dir.reserve.bytes": "512",
    "log.segment.bytes": "1048576",
    "offsets.topic.num.partitions": "1",
    "transaction.state.log.num.partitions": "1",
    ...plan.config,
    ...node.config,
  };
  const given = Object.entries(properties).map(([key, value]) => ({ key, value, where: "sim" }));
  const { config } = resolveConfig([...(isSingle ? BUILT_IN_CONFIG : []), ...given]);
  const { writebackAgeMs, maxOffloadDelayMs } = plan;
  return {
    ...node,
    clientPort,
    config,
    logDirectory: LOG_DIRECTORY,
    otherDirectories,
    writebackAgeMs,
    maxOffloadDelayMs,
  };
}

/** The config of a dynamic quorum's first controller, once other controllers have joined it. */
export function grownQuorumConfigOf(plan: ClusterPlan, nodeId: number): BrokerConfig {
  const node = plan.nodes.find((each) => each.nodeId === nodeId);
  const config = { ...plan.config, ...bootstrapConfig(controllerIdsOf(plan)) };
  return nodeOptionsOf({ ...plan, config }, must(node, "the node is in the plan")).config;
}

function quorumConfig(
  plan: ClusterPlan,
  { nodeId, isBroker, isController }: PlannedNode,
  clientListener: string,
): Record<string, string> {
  const roles = [...(isBroker ? ["broker"] : []), ...(isController ? ["controller"] : [])];
  return {
    "process.roles": roles.join(","),
    listeners: [
      ...(isBroker ? [clientListener] : []),
      ...(isController ? [`CONTROLLER://n${nodeId}:${PEER_PORT}`] : []),
    ].join(","),
    ...(!isController && { "holdfast.peer.listener": `n${nodeId}:${PEER_PORT}` }),
    "controller.listener.names": "CONTROLLER",
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
    ...discoveryConfig(plan, nodeId),
    "holdfast.cluster.id": CLUSTER_ID,
  };
}

function discoveryConfig(plan: ClusterPlan, nodeId: number): Record<string, string> {
  const ids = controllerIdsOf(plan);
  if (plan.isQuorumDynamic) return bootstrapConfig(nodeId === ids[0] ? [nodeId] : ids);
  return { "controller.quorum.voters": ids.map((id) => `${id}@n${id}:${PEER_PORT}`).join() };
}

function bootstrapConfig(ids: readonly number[]): Record<string, string> {
  return { "controller.quorum.bootstrap.servers": ids.map((id) => `n${id}:${PEER_PORT}`).join() };
}

function controllerIdsOf({ nodes }: ClusterPlan): number[] {
  return nodes.filter(({ isController }) => isController).map(({ nodeId }) => nodeId);
}
