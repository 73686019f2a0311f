import { setTimeout as pause } from "node:timers/promises";
import { type Fault, type FaultKind, FIRST_TO_RETURN } from "../../../src/lab/matrix/cells.ts";
import { type CellCluster, CONTROLLER, NODE_OF, SESSION_MS } from "./cell-cluster.ts";

/** The fault kinds that can be injected into real processes. */
export const KINDS = [
  ...(["kill-leader", "kill-all", "power-loss-leader", "power-loss-all"] as const),
  ...(["partition-leader", "pause-leader"] as const),
] as const satisfies readonly FaultKind[];
export type Kind = (typeof KINDS)[number];

/**
 * Time allowed for the first returning replica to become leader. It covers the controller's wait
 * for missing replicas (rule `best-log-election`).
 */
const ALONE_MS = 20_000;
/** Max time for writes to resume on a new leader. Generous, for busy machines. */
const TAKEOVER_MS = 60_000;

/** Injects the fault synchronously. Resolves when the affected processes, if any, have exited. */
export function injectFault(cluster: CellCluster, kind: Kind): Promise<void> {
  const { nodes } = cluster;
  switch (kind) {
    case "kill-leader":
      return nodes.kill([NODE_OF.L]);
    case "power-loss-leader":
      return nodes.powerOff([NODE_OF.L]);
    case "kill-all":
      return nodes.kill(nodes.ids);
    case "power-loss-all":
      return nodes.powerOff(nodes.ids);
    case "partition-leader":
      cluster.isolateLeader();
      return Promise.resolve();
    case "pause-leader":
      nodes.node(NODE_OF.L).pause();
      return Promise.resolve();
  }
}

/**
 * Keeps the fault in place until L has been fenced and the topics that should stay available have
 * resumed.
 */
export async function sustainFault(
  cluster: CellCluster,
  { kind, variant }: Fault,
  hasResumed: () => boolean,
): Promise<void> {
  if (kind === "kill-all" || kind === "power-loss-all") {
    const replica = FIRST_TO_RETURN[variant];
    if (replica === undefined) return;
    const first = NODE_OF[replica];
    cluster.nodes.setBlockedLinks([]);
    await cluster.start([CONTROLLER, first]);
    // Without unclean election, the partitions stay offline until the other replicas return.
    await cluster.within(ALONE_MS, (partitions) =>
      partitions.every(({ leaderId }) => leaderId === first),
    );
    return;
  }
  const isSilent = kind === "partition-leader" || kind === "pause-leader";
  await pause(isSilent ? SESSION_MS : 0);
  await cluster.within(TAKEOVER_MS, hasResumed);
}

export async function recoverCluster(cluster: CellCluster): Promise<void> {
  const { nodes } = cluster;
  nodes.setBlockedLinks([]);
  for (const nodeId of nodes.runningIds)
    if (nodes.node(nodeId).isPaused) nodes.node(nodeId).resume();
  await cluster.start(nodes.ids.filter((nodeId) => !nodes.runningIds.includes(nodeId)));
}
