import type { Disk } from "../../base/disk.ts";
import type { Uuid } from "../../base/ids.ts";
import type { Logger } from "../../base/logger.ts";
import { replaceFile } from "../format/atomic-file.ts";
import type { DirectoryHealth } from "./directory-health.ts";
import { PARTITION_METADATA } from "../format/file-names.ts";
import type { LogDirectory } from "./log-directory.ts";
import { readUnlessMissing } from "../format/log-files.ts";
import { encodePartitionMetadata, isDamagedMetadataOf } from "../format/partition-metadata.ts";

export interface PartitionRepairDependencies {
  readonly disk: Disk;
  readonly logger: Logger;
  readonly health: Pick<DirectoryHealth, "guard">;
}

/** The partition's directory whose topic id could not be read as what it was. */
export async function findDamagedPartition(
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
 * Whether the partition's directory is the topic's, with a bit of its partition.metadata flipped: then
 * that is put right. Otherwise the directory would be moved aside as another topic's, and the partition
 * led empty (E14). Throws DiskError.
 */
async function repairPartitionMetadata(
  { disk, logger }: { readonly disk: Disk; readonly logger: Logger },
  directory: string,
  topicId: Uuid,
): Promise<boolean> {
  const path = `${directory}/${PARTITION_METADATA}`;
  const bytes = await readUnlessMissing(disk, path);
  if (bytes === null || !isDamagedMetadataOf(topicId, bytes)) return false;
  // No sync of the name: a power cut that brings the old file back has it put right again.
  await replaceFile(disk, path, encodePartitionMetadata(topicId));
  logger.error({ file: path, topicId }, "a bit of the topic's id was flipped: put right");
  return true;
}
