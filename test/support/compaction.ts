import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";

/**
 * Whether the log cleaner (Kafka's or Holdfast's) has compacted partition 0 of `topic` up to the
 * active segment. Call it only after producers have stopped.
 */
export async function isFullyCompacted(logDirectory: string, topic: string): Promise<boolean> {
  const path = join(logDirectory, "cleaner-offset-checkpoint");
  const text = await readFile(path, "utf8").catch(() => "");
  const cleanedOffset = Number(new RegExp(`^${topic} 0 (\\d+)`, "m").exec(text)?.[1] ?? 0);
  const names = await readdir(join(logDirectory, `${topic}-0`));
  const baseOffsets = names.filter((name) => name.endsWith(".log")).map((name) => parseInt(name));
  return cleanedOffset >= Math.max(...baseOffsets);
}
