import { must } from "../../../base/assert.ts";
import type { Fault, FaultSchedule } from "../../cluster/faults.ts";
import type { DataCluster } from "./cluster.ts";
import type { TopicAdmin } from "./topic-admin.ts";

/** A broker's session lasts for 9 s, and one that led the quorum notices only after some that it does no more. */
const LONG_MS = 11_000;

/** What goes wrong with those who lead partitions. */
export function leaderFaults(
  cluster: DataCluster,
  admin: TopicAdmin,
): Readonly<Record<string, Fault>> {
  return {
    "partition leader cut off": (it) => cutOff(it, cluster),
    "leadership to and fro": (it) => leadToAndFro(it, cluster, admin),
  };
}

/** For longer than others wait for it (R15): clients still reach it, and another leads. */
async function cutOff(it: FaultSchedule, cluster: DataCluster): Promise<void> {
  const place = must(cluster.places[it.below(cluster.places.length)], "a partition");
  await it.isolate(cluster.leader(place) ?? it.any(), LONG_MS + it.below(4_000));
}

/**
 * Another leads for a moment, and then the one before it again, who has heard nothing of that (KIP-279): either has
 * records that the other has not, in an epoch that the other does not know.
 */
async function leadToAndFro(
  it: FaultSchedule,
  cluster: DataCluster,
  admin: TopicAdmin,
): Promise<void> {
  const { world } = cluster;
  // Whoever did not reach the active controller would not hear that it leads.
  const mayBeParted = (id: number): boolean => id >= 0 && id !== world.leader?.id;
  const choices = cluster.places.flatMap((place) => {
    const { leader = -1, isr = [], replicas = [] } = cluster.partition(place) ?? {};
    const others = isr.filter((id) => id !== leader && mayBeParted(id));
    return mayBeParted(leader) ? others.map((other) => ({ place, leader, other, replicas })) : [];
  });
  const choice = choices[it.below(choices.length)];
  if (choice === undefined) return;
  const { place, leader, other, replicas } = choice;
  const { links } = world.rpc;
  const [one, two] = [cluster.node(leader).machine, cluster.node(other).machine];
  links.cut(one, two);
  links.cut(two, one);
  for (const next of [other, leader]) {
    await world.sleep(500 + it.below(700));
    await admin.lead(place, [next, ...replicas.filter((id) => id !== next)]);
  }
  await world.sleep(it.below(1_000));
  links.mend(one, two);
  links.mend(two, one);
}
