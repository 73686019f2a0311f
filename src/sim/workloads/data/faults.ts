import { must } from "../../../base/assert.ts";
import type { NewFaultRule } from "../../../storage/disk/fault-rules.ts";
import { type Fault, FAULTS, type FaultSchedule } from "../../cluster/faults.ts";
import { type ClusterPlan, SECOND_DIRECTORY } from "../../cluster/plan.ts";
import type { TopicAdmin } from "../../cluster/topic-admin.ts";

/**
 * Longer than the 9 s broker session, with a margin because an isolated quorum leader takes a few
 * seconds to resign.
 */
const LONG_MS = 11_000;

const WRITES = ["create", "writev"] as const;

/** The faults and administrative changes that the data workload draws from. */
export function dataFaults(plan: ClusterPlan, admin: TopicAdmin): Readonly<Record<string, Fault>> {
  return {
    // Permanent disk loss is left to the quorum workload: this one checks what each replica had on
    // its disk.
    ...Object.fromEntries(Object.entries(FAULTS).filter(([name]) => !/wiped|vote/.test(name))),
    "power cut of a slow disk": (it) => it.cutPowerOfSlowDisk(it.any()),
    "power cut of a broken disk": (it) => it.breakDisk(it.any(), (node) => node.cutPower()),
    ...admin.changes,
    ...leaderFaults(admin),
    ...(plan.hasSecondDisk && secondDiskFaults(admin)),
  };
}

/** Faults aimed at partition leaders. */
function leaderFaults(admin: TopicAdmin): Readonly<Record<string, Fault>> {
  return {
    "partition leader cut off": (it) => cutOff(it),
    "leadership to and fro": (it) => leadToAndFro(it, admin),
  };
}

/**
 * Isolates a partition leader for longer than its session, so that another broker is elected while
 * clients can still reach the old one (rule `leader-lease`).
 */
async function cutOff(it: FaultSchedule): Promise<void> {
  const { world } = it;
  const place = must(world.places[it.below(world.places.length)], "a partition");
  await it.isolate(world.partitionLeader(place) ?? it.any(), LONG_MS + it.below(4_000));
}

/**
 * Moves leadership to another replica and back while the two cannot reach each other (KIP-279).
 * Each ends up with records that the other lacks, in an epoch that the other does not know.
 */
async function leadToAndFro(it: FaultSchedule, admin: TopicAdmin): Promise<void> {
  const { world } = it;
  // Exclude the active controller: a broker that cannot reach it would not learn that it is the
  // leader.
  const mayBeParted = (id: number): boolean => id >= 0 && id !== world.leader?.id;
  const choices = world.places.flatMap((place) => {
    const { leader = -1, isr = [], replicas = [] } = world.partition(place) ?? {};
    const others = isr.filter((id) => id !== leader && mayBeParted(id));
    return mayBeParted(leader) ? others.map((other) => ({ place, leader, other, replicas })) : [];
  });
  const choice = choices[it.below(choices.length)];
  if (choice === undefined) return;
  const { place, leader, other, replicas } = choice;
  const { links } = world.rpc;
  const [one, two] = [world.node(leader).machine, world.node(other).machine];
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

/** Faults of the second disk, which holds only partitions. The broker keeps running without it. */
function secondDiskFaults(admin: TopicAdmin): Readonly<Record<string, Fault>> {
  return {
    "second disk fails": (it) => fail(it),
    "second disk is full": (it) => {
      // Fail only writes, because a failed fsync is final whatever its cause.
      const full = onSecondDisk({ kind: "error", code: "ENOSPC" }, WRITES);
      return it.disturb(it.any(), full, 500 + it.below(4_000));
    },
    "second disk stalls": (it) => {
      const slow = onSecondDisk({ kind: "delay", ms: 200 + it.below(6_000) });
      return it.disturb(it.any(), slow, 500 + it.below(8_000));
    },
    "replica to the other disk": () => admin.moveBetweenDisks(),
  };
}

/**
 * Fails a node's second disk and then restarts the node, since the log directory stays offline
 * until a restart (rule `fsync-failure-is-final`).
 */
async function fail(it: FaultSchedule): Promise<void> {
  const node = it.any();
  await it.disturb(node, onSecondDisk({ kind: "error", code: "EIO" }), 1_000 + it.below(8_000));
  if (it.below(2) === 0) await it.restart(node);
  else await it.reboot(node, (each) => each.cutPower());
}

function onSecondDisk(
  fault: NewFaultRule["fault"],
  operations: NewFaultRule["operations"] = [...WRITES, "datasync"],
): readonly NewFaultRule[] {
  return [{ operations, path: `${SECOND_DIRECTORY}/**`, times: Infinity, fault }];
}
