import type { RecordedFault } from "../../../../timeline/source.ts";
import type { NodeSelector } from "../../../../faults/model/faults.ts";
import { type ClusterFaultKind, type Injected, sentenceOf } from "../../../../faults/table.ts";
import { coordinatorKeyOf } from "../../../control/api/coordinator-key.ts";
import type { WaitOptions } from "../../../control/api/types.ts";
import type { Admin } from "../admin/admin.ts";
import { configureGroup, configureTopic, overridesOf } from "../admin/configs.ts";
import { expireTransactionalId } from "../admin/expiry.ts";
import type { SupervisedNode } from "../../nodes/node.ts";
import { rebalanceGroup } from "../admin/rebalance.ts";
import { brokersIn, infoOf, withProcesses } from "../state/selectors.ts";
import * as topicChanges from "../admin/topic-changes.ts";
import type { Handlers, Supervisor } from "../supervisor.ts";

/** The operations of a Kafka administrator, on topics, groups, producers and security. Most of them are faults. */
export const ADMIN_OPERATIONS = {
  async createTopic(supervisor, input) {
    await supervisor.administer(input, (admin) => admin.createTopic(input.topic, input));
    return {};
  },

  addPartitions(supervisor, input) {
    return injectByAdmin(supervisor, "add-partitions", input, async (admin) => ({
      partitionCount: await topicChanges.addPartitions(admin, input.topic, input.count ?? 1),
    }));
  },

  async configureTopic(supervisor, input) {
    const change = { topic: input.topic, config: overridesOf(input.config) };
    const apply = (admin: Admin) => configureTopic(admin, change.topic, change.config);
    return {
      previous: await injectByAdmin(supervisor, "configure-topic", input, apply, { change }),
    };
  },

  async configureGroup(supervisor, input) {
    const apply = (admin: Admin) => configureGroup(admin, input.group, input.config);
    return { previous: await supervisor.administer(input, apply) };
  },

  reassign(supervisor, input) {
    return injectByAdmin(supervisor, "reassign", input, async (admin) => ({
      previous: await topicChanges.reassign(admin, input, input.replicas),
    }));
  },

  async electUnclean(supervisor, input) {
    const elect = (admin: Admin) => topicChanges.electUnclean(admin, input);
    return (await injectByAdmin(supervisor, "elect-unclean", input, elect)).info;
  },

  async expireProducers(supervisor, input) {
    supervisor.capabilities.checkFault("expire-producers");
    await supervisor.administer(input, (admin) =>
      topicChanges.expireProducers(admin, input, supervisor.nodes),
    );
    supervisor.record("expire-producers", input);
    return {};
  },

  async expireTransactionalId(supervisor, input) {
    supervisor.capabilities.checkFault("expire-transactional-id");
    await supervisor.administer(input, (admin) =>
      expireTransactionalId(admin, input.transactionalId),
    );
    supervisor.record("expire-transactional-id", input);
    return {};
  },

  async moveLeader(supervisor, { to, ...input }) {
    const move = (admin: Admin, node?: SupervisedNode) => admin.moveLeader(input, node);
    return (await injectByAdmin(supervisor, "move-leader", input, move, { to })).info;
  },

  async moveCoordinator(supervisor, { to, ...input }) {
    const key = coordinatorKeyOf("moveCoordinator", input);
    const move = (admin: Admin, node?: SupervisedNode) => admin.moveCoordinator(key, node);
    return (await injectByAdmin(supervisor, "move-coordinator", input, move, { to })).info;
  },

  async rebalance(supervisor, input) {
    await injectByAdmin(supervisor, "rebalance", input, (admin) =>
      rebalanceGroup(admin, input.group),
    );
    return {};
  },

  async expireSessions(supervisor, { nodes = ["all"], user }) {
    supervisor.capabilities.checkFault("expire-sessions");
    return supervisor.mutate(nodes, async (selection) => {
      const brokers = brokersIn(supervisor.nodes, selection, nodes);
      if (!supervisor.target.isInUse) withProcesses("expire the sessions of", selection, nodes);
      return { count: await supervisor.securityOperations.expireSessions(brokers, user) };
    });
  },

  rotateCertificate(supervisor, { nodes = ["all"], to = "valid" }) {
    return supervisor.mutate(nodes, async (selection) => {
      const brokers = brokersIn(supervisor.nodes, selection, nodes);
      await supervisor.securityOperations.rotateCertificate(brokers, to);
      return infoOf(brokers);
    });
  },

  async grantAcl(supervisor, acl) {
    await supervisor.administer(acl, (admin) => supervisor.securityOperations.grantAcl(admin, acl));
    return {};
  },

  async revokeAcl(supervisor, acl) {
    await supervisor.administer(acl, (admin) =>
      supervisor.securityOperations.revokeAcl(admin, acl),
    );
    return {};
  },
} satisfies Partial<Handlers>;

/** Injects a fault with Kafka requests, and records it if a broker accepts it. */
async function injectByAdmin<Kind extends ClusterFaultKind, T>(
  supervisor: Supervisor,
  kind: Kind,
  input: Injected<Kind> & WaitOptions,
  apply: (admin: Admin, to: SupervisedNode | undefined) => Promise<T>,
  { to, ...details }: Pick<RecordedFault, "change"> & { to?: NodeSelector | undefined } = {},
): Promise<T> {
  supervisor.capabilities.checkFault(kind);
  const prepareRecord = () => supervisor.history.prepare(kind, sentenceOf(kind, input), details);
  return supervisor.administer({ timeoutMs: input.timeoutMs, to }, apply, prepareRecord);
}
