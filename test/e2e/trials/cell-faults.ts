import { setTimeout as pause } from "node:timers/promises";
import type { Fault, FaultKind } from "../../../src/lab/matrix/cells.ts";
import { type CellCluster, CONTROLLER, NODE_OF, SESSION_MS } from "./cell-cluster.ts";

/** What can be done to a process from outside. */
export const KINDS = [
  ...(["kill-leader", "kill-all", "power-leader", "power-all"] as const),
  ...(["partition-leader", "pause-leader"] as const),
] as const satisfies readonly FaultKind[];
export type Kind = (typeof KINDS)[number];

const BACK_FIRST = { "just F1 returns": NODE_OF.F1, "just F2 returns": NODE_OF.F2 } as const;
/** The waits for who is missed (R11), and some time to write. */
const ALONE_MS = 20_000;
/** Until those that should go on have; a busy machine may take its time. */
const TAKEOVER_MS = 60_000;

/** Strikes before it returns; resolves when those that are to die have died. */
export function strike(cluster: CellCluster, kind: Kind): Promise<void> {
  const { nodes } = cluster;
  switch (kind) {
    case "kill-leader":
      return nodes.kill([NODE_OF.L]);
    case "power-leader":
      return nodes.powerOff([NODE_OF.L]);
    case "kill-all":
      return nodes.kill(nodes.ids);
    case "power-all":
      return nodes.powerOff(nodes.ids);
    case "partition-leader":
      cluster.isolateLeader();
      return Promise.resolve();
    case "pause-leader":
      nodes.node(NODE_OF.L).pause();
      return Promise.resolve();
  }
}

/** Lasts until all that should go on has done so; L is missed by then. */
export async function last(
  cluster: CellCluster,
  { kind, course }: Fault,
  isGoingOn: () => boolean,
): Promise<void> {
  if (kind === "kill-all" || kind === "power-all") {
    if (course === "all return") return;
    const first = BACK_FIRST[course as keyof typeof BACK_FIRST];
    cluster.nodes.setBlockedLinks([]);
    await cluster.start([CONTROLLER, first]);
    // Where it may not lead, all wait for L.
    await cluster.within(ALONE_MS, (partitions) =>
      partitions.every(({ leaderId }) => leaderId === first),
    );
    return;
  }
  const isSilent = kind === "partition-leader" || kind === "pause-leader";
  await pause(isSilent ? SESSION_MS : 0);
  await cluster.within(TAKEOVER_MS, isGoingOn);
}

export async function heal(cluster: CellCluster): Promise<void> {
  const { nodes } = cluster;
  nodes.setBlockedLinks([]);
  for (const nodeId of nodes.runningIds)
    if (nodes.node(nodeId).isPaused) nodes.node(nodeId).resume();
  await cluster.start(nodes.ids.filter((nodeId) => !nodes.runningIds.includes(nodeId)));
}
