import { SeededRandom } from "../../../../base/random.ts";
import type { Api } from "../../../../protocol/apis.ts";
import { errorNamed } from "../../../../protocol/errors/kafka-error.ts";
import { actionNamed } from "../../../../intercept/faults/actions.ts";
import { canName, SERVED_APIS } from "../../../../intercept/faults/apis.ts";
import type { RequestRule } from "../../../../intercept/faults/rules.ts";
import { ClusterError } from "../../../../client/errors.ts";
import type { FaultInfo, RequestFaultRule, RequestMatch } from "../../../control/api/types.ts";
import type { InjectedFault } from "./fault-registry.ts";
import type { SupervisedNode } from "../../nodes/node.ts";

/** One request fault. It counts the matching requests of all nodes, and decides which get the fault. */
export class RequestFault implements InjectedFault {
  readonly id: number;
  readonly rule: RequestFaultRule;
  readonly nodes: readonly SupervisedNode[];
  readonly #random: SeededRandom;
  #skipsLeft: number;
  #hitsLeft: number;
  /** One element for each hit that its node has yet to apply. */
  #unapplied: { readonly node: SupervisedNode; readonly pid: number | null }[] = [];

  constructor(id: number, rule: RequestFaultRule, nodes: readonly SupervisedNode[]) {
    this.id = id;
    this.rule = rule;
    this.nodes = nodes;
    this.#random = new SeededRandom(rule.seed ?? 1);
    this.#skipsLeft = rule.skip ?? 0;
    this.#hitsLeft = rule.times ?? Infinity;
  }

  /** A hit is pending until its node has applied it or has exited. */
  get pendingHits(): number {
    this.#unapplied = this.#unapplied.filter(({ node, pid }) => node.info.pid === pid);
    return this.#unapplied.length;
  }

  describe(hits: number): FaultInfo {
    return { id: this.id, hits, kind: "request", rule: this.rule };
  }

  install(node: SupervisedNode): void {
    if (this.#hitsLeft > 0) node.send("addRequestFault", { rule: nodeRuleOf(this.id, this.rule) });
  }

  uninstall(node: SupervisedNode): void {
    this.#hitsLeft = 0;
    node.send("removeRequestFault", { faultId: this.id });
  }

  /** Counts a matching request that `node` has received, and returns whether it gets the fault. */
  maybeHit(node: SupervisedNode): boolean {
    if (this.#hitsLeft === 0) return false;
    if (this.#skipsLeft > 0) {
      this.#skipsLeft -= 1;
      return false;
    }
    if (this.#random.uint32() / 2 ** 32 >= (this.rule.probability ?? 1)) return false;
    this.#unapplied.push({ node, pid: node.info.pid });
    this.#hitsLeft -= 1;
    // Spare later requests the round trip to the supervisor.
    if (this.#hitsLeft === 0) for (const each of this.nodes) this.uninstall(each);
    return true;
  }

  onApplied(node: SupervisedNode): void {
    const { pid } = node.info;
    const index = this.#unapplied.findIndex((hit) => hit.pid === pid);
    if (index !== -1) this.#unapplied.splice(index, 1);
  }
}

/** Throws INVALID_ARGUMENT if no request of the API can ever meet the conditions or get the action. */
export function checkApi(match: RequestMatch & { readonly action?: string }): void {
  if (match.api === undefined) return;
  const demand = (problem: string, isValid: (api: Api) => boolean): void => {
    const choices = SERVED_APIS.filter(isValid).map(({ name }) => name);
    if (choices.some((name) => name === match.api)) return;
    throw new ClusterError("INVALID_ARGUMENT", `${problem}; the choices are ${choices.join(", ")}`);
  };
  for (const condition of ["topic", "partition", "group", "transactionalId"] as const) {
    if (match[condition] === undefined) continue;
    demand(`${match.api} requests name no ${condition}. Omit it or choose another API`, (api) =>
      canName(api, condition),
    );
  }
  const apis = actionNamed(match.action)?.apis;
  if (apis !== undefined) demand(`${match.api} ${apis.problem}. Choose another API`, apis.accepts);
}

export function nodeRuleOf(id: number, rule: RequestFaultRule): RequestRule {
  return "error" in rule ? { ...rule, id, error: errorNamed(rule.error) } : { ...rule, id };
}
