import type { FaultFact } from "../../../../timeline/cluster-events.ts";
import type { RecordedFault } from "../../../../timeline/source.ts";
import { ACTIONS } from "../../../../intercept/faults/actions.ts";
import type { FaultKind } from "../../../../faults/model/faults.ts";
import { sentenceOf } from "../../../../faults/table.ts";
import type { FaultInfo, NodeState } from "../../../control/api/types.ts";
import { isUserCall } from "../state/caller.ts";

type Nodes = readonly { readonly id: number }[];
type FaultSummary = Pick<RecordedFault, "description" | "nodeIds"> & { readonly kind: FaultKind };

type Beginning = Extract<FaultFact, { kind: "fault-begin" }>;

/** The fault that each state of a node stands for. */
const NODE_FAULTS: Partial<Record<NodeState, "pause" | "stop" | "kill" | "power-off" | "crash">> = {
  paused: "pause",
  stopped: "stop",
  killed: "kill",
  "powered-off": "power-off",
  crashed: "crash",
};

export interface FaultHistoryDependencies {
  readonly append: (fact: FaultFact) => void;
  /** The time on the clock of the timeline. */
  readonly nowMs: () => number;
  /** The name of the scenario that is running, if any. */
  readonly scenario: () => string | null;
}

/** Appends the beginning, the hits and the end of every fault of a cluster to its timeline. */
export class FaultHistory {
  readonly #dependencies: FaultHistoryDependencies;
  /** The faults that are in force, by what ends them. */
  readonly #open = new Map<string, Beginning[]>();
  /** The last state of each node that has been running. A node's first start is not a fault. */
  readonly #nodeStates = new Map<number, NodeState>();
  /** When each node that is about to exit got its signal. */
  readonly #endingSinceMs = new Map<number, number>();
  /** The request faults and disk faults that have had a hit, by id. */
  readonly #injected = new Map<number, { readonly faultNumber: number; nodeIds: Set<number> }>();
  #faultCount = 0;

  constructor(dependencies: FaultHistoryDependencies) {
    this.#dependencies = dependencies;
  }

  /** Records a fault without duration. */
  add(kind: FaultKind, description: string, nodes: Nodes = []): void {
    this.prepare(kind, description, { nodeIds: nodes.map(({ id }) => id) })();
  }

  /**
   * Returns the function that records a fault without duration, once, when the cluster has accepted it. The fault has the
   * time of this call, because its effects may precede the response.
   */
  prepare(
    kind: FaultKind,
    description: string,
    details: Partial<Pick<RecordedFault, "nodeIds" | "change">> = {},
  ): () => void {
    const startMs = this.#dependencies.nowMs();
    const known = { startMs, endMs: startMs, scenario: this.#dependencies.scenario(), ...details };
    let beginning: Beginning | undefined;
    return () => void (beginning ??= this.#add({ kind, description, nodeIds: [] }, known));
  }

  /** Records a network fault, which lasts until `onHeal`. */
  onLinkFault(kind: FaultKind, description: string, nodes: Nodes): void {
    const key = isUserCall() ? "user's network" : "network";
    this.#begin(key, { kind, description, nodeIds: nodes.map(({ id }) => id) });
  }

  onHeal({ keepsUserFaults = false } = {}): void {
    this.#end("network");
    if (!keepsUserFaults) this.#end("user's network");
  }

  /** Records a fault on the application, which lasts until `onApplicationRunning`. */
  onApplicationFault(kind: FaultKind, description: string): void {
    this.#begin("application", { kind, description, nodeIds: [] });
  }

  onApplicationRunning(): void {
    this.#end("application");
  }

  /** Records a fault on a dependency, which lasts until `onDependencyRestored`. */
  onDependencyFault(kind: FaultKind, description: string): void {
    this.#begin("dependency", { kind, description, nodeIds: [] });
  }

  onDependencyRestored(): void {
    this.#end("dependency");
  }

  onMetadataLag(id: number, isLagging: boolean): void {
    this.#end(`metadata ${id}`);
    if (!isLagging) return;
    const description = `Node ${id} reported stale metadata`;
    this.#begin(`metadata ${id}`, { kind: "lag-metadata", description, nodeIds: [id] });
  }

  onClockSkew(id: number, skewMs: number): void {
    this.#end(`clock ${id}`);
    if (skewMs === 0) return;
    const description = sentenceOf("skew-clock", { nodes: [id], ms: skewMs });
    this.#begin(`clock ${id}`, { kind: "skew-clock", description, nodeIds: [id] });
  }

  /** Notes the start of a kill or shutdown. Its effects, such as an election, may precede the exit. */
  onNodeEnding(id: number): void {
    if (!this.#endingSinceMs.has(id)) this.#endingSinceMs.set(id, this.#dependencies.nowMs());
  }

  /** Follows a node's state, so that an exit counts whatever has caused it. It ends when the node runs. */
  onNodeState(id: number, state: NodeState): void {
    const previous = this.#nodeStates.get(id);
    if (state === previous || (previous === undefined && state !== "running")) return;
    this.#nodeStates.set(id, state);
    const startMs = this.#endingSinceMs.get(id) ?? this.#dependencies.nowMs();
    this.#endingSinceMs.delete(id);
    if (state === "starting") return;
    const key = `node ${id}`;
    this.#end(key);
    const kind = NODE_FAULTS[state];
    if (kind === undefined) return;
    const description = kind === "crash" ? `Node ${id} crashed` : sentenceOf(kind, { nodes: [id] });
    this.#begin(key, { kind, description, nodeIds: [id] }, startMs);
  }

  /** Records a hit of a request fault or disk fault. The fault starts with its first hit. */
  onHit(fault: FaultInfo, nodeId: number): void {
    const { id } = fault;
    const { faultNumber, nodeIds } = this.#injected.get(id) ?? {
      faultNumber: this.#add(summaryOf(fault), { id }).faultNumber,
      nodeIds: new Set<number>(),
    };
    if (!nodeIds.has(nodeId)) this.#dependencies.append({ kind: "fault-hit", faultNumber, nodeId });
    this.#injected.set(id, { faultNumber, nodeIds: nodeIds.add(nodeId) });
    if (isSpent(fault)) this.onRemoved(id);
  }

  onRemoved(faultId: number): void {
    const { faultNumber } = this.#injected.get(faultId) ?? {};
    if (faultNumber !== undefined) this.#dependencies.append({ kind: "fault-end", faultNumber });
  }

  #begin(key: string, summary: FaultSummary, startMs = this.#dependencies.nowMs()): void {
    this.#open.set(key, [...(this.#open.get(key) ?? []), this.#add(summary, { startMs })]);
  }

  #end(key: string): void {
    for (const { faultNumber } of this.#open.get(key) ?? [])
      this.#dependencies.append({ kind: "fault-end", faultNumber });
    this.#open.delete(key);
  }

  #add(summary: FaultSummary, known: Partial<RecordedFault>): Beginning {
    const { append, nowMs, scenario } = this.#dependencies;
    const defaults = { id: null, scenario: scenario(), startMs: nowMs(), endMs: null };
    const fault = { ...defaults, ...summary, ...known };
    const beginning = { kind: "fault-begin", faultNumber: this.#faultCount++, fault } as const;
    append(beginning);
    return beginning;
  }
}

function summaryOf(info: FaultInfo): FaultSummary {
  if (info.kind === "disk") {
    const description = sentenceOf("disk-fault", { node: info.node, ...info.rule });
    return { kind: "disk-fault", description, nodeIds: [] };
  }
  const { rule } = info;
  const subject = rule.api === undefined ? "Requests" : `${rule.api} requests`;
  const detail = "error" in rule ? ` with ${rule.error}` : "";
  const description = `${subject} ${ACTIONS[rule.action].predicate}${detail}`;
  return { kind: rule.action, description, nodeIds: [] };
}

/** Whether a request fault or disk fault has had all its hits. */
export function isSpent({ kind, rule, hits }: FaultInfo): boolean {
  if (kind === "request") return hits >= (rule.times ?? Infinity);
  return rule.sticky !== true && hits >= (rule.times ?? 1);
}
