import type { Offload } from "../../../base/offload.ts";
import type { Random } from "../../../base/random.ts";
import type { Rpc } from "../../../base/rpc.ts";
import type { RaftClient, RaftListener } from "../../../raft/raft-client.ts";
import { resolveConfig } from "../../../server/config/config.ts";
import {
  type MetadataImage,
  NO_LEADER,
  type PartitionImage,
} from "../../../server/metadata/image.ts";
import { type NodeWatcher, ClusterNode } from "../../cluster/node.ts";
import { ReferenceLog } from "../../cluster/reference-log.ts";
import { SimClock } from "../../runtime/clock.ts";
import { SimNet } from "../../runtime/net.ts";
import { SimRpcNet } from "../../runtime/rpc.ts";
import type { Trace } from "../../runtime/trace.ts";

export const BROKER_IDS = [1, 2, 3] as const;
export const CONTROLLER_ID = 4;
const CONTROLLER_PORT = 9093;
const FIRST_CLIENT_PORT = 19_000;
/** As Linux's dirty_expire_centisecs. */
const WRITEBACK_AGE_MS = 30_000;
const DIRECTORY = "/var/lib/holdfast";

/**
 * Three brokers, and one controller by itself: so that a broker can be cut from the others and still be heard. What
 * the controller agrees on is read from its log.
 */
export class MatrixCluster implements NodeWatcher {
  readonly clock = new SimClock();
  readonly net: SimNet;
  readonly rpc: SimRpcNet;
  readonly nodes: readonly ClusterNode[];
  /** What went wrong that nothing explains. */
  readonly complaints: string[] = [];
  readonly story: string[] = [];
  /** Who came to lead each topic's partition, one after the other, and was there to do it. */
  readonly #leaderships: {
    readonly topic: string;
    readonly leader: number;
    readonly epoch: number;
  }[] = [];
  readonly #reference = new ReferenceLog({
    onBatch: () => undefined,
    onRecord: () => undefined,
    onApplied: (before, after) => this.#onApplied(before, after),
  });

  constructor(
    dependencies: { readonly random: Random; readonly offload: Offload; readonly trace: Trace },
    settings: Readonly<Record<string, string>>,
  ) {
    const { random, offload, trace } = dependencies;
    const { clock } = this;
    this.net = new SimNet({ clock, random: random.fork("net") });
    this.rpc = new SimRpcNet({ clock, random: random.fork("rpc") });
    const ports = { clock, net: this.net, rpc: this.rpc, offload, trace, watcher: this };
    this.nodes = [...BROKER_IDS, CONTROLLER_ID].map(
      (nodeId) =>
        new ClusterNode(
          { ...ports, random: random.fork(`node-${nodeId}`) },
          optionsOf(nodeId, settings),
        ),
    );
  }

  /** As it was agreed on last. */
  get image(): MetadataImage {
    return this.#reference.image;
  }

  /** L, F1 and F2. */
  get brokers(): readonly [ClusterNode, ClusterNode, ClusterNode] {
    const [leader, first, last] = BROKER_IDS;
    return [this.node(leader), this.node(first), this.node(last)];
  }

  node(nodeId: number): ClusterNode {
    const node = this.nodes[nodeId - 1];
    if (node === undefined) throw new RangeError(`there is no node ${nodeId}`);
    return node;
  }

  /** From all other nodes, until the links are mended. */
  isolate(node: ClusterNode): void {
    const others = this.nodes.filter((each) => each !== node).map(({ machine }) => machine);
    this.rpc.links.partition([[node.machine], others]);
  }

  /** Of partition 0, as the controller has it; null: there is none. */
  leaderOf(topic: string): number | null {
    const leader = this.partitionOf(topic)?.leader ?? NO_LEADER;
    return leader === NO_LEADER ? null : leader;
  }

  partitionOf(topic: string): PartitionImage | undefined {
    return this.image.topicsByName.get(topic)?.partitions[0];
  }

  /** Who took over from L first, in a later epoch than this one; null: nobody. */
  nextLeader(topic: string, leaderEpoch: number): number | null {
    const next = this.#leaderships.find(
      ({ topic: name, leader, epoch }) =>
        name === topic && epoch > leaderEpoch && leader !== BROKER_IDS[0],
    );
    return next?.leader ?? null;
  }

  tell(event: string): void {
    this.story.push(`${Math.round(this.clock.nowMs)} ms: ${event}`);
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.clock.schedule("io", ms, resolve);
    });
  }

  /** Whether it came true in time. */
  async until(condition: () => boolean, timeoutMs: number): Promise<boolean> {
    const deadlineMs = this.clock.nowMs + timeoutMs;
    while (!condition()) {
      if (this.clock.nowMs > deadlineMs) return false;
      await this.sleep(5);
    }
    return true;
  }

  watchRaft(node: ClusterNode, raft: RaftClient): RaftClient {
    const start = (listener: RaftListener): ReturnType<RaftClient["start"]> =>
      raft.start({
        onCommitted: (batches) => {
          for (const batch of batches) {
            if (this.#reference.isNew(batch)) this.#reference.add(node, batch);
          }
          listener.onCommitted(batches);
        },
        onSnapshot: (part) => listener.onSnapshot?.(part),
        onSnapshotDue: () => listener.onSnapshotDue?.(),
        onLeaderChange: (leader) => listener.onLeaderChange(leader),
        onFailure: (error) => listener.onFailure(error),
      });
    return new Proxy(raft, {
      get: (target, name) => {
        if (name === "start") return start;
        const value: unknown = Reflect.get(target, name, target);
        return typeof value === "function" ? (value.bind(target) as unknown) : value;
      },
    });
  }

  #onApplied(before: MetadataImage, after: MetadataImage): void {
    if (before.topicsById === after.topicsById) return;
    for (const { name: topic, partitions } of after.topicsById.values()) {
      for (const { partitionIndex, leader, leaderEpoch: epoch, isr } of partitions) {
        const known = before.topicsByName.get(topic)?.partitions[partitionIndex];
        if (known?.leaderEpoch === epoch && known.isr === isr) continue;
        this.tell(`${topic}: epoch ${epoch}, leader ${leader}, ISR ${isr.join()}`);
        const isThere = leader !== NO_LEADER && this.node(leader).isRunning;
        if (known?.leaderEpoch !== epoch && isThere) {
          this.#leaderships.push({ topic, leader, epoch });
        }
      }
    }
  }

  watchRpc(_node: ClusterNode, rpc: Rpc): Rpc {
    return rpc;
  }

  onRefusal(node: ClusterNode, error: unknown): void {
    const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
    this.complaints.push(`node ${node.id} does not start: ${text}`);
  }

  onLog(node: ClusterNode, level: string, facts: object, message: string): void {
    const error: unknown = Reflect.get(facts, "error");
    const cause = error instanceof Error ? ` (${error.message})` : "";
    this.tell(`node ${node.id} ${level}: ${message}${cause}`);
  }
}

function optionsOf(nodeId: number, given: Readonly<Record<string, string>>) {
  const isController = nodeId === CONTROLLER_ID;
  const clientPort = FIRST_CLIENT_PORT + nodeId;
  const settings: Record<string, string> = {
    "process.roles": isController ? "controller" : "broker",
    "node.id": String(nodeId),
    listeners: isController
      ? `CONTROLLER://n${nodeId}:${CONTROLLER_PORT}`
      : `PLAINTEXT://127.0.0.1:${clientPort}`,
    "controller.listener.names": "CONTROLLER",
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
    "controller.quorum.voters": `${CONTROLLER_ID}@n${CONTROLLER_ID}:${CONTROLLER_PORT}`,
    ...(isController ? {} : { "holdfast.peer.listener": `n${nodeId}:${CONTROLLER_PORT}` }),
    "holdfast.cluster.id": "SG9sZGZhc3Qtc2ltLTAwMQ",
    "log.dirs": DIRECTORY,
    ...given,
  };
  const { config } = resolveConfig(
    Object.entries(settings).map(([key, value]) => ({ key, value, where: "sim" })),
  );
  return {
    nodeId,
    isBroker: !isController,
    isController,
    clientPort,
    logDirectory: DIRECTORY,
    config,
    writebackAgeMs: WRITEBACK_AGE_MS,
  };
}
