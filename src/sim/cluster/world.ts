import { InvariantError, must } from "../../base/assert.ts";
import { DiskError } from "../../base/disk.ts";
import type { Random } from "../../base/random.ts";
import type { Rpc } from "../../base/rpc.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { ReplicaKey } from "../../raft/core/voters.ts";
import type { CommittedBatch } from "../../raft/log/committed-batches.ts";
import type { RaftClient } from "../../raft/raft-client.ts";
import { FollowerPartition } from "../../replica/partition/follower-partition.ts";
import { LeaderPartition } from "../../replica/partition/leader-partition.ts";
import type { MetadataImage, PartitionImage } from "../../server/metadata/image.ts";
import { DirectoryError } from "../../storage/format/directory-error.ts";
import { SimClock } from "../runtime/clock.ts";
import { SimNet } from "../runtime/net.ts";
import { SimRpcNet } from "../runtime/rpc.ts";
import type { Trace } from "../runtime/trace.ts";
import { CheckResult } from "../runtime/check-result.ts";
import { type ClientWorld, partitionsOf, type TopicPartition } from "../clients/cluster-client.ts";
import { HistoryRecorder } from "../clients/recorder.ts";
import { ImageChecks } from "./image-checks.ts";
import {
  ClusterNode,
  type ClusterNodeDependencies,
  type Interception,
  type NodeWatcher,
} from "./node.ts";
import { type ClusterPlan, nodeOptionsOf } from "./plan.ts";
import { RaftChecks } from "./raft-checks.ts";
import { type CommittedRecord, ReferenceLog } from "./reference-log.ts";
import { VoterHistory } from "./voter-history.ts";
import { WireChecks } from "./wire-checks.ts";

/** Identifies a partition by topic name and index. */
export interface PartitionRef {
  readonly topic: string;
  readonly partitionIndex: number;
}

export interface WorldDependencies extends Pick<
  ClusterNodeDependencies,
  "offload" | "trace" | "wrapPorts"
> {
  /** Drives the network, the disks and the nodes. */
  readonly random: Random;
  /** Each client forks its own generator from this one. */
  readonly clientRandom: Random;
}

/** Hooks through which a workload adds its own checks. */
export interface WorldObserver extends Partial<Pick<NodeWatcher, "interceptionOf" | "onExit">> {
  /** Called after each event with the nodes whose process ran in it or is paused. */
  afterEvent?(nodes: readonly ClusterNode[]): void;
  /** Called after a metadata batch is committed, with the images before and after it. */
  onApplied?(before: MetadataImage, after: MetadataImage): void;
  /** Wraps the RPC port of a starting process, like `NodeWatcher.watchRpc`. */
  watchRpc?(node: ClusterNode, rpc: Rpc): Rpc;
  /**
   * Called when a node logs a warning. Errors always go into the event log; warnings only if the
   * observer adds them.
   */
  onWarning?(text: string): void;
  /** Called with the fields of each error that a node logs. */
  onError?(node: ClusterNode, fields: object): void;
}

/**
 * A simulated cluster: the nodes, the clock and networks they share, and the checkers that observe
 * them.
 */
export class ClusterWorld implements NodeWatcher {
  readonly plan: ClusterPlan;
  readonly clock = new SimClock();
  readonly history = new HistoryRecorder();
  readonly trace: Trace;
  readonly result = new CheckResult(() => this.clock.nowMs);
  readonly rpc: SimRpcNet;
  readonly net: SimNet;
  readonly nodes: readonly ClusterNode[];
  readonly voters: VoterHistory;
  readonly wire: WireChecks;
  readonly images: ImageChecks;
  readonly reference: ReferenceLog;
  readonly raft: RaftChecks;
  /**
   * Ids of the nodes whose metadata files were removed or corrupted on purpose. Such a node may refuse
   * to start, and its disk does not show what it has fsynced.
   */
  readonly corruptedNodes = new Set<number>();
  /** Set by the workload, if it has one. */
  observer: WorldObserver = {};
  readonly #clientRandom: Random;
  readonly #wallOffsetsMs = [0];

  constructor({ random, clientRandom, ...dependencies }: WorldDependencies, plan: ClusterPlan) {
    this.plan = plan;
    this.trace = dependencies.trace;
    this.#clientRandom = clientRandom;
    const { clock } = this;
    this.net = new SimNet({ clock, random: random.fork("net") }, plan);
    this.rpc = new SimRpcNet({ clock, random: random.fork("rpc") });
    const ports = { ...dependencies, clock, net: this.net, rpc: this.rpc, watcher: this };
    this.nodes = plan.nodes.map(
      (node) =>
        new ClusterNode(
          { ...ports, random: random.fork(`node-${node.nodeId}`) },
          nodeOptionsOf(plan, node),
        ),
    );
    this.images = new ImageChecks(this.result, this.nodes, plan);
    this.reference = new ReferenceLog({
      onBatch: (_node, batch) => this.#checkMajority(batch),
      onRecord: (record: CommittedRecord) => this.images.onRecord(record),
      onApplied: (before: MetadataImage, after: MetadataImage) => {
        this.images.onApplied(before, after);
        this.observer.onApplied?.(before, after);
      },
    });
    const { result, reference } = this;
    const nowMs = (): number => clock.nowMs;
    const voters = new VoterHistory(result, plan.isQuorumDynamic ? 1 : this.controllers.length);
    this.voters = voters;
    this.wire = new WireChecks(result, voters, this.corruptedNodes, nowMs);
    this.raft = new RaftChecks({ result, wire: this.wire, reference, voters, nowMs });
  }

  get brokers(): readonly ClusterNode[] {
    return this.nodes.filter(({ options }) => options.isBroker);
  }

  get controllers(): readonly ClusterNode[] {
    return this.nodes.filter(({ options }) => options.isController);
  }

  /**
   * The unpaused node that regards itself as the quorum leader, or null. If there are several, the
   * one with the highest epoch.
   */
  get leader(): ClusterNode | null {
    const leaders = this.nodes.filter(
      ({ id, process }) => process?.raft?.leader.leaderId === id && !process.gate.isClosed,
    );
    const epochOf = ({ process }: ClusterNode): number => process?.raft?.leader.leaderEpoch ?? 0;
    leaders.sort((a, b) => epochOf(b) - epochOf(a));
    return leaders[0] ?? null;
  }

  /** The largest difference between any two wall clock offsets that nodes have had in this run. */
  get wallClockSpreadMs(): number {
    return Math.max(...this.#wallOffsetsMs) - Math.min(...this.#wallOffsetsMs);
  }

  /** Makes the node's wall clock jump to `offsetMs` ahead of the true time. */
  setWallOffset(node: ClusterNode, offsetMs: number): void {
    this.result.logEvent(`  the clock of node ${node.id} is off by ${offsetMs} ms`);
    this.#wallOffsetsMs.push(offsetMs);
    node.wallOffsetMs = offsetMs;
  }

  /** All partitions of the plan's topics. */
  get partitions(): readonly TopicPartition[] {
    return partitionsOf(this.plan.topics);
  }

  /** Returns the environment for one simulated client, with a random generator of its own. */
  clientWorld(name: string): ClientWorld {
    const { net, clock, result, history, brokers, plan } = this;
    return {
      net,
      clock,
      result,
      history,
      config: plan.clients,
      mayLose: plan.mayLose,
      random: this.#clientRandom.fork(name),
      bootstrapPorts: brokers.map(({ options }) => options.clientPort),
      sleep: (ms) => this.sleep(ms),
      committedMetadata: () => this.reference.image,
      portOf: (brokerId) => this.node(brokerId).options.clientPort,
    };
  }

  /** The partition's state in the committed metadata, or undefined if it does not exist. */
  partition({ topic, partitionIndex }: PartitionRef): PartitionImage | undefined {
    return this.reference.image.topicsByName.get(topic)?.partitions[partitionIndex];
  }

  node(nodeId: number): ClusterNode {
    return must(
      this.nodes.find(({ id }) => id === nodeId),
      "the node id is in the plan",
    );
  }

  /** The partition's leader according to the committed metadata, or null if it has none. */
  partitionLeader(topicPartition: PartitionRef): ClusterNode | null {
    const { leader = -1 } = this.partition(topicPartition) ?? {};
    return leader < 0 ? null : this.node(leader);
  }

  /**
   * The node's replica of the partition. Undefined if the node is down or hosts no such replica, or
   * the replica is offline.
   */
  replica(
    node: ClusterNode,
    topicPartition: PartitionRef,
  ): LeaderPartition | FollowerPartition | undefined {
    const topics = node.process?.replicas;
    const replica = topics
      ?.topicByName(topicPartition.topic)
      ?.partitions.get(topicPartition.partitionIndex);
    return replica instanceof LeaderPartition || replica instanceof FollowerPartition
      ? replica
      : undefined;
  }

  /**
   * Partitions the node from all other nodes until the links are healed. Clients can still reach
   * it.
   */
  isolate(node: ClusterNode): void {
    const others = this.nodes.filter((each) => each !== node).map(({ machine }) => machine);
    this.rpc.links.partition([[node.machine], others]);
  }

  start(node: ClusterNode): void {
    void node.start();
  }

  /** Runs the invariant checks on the nodes that took part in the last event. */
  afterEvent(): void {
    const nodes = this.nodes.filter(({ process }) => process?.gate.takeActivity());
    if (nodes.length === 0) return;
    this.raft.afterEvent(nodes);
    this.observer.afterEvent?.(nodes);
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.clock.schedule("io", ms, resolve);
    });
  }

  watchRaft(node: ClusterNode, raft: RaftClient): RaftClient {
    return this.raft.watch(node, raft);
  }

  watchRpc(node: ClusterNode, rpc: Rpc): Rpc {
    const watched = this.wire.watch(node, rpc);
    return this.observer.watchRpc?.(node, watched) ?? watched;
  }

  interceptionOf(node: ClusterNode): Interception {
    return this.observer.interceptionOf?.(node) ?? {};
  }

  onExit(node: ClusterNode): void {
    this.observer.onExit?.(node);
  }

  onStartFailure(node: ClusterNode, error: unknown): void {
    const text = error instanceof Error ? `${error.name}: ${error.message}` : String(error);
    this.result.logEvent(`node ${node.id} fails to start: ${text}`);
    // These are the errors that name a remedy.
    node.refusesToStart =
      this.corruptedNodes.has(node.id) && /^(Directory|QuorumState)Error/.test(text);
    if (node.refusesToStart) return;
    const stack = error instanceof Error ? error.stack : "";
    // A node may legitimately fail to start on a failing disk.
    const isExplained =
      error instanceof DiskError ||
      error instanceof KafkaError ||
      (error instanceof DirectoryError && error.isDiskFailure);
    if (isExplained && this.plan.mayFailToStart) return;
    this.result.report("crash", `Node ${node.id} failed to start: ${text}\n${stack ?? ""}`);
  }

  onLog(node: ClusterNode, level: string, fields: object, message: string): void {
    const error: unknown = Reflect.get(fields, "error");
    const cause = error instanceof Error ? ` (${error.message})` : "";
    const text = `node ${node.id} ${level}: ${message}${cause}`;
    if (level === "warn") {
      this.observer.onWarning?.(text);
      return;
    }
    this.result.logEvent(text);
    this.observer.onError?.(node, fields);
    // No injected fault excuses a violated invariant.
    if (this.plan.mayLogErrors && !(error instanceof InvariantError)) return;
    this.result.report("complaint", error instanceof Error ? `${text}\n${error.stack}` : text);
  }

  /**
   * Checks that a committed batch is durable on a majority of voters (invariant
   * `majority-fsynced`). A voter that has lost files counts, because it may have had the batch.
   */
  #checkMajority(batch: CommittedBatch): void {
    const { baseOffset, leaderEpoch } = batch;
    const isDurableOn = ({ nodeId }: ReplicaKey): boolean => {
      if (this.corruptedNodes.has(nodeId)) return true;
      const { durableLog } = this.node(nodeId);
      return durableLog.snapshotEnd() > baseOffset || durableLog.holds(batch);
    };
    const voterSets = this.voters.onCommitted(batch);
    this.result.check(
      "majority-fsynced",
      voterSets.some((voters) => voters.filter(isDurableOn).length > voters.length / 2),
      () =>
        `The batch at offset ${baseOffset} of epoch ${leaderEpoch} is committed but not durable on a majority of the voters`,
    );
  }
}
