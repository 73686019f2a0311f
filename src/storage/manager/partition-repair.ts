import type { Disk } from "../../base/disk.ts";
import type { Uuid } from "../../base/ids.ts";
import type { Logger } from "../../base/logger.ts";
import { replaceFile } from "../format/atomic-file.ts";
import type { DirectoryHealth } from "./directory-health.ts";
import { PARTITION_METADATA } from "../format/file-names.ts";
import type { LogDirectory } from "./log-directory.ts";
import { readUnlessMissing } from "../format/log-files.ts";
import { encodePartitionMetadata, isMetadataWithinOneBit } from "../format/partition-metadata.ts";

export interface PartitionRepairDependencies {
  readonly disk: Disk;
  readonly logger: Logger;
  readonly health: Pick<DirectoryHealth, "guard">;
}

/**
 * Looks for a partition directory whose `partition.metadata` holds `topicId` with one flipped bit,
 * and repairs the file. Returns the log directory that contains it, if any.
 */
export async function findAndRepairPartition(
  dependencies: PartitionRepairDependencies,
  directories: readonly LogDirectory[],
  key: string,
  topicId: Uuid,
): Promise<LogDirectory | undefined> {
  for (const directory of directories) {
    if (!directory.partitions.has(key)) continue;
    const path = `${directory.path}/${key}`;
    const isRepaired = await dependencies.health.guard(directory, () =>
      repairPartitionMetadata(dependencies, path, topicId),
    );
    if (isRepaired === true) return directory;
  }
  return undefined;
}

/**
 * Rewrites `partition.metadata` if it is within one bit of the expected content, and returns
 * whether it did. Without this, the directory would be set aside as another topic's, and the broker
 * would lead with an empty log. Throws DiskError.
 */
async function repairPartitionMetadata(
  { disk, logger }: { readonly disk: Disk; readonly logger: Logger },
  directory: string,
  topicId: Uuid,
): Promise<boolean> {
  const path = `${directory}/${PARTITION_METADATA}`;
  const bytes = await readUnlessMissing(disk, path);
  if (bytes === null || !isMetadataWithinOneBit(topicId, bytes)) return false;
  // No directory fsync is needed. If a power loss brings the old file back, it is repaired again.
  await replaceFile(disk, path, encodePartitionMetadata(topicId));
  logger.error({ file: path, topicId }, "Repaired a flipped bit in partition.metadata");
  return true;
}
