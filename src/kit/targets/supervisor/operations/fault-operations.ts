import { type ClusterFaultKind, type Injected, sentenceOf } from "../../../../faults/table.ts";
import type { OutputOf } from "../../../control/api/operations.ts";
import { diskFault } from "../faults/disk-fault.ts";
import { asHoldfastNode } from "../../holdfast/node.ts";
import { idsOf, receiversOf } from "../state/selectors.ts";
import { Pending } from "../../../../client/wait.ts";
import { unlessTimeout } from "../state/optional-waits.ts";
import type { Handlers, NodeList, Supervisor } from "../supervisor.ts";

/** The faults of the network, of requests and of disks, and the scenarios that inject faults. */
export const FAULT_OPERATIONS = {
  async partitionNetwork(supervisor, input) {
    supervisor.capabilities.checkFault("partition-network");
    return supervisor.mutate(input.groups.flat(), (selection) => {
      const groups = input.groups.map((group) => selection.many(group));
      supervisor.links.partition(groups, { isOneWay: input.oneWay === true });
      const fault = { ...input, groups: groups.map((group) => group.map(({ id }) => id)) };
      return publishLinks(supervisor, "partition-network", fault, groups.flat());
    });
  },

  async isolate(supervisor, { node }) {
    supervisor.capabilities.checkFault("isolate");
    return supervisor.mutate([node], (selection) => {
      const isolated = selection.many([node]);
      supervisor.links.update(isolated, supervisor.nodes, { isBlocked: true });
      supervisor.links.update(supervisor.nodes, isolated, { isBlocked: true });
      return publishLinks(supervisor, "isolate", { node: idsOf(isolated) }, isolated);
    });
  },

  async degrade(supervisor, { from, to, latencyMs }) {
    supervisor.capabilities.checkFault("degrade");
    return supervisor.mutate([from, to], (selection) => {
      const senders = selection.many([from]);
      const receivers = selection.many([to]);
      supervisor.links.degrade(senders, receivers, latencyMs);
      const fault = { from: idsOf(senders), to: idsOf(receivers), latencyMs };
      return publishLinks(supervisor, "degrade", fault, [...new Set([...senders, ...receivers])]);
    });
  },

  heal(supervisor) {
    return supervisor.mutate([], () => {
      supervisor.links.clear();
      supervisor.history.onHeal();
      return supervisor.links.publish();
    });
  },

  injectRequestFault(supervisor, rule) {
    return supervisor.mutate([], async () => {
      const nodes = receiversOf(supervisor.nodes, rule);
      supervisor.capabilities.checkRule(rule, nodes);
      await supervisor.checkTopic(rule);
      return supervisor.requestFaults.inject(rule, nodes);
    });
  },

  async injectDiskFault(supervisor, { node, ...rule }) {
    supervisor.capabilities.checkFault("disk-fault");
    return supervisor.mutate([node], (selection) =>
      supervisor.faults.add((id) => diskFault(id, asHoldfastNode(selection.one(node)), rule)),
    );
  },

  removeFault(supervisor, { id }) {
    return supervisor.mutate([], () => supervisor.faults.remove(id));
  },

  faults(supervisor) {
    return Promise.resolve({ faults: supervisor.faults.active });
  },

  fault(supervisor, { id }) {
    return supervisor.faults.get(id);
  },

  async waitForHit(supervisor, { id, count = 1, ...options }) {
    return supervisor.faults.waitForHit(id, count, supervisor.deadline(options));
  },

  async scenario(supervisor, input) {
    return supervisor.scenarios.resultOf(await supervisor.scenarios.start(supervisor, input));
  },

  async startScenario(supervisor, input) {
    return { id: await supervisor.scenarios.start(supervisor, input) };
  },

  waitForScenario(supervisor, { id }) {
    return supervisor.scenarios.resultOf(id);
  },

  async keepDown(supervisor, { id, isDone = false }) {
    return { led: await supervisor.scenarios.keepDown(id, isDone) };
  },

  async waitForDisconnect(supervisor, { node: id, clientPort, ...options }) {
    const node = supervisor.nodes.find((each) => each.id === id);
    const waiting = supervisor.deadline(options).until("a disconnect", async () => {
      const isOpen = await node?.call("isConnected", { clientPort });
      return isOpen === false || new Pending("The connection is open.");
    });
    return { isClosed: (await unlessTimeout(waiting)) === true };
  },

  async cancelScenarios(supervisor) {
    supervisor.scenarios.onCancel();
    await supervisor.target.abort();
    return {};
  },
} satisfies Partial<Handlers>;

/** Records a fault that has changed the links, and puts them into force. */
function publishLinks<Kind extends ClusterFaultKind>(
  supervisor: Supervisor,
  kind: Kind,
  fault: Injected<Kind>,
  nodes: NodeList,
): Promise<OutputOf<"heal">> {
  supervisor.history.onLinkFault(kind, sentenceOf(kind, fault), nodes);
  return supervisor.links.publish();
}
