import type { Offload } from "../../base/offload.ts";
import type { Random } from "../../base/random.ts";
import type { Rpc } from "../../base/rpc.ts";
import type { RaftClient } from "../../raft/raft-client.ts";
import { resolveConfig } from "../../server/config/config.ts";
import type { MetadataImage } from "../../server/metadata/image.ts";
import { SimClock } from "../runtime/clock.ts";
import { SimNet } from "../runtime/net.ts";
import { SimRpcNet } from "../runtime/rpc.ts";
import { Trace } from "../runtime/trace.ts";
import { ImageChecks } from "./image-checks.ts";
import { type NodeWatcher, ClusterNode, type ClusterNodeOptions } from "./node.ts";
import { RaftChecks } from "./raft-checks.ts";
import { type CommittedRecord, ReferenceLog } from "./reference-log.ts";
import type { ClusterPlan } from "./plan.ts";
import { Verdict } from "./verdict.ts";
import { WireChecks } from "./wire-checks.ts";

/** Where a second disk is mounted. */
export const SECOND_DIRECTORY = "/mnt/second";

export const CLUSTER_ID = "SG9sZGZhc3Qtc2ltLTAwMQ";
/** Where nodes reach each other. */
const PEER_PORT = 9093;
const FIRST_CLIENT_PORT = 19_000;

/** Somebody else who watches. */
export interface WorldObserver {
  /** After each event: at those whose process has done something in it. */
  look(nodes: readonly ClusterNode[]): void;
  /** The quorum has agreed on something. */
  onApplied(before: MetadataImage, after: MetadataImage): void;
  /** As NodeWatcher. */
  watchRpc(node: ClusterNode, rpc: Rpc): Rpc;
}

/** Several nodes, what lies between them, and all who watch them. */
export class ClusterWorld implements NodeWatcher {
  readonly clock = new SimClock();
  readonly trace: Trace;
  readonly verdict = new Verdict(() => this.clock.nowMs);
  readonly rpc: SimRpcNet;
  readonly net: SimNet;
  readonly nodes: readonly ClusterNode[];
  readonly wire = new WireChecks(this.verdict, CLUSTER_ID, () => this.clock.nowMs);
  readonly images: ImageChecks;
  readonly reference: ReferenceLog;
  readonly raft: RaftChecks;
  /** Nodes whose damage explains that they will not start. */
  readonly damaged = new Set<number>();
  /** Set by the workload, if it has one. */
  observer: WorldObserver | null = null;

  constructor(
    dependencies: { readonly random: Random; readonly offload: Offload; readonly trace: Trace },
    plan: ClusterPlan,
  ) {
    const { random, offload, trace } = dependencies;
    this.trace = trace;
    const { clock } = this;
    this.net = new SimNet({ clock, random: random.fork("net") }, plan);
    this.rpc = new SimRpcNet({ clock, random: random.fork("rpc") });
    const ports = { clock, net: this.net, rpc: this.rpc, offload, trace, watcher: this };
    this.nodes = optionsOf(plan).map(
      (options) =>
        new ClusterNode({ ...ports, random: random.fork(`node-${options.nodeId}`) }, options),
    );
    this.images = new ImageChecks(this.verdict, this.nodes);
    this.reference = new ReferenceLog({
      onBatch: (_node, batch) => this.#checkMajority(batch.baseOffset, batch.leaderEpoch),
      onRecord: (record: CommittedRecord) => this.images.onRecord(record),
      onApplied: (before: MetadataImage, after: MetadataImage) => {
        this.images.onApplied(before, after);
        this.observer?.onApplied(before, after);
      },
    });
    const { verdict, wire, reference } = this;
    const nowMs = (): number => clock.nowMs;
    this.raft = new RaftChecks({
      verdict,
      wire,
      reference,
      nowMs,
      voterCount: this.controllers.length,
    });
  }

  get brokers(): readonly ClusterNode[] {
    return this.nodes.filter(({ options }) => options.isBroker);
  }

  get controllers(): readonly ClusterNode[] {
    return this.nodes.filter(({ options }) => options.isController);
  }

  /** Who leads, as far as it knows itself; the newest of several. */
  get leader(): ClusterNode | null {
    const leaders = this.nodes.filter(
      ({ id, process }) => process?.raft?.leader.leaderId === id && !process.gate.isShut,
    );
    const epochOf = ({ process }: ClusterNode): number => process?.raft?.leader.leaderEpoch ?? 0;
    leaders.sort((a, b) => epochOf(b) - epochOf(a));
    return leaders[0] ?? null;
  }

  start(node: ClusterNode): void {
    void node.start();
  }

  /** After each event. */
  look(): void {
    const nodes = this.nodes.filter(({ process }) => process?.gate.takeNews());
    if (nodes.length === 0) return;
    this.raft.look(nodes);
    this.observer?.look(nodes);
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
    return this.observer?.watchRpc(node, watched) ?? watched;
  }

  onRefusal(node: ClusterNode, error: unknown): void {
    const text = error instanceof Error ? `${error.name}: ${error.message}` : String(error);
    this.verdict.tell(`node ${node.id} gives up: ${text}`);
    if (this.damaged.has(node.id)) return;
    const stack = error instanceof Error ? error.stack : "";
    // With a disk that fails it has every right to.
    if (error instanceof Error && /DiskError|KafkaError/.test(error.name)) return;
    this.verdict.report("crash", `node ${node.id} does not start: ${text}\n${stack ?? ""}`);
  }

  onLog(node: ClusterNode, level: string, facts: object, message: string): void {
    if (level === "warn") return;
    const error: unknown = Reflect.get(facts, "error");
    const cause = error instanceof Error ? ` (${error.message})` : "";
    this.verdict.tell(`node ${node.id} ${level}: ${message}${cause}`);
  }

  /** K9: a voter that was wiped since had kept its promise. */
  #checkMajority(baseOffset: number, leaderEpoch: number): void {
    const voters = this.wire.voters ?? [];
    const kept = this.controllers.filter(({ wipeCount, platter }) => {
      if (wipeCount > 0 || platter.snapshotEnd() > baseOffset) return true;
      return platter.holds({ baseOffset, leaderEpoch });
    }).length;
    this.verdict.that(
      "K9",
      kept > voters.length / 2,
      () => `${baseOffset}/${leaderEpoch} is committed, and on ${kept} platters`,
    );
  }
}

function optionsOf(plan: ClusterPlan): ClusterNodeOptions[] {
  const voters = plan.nodes
    .flatMap(({ nodeId, isController }) =>
      isController ? [`${nodeId}@n${nodeId}:${PEER_PORT}`] : [],
    )
    .join(",");
  return plan.nodes.map(({ nodeId, isBroker, isController }) => {
    const clientPort = FIRST_CLIENT_PORT + nodeId;
    const logDirectory = "/var/lib/holdfast";
    const otherDirectories = plan.hasSecondDisk === true ? [SECOND_DIRECTORY] : [];
    const roles = [...(isBroker ? ["broker"] : []), ...(isController ? ["controller"] : [])];
    const settings: Record<string, string> = {
      "process.roles": roles.join(","),
      "node.id": String(nodeId),
      listeners: [
        ...(isBroker ? [`PLAINTEXT://127.0.0.1:${clientPort}`] : []),
        ...(isController ? [`CONTROLLER://n${nodeId}:${PEER_PORT}`] : []),
      ].join(","),
      ...(!isController && { "holdfast.peer.listener": `n${nodeId}:${PEER_PORT}` }),
      "controller.listener.names": "CONTROLLER",
      "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
      "controller.quorum.voters": voters,
      "holdfast.cluster.id": CLUSTER_ID,
      "log.dirs": [logDirectory, ...otherDirectories].join(","),
      "log.segment.bytes": "1048576",
      "offsets.topic.num.partitions": "1",
      ...plan.settings,
    };
    const given = Object.entries(settings).map(([key, value]) => ({ key, value, where: "sim" }));
    const { config } = resolveConfig(given);
    return {
      nodeId,
      isBroker,
      isController,
      clientPort,
      config,
      logDirectory,
      otherDirectories,
    };
  });
}
