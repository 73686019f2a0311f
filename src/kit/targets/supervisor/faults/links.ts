import { ClusterError } from "../../../../client/errors.ts";
import type { LinkFault } from "../../../control/api/types.ts";
import type { SupervisedNode } from "../../nodes/node.ts";
import { isUserCall } from "../state/caller.ts";
import { idsOf } from "../state/selectors.ts";

/** The faults on the traffic between nodes. They outlast restarts, as the state of a network would. */
export class Links {
  readonly #nodes: readonly SupervisedNode[];
  /** The faults by "from to". Invariant: each is blocked or has a latency. */
  #faults = new Map<string, LinkFault>();
  /** The faults as they would be without those of scenarios. */
  readonly #userFaults = new Map<string, LinkFault>();

  constructor(nodes: readonly SupervisedNode[]) {
    this.#nodes = nodes;
  }

  get all(): readonly LinkFault[] {
    return [...this.#faults.values()].sort((a, b) => a.from - b.from || a.to - b.to);
  }

  /** Changes the link from each node of `senders` to each other node of `receivers`. Call `publish` next. */
  update(
    senders: readonly SupervisedNode[],
    receivers: readonly SupervisedNode[],
    change: Pick<LinkFault, "isBlocked"> | Pick<LinkFault, "latencyMs">,
  ): void {
    for (const { id: from } of senders) {
      for (const { id: to } of receivers.filter(({ id }) => id !== from)) {
        const key = `${from} ${to}`;
        const intact = { from, to, isBlocked: false, latencyMs: 0 };
        for (const faults of isUserCall() ? [this.#faults, this.#userFaults] : [this.#faults]) {
          const fault = { ...intact, ...faults.get(key), ...change };
          if (fault.isBlocked || fault.latencyMs > 0) faults.set(key, fault);
          else faults.delete(key);
        }
      }
    }
  }

  /** Blocks the links from each group to the later ones, and back unless `isOneWay`. Call `publish` next. */
  partition(
    groups: readonly (readonly SupervisedNode[])[],
    { isOneWay }: { isOneWay: boolean },
  ): void {
    const repeated = groups.flat().find((node, index, all) => all.indexOf(node) !== index);
    if (repeated !== undefined) {
      throw new ClusterError(
        "INVALID_ARGUMENT",
        `partitionNetwork: node ${repeated.id} is in more than one group`,
      );
    }
    for (const [index, group] of groups.entries()) {
      const later = groups.slice(index + 1).flat();
      this.update(group, later, { isBlocked: true });
      if (!isOneWay) this.update(later, group, { isBlocked: true });
    }
  }

  /** Delays the traffic from `senders` to `receivers`. Call `publish` next. */
  degrade(
    senders: readonly SupervisedNode[],
    receivers: readonly SupervisedNode[],
    latencyMs: number,
  ): void {
    if (new Set([...senders, ...receivers]).size === 1) {
      throw new ClusterError(
        "INVALID_ARGUMENT",
        `degrade: from and to both name node ${idsOf(senders)}; they must be different nodes`,
      );
    }
    this.update(senders, receivers, { latencyMs });
  }

  /** Removes all faults, or only those of scenarios. Call `publish` next. */
  clear({ keepsUserFaults = false } = {}): void {
    if (!keepsUserFaults) this.#userFaults.clear();
    this.#faults = new Map(this.#userFaults);
  }

  /** Sends the faults to all nodes, and resolves when they are in force. */
  async publish(): Promise<{ readonly links: readonly LinkFault[] }> {
    await Promise.all(this.#nodes.map((node) => node.call("setLinkFaults", this.#forNodes())));
    return { links: this.all };
  }

  /** Sends the faults to a node's new process. */
  restore(node: SupervisedNode): void {
    if (this.#faults.size > 0) node.send("setLinkFaults", this.#forNodes());
  }

  #forNodes() {
    const links = this.all.map(({ from, to, isBlocked, latencyMs }) =>
      isBlocked ? { from, to } : { from, to, latencyMs },
    );
    return { links };
  }
}
