import { must } from "../../../../src/base/assert.ts";
import {
  batchNextOffset,
  batchSizeBytes,
  isBatchCrcValid,
} from "../../../../src/protocol/records/batch.ts";
import {
  GAP_CHECKPOINT,
  offsetFileName,
  offsetOfFileName,
  partitionDirectoryName,
} from "../../../../src/storage/format/file-names.ts";
import { includesGap, parseCompactionGaps } from "../../../../src/storage/log/compaction-gaps.ts";
import type { ClusterNode } from "../../../../src/sim/cluster/node.ts";
import type { ClusterWorld, PartitionRef } from "../../../../src/sim/cluster/world.ts";

/** A replica's files in durable storage. */
export interface StoredLog {
  readonly directory: string;
  readonly names: readonly string[];
  /** The base offsets of the segments, ascending. */
  readonly baseOffsets: readonly number[];
}

/** Finds a replica's files. Returns null unless they are in exactly one log directory. */
export function storedLog(
  world: ClusterWorld,
  node: ClusterNode,
  partition: PartitionRef,
): StoredLog | null {
  if (world.partition(partition)?.replicas.includes(node.id) !== true) return null;
  const { durable } = node.disk;
  const name = partitionDirectoryName(partition.topic, partition.partitionIndex);
  const [parent, other] = logDirectoriesOf(node).filter((each) =>
    durable.namesIn(each).includes(name),
  );
  if (parent === undefined || other !== undefined) return null;
  const directory = `${parent}/${name}`;
  const names = durable.namesIn(directory).sort();
  // Recovery would restore the segments of an interrupted swap from these files.
  if (names.some((each) => each.endsWith(".swap"))) return null;
  const baseOffsets = names.flatMap((each) => offsetOfFileName(each, ".log") ?? []);
  return { directory, names, baseOffsets };
}

/** Returns the end of the valid batches before the first corrupt one or the first missing segment. */
export function soundEndOffset({ disk }: ClusterNode, log: StoredLog, startOffset: number): number {
  let endOffset = Math.min(startOffset, ...log.baseOffsets);
  if (endOffset !== log.baseOffsets[0]) return 0;
  const gaps = parseCompactionGaps(disk.durable.contentOf(`${log.directory}/${GAP_CHECKPOINT}`));
  for (const baseOffset of log.baseOffsets) {
    if (includesGap(gaps, { offset: endOffset, endOffset: baseOffset })) endOffset = baseOffset;
    if (baseOffset > endOffset) break;
    const path = `${log.directory}/${offsetFileName(baseOffset, ".log")}`;
    const bytes = must(disk.durable.contentOf(path), "a listed segment must exist");
    for (let at = 0; at < bytes.length; at += batchSizeBytes(bytes, at)) {
      if (!isBatchCrcValid(bytes, at)) return endOffset;
      endOffset = batchNextOffset(bytes, at);
    }
  }
  return endOffset;
}

export function logDirectoriesOf({ options }: ClusterNode): string[] {
  return [options.logDirectory, ...options.otherDirectories];
}
