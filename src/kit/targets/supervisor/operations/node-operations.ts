import type { NodeSelector } from "../../../../faults/model/faults.ts";
import type { ClusterFaultKind } from "../../../../faults/table.ts";
import type { AffectedNodes } from "../../../control/api/operations.ts";
import type { ClusterSpec, StartOptions } from "../../../control/api/types.ts";
import { Admin } from "../admin/admin.ts";
import { CALLER } from "../state/caller.ts";
import { asHoldfastNode } from "../../holdfast/node.ts";
import type { SupervisedNode } from "../../nodes/node.ts";
import { isLive } from "../state/quorum.ts";
import {
  brokerWithId,
  idsOf,
  infoOf,
  invalidState,
  type Selection,
  withProcesses,
} from "../state/selectors.ts";
import type { Snapshot } from "../state/snapshot.ts";
import { configureGroup } from "../admin/configs.ts";
import { checkStoredCluster } from "../admin/stored-cluster.ts";
import type { Deadline } from "../../../../client/wait.ts";
import type { Handlers, NodeList, Supervisor } from "../supervisor.ts";

/** The nodes that are to serve after a start or restart, and those of them that need a new process. */
type Launch = Readonly<Record<"nodes" | "toSpawn", NodeList>>;

/** The life cycle of nodes: the operations that end, pause and start their processes. */
export const NODE_OPERATIONS = {
  kill(supervisor, { nodes }) {
    return forEachNode(supervisor, "kill", nodes, (node) => node.kill());
  },

  async powerOff(supervisor, { nodes: selectors }) {
    supervisor.capabilities.checkFault("power-off");
    return supervisor.mutate(selectors, async (selection) => {
      const nodes = selection.many(selectors).map(asHoldfastNode);
      supervisor.capabilities.checkPowerLoss(nodes);
      await Promise.all(nodes.map((node) => node.powerOff()));
      return infoOf(nodes);
    });
  },

  async pause(supervisor, { nodes: selectors }) {
    supervisor.capabilities.checkFault("pause");
    return supervisor.mutate(selectors, (selection) => {
      const nodes = withProcesses("pause", selection, selectors);
      for (const node of nodes) node.pause();
      return infoOf(nodes);
    });
  },

  async resume(supervisor, { nodes: selectors }) {
    supervisor.capabilities.checkFault("resume");
    return supervisor.mutate(selectors, async (selection) => {
      const nodes = withProcesses("resume", selection, selectors);
      await Promise.all(nodes.map((node) => node.resume()));
      return infoOf(nodes);
    });
  },

  stop(supervisor, { nodes }) {
    return forEachNode(supervisor, "stop", nodes, (node) => node.stop());
  },

  async start(supervisor, { nodes: selectors, ...options }) {
    supervisor.capabilities.checkFault("start");
    return launch(supervisor, selectors, options, async (selection) => {
      // A node that was just killed from outside still looks as if it were running. A call finds out.
      await Promise.all(selection.many(selectors).map((node) => node.view()));
      const isChange = options.config !== undefined;
      const nodes = selection.many(selectors, (node) =>
        isChange ? !node.hasProcess : node.state !== "paused",
      );
      for (const node of nodes.filter(({ hasProcess }) => hasProcess)) {
        if (node.state === "paused") throw invalidState("start", node, "Resume it instead.");
        if (isChange) throw invalidState("start", node, "Restart it to change its config.");
      }
      return { nodes, toSpawn: nodes.filter(({ hasProcess }) => !hasProcess) };
    });
  },

  async restart(supervisor, { nodes: selectors, ...options }) {
    supervisor.capabilities.checkFault("restart");
    return launch(supervisor, selectors, options, (selection) => {
      const nodes = selection.many(selectors);
      return { nodes, toSpawn: nodes };
    });
  },

  wipeDisk(supervisor, { nodes }) {
    return forEachNode(supervisor, "wipe-disk", nodes, async (node) => {
      await node.kill();
      await node.wipe();
      supervisor.securityOperations.onWipe();
      supervisor.record("wipe-disk", { nodes: [node.id] }, [node]);
      const createdBeforeMs = supervisor.wipes.onWipe(node, supervisor.timeline.nowMs());
      if (createdBeforeMs === null) return;
      supervisor.timeline.writer.append({ kind: "topics-lost", createdBeforeMs });
    });
  },

  skewClock(supervisor, { nodes, ms }) {
    return forEachNode(supervisor, "skew-clock", nodes, (node) => {
      supervisor.history.onClockSkew(node.id, ms);
      return asHoldfastNode(node).skewClock(ms);
    });
  },

  /** A broker registers its addresses when it starts, so each one whose address changes is restarted. */
  async advertise(supervisor, { addresses }) {
    const changes = Object.entries(addresses).map(([id, advertisedAddress]) => ({
      node: brokerWithId(supervisor.nodes, Number(id)),
      advertisedAddress,
    }));
    const restarted = await supervisor.mutate([], async () => {
      for (const { node, advertisedAddress } of changes) node.validate({ advertisedAddress });
      const outdated = changes
        .filter(({ node, advertisedAddress }) => node.info.advertisedAddress !== advertisedAddress)
        .flatMap(({ node }) => (node.hasProcess ? node : []));
      for (const { node, advertisedAddress } of changes) node.configure({ advertisedAddress });
      if (supervisor.security !== null)
        await Promise.all(changes.map(({ node }) => asHoldfastNode(node).renewCertificate()));
      await respawn(supervisor, outdated);
      return outdated;
    });
    await waitUntilServing(supervisor, restarted, supervisor.startDeadline({}));
    return infoOf(changes.map(({ node }) => node));
  },

  async changeAddress(supervisor, { node, ...options }) {
    supervisor.capabilities.checkFault("change-address");
    return launch(supervisor, [node], options, async (selection) => {
      const broker = brokerWithId(supervisor.nodes, selection.one(node).id);
      await broker.changePort(supervisor.host.reservePort);
      supervisor.record("change-address", { node: broker.id }, [broker]);
      return { nodes: [broker], toSpawn: [broker] };
    });
  },
} satisfies Partial<Handlers>;

/** Waits for the nodes of a new cluster, creates its users and topics, configures its groups, and waits until it is healthy. */
export async function bootstrap(
  supervisor: Supervisor,
  spec: ClusterSpec,
  deadline: Deadline,
): Promise<void> {
  await waitUntilServing(supervisor, supervisor.nodes, deadline);
  const { partitions } = await supervisor.snapshot();
  const admin = new Admin(() => snapshotWhileUp(supervisor, supervisor.nodes), deadline);
  await checkStoredCluster(admin, partitions, spec);
  await Promise.all([
    admin.createInternalTopics(),
    supervisor.securityOperations.bootstrap(admin),
    ...Object.entries(spec.topics ?? {})
      .filter(([name]) => partitions.every(({ topic }) => topic !== name))
      .map(([name, options]) => admin.createTopic(name, options)),
  ]);
  await Promise.all(
    Object.entries(spec.groups ?? {}).map(([group, { config = {} }]) =>
      configureGroup(admin, group, config),
    ),
  );
  await admin.until("a healthy cluster", (snapshot) => snapshot.checkStarted());
}

/** Creates again what `bootstrap` has created and wipes have removed, apart from the user's topics and group configs. */
export async function restoreAfterWipes(supervisor: Supervisor, deadline: Deadline): Promise<void> {
  const admin = supervisor.admin(deadline);
  await supervisor.securityOperations.restore(admin);
  // Their replication factor may need every broker.
  if (!supervisor.wipes.lacksInternalTopics || !supervisor.nodes.every(isLive)) return;
  await admin.createInternalTopics();
  supervisor.wipes.lacksInternalTopics = false;
}

/** A mutation that does the same to each selected node, concurrently. */
async function forEachNode(
  supervisor: Supervisor,
  kind: ClusterFaultKind,
  selectors: readonly NodeSelector[],
  action: (node: SupervisedNode) => Promise<void>,
): Promise<AffectedNodes> {
  supervisor.capabilities.checkFault(kind);
  return supervisor.mutate(selectors, async (selection) => {
    // A scenario's faults overlap, so it may name a node that is already down.
    const needsProcess = (kind === "kill" || kind === "stop") && !supervisor.target.isInUse;
    if (needsProcess) withProcesses(kind, selection, selectors);
    const nodes = selection.many(selectors);
    await Promise.all(nodes.map(action));
    return infoOf(nodes);
  });
}

/** A mutation that spawns processes, then lets later mutations run while it waits for the nodes to serve. */
async function launch(
  supervisor: Supervisor,
  selectors: readonly NodeSelector[],
  { config = {}, wait = true, ...options }: StartOptions,
  plan: (selection: Selection) => Launch | Promise<Launch>,
): Promise<AffectedNodes> {
  const deadline = supervisor.startDeadline(options);
  const spawn = async (selection: Selection): Promise<NodeList> => {
    const { nodes, toSpawn } = await plan(selection);
    for (const node of toSpawn) node.validate({ config });
    for (const node of toSpawn) node.configure({ config });
    await respawn(supervisor, toSpawn);
    return nodes;
  };
  const nodes = await supervisor.mutate(selectors, spawn, deadline);
  if (wait) await waitUntilServing(supervisor, nodes, deadline);
  if (wait && nodes.some(({ isBroker }) => isBroker)) await restoreAfterWipes(supervisor, deadline);
  return infoOf(nodes);
}

async function respawn(supervisor: Supervisor, nodes: readonly SupervisedNode[]): Promise<void> {
  await Promise.all(nodes.map((node) => node.stop()));
  await Promise.all(nodes.map((node) => node.killFrozenProcess()));
  supervisor.host.signal.throwIfAborted();
  // The events of a process would inherit the caller of its spawn.
  for (const node of nodes) CALLER.exit(() => node.spawn());
}

async function waitUntilServing(
  supervisor: Supervisor,
  nodes: NodeList,
  deadline: Deadline,
): Promise<void> {
  await deadline.until(`node ${idsOf(nodes)} to start`, async () => {
    const snapshot = await snapshotWhileUp(supervisor, nodes);
    return nodes.map((node) => snapshot.checkServing(node)).find((pending) => pending !== null);
  });
}

/** Takes a snapshot during a start. Rejects with the reason of the first of `nodes` that has exited. */
async function snapshotWhileUp(supervisor: Supervisor, nodes: NodeList): Promise<Snapshot> {
  const snapshot = await supervisor.snapshot();
  const exited = nodes.find(({ hasProcess }) => !hasProcess);
  if (exited !== undefined) throw exited.startError();
  return snapshot;
}
