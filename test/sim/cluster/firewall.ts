import { LeaderPartition } from "../../../src/replica/partition/leader-partition.ts";
import type { FirewallRule } from "../../../src/sim/runtime/rpc.ts";
import { isInSync, until, waitFor } from "../../../src/sim/cluster/convergence.ts";
import type { ClusterWorld } from "../../../src/sim/cluster/world.ts";

/** Time to notice the firewall, elect a controller and let a broker session expire. */
const TAKEOVER_MS = 25_000;
/** Longer than a broker session, so that a broker whose heartbeats fail is fenced within it. */
const STABLE_MS = 10_000;

/**
 * Puts one node of a healthy cluster behind a firewall, and checks that the other nodes take over
 * and keep serving (invariant `connected-majority-serves`). Then removes the firewall, and waits
 * until all replicas are in sync again.
 */
export async function checkMajorityServes(world: ClusterWorld, rule: FirewallRule): Promise<void> {
  const problem = (): string | null => findOutage(world, rule);
  world.result.logEvent(`firewall ${JSON.stringify(rule)}, with no other fault active`);
  const remove = world.rpc.addFirewallRule(rule);
  const deadlineMs = world.clock.nowMs + TAKEOVER_MS;
  // Service may stop more than once during the takeover, because an old lease can outlast the election.
  while (await waitFor(world, () => problem() !== null, STABLE_MS)) {
    if (world.clock.nowMs > deadlineMs) break;
    await world.sleep(50);
  }
  world.result.check(
    "connected-majority-serves",
    problem() === null,
    () => `With the ${rule.direction} connections of ${rule.machine} blocked, ${problem()}`,
  );
  remove();
  await until(world, isInSync, "all replicas to be in sync after a firewall was removed");
}

/** Returns the reason why the cluster cannot serve despite the firewall, or null if it can. */
function findOutage(world: ClusterWorld, rule: FirewallRule): string | null {
  // An active controller that still accepts connections may stay in office, and its broker unfenced.
  const nodes = world.nodes.filter(
    (node) =>
      node.machine !== rule.machine || (rule.direction === "outbound" && node === world.leader),
  );
  const ids = nodes.map(({ id }) => id);
  if (!nodes.some((node) => node === world.leader)) return "no other node is the active controller";
  for (const { brokerId, isFenced } of world.reference.image.brokers.values()) {
    if (isFenced === ids.includes(brokerId))
      return `broker ${brokerId} is ${isFenced ? "fenced" : "still offered to clients"}`;
  }
  const stuck = world.partitions.find((partition) => {
    const leader = world.partitionLeader(partition);
    const replica = leader === null ? undefined : world.replica(leader, partition);
    if (!(replica instanceof LeaderPartition) || !replica.mayAck) return true;
    const canBeInSync = (id: number): boolean =>
      id === leader?.id ? ids.includes(id) : world.node(id).machine !== rule.machine;
    return replica.replicas.some((id) => replica.isr.includes(id) !== canBeInSync(id));
  });
  if (stuck === undefined) return null;
  return `${stuck.key} cannot commit on the other brokers: ${JSON.stringify(world.partition(stuck))}`;
}
