import { ignore } from "../../../../base/ignore.ts";
import { ClusterError } from "../../../../client/errors.ts";
import { Blocked, type Deadline, Pending } from "../../../../client/wait.ts";
import type { Operations } from "../../../control/api/operations.ts";
import type { WaitOptions } from "../../../control/api/types.ts";
import type { SupervisedNode } from "../../nodes/node.ts";
import type { FaultHistory } from "../faults/fault-history.ts";
import type { FaultRegistry } from "../faults/fault-registry.ts";
import type { Links } from "../faults/links.ts";
import { unlessTimeout } from "../state/optional-waits.ts";
import { isLive } from "../state/quorum.ts";
import type { Snapshot } from "../state/snapshot.ts";

/** The parts of the supervisor that a cancellation needs. */
export interface FaultState {
  readonly nodes: readonly SupervisedNode[];
  readonly links: Links;
  readonly faults: FaultRegistry;
  readonly history: FaultHistory;
  snapshot(): Promise<Snapshot>;
  startDeadline(options: WaitOptions): Deadline;
}

/** Whether a fault on a node, a disk or the network is in force, so that the cluster may never become healthy. */
export function isImpaired({ nodes, links, faults }: FaultState): boolean {
  const hasDiskFault = faults.active.some(({ kind }) => kind === "disk");
  return hasDiskFault || links.all.length > 0 || !nodes.every(isLive);
}

/**
 * Ends a cancelled scenario's faults on nodes and on the network, and waits as long as the user's faults let the cluster
 * recover. `cluster` has the scenario's operations. Rejects with START_FAILED if a node has crashed, or cannot finish its start.
 */
export async function takeBackFaults(supervisor: FaultState, cluster: Operations): Promise<void> {
  const { nodes, links, history } = supervisor;
  links.clear({ keepsUserFaults: true });
  history.onHeal({ keepsUserFaults: true });
  await links.publish();
  const paused = nodes.filter((node) => node.state === "paused" && !node.isDownByUser);
  await cluster.resume({ nodes: paused.map(({ id }) => id) });
  const offlineIds = (await supervisor.snapshot()).idsWithOfflineDirectory;
  const failed = nodes.filter(({ id, hasProcess, isDownByUser, diskHit }) =>
    hasProcess ? offlineIds.includes(id) && diskHit?.isOfUser === false : !isDownByUser,
  );
  await cluster.restart({ nodes: failed.map(({ id }) => id), wait: false });
  await unlessTimeout(supervisor.startDeadline({}).until("a start", () => checkStarts(supervisor)));

  const snapshot = await supervisor.snapshot();
  const reasons = nodes.flatMap((node) => {
    if (node.state === "starting") return snapshot.explainBlockedStart(node) ?? [];
    return node.state === "crashed" ? node.describeState() : [];
  });
  if (reasons.length > 0) throw new ClusterError("START_FAILED", reasons.join(" "));
  if (snapshot.idsWithOfflineDirectory.length + snapshot.quorumProblems().length === 0)
    await cluster.waitUntilHealthy({}).catch(ignore);
}

/** Returns null once no election and no start is left that can end soon. A start on a slow disk can take minutes. */
async function checkStarts(supervisor: FaultState): Promise<Pending | null> {
  const snapshot = await supervisor.snapshot();
  const slowIds = supervisor.faults.active.flatMap((each) =>
    each.kind === "disk" && each.rule.fault.kind === "delay" ? each.node : [],
  );
  const starting = supervisor.nodes.filter(({ state }) => state === "starting");
  if (starting.some(({ id }) => slowIds.includes(id))) return null;
  if (starting.some((node) => snapshot.explainBlockedStart(node) === null))
    return new Pending("A node is starting.");
  const controller = snapshot.findController();
  return controller instanceof Pending && !(controller instanceof Blocked) ? controller : null;
}
