import type { Logger } from "../../base/logger.ts";
import type { LogEnd } from "../../replica/partition/log-ends.ts";
import type { LogManager } from "../../storage/manager/log-manager.ts";
import type { ReplicaRole } from "../../storage/log/types.ts";
import type { MetadataDelta } from "../metadata/image-builder.ts";
import { LOST_DIRECTORY, type MetadataImage } from "../metadata/image.ts";
import type { ReplicaDirectory } from "../metadata/replica-directories.ts";

// The broker's part of rule `local-loss-stays-local`: it tells the controller which of its replicas
// have lost records, before it is unfenced.

/** The part of LogManager that knows which logs have lost records. */
export type LostLogs = Pick<LogManager, "vanishedLogs" | "logsWithMissingRecords" | "deleteLog">;

export interface LocalLossDependencies {
  readonly logs: LostLogs;
  /** Sends AssignReplicasToDirs and resolves once it is committed. Rejects with KafkaError. */
  readonly assignDirectories: (replicas: readonly ReplicaDirectory[]) => Promise<void>;
  readonly nodeId: number;
  readonly logger: Logger;
}

/** Max partitions listed in one log message. */
const MAX_LOGGED_PARTITIONS = 20;

/**
 * Reports the replicated logs that have no segment left, and then deletes their remains, so that
 * they are replicated from the start. Call it before any log is opened: that erases the evidence,
 * which must outlast a crash until the controller knows. Rejects with KafkaError.
 */
export async function reportVanishedLogs(
  dependencies: LocalLossDependencies,
  image: MetadataImage,
): Promise<void> {
  const { logs } = dependencies;
  const reported = await report(dependencies, image, logs.vanishedLogs());
  for (const { topic, partitionIndex } of reported) await logs.deleteLog(topic, partitionIndex);
}

/** Reports the open, replicated logs that lack some of their segments. Rejects with KafkaError. */
export async function reportMissingRecords(
  dependencies: LocalLossDependencies,
  image: MetadataImage,
): Promise<void> {
  await report(dependencies, image, dependencies.logs.logsWithMissingRecords());
}

/**
 * Marks the logs that vanished and are still empty as corrupt, so that a best-log election does not
 * count them as copies of the committed records.
 */
export function markVanishedLogEnds(
  ends: readonly LogEnd[],
  logs: Pick<LostLogs, "vanishedLogs">,
  image: MetadataImage,
): LogEnd[] {
  const vanished = new Set(
    logs.vanishedLogs().map(({ topic, partitionIndex }) => `${topic}-${partitionIndex}`),
  );
  return ends.map((end) => {
    const name = `${image.topicsById.get(end.topicId)?.name}-${end.partitionIndex}`;
    return end.endOffset === 0 && vanished.has(name) ? { ...end, isCorrupt: true } : end;
  });
}

/** Returns the broker's role for a partition, or undefined if it has no replica of it. */
export function replicaRoleOf(
  image: MetadataImage,
  nodeId: number,
  { topic, partitionIndex }: { readonly topic: string; readonly partitionIndex: number },
): ReplicaRole | undefined {
  const partition = image.topicsByName.get(topic)?.partitions[partitionIndex];
  if (partition?.replicas.includes(nodeId) !== true) return undefined;
  if (partition.replicas.length === 1) return "sole";
  return partition.leader === nodeId ? "leader" : "follower";
}

/**
 * Whether the delta leaves the broker as the only ISR member of a partition. No other replica would
 * be compared with its log after a crash, so only its own checkpoints could reveal a loss.
 */
export function hasBecomeLastInSync(
  { previous, changedTopics }: MetadataDelta,
  nodeId: number,
): boolean {
  return changedTopics.some(({ topicId, partitions }) =>
    partitions.some(({ partitionIndex, isr }) => {
      if (isr.length !== 1 || isr[0] !== nodeId) return false;
      const before = previous.topicsById.get(topicId)?.partitions[partitionIndex];
      return before?.isr.some((brokerId) => brokerId !== nodeId) === true;
    }),
  );
}

type StoredPartitions = ReturnType<LostLogs["vanishedLogs"]>;

/** Reports those of the logs that have other replicas, and returns them. */
async function report(
  { assignDirectories, nodeId, logger }: LocalLossDependencies,
  image: MetadataImage,
  stored: StoredPartitions,
): Promise<StoredPartitions> {
  const lost = stored.flatMap((log) => {
    const topicId = image.topicsByName.get(log.topic)?.topicId;
    // A directory with another topic id belongs to a deleted topic of the same name.
    if (topicId === undefined || (log.topicId ?? topicId) !== topicId) return [];
    const role = replicaRoleOf(image, nodeId, log);
    return role === "leader" || role === "follower" ? [{ ...log, topicId }] : [];
  });
  if (lost.length === 0) return [];
  const names = lost.map(({ topic, partitionIndex }) => `${topic}-${partitionIndex}`);
  logger.error(
    { partitions: names.slice(0, MAX_LOGGED_PARTITIONS), count: lost.length },
    "Log files of these partitions are missing on this broker. Each replica leaves the ISR until it " +
      "has fetched the lost records from another replica",
  );
  await assignDirectories(
    lost.map(({ topicId, partitionIndex }) => ({
      topicId,
      partitionIndex,
      directoryId: LOST_DIRECTORY,
    })),
  );
  return lost;
}
