import { type Disk, isNotFound } from "../../../../src/base/disk.ts";
import { DISK_FULL } from "../../../../src/sim/cluster/disk-rules.ts";
import {
  EPOCH_CHECKPOINT,
  offsetFileName,
  parentDirectory,
} from "../../../../src/storage/format/file-names.ts";
import type { ClusterNode } from "../../../../src/sim/cluster/node.ts";
import type { PartitionRef } from "../../../../src/sim/cluster/world.ts";
import type { Fault, FaultSchedule } from "../../cluster/faults.ts";
import type { LossChecks } from "./loss-checks.ts";
import { SELECTORS } from "./lost-files.ts";
import { type StoredLog, storedLog } from "./stored-log.ts";
import {
  chooseLeaderAndFollower,
  type TransitionTools,
  whileDisconnected,
} from "./transition-faults.ts";

interface Tools extends Pick<TransitionTools, "admin" | "triggers"> {
  readonly losses: LossChecks;
}

/** How long to wait for an edit. Disk calls never return once the machine has lost power. */
const MAX_EDIT_MS = 1_000;
const MAX_TRUNCATION_MS = 3_000;
const PAGE_BYTES = 4_096;

/**
 * Faults that remove or corrupt the files of a running broker. Before the broker has noticed, they
 * make it reopen the log, and then lead (rule `local-loss-stays-local`).
 */
export function liveFileFaults(tools: Tools): Readonly<Record<string, Fault>> {
  return {
    "bad files before a truncation": (schedule) => strikeBeforeTruncation(schedule, tools),
    "bad files on a running broker": (schedule) => strikeAnyReplica(schedule, tools),
  };
}

async function strikeAnyReplica(schedule: FaultSchedule, { admin, losses }: Tools): Promise<void> {
  const { world } = schedule;
  const partition = schedule.pick(world.partitions);
  const node = schedule.shuffled(world.brokers).find((each) => losses.mayStrike(each, partition));
  if (node === undefined) return;
  await editFiles(schedule, losses, node, partition);
  const full = DISK_FULL.map((rule) => ({ ...rule, path: `${partition.key}/**` }));
  await schedule.pick([
    () => schedule.injectDiskFaults(node, full, 1_000),
    () => schedule.restart(node),
    () => schedule.fastReboot(node),
    () => admin.moveBetweenDisks(partition, node),
  ])();
  await world.sleep(schedule.below(3_000));
  await admin.makeLeader(partition, node.id);
  restartIfOffline(schedule, node, partition);
}

/**
 * Deposes a leader with records that its successor lacks, and elects it again as soon as it truncates
 * them, so that it cannot first fetch any committed records that the truncation has removed.
 */
async function strikeBeforeTruncation(
  schedule: FaultSchedule,
  { admin, triggers, losses }: Tools,
): Promise<void> {
  const { world } = schedule;
  const partitions = world.partitions.filter((partition) => {
    const leader = world.partitionLeader(partition);
    return leader !== null && losses.mayStrike(leader, partition);
  });
  const pair = chooseLeaderAndFollower(schedule, partitions);
  if (pair === null) return;
  const { topicPartition, leader, follower } = pair;
  await whileDisconnected(schedule, [leader, follower], async () => {
    await world.sleep(300 + schedule.below(700));
    await admin.makeLeader(topicPartition, follower.id);
    await editFiles(schedule, losses, leader, topicPartition);
  });
  const isTruncating = (): boolean =>
    world.replica(leader, topicPartition)?.log.isTruncating === true;
  await triggers.whenTrue(isTruncating, MAX_TRUNCATION_MS);
  await whileDisconnected(schedule, [leader, follower], () =>
    admin.makeLeader(topicPartition, leader.id),
  );
  await world.sleep(schedule.below(3_000));
  restartIfOffline(schedule, leader, topicPartition);
}

/** A missing file can take its log directory offline until an operator restarts the broker. */
function restartIfOffline(
  { world }: FaultSchedule,
  node: ClusterNode,
  partition: PartitionRef,
): void {
  const isOpen = world.replica(node, partition)?.log.failure === null;
  if (!isOpen || storedLog(world, node, partition) === null) node.kill();
  world.start(node);
}

/** Edits a replica's files as another process on its machine would, if `mayStrike` allows it. */
async function editFiles(
  schedule: FaultSchedule,
  losses: LossChecks,
  node: ClusterNode,
  partition: PartitionRef,
): Promise<void> {
  const { world } = schedule;
  const log = storedLog(world, node, partition);
  if (log === null || log.baseOffsets.length === 0 || !losses.mayStrike(node, partition)) return;
  world.result.logEvent(`  node ${node.id}`);
  await losses.whileStriking(node, partition, async () => {
    const disk = node.disk.process();
    const edit = async (): Promise<void> => {
      // Recovery and repair then lack the evidence of what the log held.
      if (schedule.below(3) === 0) await removeEpochs(schedule, disk, log);
      await schedule.pick([removeFiles, zeroPage])(schedule, disk, log);
    };
    try {
      await Promise.race([edit(), world.sleep(MAX_EDIT_MS)]);
    } catch (error) {
      // The file is gone already.
      if (!isNotFound(error)) throw error;
    }
  });
}

async function removeEpochs({ world }: FaultSchedule, disk: Disk, log: StoredLog): Promise<void> {
  const path = `${log.directory}/${EPOCH_CHECKPOINT}`;
  world.result.logEvent(`  remove ${path}`);
  await disk.remove(path);
}

async function removeFiles(schedule: FaultSchedule, disk: Disk, log: StoredLog): Promise<void> {
  const select = schedule.pick(Object.values(SELECTORS));
  const { paths = [] } = select(log, (bound) => schedule.below(bound)) ?? {};
  schedule.world.result.logEvent(`  remove ${paths.join(" ")}`);
  for (const path of paths) await disk.remove(path);
  for (const directory of new Set(paths.map(parentDirectory))) await disk.syncDir(directory);
}

/** Overwrites a page of a segment with zeros. Mostly that is the last page of the log. */
async function zeroPage(schedule: FaultSchedule, disk: Disk, log: StoredLog): Promise<void> {
  const isLast = schedule.below(3) > 0;
  const baseOffset = schedule.pick(log.baseOffsets.slice(isLast ? -1 : 0));
  const file = await disk.open(`${log.directory}/${offsetFileName(baseOffset, ".log")}`);
  const sizeBytes = await file.size();
  const end = isLast ? sizeBytes : schedule.below(sizeBytes + 1);
  const position = Math.max(0, end - PAGE_BYTES);
  schedule.world.result.logEvent(`  zero bytes ${position} to ${end} of ${file.path}`);
  await file.writev([Buffer.alloc(end - position)], position);
  await file.datasync();
  await file.close();
}
