import { ClusterError } from "../../../../client/errors.ts";
import { type Capability, TARGET_CAPABILITIES } from "../../../../faults/model/faults.ts";
import { CLUSTER_FAULTS, type ClusterFaultKind } from "../../../../faults/table.ts";
import type { TargetInfo } from "../../../../faults/model/fault-target.ts";
import type { RequestFaultRule } from "../../../control/api/types.ts";
import { HoldfastNode } from "../../holdfast/node.ts";
import type { SupervisedNode } from "../../nodes/node.ts";
import { checkApi } from "./request-fault.ts";
import { idsOf } from "../state/selectors.ts";

/** The capabilities of a cluster. Each check throws INVALID_STATE for an operation that needs another. */
export class Capabilities {
  readonly #target: TargetInfo;
  readonly #nodes: readonly SupervisedNode[];

  constructor(target: TargetInfo, nodes: readonly SupervisedNode[]) {
    this.#target = target;
    this.#nodes = nodes;
  }

  /** The capabilities that hold for all nodes. */
  get all(): readonly Capability[] {
    const canLosePower = !this.#nodes.some(usesRealPageCache);
    return TARGET_CAPABILITIES[this.#target.kind].filter(
      (each) => each !== "power" || canLosePower,
    );
  }

  check(operation: string, capability: Capability): void {
    const { kind, name } = this.#target;
    if (TARGET_CAPABILITIES[kind].includes(capability)) return;
    throw new ClusterError(
      "INVALID_STATE",
      `${operation} is not possible on ${name}: it needs the capability "${capability}". Use the target holdfast.`,
    );
  }

  checkFault(kind: ClusterFaultKind): void {
    this.check(kind, CLUSTER_FAULTS[kind].needs);
  }

  /** Checks a rule for the nodes that are to get it. Throws INVALID_ARGUMENT if no request can match it. */
  checkRule(rule: RequestFaultRule, nodes: readonly SupervisedNode[]): void {
    checkApi(rule);
    if (rule.action === "kill") this.checkFault("kill");
    if (rule.action === "power-off") this.checkPowerLoss(nodes);
  }

  checkPowerLoss(nodes: readonly SupervisedNode[]): void {
    this.checkFault("power-off");
    const real = nodes.filter(usesRealPageCache);
    if (real.length === 0) return;
    throw new ClusterError(
      "INVALID_STATE",
      `Cannot simulate a power loss on node ${idsOf(real)}: with holdfast.disk.page.cache=os, ` +
        "unsynced writes are in the operating system's page cache. Remove that config.",
    );
  }
}

function usesRealPageCache(node: SupervisedNode): boolean {
  return node instanceof HoldfastNode && !node.emulatesPageCache;
}
