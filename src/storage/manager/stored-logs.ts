import type { LogDirectory } from "./log-directory.ts";
import type { PartitionId } from "./options.ts";

/** The size and status of a log in a log directory, as reported by DescribeLogDirs. */
export interface StoredLog {
  readonly topic: string;
  readonly partitionIndex: number;
  readonly sizeBytes: number;
  /** For a future log, the number of offsets by which it trails the current log. Otherwise 0. */
  readonly offsetLag: number;
  /** Whether this is a copy in progress that will replace the current log once it is complete. */
  readonly isFuture: boolean;
}

/** Describes the open logs in a log directory. */
export function storedLogsOf({ logs, partitions }: LogDirectory): StoredLog[] {
  const stored: StoredLog[] = [];
  for (const [key, { sizeBytes }] of logs) {
    const partition = partitions.get(key);
    if (partition === undefined) continue;
    const { topic, partitionIndex } = partition;
    stored.push({ topic, partitionIndex, sizeBytes, offsetLag: 0, isFuture: false });
  }
  return stored;
}

/** Returns the partitions in a log directory that have a readable topic id, whether open or not. */
export function partitionsOf({ partitions }: LogDirectory): PartitionId[] {
  return [...partitions.values()].flatMap(({ topic, partitionIndex, topicId }) =>
    topicId === null ? [] : [{ topic, partitionIndex, topicId }],
  );
}
