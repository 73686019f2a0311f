import type { LedgerFault } from "../../timeline/source.ts";
import { ACTIONS } from "../../../intercept/faults/actions.ts";
import type { FaultKind } from "../../faults/faults.ts";
import { sentenceOf } from "../../faults/table.ts";
import type { FaultInfo, NodeState } from "../../control/api/types.ts";

type Nodes = readonly { readonly id: number }[];
type FaultSummary = Pick<LedgerFault, "kind" | "description" | "nodeIds">;

type Entry = { -readonly [Key in keyof LedgerFault]: LedgerFault[Key] };

/** The fault that each state of a node stands for. */
const NODE_FAULTS: Partial<Record<NodeState, "pause" | "stop" | "kill" | "power-off" | "crash">> = {
  paused: "pause",
  stopped: "stop",
  killed: "kill",
  "powered-off": "power-off",
  crashed: "crash",
};

export interface FaultHistoryDependencies {
  /** The time on the clock of the ledger. */
  readonly nowMs: () => number;
  /** The name of the scenario that is running, if any. */
  readonly scenario: () => string | null;
}

/** Every fault of a cluster with its start and end, for the audit. */
export class FaultHistory {
  readonly #dependencies: FaultHistoryDependencies;
  readonly #entries: Entry[] = [];
  /** The faults that are in force, by what ends them. */
  readonly #open = new Map<string, Entry[]>();
  /** The last state of each node that has been running. A node's first start is not a fault. */
  readonly #nodeStates = new Map<number, NodeState>();
  /** When each node that is about to exit got its signal. */
  readonly #endingSinceMs = new Map<number, number>();
  /** The request faults and disk faults that have had a hit, by id. */
  readonly #injected = new Map<number, Entry>();

  constructor(dependencies: FaultHistoryDependencies) {
    this.#dependencies = dependencies;
  }

  /** Oldest first. */
  get faults(): readonly LedgerFault[] {
    return this.#entries.map((entry) => ({ ...entry })).sort((a, b) => a.startMs - b.startMs);
  }

  /** Records a fault without duration. */
  add(kind: FaultKind, description: string, nodes: Nodes = []): void {
    const entry = this.#add({ kind, description, nodeIds: nodes.map(({ id }) => id) });
    entry.endMs = entry.startMs;
  }

  /** Records a network fault, which lasts until `onHeal`. */
  onLinkFault(kind: FaultKind, description: string, nodes: Nodes): void {
    this.#begin("network", { kind, description, nodeIds: nodes.map(({ id }) => id) });
  }

  onHeal(): void {
    this.#end("network");
  }

  /** Records a fault on the application, which lasts until `onApplicationRunning`. */
  onApplicationFault(kind: FaultKind, description: string): void {
    this.#begin("application", { kind, description, nodeIds: [] });
  }

  onApplicationRunning(): void {
    this.#end("application");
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
    const startMs = this.#endingSinceMs.get(id);
    this.#endingSinceMs.delete(id);
    if (state === "starting") return;
    const key = `node ${id}`;
    const kind = NODE_FAULTS[state];
    if (kind === undefined) {
      this.#end(key);
      return;
    }
    const description = kind === "crash" ? `Node ${id} crashed` : sentenceOf(kind, { nodes: [id] });
    const summary = { kind, description, nodeIds: [id] };
    const [open] = this.#open.get(key) ?? [];
    // A power loss is a kill followed by the loss of the page cache.
    if (open !== undefined && previous === "killed") Object.assign(open, summary);
    else {
      this.#end(key);
      this.#begin(key, summary, startMs);
    }
  }

  /** Records a hit of a request fault or disk fault. The fault starts with its first hit. */
  onHit(fault: FaultInfo, nodeId: number): void {
    const entry = this.#injected.get(fault.id) ?? this.#add(summaryOf(fault));
    this.#injected.set(fault.id, entry);
    entry.id = fault.id;
    if (!entry.nodeIds.includes(nodeId)) entry.nodeIds = [...entry.nodeIds, nodeId];
    if (fault.hits >= maxHitsOf(fault)) this.onRemoved(fault.id);
  }

  onRemoved(faultId: number): void {
    const entry = this.#injected.get(faultId);
    if (entry !== undefined) entry.endMs ??= this.#dependencies.nowMs();
  }

  #begin(key: string, summary: FaultSummary, startMs?: number): void {
    this.#open.set(key, [...(this.#open.get(key) ?? []), this.#add(summary, startMs)]);
  }

  #end(key: string): void {
    for (const entry of this.#open.get(key) ?? []) entry.endMs = this.#dependencies.nowMs();
    this.#open.delete(key);
  }

  #add(summary: FaultSummary, startMs = this.#dependencies.nowMs()): Entry {
    const scenario = this.#dependencies.scenario();
    const entry = { id: null, ...summary, scenario, startMs, endMs: null };
    this.#entries.push(entry);
    return entry;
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

function maxHitsOf(fault: FaultInfo): number {
  if (fault.kind === "request") return fault.rule.times ?? Infinity;
  return fault.rule.sticky === true ? Infinity : (fault.rule.times ?? 1);
}
