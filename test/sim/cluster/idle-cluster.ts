import { isQuorumConverged, until, waitFor } from "../../../src/sim/cluster/convergence.ts";
import type { ClusterNode } from "../../../src/sim/cluster/node.ts";
import type { FaultSchedule } from "./faults.ts";

/** A fault of one node that heals by itself before a broker session expires. */
export interface ShortFault {
  readonly kind: "pause" | "isolation";
  readonly node: ClusterNode;
  readonly durationMs: number;
}

/** The fetch timeout. After a shorter fault, no node has to look for the leader. */
const MIN_FAULT_MS = 2_000;
/** A session lasts 9 seconds. The last heartbeat may be 2 seconds old, and reconnecting may take 2 more. */
const MAX_FAULT_MS = 5_000;
/** Longer than a broker session, so that a broker whose heartbeats fail is fenced within it. */
const IDLE_MS = 10_000;

/** Draws a fault, which hits the quorum leader more often than any other node. */
export function drawShortFault(schedule: FaultSchedule): ShortFault {
  return {
    kind: schedule.below(2) === 0 ? "pause" : "isolation",
    node: schedule.below(3) === 0 ? schedule.leader() : schedule.anyNode(),
    durationMs: MIN_FAULT_MS + schedule.below(MAX_FAULT_MS - MIN_FAULT_MS),
  };
}

/**
 * Injects the fault into a cluster without clients, and checks that no broker is fenced during it or
 * in the session timeout after it (invariant `idle-cluster-stays-unfenced`). The cluster must have the
 * default timeouts.
 *
 * Waiting for convergence does not show this. Any new metadata record reaches a node whose fetches
 * get no response otherwise, and so does the record that fences it.
 */
export async function checkIdleClusterStaysUnfenced(
  schedule: FaultSchedule,
  { kind, node, durationMs }: ShortFault,
): Promise<void> {
  const { world } = schedule;
  if (!(await until(world, isQuorumConverged, "the quorum to converge before it idles"))) return;
  const fault = `${kind} of node ${node.id} for ${durationMs} ms`;
  world.result.logEvent(`${fault}, in an idle cluster`);
  // Fencing replaces a broker's image, so this also finds a broker that is unfenced again.
  const before = world.reference.image.brokers;
  const findFenced = (): ClusterNode | undefined =>
    world.brokers.find(({ id }) => world.reference.image.brokers.get(id) !== before.get(id));
  await (kind === "pause" ? schedule.pause(node, durationMs) : schedule.isolate(node, durationMs));
  const isFenced = await waitFor(world, () => findFenced() !== undefined, IDLE_MS);
  world.result.check(
    "idle-cluster-stays-unfenced",
    !isFenced,
    () => `Broker ${findFenced()?.id} was fenced after the ${fault}`,
  );
}
