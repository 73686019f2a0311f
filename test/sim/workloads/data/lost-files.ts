import { must } from "../../../../src/base/assert.ts";
import {
  batchBaseOffset,
  batchSizeBytes,
  completeBatchesBytes,
  isBatchCrcValid,
} from "../../../../src/protocol/records/batch.ts";
import { decodeOffsetCheckpoint } from "../../../../src/storage/format/checkpoint.ts";
import {
  parentDirectory,
  partitionDirectoryName,
} from "../../../../src/storage/format/file-names.ts";
import { waitFor } from "../../../../src/sim/cluster/convergence.ts";
import { journalPaths, replayedSegments } from "../../../../src/sim/cluster/durable-journal.ts";
import type { ClusterNode } from "../../../../src/sim/cluster/node.ts";
import { SECOND_DIRECTORY } from "../../../../src/sim/cluster/plan.ts";
import type { ClusterWorld, PartitionRef } from "../../../../src/sim/cluster/world.ts";
import type { Fault, FaultSchedule } from "../../cluster/faults.ts";
import type { Loss, LossChecks } from "./loss-checks.ts";
import { logDirectoriesOf, type StoredLog, storedLog } from "./stored-log.ts";

/** The files to remove, and the offsets that are lost with them. */
interface Removal extends Pick<Loss, "offset" | "endOffset"> {
  readonly paths: readonly string[];
}

/** The batch from which a segment file depends on the journal. */
interface JournaledTail {
  readonly path: string;
  readonly position: number;
  readonly offset: number;
}

/** Selects files of a log, or returns null if it has no such files. */
type Selector = (log: StoredLog, below: (bound: number) => number) => Removal | null;

const EVERYTHING = { offset: 0, endOffset: Infinity };
const RECOVERY_POINTS = "recovery-point-offset-checkpoint";
const DIRECTORY_CHECKPOINTS = [
  RECOVERY_POINTS,
  "replication-offset-checkpoint",
  "log-start-offset-checkpoint",
  "cleaner-offset-checkpoint",
];

/** The files that a log can lose, by name. */
export const SELECTORS: Readonly<Record<string, Selector>> = {
  "first segment": (log, below) => segments(log, 0, 1 + below(2), below),
  "middle segment": (log, below) => {
    const index = 1 + below(Math.max(1, log.baseOffsets.length - 2));
    return segments(log, index, index + 1 + below(2), below);
  },
  "last segment": (log, below) => {
    const count = log.baseOffsets.length;
    return segments(log, Math.max(0, count - 1 - below(2)), count, below);
  },
  "all segments": (log, below) => segments(log, 0, log.baseOffsets.length, below),
  "partition directory": ({ directory }) => ({ paths: [directory], ...EVERYTHING }),
  indexes: ({ directory, names }, below) => {
    const derived = names.filter((name) => /index$|snapshot$|checkpoint$/.test(name));
    const paths = derived.filter(() => below(2) === 0).map((name) => `${directory}/${name}`);
    return { paths, offset: 0, endOffset: 0 };
  },
};

/** Longer than replica.lag.time.max.ms plus the interval at which a leader checks it. */
const ISR_SHRINK_MS = 7_000;
const MAX_SHUTDOWN_MS = 20_000;

/**
 * Faults that remove files from a stopped broker. Each is skipped unless it leaves a sound copy
 * (invariant `sound-copy-survives`).
 */
export function lostFileFaults(losses: LossChecks): Readonly<Record<string, Fault>> {
  const ofLogs = Object.entries(SELECTORS).map(([name, select]): [string, Fault] => [
    `lost ${name}`,
    (schedule) => whileDown(schedule, (node) => loseLogFiles(schedule, losses, node, select)),
  ]);
  return {
    ...Object.fromEntries(ofLogs),
    "lost checkpoints": (schedule) =>
      whileDown(schedule, (node) => loseCheckpoints(schedule, losses, node)),
    "lost journal": (schedule) =>
      whileDown(schedule, (node) => loseJournals(schedule.world, losses, node)),
    "wiped data disk": (schedule) =>
      whileDown(schedule, (node) => wipeDataDisk(schedule.world, losses, node)),
  };
}

/** Stops a broker, cleanly or not, calls `lose`, and starts the broker again. */
export async function whileDown(
  schedule: FaultSchedule,
  lose: (node: ClusterNode) => void,
  chosen?: ClusterNode,
): Promise<void> {
  const { world } = schedule;
  const node =
    chosen ?? (schedule.below(2) === 0 ? schedule.anyNode() : await makeLastInSync(schedule));
  world.result.logEvent(`  node ${node.id}`);
  if (schedule.below(2) === 0) await Promise.race([node.stop(), world.sleep(MAX_SHUTDOWN_MS)]);
  else node.kill();
  await world.sleep(schedule.below(1_500));
  // Only durable storage can be edited, and another fault may have started the node by now.
  node.powerOff();
  lose(node);
  world.start(node);
}

/** Stalls the followers of a partition until its leader is the only ISR member. */
export async function makeLastInSync(
  schedule: FaultSchedule,
  partition: PartitionRef = schedule.pick(schedule.world.partitions),
): Promise<ClusterNode> {
  const { world } = schedule;
  const leader = world.partitionLeader(partition) ?? schedule.anyNode();
  const path = `${partitionDirectoryName(partition.topic, partition.partitionIndex)}/*.log`;
  const fault = { kind: "delay", ms: ISR_SHRINK_MS + 3_000 } as const;
  for (const node of world.brokers) {
    if (node !== leader) node.process?.faults.setRules([{ operations: ["writev"], path, fault }]);
  }
  await waitFor(world, () => world.partition(partition)?.isr.length === 1, ISR_SHRINK_MS);
  return leader;
}

function loseLogFiles(
  schedule: FaultSchedule,
  losses: LossChecks,
  node: ClusterNode,
  select: Selector,
): void {
  const { world } = schedule;
  for (const partition of world.partitions) {
    const log = storedLog(world, node, partition);
    const removal = log && select(log, (bound) => schedule.below(bound));
    if (log === null || removal === null) continue;
    const { paths, offset, endOffset } = removal;
    const recoveryPoint = recoveryPointOf(node, log, partition);
    const loss = { node, partition, offset, endOffset, recoveryPoint };
    if (!losses.leavesSoundCopy(loss)) continue;
    remove(world, node, paths);
    losses.onLoss(loss);
  }
}

/** Removes checkpoints that all logs of a log directory share. That must not cost any record. */
function loseCheckpoints(schedule: FaultSchedule, losses: LossChecks, node: ClusterNode): void {
  const { world } = schedule;
  const none = { node, offset: 0, endOffset: 0, recoveryPoint: 0 };
  const all = replicasOn(world, node).map((partition) => ({ partition, ...none }));
  if (!all.every((loss) => losses.leavesSoundCopy(loss))) return;
  const paths = logDirectoriesOf(node).flatMap((directory) =>
    DIRECTORY_CHECKPOINTS.map((name) => `${directory}/${name}`),
  );
  const chosen = paths.filter((path) => node.disk.durable.contentOf(path) && schedule.below(2));
  remove(world, node, chosen);
  for (const loss of all) losses.onLoss(loss);
}

/** Removes a broker's journal files, and with them the end of each log that only they hold. */
function loseJournals(world: ClusterWorld, losses: LossChecks, node: ClusterNode): void {
  const { durable } = node.disk;
  const tails: (JournaledTail & Loss)[] = [];
  for (const partition of replicasOn(world, node)) {
    const name = partitionDirectoryName(partition.topic, partition.partitionIndex);
    const [tail] = logDirectoriesOf(node).flatMap(
      (each) => journaledTail(node, `${each}/${name}`) ?? [],
    );
    if (tail === undefined) continue;
    const log = storedLog(world, node, partition);
    if (log === null) return;
    const recoveryPoint = recoveryPointOf(node, log, partition);
    tails.push({ ...tail, node, partition, endOffset: Infinity, recoveryPoint });
  }
  if (tails.length === 0 || !tails.every((loss) => losses.leavesSoundCopy(loss))) return;
  remove(
    world,
    node,
    logDirectoriesOf(node).flatMap((each) => journalPaths(durable, each)),
  );
  for (const tail of tails) {
    // Drop the unsynced pages that the power loss spared, so that the loss is one range of offsets.
    durable.openNow(tail.path).truncateNow(tail.position);
    losses.onLoss(tail);
  }
}

/** Finds the first batch of a partition that is durable in the journal but not in its segment. */
function journaledTail({ disk }: ClusterNode, directory: string): JournaledTail | null {
  for (const [path, bytes] of replayedSegments(disk.durable, directory)) {
    const stored = must(disk.durable.contentOf(path), "a listed segment must exist");
    const end = completeBatchesBytes(bytes);
    for (let position = 0; position < end && isBatchCrcValid(bytes, position);) {
      const next = position + batchSizeBytes(bytes, position);
      if (!bytes.subarray(position, next).equals(stored.subarray(position, next)))
        return { path, position, offset: batchBaseOffset(bytes, position) };
      position = next;
    }
  }
  return null;
}

/**
 * Empties all disks of a broker. A controller loses only its second disk, because the quorum could
 * not survive the other faults with one voter less.
 */
function wipeDataDisk(world: ClusterWorld, losses: LossChecks, node: ClusterNode): void {
  const { isController } = node.options;
  if (isController && !world.plan.hasSecondDisk) return;
  const all = replicasOn(world, node).map((partition) => {
    return { node, partition, recoveryPoint: 0, ...EVERYTHING };
  });
  if (!all.every((loss) => losses.leavesSoundCopy(loss))) return;
  const names = node.disk.durable.namesIn(SECOND_DIRECTORY);
  const isWiped = ({ topic, partitionIndex }: PartitionRef): boolean =>
    !isController || names.includes(partitionDirectoryName(topic, partitionIndex));
  for (const loss of all) if (isWiped(loss.partition)) losses.onLoss(loss);
  world.result.logEvent(`  wipe ${isController ? "the second disk" : "all disks"}`);
  if (!isController) node.wipe();
  else for (const name of names) void node.disk.durable.remove(`${SECOND_DIRECTORY}/${name}`);
}

/** Selects the segments in a range of indexes, with or without their index and snapshot files. */
function segments(
  { directory, names, baseOffsets }: StoredLog,
  index: number,
  endIndex: number,
  below: (bound: number) => number,
): Removal | null {
  const lost = baseOffsets.slice(index, endIndex);
  const [offset] = lost;
  if (offset === undefined) return null;
  const suffix = below(2) === 0 ? ".log" : "";
  const paths = names
    .filter((name) => name.endsWith(suffix) && lost.includes(Number.parseInt(name, 10)))
    .map((name) => `${directory}/${name}`);
  return { paths, offset, endOffset: baseOffsets[endIndex] ?? Infinity };
}

export function recoveryPointOf(
  node: ClusterNode,
  log: StoredLog,
  partition: PartitionRef,
): number {
  const bytes = node.disk.durable.contentOf(`${parentDirectory(log.directory)}/${RECOVERY_POINTS}`);
  const entry = (bytes === null ? [] : decodeOffsetCheckpoint(bytes)).find(
    ({ topic, partitionIndex }) =>
      topic === partition.topic && partitionIndex === partition.partitionIndex,
  );
  return entry?.offset ?? 0;
}

/** The partitions of all topics, including internal ones, that have a replica on the node. */
function replicasOn({ reference }: ClusterWorld, { id }: ClusterNode): PartitionRef[] {
  return [...reference.image.topicsById.values()].flatMap(({ name, partitions }) =>
    partitions
      .filter(({ replicas }) => replicas.includes(id))
      .map(({ partitionIndex }) => ({ topic: name, partitionIndex })),
  );
}

function remove(world: ClusterWorld, node: ClusterNode, paths: readonly string[]): void {
  world.result.logEvent(`  remove from node ${node.id}: ${paths.join(" ")}`);
  world.trace.add("remove", paths.join(" "));
  for (const path of paths) void node.disk.durable.remove(path);
}
