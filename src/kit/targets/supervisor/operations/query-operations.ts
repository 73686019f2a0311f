import { must } from "../../../../base/assert.ts";
import { ClusterError } from "../../../../client/errors.ts";
import type { PartitionView } from "../../../../server/process/parent.ts";
import type { NodeSelector } from "../../../../faults/model/faults.ts";
import { clientConfigOf } from "../../../control/api/client-config.ts";
import { coordinatorKeyOf, describeCoordinator } from "../../../control/api/coordinator-key.ts";
import type { OutputOf } from "../../../control/api/operations.ts";
import type { ClusterStatus, PartitionStatus, WaitOptions } from "../../../control/api/types.ts";
import type { SupervisedNode } from "../../nodes/node.ts";
import { partitionStatusesOf } from "../state/partition-status.ts";
import { checkApi } from "../faults/request-fault.ts";
import { readGroups, readIds, readTopic } from "../admin/read-topic.ts";
import { brokerWithId, infoOf, receiversOf } from "../state/selectors.ts";
import type { Snapshot } from "../state/snapshot.ts";
import type { Deadline, Pending } from "../../../../client/wait.ts";
import { diagnoseFetches, diagnoseWrites, type StallEvidence } from "../state/stall-diagnosis.ts";
import type { Handlers, Supervisor } from "../supervisor.ts";
import { restoreAfterWipes } from "./node-operations.ts";

/** The operations that read the cluster's state, or wait for it. */
export const QUERY_OPERATIONS = {
  info(supervisor) {
    return Promise.resolve(supervisor.currentInfo);
  },

  credentials(supervisor) {
    return Promise.resolve(credentialsOf(supervisor));
  },

  clientConfig(supervisor, input) {
    return Promise.resolve(
      clientConfigOf(supervisor.currentInfo, credentialsOf(supervisor), input),
    );
  },

  async status(supervisor) {
    return statusOf(supervisor, await supervisor.snapshot());
  },

  async waitUntilHealthy(supervisor, options) {
    const deadline = supervisor.deadline(options);
    const admin = supervisor.admin(deadline);
    const snapshot = await admin.until("a healthy cluster", (each) => each.checkHealthy() ?? each);
    await restoreAfterWipes(supervisor, deadline);
    return statusOf(supervisor, snapshot);
  },

  waitForIsr(supervisor, { size, ...input }) {
    const goal = `an ISR of size ${size}`;
    return waitForPartition(supervisor, goal, input, (snapshot) =>
      snapshot.findWithIsrSize(input, size),
    );
  },

  async waitForLeaderChange(supervisor, input) {
    const from = brokerWithId(supervisor.nodes, input.from);
    const goal = `the leader of ${input.topic}-${input.partition} to change`;
    return waitForPartition(supervisor, goal, input, (snapshot) =>
      snapshot.findNotLedBy(input, from),
    );
  },

  async findNode(supervisor, { node, topic, partition, ...options }) {
    const deadline = supervisor.deadline(options);
    if ((topic ?? partition) === undefined) return (await find(supervisor, node, deadline)).info;
    const [, group] = /^coordinator:(.*)$/s.exec(String(node)) ?? [];
    if (group === undefined) {
      const message = "findNode: a topic and a partition need the node coordinator:GROUP";
      throw new ClusterError("INVALID_ARGUMENT", message);
    }
    const key = coordinatorKeyOf("findNode", { group, topic, partition });
    const goal = `the ${describeCoordinator(key)}`;
    return (await supervisor.admin(deadline).until(goal, (each) => each.findCoordinator(key))).info;
  },

  async logs(supervisor, { node }) {
    return { text: await (await find(supervisor, node, supervisor.deadline({}))).log.read() };
  },

  async requests(supervisor, filter) {
    checkApi(filter);
    if (filter.fault !== undefined) await supervisor.faults.get(filter.fault);
    const requests = await supervisor.requestFaults.read(
      filter,
      receiversOf(supervisor.nodes, filter),
    );
    // A topic that has been deleted is still a valid filter if the log has requests for it.
    if (requests.length === 0) await supervisor.checkTopic(filter);
    return { requests };
  },

  readTopic(supervisor, input) {
    return readTopic(supervisor.admin(supervisor.deadline(input)), input);
  },

  readIds(supervisor, input) {
    return readIds(supervisor.admin(supervisor.deadline(input)), input);
  },

  readGroups(supervisor, { topic }) {
    return readGroups(supervisor.admin(supervisor.deadline({})), supervisor.nodes, topic);
  },

  async diagnoseWrites(supervisor, { topic, durationMs }) {
    const sinceMs = Date.now() - durationMs;
    return diagnoseWrites(topic, sinceMs, await evidenceOf(supervisor, "Produce", topic));
  },

  async diagnoseFetches(supervisor, { topic, durationMs }) {
    const period = { sinceMs: Date.now() - durationMs, durationMs };
    const evidence = await evidenceOf(supervisor, "Fetch", topic);
    return { sentences: diagnoseFetches(topic, period, evidence) };
  },
} satisfies Partial<Handlers>;

async function evidenceOf(
  supervisor: Supervisor,
  api: "Produce" | "Fetch",
  topic: string,
): Promise<StallEvidence> {
  const requests = await supervisor.requestFaults.read({ api, topic }, supervisor.nodes);
  return { snapshot: await supervisor.snapshot(), faults: supervisor.faultHistory, requests };
}

async function waitForPartition(
  supervisor: Supervisor,
  goal: string,
  options: WaitOptions,
  find: (snapshot: Snapshot) => PartitionView | Pending,
): Promise<PartitionStatus> {
  const view = await supervisor
    .deadline(options)
    .until(goal, async () => find(await supervisor.snapshot()));
  const [status] = await partitionStatusesOf([view], supervisor.nodes);
  return must(status, "each partition has a status");
}

async function statusOf(supervisor: Supervisor, snapshot: Snapshot): Promise<ClusterStatus> {
  return {
    profile: supervisor.backend.profile,
    ...infoOf(supervisor.nodes),
    controller: snapshot.controller?.id ?? null,
    links: supervisor.links.all,
    faults: supervisor.faults.active,
    problems: snapshot.problems(),
    partitions: await partitionStatusesOf(snapshot.partitions, supervisor.nodes),
  };
}

async function find(
  supervisor: Supervisor,
  selector: NodeSelector,
  deadline: Deadline,
): Promise<SupervisedNode> {
  const selection = await deadline.until(String(selector), () => supervisor.select([selector]));
  return selection.one(selector);
}

function credentialsOf({ security }: Supervisor): OutputOf<"credentials"> {
  return security?.credentials ?? { ca: null, users: [] };
}
