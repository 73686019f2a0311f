import type { NewFaultRule } from "../../../../src/storage/disk/fault-rules.ts";
import type { ClusterNode } from "../../../../src/sim/cluster/node.ts";
import { type Fault, FAULTS, type FaultOptions, type FaultSchedule } from "../../cluster/faults.ts";
import type { Triggers } from "../../cluster/triggers.ts";
import {
  corruptFile,
  corruptVoteFile,
  type FileFault,
  removeFiles,
  removeLog,
} from "./lost-files.ts";
import type { Operator } from "./operator.ts";

/** Makes a controller lose files, and leaves it stopped. */
type Loss = (schedule: FaultSchedule, node: ClusterNode) => Promise<void> | void;

const LOSSES: Readonly<Record<string, Loss>> = {
  "lost metadata log": stoppedOrRunning(removeLog),
  "lost metadata files": stoppedOrRunning(removeFiles),
  "corrupt metadata file": stoppedOrRunning(corruptFile),
  "corrupt vote file": stoppedOrRunning(corruptVoteFile),
  "wiped controller": (_schedule, node) => node.wipe(),
};

/** Each seed opens with one of these faults, because later a pending voter change can prevent them. */
export const OPENING_FAULTS: readonly string[] = Object.keys(LOSSES);

/** The faults with the most variants, which are drawn three times as often as the others. */
const FREQUENT = [
  "voter change interrupted",
  "snapshot transfer interrupted",
  "lost metadata files",
  "corrupt metadata file",
];

/** Disk faults that affect only a snapshot that is being written or fetched. */
const SNAPSHOT_RULES: readonly NewFaultRule[] = [
  { operations: ["writev"], path: "*.part", times: 2, fault: { kind: "error", code: "ENOSPC" } },
  { operations: ["datasync"], path: "*.part", times: 1, fault: { kind: "delay", ms: 8_000 } },
  {
    operations: ["read"],
    path: "*.part",
    times: 1,
    fault: { kind: "flipBit", position: null, bit: 0 },
  },
];

/** The faults of the quorum workload: those of any cluster, voter changes, and lost files. */
export function quorumFaults(operator: Operator, triggers: Triggers): FaultOptions {
  const losses = Object.entries(LOSSES).map(([name, loss]): [string, Fault] => [
    name,
    (schedule) => loseMetadata(schedule, operator, loss),
  ]);
  const faults: Record<string, Fault> = {
    ...FAULTS,
    ...Object.fromEntries(losses),
    "wiped broker": wipeBroker,
    "snapshot transfer interrupted": (schedule) => interruptSnapshot(schedule, triggers),
    "voters removed": (schedule) => removeVoters(schedule, operator),
    "voter change interrupted": (schedule) => interruptVoterChange(schedule, operator, triggers),
  };
  return { faults, mix: [...Object.keys(faults), ...FREQUENT, ...FREQUENT] };
}

/** Removes one or two voters, and adds them again later. */
async function removeVoters(schedule: FaultSchedule, operator: Operator): Promise<void> {
  const nodes = schedule.shuffled(schedule.world.controllers).slice(0, 1 + schedule.below(2));
  await Promise.all(nodes.map((node) => operator.retire(node, 1_000 + schedule.below(8_000))));
}

/** Removes and adds a voter, and strikes the leader as soon as it has appended either change. */
async function interruptVoterChange(
  schedule: FaultSchedule,
  operator: Operator,
  triggers: Triggers,
): Promise<void> {
  const { controllers, voters } = schedule.world;
  const forMs = 1_000 + schedule.below(3_000);
  const retired = operator.retire(schedule.pick(controllers), forMs);
  if (schedule.below(2) === 0) await retired;
  const leader = await triggers.when(() => {
    const { leader: node } = schedule.world;
    return node?.process?.raft?.quorum.voters.length === voters.committed.length ? null : node;
  }, forMs);
  if (leader !== null) {
    if (schedule.below(2) === 0) await schedule.isolate(leader);
    else await schedule.reboot(leader, (node) => node.powerOff());
  }
  await retired;
}

/**
 * Isolates a node, which may need the leader's snapshot afterwards. Either its disk fails on that
 * file, or it loses power between storing the snapshot and emptying its log.
 */
async function interruptSnapshot(schedule: FaultSchedule, triggers: Triggers): Promise<void> {
  const node = schedule.anyNode();
  await schedule.isolate(node, 4_000 + schedule.below(6_000));
  if (schedule.below(3) > 0) {
    await schedule.injectDiskFaults(node, [schedule.pick(SNAPSHOT_RULES)], 4_000);
    return;
  }
  const before = node.durableLog.snapshotEnd();
  if (await triggers.whenTrue(() => node.durableLog.snapshotEnd() > before, 4_000))
    await schedule.fastReboot(node);
}

/**
 * Makes one controller lose files, if a majority keeps its data. A loss does harm only if another
 * node needs the lost records, so a second controller often lags behind, and the leader crashes.
 */
async function loseMetadata(
  schedule: FaultSchedule,
  operator: Operator,
  loss: Loss,
): Promise<void> {
  const { world } = schedule;
  const node = schedule.shuffled(world.controllers).find((each) => operator.mayLoseFiles(each));
  if (node === undefined) return;
  world.corruptedNodes.add(node.id);
  const others = world.controllers.filter((each) => each !== node && each !== world.leader);
  const lagMs = schedule.below(2) * schedule.below(6_000);
  const healed = schedule.isolate(schedule.pick(others), lagMs + 100);
  await world.sleep(lagMs);
  world.result.logEvent(`node ${node.id} loses metadata files`);
  await loss(schedule, node);
  operator.restore(node);
  const { leader } = world;
  if (leader !== null && schedule.below(2) === 0)
    await schedule.reboot(leader, () => leader.kill());
  await healed;
}

function stoppedOrRunning(fault: FileFault): Loss {
  return async (schedule, node) => {
    const { world } = schedule;
    if (node.process?.isStarted === true && schedule.below(2) === 0) {
      world.result.logEvent("  while it runs");
      const { directoryId } = node;
      const disk = node.disk.process();
      // Not awaited, because a power loss would leave its disk calls unsettled.
      void fault(schedule, node, disk);
      await world.sleep(1_000 + schedule.below(10_000));
      node.kill();
      if (node.directoryId !== directoryId || node.durableLog.state() !== null) return;
      // The node may have rewritten its vote file in the page cache. This settles whether it is lost.
      node.powerOff();
    } else {
      node.powerOff();
      await fault(schedule, node, node.disk.durable);
    }
    if (node.durableLog.state() === null) world.wire.onVoteFileLost(node);
  };
}

async function wipeBroker(schedule: FaultSchedule): Promise<void> {
  const brokers = schedule.world.nodes.filter(({ options }) => !options.isController);
  if (brokers.length > 0) await schedule.reboot(schedule.pick(brokers), (node) => node.wipe());
}
