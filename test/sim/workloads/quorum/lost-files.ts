import { type Disk, isNotFound } from "../../../../src/base/disk.ts";
import { FORMATION_FILE } from "../../../../src/raft/bootstrap/formation-state.ts";
import { QUORUM_STATE_FILE } from "../../../../src/raft/log/quorum-state.ts";
import { parentDirectory } from "../../../../src/storage/format/file-names.ts";
import { openUnlessMissing } from "../../../../src/storage/format/log-files.ts";
import type { ClusterNode } from "../../../../src/sim/cluster/node.ts";
import type { FaultSchedule } from "../../cluster/faults.ts";

/**
 * Removes or corrupts metadata files of a controller. `disk` is its durable storage if it is powered
 * off, and otherwise the view of another process.
 */
export type FileFault = (schedule: FaultSchedule, node: ClusterNode, disk: Disk) => Promise<void>;

interface Target {
  readonly path: string;
  /** The length of the part of the file at which corruption may begin. */
  readonly sizeBytes: number;
}

/** Removes the metadata log: all files except quorum-state, or its directory, or the formation file too. */
export const removeLog: FileFault = (schedule, node, disk) => {
  const { directory } = node.durableLog;
  const names = node.disk.durable.namesIn(directory).filter((name) => name !== QUORUM_STATE_FILE);
  const paths = schedule.pick([
    names.map((name) => `${directory}/${name}`),
    [directory],
    [directory, `${node.options.logDirectory}/${FORMATION_FILE}`],
  ]);
  return remove(schedule, disk, paths);
};

/** Removes a random subset of the metadata files. */
export const removeFiles: FileFault = (schedule, node, disk) => {
  const all = drawTargets(schedule, node).map(({ path }) => path);
  // Mostly small subsets, because a node with a large one just refuses to start.
  return remove(schedule, disk, all.slice(0, 1 + schedule.below(1 + schedule.below(all.length))));
};

/** Corrupts one metadata file. */
export const corruptFile: FileFault = (schedule, node, disk) => {
  const target = drawTargets(schedule, node).find(({ sizeBytes }) => sizeBytes > 0);
  return corrupt(schedule, disk, target);
};

export const corruptVoteFile: FileFault = (schedule, node, disk) => {
  const target = targetsOf(node).find(({ path }) => path.endsWith(QUORUM_STATE_FILE));
  return corrupt(schedule, disk, target);
};

/** Returns the segments, the snapshots or all metadata files, in random order. */
function drawTargets(schedule: FaultSchedule, node: ClusterNode): Target[] {
  const suffix = schedule.pick([".log", ".checkpoint", ""]);
  const all = schedule.shuffled(targetsOf(node));
  const some = all.filter(({ path }) => path.endsWith(suffix));
  return some.length > 0 ? some : all;
}

/**
 * Lists the metadata files. A segment counts only up to the recovery point, because corruption above
 * it cannot be told from a torn write.
 */
function targetsOf({ disk: { durable }, durableLog, options }: ClusterNode): Target[] {
  const sizeOf = (path: string): number => durable.contentOf(path)?.length ?? 0;
  const ofLog = durable.namesIn(durableLog.directory).map((name) => {
    const path = `${durableLog.directory}/${name}`;
    const isSegment = name.endsWith(".log");
    return { path, sizeBytes: isSegment ? durableLog.checkpointedBytes(name) : sizeOf(path) };
  });
  const ofNode = [FORMATION_FILE, "meta.properties"].map((name) => {
    const path = `${options.logDirectory}/${name}`;
    return { path, sizeBytes: sizeOf(path) };
  });
  return [...ofLog, ...ofNode];
}

async function remove(
  { world }: FaultSchedule,
  disk: Disk,
  paths: readonly string[],
): Promise<void> {
  world.result.logEvent(`  remove ${paths.join(" ")}`);
  for (const path of paths) {
    try {
      await disk.remove(path);
      await disk.syncDir(parentDirectory(path));
    } catch (error) {
      // A running node may have removed the file first.
      if (!isNotFound(error)) throw error;
    }
  }
}

/** Flips a bit of the file, or truncates it. */
async function corrupt(
  schedule: FaultSchedule,
  disk: Disk,
  target: Target | undefined,
): Promise<void> {
  if (target === undefined) return;
  const file = await openUnlessMissing(disk, target.path);
  if (file === null) return;
  const { result } = schedule.world;
  const position = schedule.below(target.sizeBytes);
  if (schedule.below(4) === 0) {
    result.logEvent(`  truncate ${target.path} to ${position} bytes`);
    await file.truncate(position);
  } else {
    const bit = schedule.below(8);
    result.logEvent(`  flip bit ${bit} of byte ${position} in ${target.path}`);
    const byte = Buffer.alloc(1);
    await file.read(byte, position);
    await file.writev([Buffer.of(byte.readUInt8() ^ (1 << bit))], position);
  }
  await file.datasync();
  await file.close();
}
