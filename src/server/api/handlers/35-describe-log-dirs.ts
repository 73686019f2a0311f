import { resolve } from "node:path";
import { type Disk, DiskError, type DiskSpace } from "../../../base/disk.ts";
import { APIS } from "../../../protocol/apis.ts";
import { errorCode } from "../../../protocol/errors/kafka-error.ts";
import type {
  DescribeLogDirsRequest,
  DescribeLogDirsResponse,
} from "../../../protocol/messages/35-describe-log-dirs.ts";
import type { LogManager } from "../../../storage/manager/log-manager.ts";
import type { StoredLog } from "../../../storage/manager/options.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";

// DescribeLogDirs, versions 1-5 (KIP-113): lists the replicas in each of this broker's log
// directories.
//
// - v3: top-level error code
// - v4: total and usable bytes of the volume (KIP-827)
// - v5: whether the directory is cordoned (KIP-1066); always false here

type Directory = DescribeLogDirsResponse["results"][number];
type Topic = Directory["topics"][number];

export interface DescribeLogDirsDependencies {
  readonly logs: Pick<LogManager, "directories" | "storedLogs">;
  readonly disk: Pick<Disk, "statfs">;
}

export function describeLogDirsHandler(
  dependencies: DescribeLogDirsDependencies,
): TypedApiHandler<typeof APIS.describeLogDirs.request, typeof APIS.describeLogDirs.response> {
  const { logs } = dependencies;
  return handlerFor(APIS.describeLogDirs, { cluster: "Describe" }, async (request) => {
    const isWanted = partitionFilter(request);
    const spaces = new Map<string, DiskSpace | null>();
    for (const { path, isOnline } of logs.directories) {
      if (isOnline) spaces.set(path, await spaceOf(dependencies.disk, path));
    }
    // List all directories synchronously, so that a log being moved is not counted twice.
    const results = logs.directories.map(({ path }) => {
      const space = spaces.get(path) ?? null;
      return space === null
        ? offline(path)
        : describe(path, logs.storedLogs(path).filter(isWanted), space);
    });
    return { throttleTimeMs: 0, errorCode: errorCode("NONE"), results };
  });
}

/** Returns a filter for the requested partitions. A null topic list matches every partition. */
function partitionFilter({ topics }: DescribeLogDirsRequest): (log: StoredLog) => boolean {
  if (topics === null) return () => true;
  const wanted = new Map<string, Set<number>>();
  for (const { topic, partitions } of topics) {
    const known = wanted.get(topic) ?? new Set();
    wanted.set(topic, known);
    for (const partitionIndex of partitions) known.add(partitionIndex);
  }
  return ({ topic, partitionIndex }) => wanted.get(topic)?.has(partitionIndex) === true;
}

/** Returns the size and free space of a directory's volume, or null if statfs fails. */
async function spaceOf(disk: Pick<Disk, "statfs">, path: string): Promise<DiskSpace | null> {
  try {
    return await disk.statfs(path);
  } catch (error) {
    if (error instanceof DiskError) return null;
    throw error;
  }
}

function describe(path: string, logs: readonly StoredLog[], space: DiskSpace): Directory {
  const topics = new Map<string, Topic>();
  for (const { topic, partitionIndex, sizeBytes, offsetLag, isFuture } of logs) {
    const entry = topics.get(topic) ?? { name: topic, partitions: [] };
    topics.set(topic, entry);
    entry.partitions.push({
      partitionIndex,
      partitionSize: sizeBytes,
      offsetLag,
      isFutureKey: isFuture,
    });
  }
  return {
    errorCode: errorCode("NONE"),
    logDir: resolve(path),
    topics: [...topics.values()],
    totalBytes: space.totalBytes,
    usableBytes: space.usableBytes,
    isCordoned: false,
  };
}

function offline(path: string): Directory {
  return {
    errorCode: errorCode("KAFKA_STORAGE_ERROR"),
    logDir: resolve(path),
    topics: [],
    totalBytes: -1,
    usableBytes: -1,
    isCordoned: false,
  };
}
