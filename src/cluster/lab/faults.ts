import { type CellFault, type CellFaultKind, FIRST_TO_RETURN } from "../../lab/matrix/cells.ts";
import { type Cell, CELLS } from "../../lab/matrix/grid.ts";
import type { Cluster } from "../client/cluster.ts";
import type { ClusterNode } from "../client/node.ts";
import { CONTROLLER, type LabCluster, NODE_OF, SESSION_MS, TIMEOUT_MS } from "./cluster.ts";

/** The faults that run on real processes. Each resolves when it is in force. */
export const INJECTORS: Readonly<Partial<Record<CellFaultKind, (kit: Cluster) => Promise<void>>>> =
  {
    "leader-crash": (kit) => crash([kit.node(NODE_OF.L)], "kill"),
    "crash-all": (kit) => crash(kit.nodes, "kill"),
    "leader-power-loss": (kit) => crash([kit.node(NODE_OF.L)], "powerOff"),
    "power-loss-all": (kit) => crash(kit.nodes, "powerOff"),
    "zombie-leader": (kit) => kit.isolate(NODE_OF.L),
    "leader-pause": (kit) => kit.node(NODE_OF.L).pause(),
  };

/**
 * The cells that run on real processes. Transactions and the least informative rows are left to the
 * simulator: acks=0, min-isr=3, and unclean election with min-isr=2.
 */
export const REAL_CELLS: readonly Cell[] = CELLS.filter(
  ({ row, kind }) =>
    kind in INJECTORS && !/transactions|acks=0|min-isr=3|min-isr=2.*unclean/.test(row.name),
);

/**
 * Time allowed for the first returning replica to become leader. It covers the controller's wait
 * for missing replicas (rule `best-log-election`).
 */
const ALONE_MS = 20_000;
/** Max time for writes to resume on a new leader. Generous, for busy machines. */
const TAKEOVER_MS = 60_000;

/** Keeps the fault in place until L has been fenced and the topics that should stay available have resumed. */
export async function sustainFault(
  cluster: LabCluster,
  { kind, variant }: CellFault,
  { isDetectedAtOnce, hasResumed }: { isDetectedAtOnce: boolean; hasResumed: () => boolean },
): Promise<void> {
  if (kind === "crash-all" || kind === "power-loss-all") {
    const replica = FIRST_TO_RETURN[variant];
    if (replica === undefined) return;
    const first = NODE_OF[replica];
    await cluster.kit.heal();
    await start([CONTROLLER, first].map((id) => cluster.kit.node(id)));
    // Without unclean election, the partitions stay offline until the other replicas return.
    await cluster.within(ALONE_MS, (partitions) =>
      partitions.every(({ leader }) => leader === first),
    );
    return;
  }
  if (!isDetectedAtOnce) await cluster.within(SESSION_MS, () => false);
  await cluster.within(TAKEOVER_MS, hasResumed);
}

/** Ends every fault, and starts the nodes that are down. */
export async function recoverCluster({ kit }: LabCluster): Promise<void> {
  await kit.heal();
  for (const node of kit.nodes) if (node.state === "paused") await node.resume();
  await start(kit.nodes.filter(({ state }) => state !== "running"));
}

/** Sends SIGKILL before it returns, to follow an ack more closely than a call to the supervisor could. */
async function crash(nodes: readonly ClusterNode[], how: "kill" | "powerOff"): Promise<void> {
  for (const { pid } of nodes) process.kill(pid, "SIGKILL");
  await Promise.all(nodes.map((node) => node[how]()));
}

/** Starts nodes concurrently, because each broker needs the controller. */
async function start(nodes: readonly ClusterNode[]): Promise<void> {
  await Promise.all(nodes.map((node) => node.start({ timeoutMs: TIMEOUT_MS })));
}
