import { offsetFileName } from "../../../../src/storage/format/file-names.ts";
import { waitFor } from "../../../../src/sim/cluster/convergence.ts";
import type { ClusterNode } from "../../../../src/sim/cluster/node.ts";
import type { TopicAdmin } from "../../../../src/sim/cluster/topic-admin.ts";
import type { PartitionRef } from "../../../../src/sim/cluster/world.ts";
import type { Fault, FaultSchedule } from "../../cluster/faults.ts";
import { recoveryPointOf, whileDown } from "./lost-files.ts";
import type { ReplicaChecks } from "./replica-checks.ts";
import { storedLog } from "./stored-log.ts";

/** Returns the corrupted content of a file. */
type Corruption = (bytes: Buffer, below: (bound: number) => number) => Buffer;

const CORRUPTIONS: Readonly<Record<string, Corruption>> = {
  "zeroed tail": (bytes, below) => bytes.fill(0, below(bytes.length)),
  "zeroed sector": (bytes, below) => {
    const position = below(bytes.length);
    return bytes.fill(0, position, Math.min(bytes.length, position + 512));
  },
};
const MAX_REJOIN_MS = 8_000;

/**
 * Returns a fault that corrupts old segments on a stopped broker, and makes that broker the leader
 * when it returns, so that its retention decides for all replicas (rule `verify-before-delete`).
 * Corruption can stay unnoticed for long, so the fault always strikes the same broker.
 */
export function corruptSegmentsFault(
  partition: PartitionRef,
  checks: ReplicaChecks,
  admin: TopicAdmin,
): Fault {
  let victim: ClusterNode | null = null;
  return async (schedule) => {
    const { world } = schedule;
    const node = (victim ??= world.partitionLeader(partition) ?? schedule.anyNode());
    await whileDown(schedule, () => corruptSegments(schedule, node, partition, checks), node);
    const hasRejoined = (): boolean =>
      node.process?.isStarted === true &&
      world.partition(partition)?.isr.includes(node.id) === true;
    if (await waitFor(world, hasRejoined, MAX_REJOIN_MS))
      await admin.makeLeader(partition, node.id);
  };
}

/** Corrupts the two oldest segments, if they are durable and all other replicas have them. */
function corruptSegments(
  schedule: FaultSchedule,
  node: ClusterNode,
  partition: PartitionRef,
  checks: ReplicaChecks,
): void {
  const { world } = schedule;
  const log = storedLog(world, node, partition);
  const tracker = checks.trackerOf(partition);
  const others = world.partition(partition)?.replicas.filter((id) => id !== node.id) ?? [];
  if (log === null || tracker === undefined || others.length === 0) return;
  const soundEndOffset = Math.min(
    recoveryPointOf(node, log, partition),
    ...others.map((id) => tracker.shadow(id).mustKeepOffset),
  );
  const { durable } = node.disk;
  for (const [index, baseOffset] of log.baseOffsets.slice(0, 2).entries()) {
    if ((log.baseOffsets[index + 1] ?? Infinity) > soundEndOffset) return;
    const path = `${log.directory}/${offsetFileName(baseOffset, ".log")}`;
    const bytes = durable.contentOf(path);
    if (bytes === null || bytes.length === 0) continue;
    const [name, corrupt] = schedule.pick(Object.entries(CORRUPTIONS));
    world.result.logEvent(`  ${name} in ${path}`);
    world.trace.add("corrupt", path);
    durable
      .openNow(path)
      .writeNow([corrupt(Buffer.from(bytes), (bound) => schedule.below(bound))], 0);
    if (schedule.below(2) === 0) removeTimeIndex(node, path);
  }
}

/** Removes a segment's time index, unless an earlier fault did and the broker has not rebuilt it. */
function removeTimeIndex({ disk: { durable } }: ClusterNode, segmentPath: string): void {
  const path = segmentPath.replace(/log$/, "timeindex");
  if (durable.contentOf(path) !== null) void durable.remove(path);
}
