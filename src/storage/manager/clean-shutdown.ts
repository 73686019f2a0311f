import type { Disk } from "../../base/disk.ts";
import { replaceFile } from "../format/atomic-file.ts";
import { readUnlessMissing, removeFile } from "../format/log-files.ts";

/** Name of the marker file that a clean shutdown writes and the next startup deletes. */
const CLEAN_SHUTDOWN = ".kafka_cleanshutdown";

/**
 * The content of the clean shutdown marker. `brokerEpoch` is null if the broker was not registered.
 */
export interface CleanShutdown {
  readonly brokerEpoch: number | null;
}

/**
 * Reads and deletes the clean shutdown marker. Returns null if there is none. The caller must fsync
 * the directory before any append, or a power loss could bring the marker back and hide an unclean
 * shutdown (rule `restart-fencing`).
 */
export async function takeCleanShutdown(
  disk: Disk,
  directory: string,
): Promise<CleanShutdown | null> {
  const path = `${directory}/${CLEAN_SHUTDOWN}`;
  const bytes = await readUnlessMissing(disk, path);
  if (bytes === null) return null;
  await removeFile(disk, path);
  // As in Kafka, an unparsable marker counts as a clean shutdown without a broker epoch.
  const match = /^\{"version":0,"brokerEpoch":(\d{1,15})\}$/.exec(bytes.toString("utf8").trim());
  return { brokerEpoch: match === null ? null : Number(match[1]) };
}

/** Writes the clean shutdown marker. It is durable after the next fsync of the directory. */
export async function putCleanShutdown(
  disk: Disk,
  directory: string,
  { brokerEpoch }: CleanShutdown,
): Promise<void> {
  const content = JSON.stringify({ version: 0, brokerEpoch: brokerEpoch ?? -1 });
  await replaceFile(disk, `${directory}/${CLEAN_SHUTDOWN}`, Buffer.from(content, "utf8"));
}
