import { type Logger, MAX_LOGGED_PARTITIONS } from "../../base/logger.ts";
import { Mailbox } from "../../base/mailbox.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { LogEnd } from "../../replica/partition/log-ends.ts";
import type { LogManager, PartitionId } from "../../storage/manager/log-manager.ts";
import type { ReplicaRole } from "../../storage/log/types.ts";
import type { MetadataDelta } from "../metadata/image-builder.ts";
import { LOST_DIRECTORY, type MetadataImage } from "../metadata/image.ts";
import { isReplicaLost } from "../metadata/image-queries.ts";
import type { ReplicaDirectory } from "../metadata/replica-directories.ts";

/** The part of LogManager that knows which logs have lost records. */
export type LostLogs = Pick<
  LogManager,
  "partitionsOnDisk" | "vanishedLogs" | "setLossListener" | "deleteLog"
>;

export interface LossReporterDependencies {
  readonly logs: LostLogs;
  /** Sends AssignReplicasToDirs and resolves once it is committed. Rejects with KafkaError. */
  readonly assignDirectories: (replicas: readonly ReplicaDirectory[]) => Promise<void>;
  readonly metadata: { readonly pendingImage: MetadataImage };
  readonly nodeId: number;
  readonly logger: Logger;
}

/**
 * The broker's part of rule `local-loss-stays-local`: it tells the controller which of its replicas
 * have lost records, before they are used. At startup the broker is still fenced then, so none of
 * them can be elected first.
 */
export class LossReporter {
  readonly #dependencies: LossReporterDependencies;
  readonly #mailbox = new Mailbox();
  /** The partitions for the next request. Logs that are opened concurrently share one. */
  readonly #unreported = new Set<PartitionId>();
  readonly #reported = new Set<string>();

  constructor(dependencies: LossReporterDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Warns of the replicas whose log directory was replaced. The controller knows of them from the
   * registration. Call it before any log is opened, which assigns them to a new directory.
   */
  logLostDirectories(image: MetadataImage): void {
    const { logs, nodeId, logger } = this.#dependencies;
    const lost = [...image.topicsById.values()].flatMap(({ name: topic, topicId, partitions }) =>
      partitions
        .filter((partition) => isReplicaLost(image, partition, nodeId))
        .map(({ partitionIndex }) => ({ topic, topicId, partitionIndex })),
    );
    const stored = new Set(logs.partitionsOnDisk().map(keyOf));
    const byConsequence = Map.groupBy(lost, (id) => {
      if (replicaRoleOf(image, nodeId, id) !== "sole")
        return "Each replica leaves the ISR until it has fetched the records from another replica";
      return stored.has(keyOf(id))
        ? "They have no other replica, and continue from the logs found in another directory, such as " +
            "a volume that has returned. Records that were written only to the missing directory are lost"
        : "They have no other replica, so they start empty, without the records in that directory";
    });
    for (const [consequence, partitions] of byConsequence) {
      logger.warn(
        logFieldsOf(partitions),
        `The log directory of these partitions no longer exists on this broker. ${consequence}`,
      );
    }
  }

  /**
   * Reports the replicated logs that have no segment left, and then deletes their remains, so that
   * they are replicated from the start. Call it before any log is opened: that erases the evidence,
   * which must outlast a crash until the controller knows. Rejects with KafkaError.
   */
  async reportVanishedLogs(image: MetadataImage): Promise<void> {
    const { logs, nodeId, logger } = this.#dependencies;
    const lost = logs.vanishedLogs().flatMap((log) => {
      const topicId = image.topicsByName.get(log.topic)?.topicId;
      // A directory with another topic id belongs to a deleted topic of the same name.
      if (topicId === undefined || (log.topicId ?? topicId) !== topicId) return [];
      return isReplicated(replicaRoleOf(image, nodeId, log)) ? [{ ...log, topicId }] : [];
    });
    if (lost.length === 0) return;
    logger.error(
      logFieldsOf(lost),
      "Log files of these partitions are missing on this broker. Each replica leaves the ISR until it " +
        "has fetched the lost records from another replica",
    );
    await this.#send(lost);
    for (const id of lost) this.#reported.add(keyOf(id));
    for (const { topic, partitionIndex } of lost) await logs.deleteLog(topic, partitionIndex);
  }

  /**
   * Reports a log that is being opened and may lack committed records, unless it has no other
   * replica or was reported before. Rejects with KafkaError.
   */
  async reportIncompleteLog(id: PartitionId): Promise<void> {
    const { metadata, nodeId } = this.#dependencies;
    const role = replicaRoleOf(metadata.pendingImage, nodeId, id);
    if (!isReplicated(role) || this.#reported.has(keyOf(id))) return;
    await this.#report(id);
    this.#reported.add(keyOf(id));
    if (role !== "leader") return;
    // The log could not be opened at startup. If the broker became the leader with it now, followers
    // would truncate their logs before the controller's decision arrives.
    throw new KafkaError("KAFKA_STORAGE_ERROR", "the log may have lost committed records");
  }

  /**
   * Reports an open log that has lost records, unless it has no other replica. Resolves with false if
   * the broker is shutting down or no longer registered. Its next startup then finds the loss.
   */
  async reportShortfall(id: PartitionId): Promise<boolean> {
    const { metadata, nodeId } = this.#dependencies;
    try {
      if (isReplicated(replicaRoleOf(metadata.pendingImage, nodeId, id))) await this.#report(id);
      return true;
    } catch (error) {
      if (error instanceof KafkaError) return false;
      throw error;
    }
  }

  async #report(id: PartitionId): Promise<void> {
    // The copy keeps this loss apart from an earlier one of the same log whose report is in flight.
    this.#unreported.add({ ...id });
    await this.#mailbox.run(() => this.#sendUnreported());
  }

  async #sendUnreported(): Promise<void> {
    const lost = [...this.#unreported];
    if (lost.length === 0) return;
    this.#dependencies.logger.warn(
      logFieldsOf(lost),
      "The logs of these partitions may lack committed records: they have holes, end below their high " +
        "watermark, or have lost a checkpoint file. Each replica leaves the ISR until it " +
        "has been compared with the other replicas",
    );
    await this.#send(lost);
  }

  async #send(lost: readonly PartitionId[]): Promise<void> {
    const distinct = new Map(lost.map((id) => [keyOf(id), id]));
    await this.#dependencies.assignDirectories(
      [...distinct.values()].map(({ topicId, partitionIndex }) => ({
        topicId,
        partitionIndex,
        directoryId: LOST_DIRECTORY,
      })),
    );
    for (const id of lost) this.#unreported.delete(id);
  }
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

function isReplicated(role: ReplicaRole | undefined): boolean {
  return role === "leader" || role === "follower";
}

function keyOf({ topicId, partitionIndex }: PartitionId): string {
  return `${topicId}-${partitionIndex}`;
}

function logFieldsOf(lost: readonly PartitionId[]): object {
  const names = lost.map(({ topic, partitionIndex }) => `${topic}-${partitionIndex}`);
  return { partitions: names.slice(0, MAX_LOGGED_PARTITIONS), count: lost.length };
}
