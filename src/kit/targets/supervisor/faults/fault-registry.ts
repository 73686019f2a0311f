import type { TestFault } from "../../../../audit/checks/results/risk.ts";
import { ClusterError } from "../../../../client/errors.ts";
import type { FaultInfo } from "../../../control/api/types.ts";
import { CLUSTER_FAULTS } from "../../../../faults/table.ts";
import { CALLER, isUserCall } from "../state/caller.ts";
import { type FaultHistory, isSpent } from "./fault-history.ts";
import type { SupervisedNode } from "../../nodes/node.ts";
import { type Deadline, Pending } from "../../../../client/wait.ts";

/** A request fault or a disk fault: what it is, and how to put it into the nodes' processes. */
export interface InjectedFault {
  /** Returns the fault's description, for `hits` hits so far. */
  describe(hits: number): FaultInfo;
  /** The nodes that have the fault. */
  readonly nodes: readonly SupervisedNode[];
  /** The number of counted hits whose effect is not in force yet. `waitForHit` waits for them. */
  readonly pendingHits?: number;
  /** Sends the fault to a node's process without waiting. It is called again after each restart. */
  install(node: SupervisedNode, hits: number): void;
  /** Removes the fault from a node's process without waiting. */
  uninstall(node: SupervisedNode): void;
}

interface Entry {
  readonly fault: InjectedFault;
  readonly isOfUser: boolean;
  /** When it was removed or spent, on the clock of the timeline. */
  endMs?: number;
  hits: number;
  isRemoved: boolean;
}

/** The request faults and disk faults of a cluster, by id. A removed fault keeps its hit count. */
export class FaultRegistry {
  readonly #entries = new Map<number, Entry>();
  readonly #history: Pick<FaultHistory, "onHit" | "onRemoved">;
  readonly #nowMs: () => number;

  constructor(history: Pick<FaultHistory, "onHit" | "onRemoved">, nowMs: () => number) {
    this.#history = history;
    this.#nowMs = nowMs;
  }

  /** The faults that have not been removed, and can still hit. */
  get active(): readonly FaultInfo[] {
    return [...this.#entries.values()]
      .filter(({ isRemoved }) => !isRemoved)
      .map(infoOf)
      .filter((fault) => !isSpent(fault));
  }

  /** Resolves with these faults, by default all that no scenario has injected, also the removed ones. */
  ofTest(
    ids: readonly number[] = [...this.#entries.keys()].filter((id) => this.#entry(id).isOfUser),
  ): Promise<TestFault[]> {
    return Promise.all(
      ids.map(async (id) => ({ ...(await this.get(id)), endMs: this.#entry(id).endMs })),
    );
  }

  /** Adds the fault that `create` returns for a new id, and resolves when it is in force. */
  async add(create: (id: number) => InjectedFault): Promise<FaultInfo> {
    const id = this.#entries.size + 1;
    const fault = create(id);
    this.#entries.set(id, { fault, isOfUser: isUserCall(), hits: 0, isRemoved: false });
    for (const node of fault.nodes) fault.install(node, 0);
    return this.get(id);
  }

  /** Removes a fault, and resolves when no node has it any more. Idempotent. */
  async remove(id: number): Promise<FaultInfo> {
    const entry = this.#entry(id);
    if (!entry.isRemoved) for (const node of entry.fault.nodes) entry.fault.uninstall(node);
    entry.isRemoved = true;
    entry.endMs ??= this.#nowMs();
    this.#history.onRemoved(id);
    return this.get(id);
  }

  /** Returns a fault after a round trip to its nodes, so that every hit before this call is counted. */
  async get(id: number): Promise<FaultInfo> {
    const entry = this.#entry(id);
    await Promise.all(entry.fault.nodes.map((node) => node.call("ping", null)));
    return infoOf(entry);
  }

  waitForHit(id: number, count: number, deadline: Deadline): Promise<FaultInfo> {
    const entry = this.#entry(id);
    return deadline.until(`hit ${count} of fault ${id}`, async () => {
      if (entry.hits - (entry.fault.pendingHits ?? 0) >= count) return infoOf(entry);
      if (entry.hits >= count) return new Pending("Its request is still in progress.");
      if (!entry.isRemoved) {
        const rule = JSON.stringify(infoOf(entry).rule);
        return new Pending(`Its hit count is ${entry.hits}. Its rule is ${rule}.`);
      }
      const info = await this.get(id);
      if (info.hits >= count) return info;
      throw new ClusterError(
        "INVALID_STATE",
        `Fault ${id} was removed with a hit count of ${info.hits}, and cannot reach ${count}`,
      );
    });
  }

  recordHit(id: number, node: SupervisedNode): void {
    const entry = this.#entry(id);
    entry.hits += 1;
    const [info, { isOfUser }] = [infoOf(entry), entry];
    if (isSpent(info)) entry.endMs ??= this.#nowMs();
    if (info.kind !== "disk") {
      if (info.rule.action in CLUSTER_FAULTS) node.isHaltedByUser = isOfUser;
    } else if (info.rule.fault.kind !== "delay") node.diskHit = { faultId: id, isOfUser };
    CALLER.run({ isUser: isOfUser }, () => this.#history.onHit(info, node.id));
  }

  /** Sends a node's faults to its new process. */
  restore(node: SupervisedNode): void {
    for (const { fault, hits, isRemoved } of this.#entries.values()) {
      if (!isRemoved && fault.nodes.includes(node)) fault.install(node, hits);
    }
  }

  #entry(id: number): Entry {
    const entry = this.#entries.get(id);
    if (entry !== undefined) return entry;
    const ids = [...this.#entries.keys()].join(", ");
    const choices = ids === "" ? "no fault has been injected" : `the faults are ${ids}`;
    throw new ClusterError("NOT_FOUND", `Unknown fault ${id}; ${choices}`);
  }
}

function infoOf({ fault, hits }: Entry): FaultInfo {
  return fault.describe(hits);
}
