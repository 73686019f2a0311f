import { DISK_FULL } from "../../../../src/sim/cluster/disk-rules.ts";
import type { NewFaultRule } from "../../../../src/storage/disk/fault-rules.ts";
import { type Fault, FAULTS, type FaultSchedule } from "../../cluster/faults.ts";
import { sendAsNonMember } from "../../cluster/non-member.ts";
import { type ClusterPlan, SECOND_DIRECTORY } from "../../../../src/sim/cluster/plan.ts";
import type { TopicAdmin } from "../../../../src/sim/cluster/topic-admin.ts";
import {
  slowMetadataDisk,
  TRANSITION_FAULT_NAMES,
  transitionFaults,
  type TransitionTools,
} from "./transition-faults.ts";
import { restartWithUnopenableLog } from "./unopenable-log.ts";

const WRITES = ["create", "writev"] as const;

/**
 * The faults that some bugs cannot be found without. Each seed opens with the next one, so that any
 * range of this many seeds tries them all.
 */
export const OPENING_FAULTS: readonly string[] = [
  ...TRANSITION_FAULT_NAMES,
  "power loss with a failing disk",
  "bit flip",
];

/** The faults and administrative changes that the data workload draws from. */
export function dataFaults(
  plan: ClusterPlan,
  tools: TransitionTools,
): Readonly<Record<string, Fault>> {
  const { admin } = tools;
  return {
    ...FAULTS,
    "power loss with a slow disk": (schedule) => schedule.powerOffWithSlowDisk(schedule.anyNode()),
    "power loss with a failing disk": (schedule) =>
      schedule.breakDisk(schedule.anyNode(), (node) => node.powerOff()),
    "large clock jump": (schedule) => jumpClockFar(schedule),
    "unopenable log": (schedule) => restartWithUnopenableLog(schedule),
    ...admin.changes,
    "slow metadata disk": (schedule) =>
      slowMetadataDisk(schedule, schedule.anyNode(), {
        forMs: 2_000 + schedule.below(12_000),
        delayMs: 100 + schedule.below(6_000),
      }),
    "Raft requests from a non-member": sendAsNonMember,
    ...transitionFaults(tools),
    ...(plan.hasSecondDisk && secondDiskFaults(admin)),
  };
}

/**
 * Crashes a node whose disk has had no block for a new checkpoint while its logs deleted segments. The
 * logs still append, as if into blocks that they own: one that has already failed would delete nothing.
 */
export async function crashWithoutCheckpoints(schedule: FaultSchedule): Promise<void> {
  const node = schedule.anyNode();
  node.process?.faults.setRules(DISK_FULL.map((rule) => ({ ...rule, path: "*-checkpoint.tmp" })));
  await schedule.world.sleep(2_000 + schedule.below(6_000));
  await schedule.reboot(node, (each) => (schedule.below(2) === 0 ? each.kill() : each.powerOff()));
}

/** Sets a node's wall clock hours to decades ahead or back, and usually corrects it later. */
async function jumpClockFar(schedule: FaultSchedule): Promise<void> {
  const { world } = schedule;
  const node = schedule.anyNode();
  const hours = 2 ** (1 + schedule.below(18));
  world.setWallOffset(node, (schedule.below(2) === 0 ? hours : -hours) * 3_600_000);
  if (schedule.below(4) === 0) return;
  await world.sleep(500 + schedule.below(8_000));
  world.setWallOffset(node, 0);
}

/** Faults of the second disk, which holds only partitions. The broker keeps running without it. */
function secondDiskFaults(admin: TopicAdmin): Readonly<Record<string, Fault>> {
  return {
    "second disk fails": (schedule) => failSecondDisk(schedule),
    "second disk is full": (schedule) => {
      // Fail only writes, because a failed fsync is final whatever its cause.
      const full = onSecondDisk({ kind: "error", code: "ENOSPC" }, WRITES);
      return schedule.injectDiskFaults(schedule.anyNode(), full, 500 + schedule.below(4_000));
    },
    "second disk stalls": (schedule) => {
      const slow = onSecondDisk({ kind: "delay", ms: 200 + schedule.below(6_000) });
      return schedule.injectDiskFaults(schedule.anyNode(), slow, 500 + schedule.below(8_000));
    },
    "replica moved between disks": () => admin.moveBetweenDisks(),
  };
}

/**
 * Fails a node's second disk and then restarts the node, since the log directory stays offline
 * until a restart (rule `fsync-failure-is-final`).
 */
async function failSecondDisk(schedule: FaultSchedule): Promise<void> {
  const node = schedule.anyNode();
  await schedule.injectDiskFaults(
    node,
    onSecondDisk({ kind: "error", code: "EIO" }),
    1_000 + schedule.below(8_000),
  );
  if (schedule.below(2) === 0) await schedule.restart(node);
  else await schedule.reboot(node, (each) => each.powerOff());
}

function onSecondDisk(
  fault: NewFaultRule["fault"],
  operations: NewFaultRule["operations"] = [...WRITES, "datasync"],
): readonly NewFaultRule[] {
  return [{ operations, path: `${SECOND_DIRECTORY}/**`, times: Infinity, fault }];
}
