import type { NewFaultRule } from "../../../storage/disk/fault-rules.ts";
import type { Fault, FaultSchedule } from "../../cluster/faults.ts";
import { SECOND_DIRECTORY } from "../../cluster/world.ts";
import type { TopicAdmin } from "./topic-admin.ts";

const WRITES = ["create", "writev"] as const;

/** What goes wrong with a disk that holds partitions alone: its broker goes on without it. */
export function secondDiskFaults(admin: TopicAdmin): Readonly<Record<string, Fault>> {
  return {
    "second disk fails": (it) => fail(it),
    "second disk is full": (it) => {
      // A sync that fails is final, whatever its reason.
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

/** Until the broker is started anew (R9). */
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
