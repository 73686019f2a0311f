import { must } from "../../../../base/assert.ts";
import { actsAs, type RequestRule } from "../../../../intercept/faults/rules.ts";
import type { BrokerMessage } from "../../../../server/process/parent.ts";
import {
  appendArrivals,
  readRequestLog,
  type RequestLogEntry,
  requestLogPathOf,
} from "../../../../intercept/supervised/request-log.ts";
import type {
  FaultInfo,
  LoggedRequest,
  RequestFaultRule,
  RequestFilter,
} from "../../../control/api/types.ts";
import type { FaultRegistry } from "./fault-registry.ts";
import { asHoldfastNode } from "../../holdfast/node.ts";
import type { SupervisedNode } from "../../nodes/node.ts";
import { nodeRuleOf, RequestFault } from "./request-fault.ts";
import type { LostRequest } from "../../../wire/request-gate.ts";

const DEFAULT_LIMIT = 10_000;

export interface RequestInterceptionDependencies {
  readonly registry: FaultRegistry;
  readonly dataDir: string;
}

/** A request fault that no node matches against requests. A session gives it to the requests that it holds. */
export interface ReservedFault {
  readonly id: number;
  readonly rule: RequestFaultRule;
  /** Counts a hit, and returns the rule with which to release the request. */
  hit(node: SupervisedNode): RequestRule;
}

/** The supervisor's end of the request faults and the request logs of all nodes. */
export class RequestInterception {
  readonly #dependencies: RequestInterceptionDependencies;
  readonly #faults = new Map<number, RequestFault>();
  /** Older log entries belong to an earlier cluster in the same directory. */
  readonly #startMs = Date.now();

  constructor(dependencies: RequestInterceptionDependencies) {
    this.#dependencies = dependencies;
  }

  /** Adds a validated rule to the nodes, and resolves when it is in force. */
  inject(rule: RequestFaultRule, nodes: readonly SupervisedNode[]): Promise<FaultInfo> {
    return this.#dependencies.registry.add((id) => {
      const fault = new RequestFault(id, rule, nodes);
      this.#faults.set(id, fault);
      return fault;
    });
  }

  /** Registers a validated rule without sending it to a node. */
  async reserve(rule: RequestFaultRule): Promise<ReservedFault> {
    const { id } = await this.inject(rule, []);
    const fault = must(this.#faults.get(id), "the fault has just been added");
    const hit = (node: SupervisedNode): RequestRule => {
      fault.maybeHit(node);
      this.#dependencies.registry.recordHit(id, node);
      return nodeRuleOf(id, rule);
    };
    return { id, rule, hit };
  }

  /**
   * Makes a node's new process log its requests, after those that the previous process has lost. Without them, a
   * producer that never retries a lost write would seem to have had nothing more to write.
   */
  onSpawn(node: SupervisedNode, lost: readonly LostRequest[]): void {
    const path = this.#logPathOf(node);
    appendArrivals(path, lost);
    node.send("openRequestLog", { path });
  }

  onMessage(node: SupervisedNode, message: BrokerMessage): void {
    // A claim may arrive after its node has lost power.
    if (message.kind === "request-fault-claim" && node.hasProcess) {
      const faultId = message.faultIds.find((id) => this.#faults.get(id)?.maybeHit(node)) ?? null;
      if (faultId !== null) this.#dependencies.registry.recordHit(faultId, node);
      node.send("decideClaim", { claimId: message.claimId, faultId });
    } else if (message.kind === "request-fault-applied") {
      this.#faults.get(message.faultId)?.onApplied(node);
    } else if (message.kind === "request-fault-crash") {
      // This is not a mutation: a start that is already queued would reload the page cache first.
      if (this.#faults.get(message.faultId)?.rule.action === "power-off")
        void asHoldfastNode(node).powerOff();
    }
  }

  /** Returns the most recent matching requests that the nodes have logged, oldest first. */
  async read(filter: RequestFilter, nodes: readonly SupervisedNode[]): Promise<LoggedRequest[]> {
    const logs = await Promise.all(
      nodes.map(async (node) =>
        (await readRequestLog(this.#logPathOf(node)))
          .filter((entry) => entry.timestampMs >= this.#startMs && matches(filter, entry))
          .map(({ sender: _sender, ...entry }) => ({ node: node.id, ...entry })),
      ),
    );
    return logs
      .flat()
      .sort((a, b) => a.timestampMs - b.timestampMs)
      .slice(-(filter.limit ?? DEFAULT_LIMIT));
  }

  /** Returns all entries of the nodes' request logs, oldest first. */
  async entries(nodes: readonly SupervisedNode[]): Promise<RequestLogEntry[]> {
    const logs = await Promise.all(nodes.map((node) => readRequestLog(this.#logPathOf(node))));
    return logs
      .flat()
      .filter(({ timestampMs }) => timestampMs >= this.#startMs)
      .sort((a, b) => a.timestampMs - b.timestampMs);
  }

  #logPathOf({ id }: SupervisedNode): string {
    return requestLogPathOf(this.#dependencies.dataDir, id);
  }
}

function matches(filter: RequestFilter, request: RequestLogEntry): boolean {
  const { api, clientId, fault, topic, partition, group, transactionalId } = filter;
  const hasTopic = (each: LoggedRequest["topics"][number]): boolean =>
    (topic === undefined || topic === each.topic) &&
    (partition === undefined || each.partitions.includes(partition));
  return (
    (api === undefined || actsAs(request, api)) &&
    (clientId === undefined || clientId === request.clientId) &&
    (fault === undefined || fault === request.fault?.id) &&
    isAmong(group, request.groups) &&
    isAmong(transactionalId, request.transactionalIds) &&
    ((topic ?? partition) === undefined || request.topics.some(hasTopic))
  );
}

function isAmong(wanted: string | undefined, names: readonly string[]): boolean {
  return wanted === undefined || names.includes(wanted);
}
