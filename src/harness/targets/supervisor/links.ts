import type { LinkFault } from "../../control/api/types.ts";
import type { SupervisedNode } from "../nodes/node.ts";

/** The faults on the traffic between nodes. They outlast restarts, as the state of a network would. */
export class Links {
  readonly #nodes: readonly SupervisedNode[];
  /** The faults by "from to". Invariant: each is blocked or has a latency. */
  readonly #faults = new Map<string, LinkFault>();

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
        const fault = { ...intact, ...this.#faults.get(key), ...change };
        if (fault.isBlocked || fault.latencyMs > 0) this.#faults.set(key, fault);
        else this.#faults.delete(key);
      }
    }
  }

  /** Removes all faults. Call `publish` next. */
  clear(): void {
    this.#faults.clear();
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
