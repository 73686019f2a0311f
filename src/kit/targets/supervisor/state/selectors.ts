import type { AffectedNodes } from "../../../control/api/operations.ts";
import { ClusterError } from "../../../../client/errors.ts";
import type { NodeSelector } from "../../../../faults/model/faults.ts";
import type { CoordinatorKey, RequestMatch } from "../../../control/api/types.ts";
import type { PartitionId, SupervisedNode } from "../../nodes/node.ts";
import type { Snapshot } from "./snapshot.ts";
import { Pending } from "../../../../client/wait.ts";

/** The active controller, the leader of a partition, or a coordinator. */
type Role = "controller" | PartitionId | CoordinatorKey;

/** The nodes that each selector of one operation names. */
export class Selection {
  readonly #found: ReadonlyMap<NodeSelector, readonly SupervisedNode[]>;

  private constructor(found: ReadonlyMap<NodeSelector, readonly SupervisedNode[]>) {
    this.#found = found;
  }

  /**
   * Resolves selectors. It is Pending while one names a role that no running node has. A snapshot is
   * taken only if a selector needs it. Rejects with NOT_FOUND.
   */
  static async resolve(
    selectors: readonly NodeSelector[],
    nodes: readonly SupervisedNode[],
    takeSnapshot: () => Promise<Snapshot>,
  ): Promise<Selection | Pending> {
    const found = new Map<NodeSelector, readonly SupervisedNode[]>();
    let snapshot: Snapshot | undefined;
    for (const selector of selectors) {
      if (selector === "all") found.set(selector, nodes);
      else if (typeof selector === "number") found.set(selector, [nodeWithId(nodes, selector)]);
      else {
        const node = findByRole(roleOf(selector), (snapshot ??= await takeSnapshot()));
        if (node instanceof Pending) return node;
        found.set(selector, [node]);
      }
    }
    return new Selection(found);
  }

  /** Returns the nodes that the selectors name, each once. `"all"` names those to which the action `applies`. */
  many(
    selectors: readonly NodeSelector[],
    applies: (node: SupervisedNode) => boolean = () => true,
  ): readonly SupervisedNode[] {
    const nodes = selectors.flatMap((selector) => {
      const found = this.#found.get(selector) ?? [];
      return selector === "all" ? found.filter(applies) : found;
    });
    return [...new Set(nodes)];
  }

  /** Returns the node that the selector names. Throws INVALID_ARGUMENT if it names several. */
  one(selector: NodeSelector): SupervisedNode {
    const nodes = this.many([selector]);
    if (nodes[0] !== undefined && nodes.length === 1) return nodes[0];
    throw new ClusterError(
      "INVALID_ARGUMENT",
      `Expected one node, but "${selector}" names the nodes ${idsOf(nodes)}`,
    );
  }
}

/** Returns the node with this id. Throws NOT_FOUND. */
export function nodeWithId<Node extends { readonly id: number }>(
  nodes: readonly Node[],
  id: number,
): Node {
  const node = nodes.find((each) => each.id === id);
  if (node !== undefined) return node;
  throw new ClusterError("NOT_FOUND", `Unknown node ${id}; the nodes are ${idsOf(nodes)}`);
}

/** Returns the broker with this id. Throws NOT_FOUND, or INVALID_ARGUMENT for a node that is only a controller. */
export function brokerWithId(nodes: readonly SupervisedNode[], id: number): SupervisedNode {
  const node = nodeWithId(nodes, id);
  if (node.isBroker) return node;
  const brokers = nodes.filter(({ isBroker }) => isBroker);
  throw new ClusterError(
    "INVALID_ARGUMENT",
    `Node ${id} is only a controller and accepts no clients; the brokers are ${idsOf(brokers)}`,
  );
}

/** Returns the selected brokers. Throws like `brokerWithId`. */
export function brokersIn(
  nodes: readonly SupervisedNode[],
  selection: Selection,
  selectors: readonly NodeSelector[],
): readonly SupervisedNode[] {
  return selection
    .many(selectors, ({ isBroker }) => isBroker)
    .map(({ id }) => brokerWithId(nodes, id));
}

/** Returns the nodes that can receive the matching requests. */
export function receiversOf(
  nodes: readonly SupervisedNode[],
  { node }: RequestMatch,
): readonly SupervisedNode[] {
  return node === undefined
    ? nodes.filter(({ isBroker }) => isBroker)
    : [brokerWithId(nodes, node)];
}

export function idsOf(nodes: readonly { readonly id: number }[]): string {
  return nodes.map(({ id }) => id).join(", ");
}

/** Returns the selected nodes for an action that needs a process. Throws INVALID_STATE. */
export function withProcesses(
  action: string,
  selection: Selection,
  selectors: readonly NodeSelector[],
): readonly SupervisedNode[] {
  const nodes = selection.many(selectors, ({ hasProcess }) => hasProcess);
  const down = nodes.find(({ hasProcess }) => !hasProcess);
  if (down === undefined) return nodes;
  const crash = down.state === "crashed" ? `${down.describeState()} ` : "";
  throw invalidState(action, down, `${crash}Start it first.`);
}

export function invalidState(action: string, node: SupervisedNode, remedy: string): ClusterError {
  return new ClusterError(
    "INVALID_STATE",
    `Cannot ${action} node ${node.id}: its state is ${node.state}. ${remedy}`,
  );
}

function findByRole(role: Role, snapshot: Snapshot): SupervisedNode | Pending {
  if (role === "controller") return snapshot.findController();
  const isKey = "group" in role || "transactionalId" in role;
  return isKey ? snapshot.findCoordinator(role) : snapshot.findLeader(role);
}

/** Parses `controller`, or a selector of the form `ROLE:NAME`. */
function roleOf(selector: string): Role {
  if (selector === "controller") return selector;
  const [, role, name = ""] = /^(.*?):(.*)$/s.exec(selector) ?? [];
  if (role === "leader") {
    const slash = name.lastIndexOf("/");
    return { topic: name.slice(0, slash), partition: Number(name.slice(slash + 1)) };
  }
  return role === "coordinator" ? { group: name } : { transactionalId: name };
}

export function infoOf(nodes: readonly SupervisedNode[]): AffectedNodes {
  return { nodes: nodes.map(({ info }) => info) };
}
